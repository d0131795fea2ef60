/* options_read.c - reads the options from the command line and from the configuration file.
 * Later values replace earlier ones. Corral refuses some values of redis's options, because it cannot keep
 * what they promise. This is only checked at the end, because a later line may set accept-redis-conf or a
 * harmless value. */
#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "server/base/encoding.h"
#include "server/base/process/secret_file.h"
#include "server/options/options_table.h"

enum { INCLUDES_DEEP = 16, INCLUDES_MAX = 1000, WHERE_MAX = 256 };

struct reading {
    struct options *o;
    struct option_error *err;
    unsigned deep, files; /* how many files are included in each other, and in total */
    /* For each option of redis that promises something: the place where it was set. NULL: it was set
     * elsewhere. */
    char *where[OPTIONS_REDIS];
    bool in_arguments;              /* the command line is being read, and not a file */
    bool by_arguments[OPTION_ROWS]; /* the command line has set the option */
};

/* ---- one option ---- */

/* Appends the value to that of earlier lines. Returns false if the result is too long. */
static bool add_line(const struct options *o, const struct option_row *row, const char *value,
                     char all[OPTION_VALUE_MAX])
{
    char before[OPTION_VALUE_MAX];
    const char *between = row->type == KIND_RULES ? "; " : " ";

    option_row_get(o, row, before, sizeof before);
    return snprintf(all, OPTION_VALUE_MAX, "%s%s%s", before, before[0] != '\0' ? between : "", value) <
           OPTION_VALUE_MAX;
}

static bool takes_several(const struct option_row *row)
{
    return row->type == KIND_WORDS || row->type == KIND_RULES || row->type == KIND_CLASSES ||
           row->type == KIND_LINES;
}

/* Returns the value of an option that is given without one, or NULL if it needs one. */
static const char *value_without_words(const struct option_row *row)
{
    if (row->kind == KIND_SWITCH)
        return "yes";
    return option_is_redis(row) && row->value[0] == '\0' ? "" : NULL;
}

/* Joins the words to one value, with spaces between them. Returns false on failure; `err` then contains the
 * reason. */
static bool join(const struct option_row *row, const char *const *words, size_t count,
                 char joined[OPTION_VALUE_MAX], struct option_error *err)
{
    const char *alone = value_without_words(row);
    size_t length = 0;

    if (count == 0 && alone == NULL) {
        option_say(err, ": a value is missing; the default is '%s'", row->value);
        return false;
    }
    if (count > 1 && !takes_several(row)) {
        option_say(err, ": takes one value, but %zu were given; %s", count,
                   words[1][0] == '#' ? "a comment needs a line of its own"
                                      : "put a value with spaces in quotes");
        return false;
    }
    for (size_t i = 1; i < count && row->type != KIND_RULES; i++) {
        if (words[i][0] == '#') {
            option_say(err, ": a comment needs a line of its own");
            return false;
        }
    }
    if (count == 0)
        length = (size_t)snprintf(joined, OPTION_VALUE_MAX, "%s", alone);
    for (size_t i = 0; i < count && length < OPTION_VALUE_MAX; i++)
        length +=
            (size_t)snprintf(joined + length, OPTION_VALUE_MAX - length, i > 0 ? " %s" : "%s", words[i]);
    if (length >= OPTION_VALUE_MAX && count > 1)
        option_say(err, ": the values together must be shorter than %d bytes", OPTION_VALUE_MAX);
    else if (length >= OPTION_VALUE_MAX)
        option_say(err, " cannot be '%.80s': argument must be at most %d bytes long",
                   options_is_secret(row->name) ? "..." : joined, OPTION_VALUE_MAX - 1);
    return length < OPTION_VALUE_MAX;
}

/* On failure, `err` contains the text that follows the name of the option. */
static bool set_row(struct reading *r, const struct option_row *row, const char *const *words, size_t count,
                    struct option_error *err)
{
    struct options *o = r->o;
    bool adds = option_adds_up(row) && row->kind != KIND_WORDS;
    char value[OPTION_VALUE_MAX], all[OPTION_VALUE_MAX];
    struct option_error why;

    if (!join(row, words, count, value, err))
        return false;
    if (row->kind == KIND_WORDS)
        option_list_line(o, row, value, r->in_arguments && !r->by_arguments[row - option_rows]);
    r->by_arguments[row - option_rows] = r->in_arguments;
    if (adds && value[0] != '\0' && !add_line(o, row, value, all)) {
        option_say(err, ": all its lines together must be shorter than %d bytes", OPTION_VALUE_MAX);
        return false;
    }
    if (option_row_set(o, row, adds && value[0] != '\0' ? all : value, &why) == OPTION_OK)
        return true;
    option_say(err, " cannot be '%.80s': %s", options_is_secret(row->name) ? "..." : value, why.text);
    return false;
}

/* Notes the first line that sets this option, for the error message at the end. If memory is short, the
 * message will not contain the place. */
static void note_promise(struct reading *r, const struct option_row *row, const char *where)
{
    struct option_error ignored;
    char **noted;

    if (!option_is_redis(row))
        return;
    noted = &r->where[row - option_rows - OPTIONS_OWN];
    /* Whether Corral can keep a GUARD depends on other options, which may still follow. */
    if (row->kind != KIND_GUARD &&
        redis_option_allowed(r->o, row, *(char **)option_field(r->o, row), &ignored)) {
        free(*noted);
        *noted = NULL;
    } else if (*noted == NULL) {
        *noted = strdup(where);
    }
}

/* Detects "port=1" or "port: 1", which other programs use. The value may be a secret, so the message does not
 * contain it. */
static bool is_joined(const char *word, const char *where, struct option_error *err)
{
    size_t length = strcspn(word, "=:");
    char name[OPTION_NAME_MAX + 1];

    if (word[length] == '\0' || length >= sizeof name)
        return false;
    snprintf(name, sizeof name, "%.*s", (int)length, word);
    if (option_row_find(name) == NULL)
        return false;
    option_say(err, "%s'%s': write a space between name and value, not '%c'", where, name, word[length]);
    return true;
}

static bool set_option(struct reading *r, const char *where, const char *const *words, size_t count)
{
    const struct option_row *row = option_row_find(words[0]);
    const char *refused = redis_line_refused(words[0]);
    struct option_error why;
    const char *wrong;

    if (option_is_user_line(words[0], count)) {
        if (option_add_user(r->o, words, count, &wrong))
            return true;
        option_say(r->err, "%s'user': %s", where, wrong);
        return false;
    }
    if (refused != NULL && row == NULL) {
        option_say(r->err, "%s'%s': %s", where, words[0], refused);
        return false;
    }
    if (row == NULL && is_joined(words[0], where, r->err))
        return false;
    if (row == NULL && redis_option_of_module(r->o, words[0]))
        return true;
    if (row == NULL && !r->in_arguments && memcached_flags_explain(where, words, count, r->err))
        return false;
    if (row == NULL) {
        option_refuse_unknown(words[0], &why);
        option_say(r->err, "%s'%.60s': %s", where, words[0], why.text);
        return false;
    }
    if (!set_row(r, row, words + 1, count - 1, &why)) {
        option_say(r->err, "%s'%s'%s", where, row->name, why.text);
        return false;
    }
    note_promise(r, row, where);
    return true;
}

/* ---- options of redis that Corral cannot keep ---- */

/* Lists the other options that are refused for the same reason, with ", " in front of each. */
static void list_others(const struct reading *r, const struct option_row *first, char *list, size_t room)
{
    size_t len = 0;

    list[0] = '\0';
    for (const struct option_row *row = first + 1; row < option_rows + OPTION_ROWS && len < room; row++) {
        const char *kept = *(char **)option_field(r->o, row);
        struct option_error ignored;

        if (kept != NULL && !redis_option_allowed(r->o, row, kept, &ignored))
            len += (size_t)snprintf(list + len, room - len, ", %s", row->name);
    }
}

/* Checks the options of redis when everything has been read. Returns false if Corral cannot keep what one of
 * them promises; `err` then contains its name. */
static bool check_promises(struct reading *r)
{
    for (const struct option_row *row = option_rows + OPTIONS_OWN; row < option_rows + OPTION_ROWS; row++) {
        const char *kept = *(char **)option_field(r->o, row);
        const char *where = r->where[row - option_rows - OPTIONS_OWN];
        struct option_error why;
        char others[160];

        if (kept == NULL || redis_option_allowed(r->o, row, kept, &why))
            continue;
        list_others(r, row, others, sizeof others);
        option_say(r->err, "%s'%s' cannot be '%.80s': %s%s%s", where != NULL ? where : "", row->name, kept,
                   why.text, others[0] != '\0' ? ". The same for " : "", others[0] != '\0' ? others + 2 : "");
        return false;
    }
    return true;
}

/* The option still counts as not given, so that the node can say where the policy comes from. */
static bool choose_policy(struct reading *r)
{
    const struct option_row *row = option_row_find("maxmemory-policy");
    uint8_t *given = &r->o->given[row - option_rows];
    const char *policy = options_default_policy(r->o);

    if (*given != OPTION_DEFAULT || strcmp(policy, r->o->maxmemory_policy) == 0)
        return true;
    if (option_row_set(r->o, row, policy, r->err) != OPTION_OK)
        return false;
    *given = OPTION_DEFAULT;
    return true;
}

static bool check_appendonly(struct reading *r)
{
    const char *why = r->o->appendonly ? options_against_appendonly(r->o) : NULL;

    if (why == NULL)
        return true;
    if (!r->o->accept_redis_conf) {
        option_say(r->err,
                   "'appendonly' cannot be 'yes': %s. With accept-redis-conf, the node starts without it",
                   why);
        return false;
    }
    r->o->appendonly = false;
    r->o->appendonly_ignored = why;
    return true;
}

static bool check_min_replicas(struct reading *r)
{
    const char *why = options_against_min_replicas(r->o);

    if (why == NULL)
        return true;
    if (!r->o->accept_redis_conf) {
        option_say(r->err,
                   "'min-replicas-to-write' cannot be '%d': %s. With accept-redis-conf, the node starts "
                   "without it",
                   r->o->min_replicas_to_write, why);
        return false;
    }
    r->o->min_replicas_to_write = 0;
    r->o->min_replicas_ignored = true;
    return true;
}

static bool finish(struct reading *r, bool good)
{
    options_note_redis_snapshot(r->o);
    good = good && check_promises(r) && choose_policy(r) && check_appendonly(r) && check_min_replicas(r);
    for (size_t i = 0; i < OPTIONS_REDIS; i++)
        free(r->where[i]);
    return good;
}

/* ---- files ---- */

static bool include(struct reading *r, const char *where, const char *const *words, size_t count);

/* Reads one line of a file. Returns the position of the option that it sets, or one of OPTION_LINE_... */
static int read_line(struct reading *r, const char *where, char *line, size_t length)
{
    const char *words[OPTION_WORDS_MAX], *why = "a value cannot hold a zero byte: save the file as UTF-8";
    size_t mark = encoding_mark(line, length);
    int count = memchr(line, '\0', length) != NULL ? -1 : option_line_split(line + mark, words, &why);

    if (count < 0) {
        option_say(r->err, "%s%s", where, why);
        return OPTION_LINE_WRONG;
    }
    if (count == 0)
        return OPTION_LINE_EMPTY;
    if (strcasecmp(words[0], "include") == 0)
        return include(r, where, words + 1, (size_t)count - 1) ? OPTION_LINE_INCLUDE : OPTION_LINE_WRONG;
    if (!set_option(r, where, words, (size_t)count))
        return OPTION_LINE_WRONG;
    if (option_is_user_line(words[0], (size_t)count))
        return OPTION_LINE_USER;
    return option_row_find(words[0]) != NULL ? (int)(option_row_find(words[0]) - option_rows)
                                             : OPTION_LINE_EMPTY; /* the option of a module */
}

static bool read_lines(struct reading *r, const char *path, char *text, size_t len)
{
    size_t at = 0, length;

    for (unsigned number = 1; at < len; number++, at += length) {
        char where[WHERE_MAX], end;
        int read;

        length = encoding_line(text + at, len - at);
        snprintf(where, sizeof where, "%.200s:%u: ", path, number);
        end = text[at + length]; /* the first byte of the next line, or the zero byte at the end */
        text[at + length] = '\0';
        read = read_line(r, where, text + at, length);
        text[at + length] = end;
        if (read == OPTION_LINE_WRONG)
            return false;
    }
    return true;
}

static bool read_file(struct reading *r, FILE *in, const char *path)
{
    size_t len = 0;
    char *text = in != NULL ? option_source_read(in, &len) : NULL;
    bool good;

    if (text == NULL) {
        option_say(r->err, "cannot read the configuration file '%.200s': %s", path, strerror(errno));
        return false;
    }
    good = read_lines(r, path, text, len);
    free(text);
    return good;
}

/* Opens only regular files. If it were a pipe to which nothing is written, CONFIG REWRITE would wait without
 * end, because it reads all files again. */
static FILE *open_included(const char *path)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return NULL;
    if (S_ISREG(st.st_mode))
        return fopen(path, "re");
    errno = S_ISDIR(st.st_mode) ? EISDIR : EINVAL;
    return NULL;
}

static bool include_one(struct reading *r, const char *where, const char *path)
{
    FILE *in;
    bool good;

    if (r->deep == INCLUDES_DEEP || r->files == INCLUDES_MAX) {
        option_say(r->err,
                   "%s'include': more than %d files include each other, or there are more than %d in total",
                   where, INCLUDES_DEEP, INCLUDES_MAX);
        return false;
    }
    if ((in = open_included(path)) == NULL) {
        option_say(r->err, "%s'include' cannot be '%.200s': %s", where, path, strerror(errno));
        return false;
    }
    r->deep++;
    r->files++;
    good = read_file(r, in, path);
    r->deep--;
    fclose(in);
    return good;
}

/* Like in redis, a pattern may match no file, but a file that is named directly must exist. */
static bool include(struct reading *r, const char *where, const char *const *words, size_t count)
{
    bool good = count > 0;
    glob_t found;

    if (count == 0)
        option_say(r->err, "%s'include': the path of a file is missing", where);
    for (size_t i = 0; i < count && good; i++) {
        if (strpbrk(words[i], "*?[") == NULL) {
            good = include_one(r, where, words[i]);
            continue;
        }
        if (glob(words[i], 0, NULL, &found) != 0)
            continue;
        for (size_t f = 0; f < found.gl_pathc && good; f++)
            good = include_one(r, where, found.gl_pathv[f]);
        globfree(&found);
    }
    return good;
}

int options_read_line(struct options *o, char *line, size_t length, struct option_error *err)
{
    struct reading r = {.o = o, .err = err};
    int read = read_line(&r, "", line, length);

    for (size_t i = 0; i < OPTIONS_REDIS; i++)
        free(r.where[i]);
    return read;
}

/* Remembers the path for CONFIG REWRITE, unless it is a pipe. */
static void keep_path(struct options *o, FILE *in, const char *path)
{
    struct stat st;

    free(o->file);
    o->file = fstat(fileno(in), &st) == 0 && S_ISREG(st.st_mode) ? realpath(path, NULL) : NULL;
}

static bool is_named(const char *path, const char *pattern)
{
    const char *slash = strrchr(path, '/');

    return fnmatch(pattern, slash != NULL ? slash + 1 : path, 0) == 0;
}

static bool read_path(struct reading *r, const char *path)
{
    FILE *in;
    bool good;

    if (strcmp(path, "-") == 0)
        return read_file(r, stdin, "standard input");
    r->o->replaces_redis |= is_named(path, "redis*.conf") || is_named(path, "valkey*.conf");
    if ((in = fopen(path, "re")) != NULL)
        keep_path(r->o, in, path);
    good = read_file(r, in, path);
    if (in != NULL)
        fclose(in);
    r->o->file_has_secret = r->o->file != NULL && options_have_secret(r->o);
    return good;
}

bool options_load_file(struct options *o, const char *path, struct option_error *err)
{
    struct reading r = {.o = o, .err = err};

    return finish(&r, read_path(&r, path));
}

/* ---- the command line ---- */

/* Compose files can contain an option as a single argument, for example "save 60 1". Splits it into words.
 * Returns the copy to which they point; the caller frees it. */
static char *split_argument(const char *arg, const char *words[OPTION_WORDS_MAX], size_t *count,
                            const char **why)
{
    char *copy = strdup(arg);
    int n = copy != NULL ? option_line_split(copy, words, why) : -1;

    if (n == 0)
        words[n++] = ""; /* an argument that consists only of spaces names no option */
    if (n < 0) {
        free(copy);
        return NULL;
    }
    *count = (size_t)n;
    return copy;
}

/* Reads one option at argv[*i], and moves *i behind it. It has the form "--name value...", "--name=value", or
 * "--name value" in a single argument. */
static bool parse_option(struct reading *r, int argc, char *const *argv, int *i)
{
    const char *words[OPTION_WORDS_MAX], *why = "out of memory";
    const char *arg = argv[(*i)++];
    size_t name_length, count = 1;
    char name[OPTION_NAME_MAX + 2], *copy = NULL;
    bool good;

    if (strncmp(arg, "--", 2) != 0) {
        option_say(r->err, "'%.80s' was not expected: options look like --port 6379; see corrald --help",
                   arg);
        return false;
    }
    arg += 2;
    name_length = strcspn(arg, "= \t");
    snprintf(name, sizeof name, "%.*s", (int)(name_length < sizeof name ? name_length : sizeof name - 1),
             arg);
    words[0] = name;
    if (arg[name_length] == '=') {
        words[count++] = arg + name_length + 1;
        return set_option(r, "option ", words, count);
    }
    if (arg[name_length] != '\0' && (copy = split_argument(arg, words, &count, &why)) == NULL) {
        option_say(r->err, "option '%s': %s", name, why);
        return false;
    }
    for (; *i < argc && strncmp(argv[*i], "--", 2) != 0 && count < OPTION_WORDS_MAX; (*i)++)
        words[count++] = argv[*i];
    if (*i < argc && count == OPTION_WORDS_MAX && strncmp(argv[*i], "--", 2) != 0) {
        option_say(r->err, "'%s': too many values", name);
        good = false;
    } else {
        good = set_option(r, "option ", words, count);
    }
    free(copy);
    return good;
}

/* Compose files contain commands like "redis-server /etc/redis.conf --save 60 1", even if the image starts
 * another program. So this word is ignored. */
static bool is_other_server(const char *arg)
{
    return is_named(arg, "redis-server") || is_named(arg, "valkey-server");
}

/* Replaces the error if the rest of the command line has flags of memcached. */
static enum options_verdict refuse_from(struct reading *r, int argc, char *const *argv, int i)
{
    (void)memcached_flags_explain("", (const char *const *)argv + i, (size_t)(argc - i), r->err);
    return OPTIONS_WRONG;
}

/* Reads the words in front of the options. The image names its own file first, and the user's command
 * follows, so there can be a second one. */
static bool parse_files(struct reading *r, int argc, char *const *argv, int *i)
{
    for (unsigned files = 0; *i < argc && (argv[*i][0] != '-' || argv[*i][1] == '\0') && files < 2; ++*i) {
        if (is_other_server(argv[*i])) {
            r->o->replaces_redis = true;
            continue;
        }
        files++;
        if (read_path(r, argv[*i]))
            continue;
        if (is_named(argv[*i], "memcached")) {
            option_say(r->err, "leave out the word 'memcached'. Corral serves its clients on memcache-port");
            (void)memcached_flags_explain("leave out the word 'memcached'. ", (const char *const *)argv + *i,
                                          (size_t)(argc - *i), r->err);
        }
        return false;
    }
    return true;
}

/* Returns what the argument asks for, for example the help text. OPTIONS_RUN means that the node should
 * start. */
static enum options_verdict asks_for(const char *arg)
{
    static const struct {
        const char *arg;
        enum options_verdict verdict;
    } shows[] = {
        {"--help", OPTIONS_SHOW_HELP},       {"-h", OPTIONS_SHOW_HELP},
        {"--version", OPTIONS_SHOW_VERSION}, {"-v", OPTIONS_SHOW_VERSION},
        {"--man", OPTIONS_SHOW_MAN},         {"--sample-config", OPTIONS_SHOW_SAMPLE},
        {"--check-config", OPTIONS_CHECK},
    };

    for (size_t s = 0; s < sizeof shows / sizeof shows[0]; s++) {
        if (strcmp(arg, shows[s].arg) == 0)
            return shows[s].verdict;
    }
    return OPTIONS_RUN;
}

/* Reads "--check-config", and what may follow: the id of the process that this node will replace. Some people
 * write the configuration file there. */
static bool parse_check(struct reading *r, int argc, char *const *argv, int *i)
{
    bool first = *i == 1;
    const char *word;
    uint64_t pid;

    if (++*i == argc || strncmp(argv[*i], "--", 2) == 0)
        return true;
    word = argv[(*i)++];
    if (option_parse_digits(word, strlen(word), 10, &pid) && pid <= INT_MAX) {
        r->o->replaces = (int)pid;
        return true;
    }
    if (first)
        return read_path(r, word);
    option_say(r->err, "--check-config takes the id of a process, or nothing, but not '%.80s'", word);
    return false;
}

static enum options_verdict parse_args(struct reading *r, int argc, char *const *argv)
{
    enum options_verdict does = OPTIONS_RUN;
    int i = 1;

    if (!parse_files(r, argc, argv, &i))
        return OPTIONS_WRONG;
    while (i < argc) {
        enum options_verdict verdict = asks_for(argv[i]);
        int first = i;

        if (verdict != OPTIONS_RUN && verdict != OPTIONS_CHECK)
            return verdict;
        if (verdict == OPTIONS_CHECK)
            does = verdict;
        r->in_arguments = verdict != OPTIONS_CHECK;
        if (!(verdict == OPTIONS_CHECK ? parse_check : parse_option)(r, argc, argv, &i))
            return refuse_from(r, argc, argv, first);
    }
    if (r->o->port == r->o->memcache_port && options_given(r->o, "memcache-port") == OPTION_DEFAULT) {
        option_say(r->err,
                   "port %d is taken by memcache-port. For memcached's --port, write --memcache-port; "
                   "--port is for Redis clients",
                   r->o->port);
        return OPTIONS_WRONG;
    }
    return does;
}

enum options_verdict options_parse_args(struct options *o, int argc, char *const *argv,
                                        struct option_error *err)
{
    struct reading r = {.o = o, .err = err};
    enum options_verdict verdict = parse_args(&r, argc, argv);
    bool reads = verdict == OPTIONS_RUN || verdict == OPTIONS_CHECK;
    bool good = finish(&r, reads);

    memcpy(o->is_argument, r.by_arguments, sizeof o->is_argument);
    return reads && !good ? OPTIONS_WRONG : verdict;
}

void options_hide_secrets(int argc, char **argv)
{
    bool hides = false, users = false;

    for (int i = 1; i < argc; i++) {
        char *word = argv[i];
        char name[OPTION_NAME_MAX + 1];

        if (strncmp(word, "--", 2) == 0) {
            size_t length = strcspn(word + 2, "= \t");

            snprintf(name, sizeof name, "%.*s", (int)length, word + 2);
            hides = options_is_secret(name);
            users = strcasecmp(name, "user") == 0;
            word += 2 + length + (word[2 + length] != '\0');
        }
        if (hides || (users && word[0] == '>'))
            secret_word_hide(word);
    }
}
