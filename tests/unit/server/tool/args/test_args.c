/* test_args.c - gives each command of `corral` each of its options, in each spelling and place, with good and
 * bad values. The cases come from tool_commands.def, so a new row is tested without a change here. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "server/tool/args/args.c"
#include "server/tool/args/tool_commands.c"

enum { LINE_BYTES = 512, WORDS_MAX = 32 };

static char line[LINE_BYTES];
static struct args args;

#define EXPECT(condition)                                                                                    \
    do {                                                                                                     \
        if (!(condition))                                                                                    \
            fail_msg("corral %s: not %s. %s", line, #condition, args.error);                                 \
    } while (0)

/* Parses a line, in which '' is an empty word. */
__attribute__((format(printf, 1, 2))) static enum args_verdict parse(const char *format, ...)
{
    static char words[LINE_BYTES];
    char *argv[WORDS_MAX] = {"corral"};
    int argc = 1;
    va_list values;

    va_start(values, format);
    vsnprintf(line, sizeof line, format, values);
    va_end(values);
    for (char *word = strtok(strcpy(words, line), " "); word != NULL; word = strtok(NULL, " "))
        argv[argc++] = strcmp(word, "''") == 0 ? "" : word;
    args_free(&args);
    return args_read(&args, argc, argv);
}

/* ---- generated cases ---- */

#define BAD -1

static const struct sample {
    enum arg_kind kind;
    const char *text;
    double means;
} samples[] = {
    {ARG_TEXT, "status", 0},      {ARG_TEXT, "a=b", 0},
    {ARG_TEXT, "--dashes", 0},    {ARG_TEXT, "", 0},
    {ARG_PORT, "1", 1},           {ARG_PORT, "010", 10},
    {ARG_PORT, "65535", 65535},   {ARG_PORT, "0", BAD},
    {ARG_PORT, "65536", BAD},     {ARG_PORT, "4294967297", BAD},
    {ARG_INTEGER, "7", 7},        {ARG_INTEGER, "4294967297", 4294967297},
    {ARG_INTEGER, "1.5", BAD},    {ARG_INTEGER, "99999999999999999999", BAD},
    {ARG_NUMBER, "0.5", 0.5},     {ARG_NUMBER, "0", 0},
    {ARG_NUMBER, "2", 2},         {ARG_TIME, "0", 0},
    {ARG_TIME, "60", 60e3},       {ARG_TIME, "250ms", 250},
    {ARG_TIME, "1500ms", 1500},   {ARG_TIME, "1.5s", 1500},
    {ARG_TIME, "60sec", 60e3},    {ARG_TIME, "5m", 300e3},
    {ARG_TIME, "5min", 300e3},    {ARG_TIME, "2h", 7200e3},
    {ARG_TIME, "30d", 2592000e3}, {ARG_TIME, "1m30s", BAD},
    {ARG_TIME, "5mb", BAD},       {ARG_TIME, "-5s", BAD},
    {ARG_TIME, "0.1ms", BAD},     {ARG_TIME, "m", BAD},
    {ARG_SIZE, "4096", 4096},     {ARG_SIZE, "8kb", 8192},
    {ARG_SIZE, "16MB", 16 << 20}, {ARG_SIZE, "1gb", 1 << 30},
    {ARG_SIZE, "5s", BAD},        {ARG_SIZE, "99999999999tb", BAD},
};
static const char *const only_texts[] = {"", "x", "5x", "-1", "1,5", "nan", "inf", "--tls"};

static int words_of(const struct tool_command *c)
{
    return c->max_words < 3 ? c->max_words : 3;
}

/* Place -1 is before the command, and the others are before, between and after its words. */
static enum args_verdict parse_at(const struct tool_command *c, int place, const char *option)
{
    static const char words[] = " 1 2 3";
    int before = place > 0 ? place : 0;

    return parse("%s %s%.*s %s%.*s", place < 0 ? option : "", c->name, 2 * before, words,
                 place < 0 ? "" : option, 2 * (words_of(c) - before), words + 2 * before);
}

static void expect_only(const struct tool_command *c, const struct tool_option *o, struct sample s)
{
    const struct arg *value = &args.values[o->id];

    EXPECT(args.command == c && args.count == words_of(c) && args.node_argc == 1);
    for (int i = 0; i < args.count; i++)
        EXPECT(atoi(args.words[i]) == i + 1);
    EXPECT(args.given_len == 1 && value->is_set);
    EXPECT(s.text == NULL || strcmp(value->text, s.text) == 0);
    EXPECT(value->is_choice || (o->kind == ARG_NUMBER ? value->number : (double)value->integer) == s.means);
}

static void try_places(const struct tool_command *c, const struct tool_option *o, const char *option,
                       struct sample s)
{
    /* Before `up`, --port is the common option. */
    for (int place = o->id == OPT_up_port ? 0 : -1; place <= words_of(c); place++) {
        EXPECT(parse_at(c, place, option) == (s.means == BAD ? ARGS_WRONG : ARGS_RUN));
        if (s.means == BAD)
            EXPECT(strstr(args.error, o->name) != NULL);
        else
            expect_only(c, o, s);
    }
}

static void try_spellings(const struct tool_command *c, const struct tool_option *o, const char *text,
                          double means)
{
    const char *word = text == NULL ? "" : text[0] == '\0' ? "''" : text;
    struct sample s = {o->kind, text, means};
    char option[LINE_BYTES / 2];

    snprintf(option, sizeof option, "--%s %s", o->name, word);
    try_places(c, o, option, s);
    snprintf(option, sizeof option, "-%c %s", o->letter, word);
    if (o->letter != '\0')
        try_places(c, o, option, s);
    snprintf(option, sizeof option, "--%s=%s", o->name, text != NULL ? text : "no");
    try_places(c, o, option, text != NULL ? s : (struct sample){.means = BAD});
}

static bool is_allowed(const struct tool_option *o, const struct sample *s)
{
    return (o->min == NULL || s->means >= magnitude(o, o->min)) &&
           (o->max == NULL || s->means <= magnitude(o, o->max)) &&
           !(o->needs_unit && s->means != 0 && strspn(s->text, "0123456789") == strlen(s->text));
}

static void try_values(const struct tool_command *c, const struct tool_option *o)
{
    const char *choices = o->choices != NULL ? o->choices : "";

    if (o->kind == ARG_FLAG) {
        try_spellings(c, o, NULL, 0);
        return;
    }
    for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *samples; s++) {
        if (s->kind == o->kind)
            try_spellings(c, o, s->text, is_allowed(o, s) ? s->means : BAD);
    }
    for (struct slice word; (word = list_word(&choices)).len > 0;)
        try_spellings(c, o, LOG_TEXT(word), 0);
    for (size_t i = 0; o->kind != ARG_TEXT && i < sizeof only_texts / sizeof *only_texts; i++)
        try_spellings(c, o, only_texts[i], BAD);
    EXPECT(parse("%s %.*s --%s", c->name, 2 * words_of(c), "1 2 3 ", o->name) == ARGS_WRONG &&
           args.lacks_value == o);
}

static void each_command_reads_each_spelling_of_its_options(void **state)
{
    (void)state;
    for (const struct tool_command *c = tool_commands; c < tool_commands + TOOL_COMMANDS; c++) {
        for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
            bool connects = o->command == TOOL_any && o->id != OPT_any_help && o->id != OPT_any_version;

            if (o->command == c->id || (connects && c->dashes != DASHES_FOR_NODES))
                try_values(c, o);
        }
    }
}

static void each_command_refuses_unknown_options(void **state)
{
    static const char *const unknown[] = {"--frobnicate", "--frobnicate=1", "-Z"};

    (void)state;
    for (const struct tool_command *c = tool_commands; c < tool_commands + TOOL_COMMANDS; c++) {
        for (int place = -1; place <= words_of(c) && c->dashes != DASHES_FOR_NODES; place++) {
            for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
                EXPECT(parse_at(c, place, unknown[i]) == ARGS_WRONG);
            EXPECT(c->id == TOOL_voters || parse_at(c, place, "--lost") == ARGS_WRONG);
        }
        EXPECT(parse_at(c, words_of(c), "--help") == ARGS_HELP && args.command == c);
    }
    EXPECT(parse("restart 1 -all") == ARGS_WRONG);
    EXPECT(parse("voters --l") == ARGS_WRONG);
    EXPECT(parse("protect --remvoe") == ARGS_WRONG && strstr(args.error, "did you mean --remove?") != NULL);
    EXPECT(parse("ping --pasword=sesame") == ARGS_WRONG && strstr(args.error, "sesame") == NULL);
}

/* ---- command lines on which scripts rely ---- */

static void a_key_or_a_value_may_look_like_an_option(void **state)
{
    static const char *const lines[][2] = {
        {"why -p", "-p"},
        {"why -abc -p 1", "-abc"},
        {"why --version", "--version"},
        {"-- why -p1", "-p1"},
        {"why -- help", "help"},
        {"ring help", "help"},
        {"ring -h", "-h"},
        {"ring -h -p1", "-h"},
        {"ring --tls", "--tls"},
        {"ring -- -p 1", "--"},
        {"config set a -1 --all", "-1"},
        {"config set a -p1", "-p1"},
        {"config set a --help", "--help"},
        {"config set a --all --port=1", "--all"},
        {"journal check -file", "-file"},
        {"protect -page:*", "-page:*"},
        {"protect --remove -- --list", "--list"},
        {"backup -- --quiet", "--quiet"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
        EXPECT(parse("%s", lines[i][0]) == ARGS_RUN && args.count > 0 &&
               strcmp(args.words[args.count - 1], lines[i][1]) == 0);
}

static void short_forms_work_where_they_always_did(void **state)
{
    (void)state;
    EXPECT(parse("--pass x -ume ping -p7") == ARGS_RUN && args.any_password.is_set &&
           args.any_port.integer == 7);
    assert_string_equal(args.any_user.text, "me");
    EXPECT(parse("record a:1 --sec 1e2 --h") == ARGS_RUN && args.record_seconds.ms == 100000 &&
           args.record_hash.is_set);
    EXPECT(parse("-- restart --all") == ARGS_RUN && args.restart_all.is_set &&
           args.restart_timeout.ms == 300000);
    EXPECT(parse("status -h --tls") == ARGS_HELP);
    EXPECT(parse("why help -p 1") == ARGS_HELP);
}

static void up_passes_other_options_to_the_nodes(void **state)
{
    static const char *const passed[] = {"corrald", "--hz", "5", "--user", "me", "-@all", "-p", "--keep=a"};

    (void)state;
    EXPECT(parse("up --hz 5 3 --user me -@all -p --port=7 --keep=a") == ARGS_RUN &&
           args.up_port.integer == 7);
    assert_string_equal(args.words[0], "3");
    assert_int_equal(args.node_argc, sizeof passed / sizeof *passed);
    for (int i = 0; i < args.node_argc; i++)
        assert_string_equal(args.node_argv[i], passed[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_command_reads_each_spelling_of_its_options),
                                       cmocka_unit_test(each_command_refuses_unknown_options),
                                       cmocka_unit_test(a_key_or_a_value_may_look_like_an_option),
                                       cmocka_unit_test(short_forms_work_where_they_always_did),
                                       cmocka_unit_test(up_passes_other_options_to_the_nodes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
