#include "server/access/users.h"

#include <ctype.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/encoding.h"
#include "server/base/escape.h"
#include "server/base/log.h"

#define DEFAULT_NAME "default"

/* ---- one user ---- */

static struct user *user_new(struct slice name)
{
    struct user *user = calloc(1, sizeof *user);

    if (user != NULL && (user->name = strndup((const char *)name.data, name.len)) == NULL) {
        free(user);
        return NULL;
    }
    if (user != NULL)
        atomic_init(&user->pins, 1);
    return user;
}

struct user *user_pin(struct user *user)
{
    atomic_fetch_add_explicit(&user->pins, 1, memory_order_relaxed);
    return user;
}

void user_unpin(struct user **user)
{
    struct user *u = *user;

    *user = NULL;
    if (u == NULL || atomic_fetch_sub_explicit(&u->pins, 1, memory_order_acq_rel) > 1)
        return;
    rights_free(&u->rights);
    free(u->line);
    free(u->name);
    free(u);
}

struct user *user_from_line(const struct catalogue *catalogue, struct slice line)
{
    static char unknown[] = "?";
    static struct user nobody = {.name = unknown, .pins = 1};
    const uint8_t *blank = line.len > 0 ? memchr(line.data, ' ', line.len) : NULL;
    size_t name_len = blank != NULL ? (size_t)(blank - line.data) : line.len;
    struct user *user = user_new((struct slice){line.data, name_len});
    struct rights_error err;

    if (user != NULL && blank != NULL && memchr(line.data, '\0', line.len) == NULL &&
        (user->line = strndup((const char *)line.data, line.len)) != NULL)
        user->rights = rights_new(catalogue, user->line + name_len, false, NULL, 0, &err);
    return user != NULL ? user : user_pin(&nobody);
}

/* ---- the table ---- */

/* Returns the position of the user, or the position at which it would have to be inserted. */
static unsigned place_of(const struct users *users, struct slice name, bool *found)
{
    unsigned low = 0, high = users->len;

    *found = false;
    while (low < high) {
        unsigned middle = (low + high) / 2;
        struct slice there = slice_of(users->rows[middle]->name);
        int order = slice_compare(&there, &name);

        if (order == 0) {
            *found = true;
            return middle;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct user *users_find(const struct users *users, struct slice name)
{
    bool found;
    unsigned at = place_of(users, name, &found);

    return found ? users->rows[at] : NULL;
}

struct user *users_default(const struct users *users)
{
    struct user *user = users_find(users, slice_of(DEFAULT_NAME));

    CHECK(user != NULL);
    return user;
}

/* Gives new rights to a user, and takes them over. Returns false if memory is short; the caller then still
 * owns the rights. */
static bool give(struct user *user, struct rights *rights)
{
    char *line;

    if (asprintf(&line, "%s %s", user->name, rights->text) < 0)
        return false;
    rights_free(&user->rights);
    free(user->line);
    user->rights = rights;
    user->line = line;
    return true;
}

/* Sets the rights of the user with this name, and creates the user if necessary. */
static bool put(struct users *users, struct slice name, struct rights *rights)
{
    bool found;
    unsigned at = place_of(users, name, &found);
    struct user *user, **more;

    if (found)
        return give(users->rows[at], rights);
    if ((more = realloc(users->rows, (users->len + 1) * sizeof *more)) == NULL)
        return false;
    users->rows = more;
    if ((user = user_new(name)) == NULL || !give(user, rights)) {
        user_unpin(&user);
        return false;
    }
    memmove(&more[at + 1], &more[at], (users->len - at) * sizeof *more);
    more[at] = user;
    users->len++;
    return true;
}

bool users_remove(struct users *users, struct slice name)
{
    bool found;
    unsigned at = place_of(users, name, &found);
    struct user *user = found ? users->rows[at] : NULL;

    if (!found)
        return false;
    users->len--;
    memmove(&users->rows[at], &users->rows[at + 1], (users->len - at) * sizeof *users->rows);
    rights_free(&user->rights);
    user->gone = true;
    user_unpin(&user);
    return true;
}

static struct rights *open_rights(const struct users *users)
{
    const struct slice rules[] = {slice_of("on"), slice_of(users->password), slice_of("~*"), slice_of("&*"),
                                  slice_of("+@all")};
    struct rights_error err;

    return rights_new(users->catalogue, NULL, false, rules, sizeof rules / sizeof *rules, &err);
}

struct users *users_new(const struct catalogue *catalogue, bool all_channels)
{
    struct users *users = calloc(1, sizeof *users);
    struct rights *rights;

    if (users == NULL)
        return NULL;
    *users = (struct users){.catalogue = catalogue, .all_channels = all_channels, .password = "nopass"};
    if ((rights = open_rights(users)) == NULL || !put(users, slice_of(DEFAULT_NAME), rights)) {
        rights_free(&rights);
        users_free(&users);
    }
    return users;
}

void users_free(struct users **users)
{
    struct users *u = *users;

    *users = NULL;
    if (u == NULL)
        return;
    for (unsigned i = 0; i < u->len; i++)
        user_unpin(&u->rows[i]);
    free(u->rows);
    users_free(&u->file);
    free(u);
}

/* ---- changes ---- */

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] == '\0' || isspace(name.data[i]))
            return false;
    }
    return name.len > 0;
}

bool users_change(struct users *users, struct slice name, const struct slice *rules, size_t rules_len,
                  char *err, size_t err_len)
{
    struct user *user = users_find(users, name);
    struct rights_error why;
    struct rights *rights;

    if (!is_name(name)) {
        snprintf(err, err_len, "Usernames can't contain spaces or null characters");
        return false;
    }
    rights = rights_new(users->catalogue, user != NULL ? user->rights->text : NULL, users->all_channels,
                        rules, rules_len, &why);
    if (rights != NULL && put(users, name, rights))
        return true;
    if (rights != NULL || why.why == RULE_NO_MEMORY)
        snprintf(err, err_len, "%s", rule_error_text(RULE_NO_MEMORY));
    else if (why.unmatched)
        snprintf(err, err_len, "Unmatched parenthesis in acl selector starting at '%s'.", why.rule);
    else
        snprintf(err, err_len, "Error in ACL SETUSER modifier '%s': %s", why.rule, rule_error_text(why.why));
    rights_free(&rights);
    return false;
}

bool users_replace(struct users *users, struct slice name, const char *text, bool is_late)
{
    struct user *user = users_find(users, name);
    struct rights_error err;
    struct rights *rights;

    if (text[0] == '\0')
        return !slice_equals(name, slice_of(DEFAULT_NAME)) && (user == NULL || users_remove(users, name));
    if (!is_name(name) || (rights = rights_new(users->catalogue, text, false, NULL, 0, &err)) == NULL)
        return false;
    if (user != NULL && is_late && rights_revoke_login(user->rights, rights))
        user->late_revocations++;
    if (put(users, name, rights))
        return true;
    rights_free(&rights);
    return false;
}

void users_note_password(struct users *users, struct slice password)
{
    char hashed[HASHED_PASSWORD_MAX];

    if (password.len == 0)
        strcpy(users->password, "nopass");
    else
        snprintf(users->password, sizeof users->password, "#%.*s", PASSWORD_HASH_LEN,
                 password_hashed(password, hashed) + strlen(HASHED_PASSWORD_PREFIX));
}

bool users_set_password(struct users *users, struct slice password)
{
    char err[16];

    users_note_password(users, password);
    return users_change(users, slice_of(DEFAULT_NAME),
                        (struct slice[]){slice_of("resetpass"), slice_of(users->password)}, 2, err,
                        sizeof err);
}

/* ---- `user` lines ---- */

struct reading {
    struct users *read; /* a separate table, which replaces the real one only if all lines are valid */
    const char *source, *between;
    unsigned line;
    FILE *errors;
};

static void read_line(struct reading *r, const struct slice *words, size_t len)
{
    char err[256];

    if (len < 2 || !slice_equals(words[0], slice_of("user")))
        fprintf(r->errors, "%s:%u should start with user keyword followed by the username. ", r->source,
                r->line);
    else if (users_find(r->read, words[1]) != NULL)
        fprintf(r->errors, "WARNING: Duplicate user '%.*s' found on line %u. ", (int)words[1].len,
                (const char *)words[1].data, r->line);
    else if (!users_change(r->read, words[1], words + 2, len - 2, err, sizeof err))
        fprintf(r->errors, "%s:%u: %s. ", r->source, r->line, err);
}

/* Splits a line into words. There are no quotes, so a word cannot contain the separators. A comment needs its
 * own line. Returns false if memory is short. */
static bool split_line(struct reading *r, const char *line)
{
    struct slice *words = calloc(strlen(line) / 2 + 1, sizeof *words);
    size_t len = 0;

    if (words == NULL)
        return false;
    for (const char *at = line + strspn(line, r->between); *at != '\0'; at += strspn(at, r->between)) {
        words[len] = (struct slice){(const uint8_t *)at, strcspn(at, r->between)};
        at += words[len++].len;
    }
    if (len > 0 && words[0].data[0] != '#')
        read_line(r, words, len);
    free(words);
    return true;
}

/* A file can have any kind of line ends, because any editor may have saved it. Other sources use only "\n",
 * because a password may contain "\r". */
static char *next_line(const struct reading *r, char **text)
{
    return strchr(r->between, '\r') != NULL ? encoding_next_line(text) : strsep(text, "\n");
}

/* Users that do not exist are the same, too. */
static bool are_same(const struct user *a, const struct user *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a->rights->text, b->rights->text) == 0;
}

/* Returns true if this user has changed in the file since it was last read. */
static bool is_new(const struct users *users, const struct users *read, const char *name)
{
    const struct user *before = users_find(users->file, slice_of(name)),
                      *after = users_find(read, slice_of(name)), *now = users_find(users, slice_of(name));

    if (are_same(before, after))
        return false;
    if (!are_same(before, now) && !are_same(after, now))
        log_event(LOG_LEVEL_WARNING, "user_overruled",
                  "user=\"%s\": a command had changed this user, and aclfile has changed it since",
                  LOG_STRING(name));
    return true;
}

enum taking { TAKE_ALL, TAKE_CHANGES, TAKE_NOTHING };

/* Copies the rights of the users in `read`. Users that exist in both tables remain the same objects. */
static bool take_over(struct users *users, const struct users *read, enum taking taking)
{
    const bool only_new = taking == TAKE_CHANGES;

    if (taking == TAKE_NOTHING)
        return true;
    for (unsigned i = 0; i < read->len; i++) {
        const struct user *user = read->rows[i];
        struct rights_error err;
        struct rights *rights;

        if (only_new && !is_new(users, read, user->name))
            continue;
        rights = rights_new(users->catalogue, user->rights->text, users->all_channels, NULL, 0, &err);
        if (rights == NULL || !put(users, slice_of(user->name), rights)) {
            rights_free(&rights);
            return false;
        }
    }
    for (unsigned i = users->len; i-- > 0;) {
        struct slice name = slice_of(users->rows[i]->name);
        struct rights *open = NULL;

        if (users_find(read, name) != NULL || (only_new && !is_new(users, read, users->rows[i]->name)))
            continue;
        if (!slice_equals(name, slice_of(DEFAULT_NAME))) {
            users_remove(users, name);
        } else if ((open = open_rights(users)) == NULL || !give(users->rows[i], open)) {
            rights_free(&open);
            return false;
        }
    }
    return true;
}

static bool read_lines(struct users *users, const char *source, char *text, const char *between,
                       enum taking taking, char **errors)
{
    struct reading r = {.read = calloc(1, sizeof *r.read), .source = source, .between = between};
    size_t errors_len = 0;
    bool good;

    *errors = NULL;
    if (r.read == NULL || (r.errors = open_memstream(errors, &errors_len)) == NULL) {
        free(r.read);
        return false;
    }
    *r.read = (struct users){.catalogue = users->catalogue, .all_channels = users->all_channels};
    good = true;
    for (char *line; good && (line = next_line(&r, &text)) != NULL;) {
        r.line++;
        good = split_line(&r, line);
    }
    if (!good)
        fputs("out of memory. ", r.errors);
    fflush(r.errors);
    if ((good = errors_len == 0 && take_over(users, r.read, taking))) {
        users_free(&users->file);
        users->file = r.read;
        r.read = NULL;
    } else {
        fputs("WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
              r.errors);
    }
    fclose(r.errors);
    users_free(&r.read);
    return good;
}

bool users_read(struct users *users, const char *source, char *text, const char *between, char **errors)
{
    return read_lines(users, source, text, between, TAKE_ALL, errors);
}

bool users_read_changes(struct users *users, const char *source, char *text, const char *between,
                        char **errors)
{
    return read_lines(users, source, text, between, TAKE_CHANGES, errors);
}

void users_note_file(struct users *users, char *text)
{
    char *errors = NULL;

    read_lines(users, "", text, " ", TAKE_NOTHING, &errors);
    free(errors);
}

static bool is_plain(const struct users *users, const struct user *user)
{
    struct rights *open = open_rights(users);
    bool plain =
        open != NULL && strcmp(user->name, DEFAULT_NAME) == 0 && strcmp(open->text, user->rights->text) == 0;

    rights_free(&open);
    return plain;
}

char *users_write(const struct users *users, bool plain)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    if (to == NULL)
        return NULL;
    for (unsigned i = 0; i < users->len; i++) {
        if (plain || !is_plain(users, users->rows[i]))
            fprintf(to, "user %s %s\n", users->rows[i]->name, users->rows[i]->rights->text);
    }
    if (fclose(to) == 0)
        return text;
    free(text);
    return NULL;
}
