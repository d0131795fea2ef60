#include "server/access/rights.h"

#include <sodium.h>
#include <stdlib.h>
#include <strings.h>

/* ---- passwords ---- */

static struct password_hash hash_of(struct slice password)
{
    unsigned char digest[crypto_hash_sha256_BYTES];
    struct password_hash hash;

    crypto_hash_sha256(digest, password.data, password.len);
    sodium_bin2hex(hash.text, sizeof hash.text, digest, sizeof digest);
    return hash;
}

static bool same_hash(const struct password_hash *a, const struct password_hash *b)
{
    return sodium_memcmp(a->text, b->text, PASSWORD_HASH_LEN) == 0;
}

bool password_is_hashed(struct slice password)
{
    bool is = password.len == HASHED_PASSWORD_MAX - 1 &&
              slice_begins_with(password, slice_of(HASHED_PASSWORD_PREFIX));

    for (size_t i = strlen(HASHED_PASSWORD_PREFIX); is && i < password.len; i++)
        is = memchr("0123456789abcdef", password.data[i], 16) != NULL;
    return is;
}

const char *password_hashed(struct slice password, char text[HASHED_PASSWORD_MAX])
{
    if (password_is_hashed(password))
        snprintf(text, HASHED_PASSWORD_MAX, "%.*s", HASHED_PASSWORD_MAX - 1, (const char *)password.data);
    else
        snprintf(text, HASHED_PASSWORD_MAX, HASHED_PASSWORD_PREFIX "%s", hash_of(password).text);
    return text;
}

bool rights_revoke_login(const struct rights *before, const struct rights *after)
{
    unsigned stay = 0;

    for (unsigned i = 0; i < before->passwords_len; i++) {
        for (unsigned k = 0; k < after->passwords_len; k++)
            stay += same_hash(&before->passwords[i], &after->passwords[k]);
    }
    return before->on &&
           (!after->on || (!after->no_password && (before->no_password || stay < before->passwords_len)));
}

/* Reads ">password" or "<password", or "#hash" or "!hash". */
static enum rule_error read_password(struct slice rule, struct password_hash *hash)
{
    struct slice rest = {rule.data + 1, rule.len - 1};

    if (rule.data[0] == '>' || rule.data[0] == '<') {
        *hash = hash_of(rest);
        return RULE_GOOD;
    }
    if (rest.len != PASSWORD_HASH_LEN)
        return RULE_BAD_HASH;
    memcpy(hash->text, rest.data, PASSWORD_HASH_LEN);
    hash->text[PASSWORD_HASH_LEN] = '\0';
    return strspn(hash->text, "0123456789abcdef") == PASSWORD_HASH_LEN ? RULE_GOOD : RULE_BAD_HASH;
}

static unsigned find_password(const struct rights *r, const struct password_hash *hash)
{
    unsigned i = 0;

    while (i < r->passwords_len && !same_hash(&r->passwords[i], hash))
        i++;
    return i;
}

static void set_no_password(struct rights *r, bool none_needed)
{
    r->no_password = none_needed;
    r->passwords_len = 0;
}

static enum rule_error add_password(struct rights *r, struct slice rule)
{
    struct password_hash hash, *more;
    enum rule_error error = read_password(rule, &hash);

    if (error != RULE_GOOD)
        return error;
    if (find_password(r, &hash) == r->passwords_len) {
        if ((more = realloc(r->passwords, (r->passwords_len + 1) * sizeof *more)) == NULL)
            return RULE_NO_MEMORY;
        r->passwords = more;
        more[r->passwords_len++] = hash;
    }
    r->no_password = false;
    return RULE_GOOD;
}

static enum rule_error remove_password(struct rights *r, struct slice rule)
{
    struct password_hash hash;
    enum rule_error error = read_password(rule, &hash);
    unsigned at;

    if (error != RULE_GOOD)
        return error;
    if ((at = find_password(r, &hash)) == r->passwords_len)
        return RULE_NO_SUCH_PASSWORD;
    r->passwords_len--;
    memmove(&r->passwords[at], &r->passwords[at + 1], (r->passwords_len - at) * sizeof *r->passwords);
    return RULE_GOOD;
}

bool rights_open(const struct rights *rights, struct slice password)
{
    struct password_hash hash = hash_of(password);
    bool same = false;

    for (unsigned i = 0; i < rights->passwords_len; i++)
        same |= same_hash(&rights->passwords[i], &hash);
    return rights->on && (rights->no_password || same);
}

/* ---- selectors ---- */

static enum rule_error apply_all(struct selector *s, const struct catalogue *catalogue, char *rules)
{
    enum rule_error error = RULE_GOOD;
    char *rest = rules;

    for (char *rule = strtok_r(rules, " \t\r\n", &rest); rule != NULL && error == RULE_GOOD;
         rule = strtok_r(NULL, " \t\r\n", &rest))
        error = selector_apply(s, catalogue, rule);
    return error;
}

/* Adds a selector from a rule like "(rules)". */
static enum rule_error add_selector(struct rights *r, const struct catalogue *catalogue, bool all_channels,
                                    const char *rule)
{
    struct selector *more = realloc(r->selectors, (r->selectors_len + 1) * sizeof *more);
    char *inside = strndup(rule + 1, strlen(rule) - 2);
    enum rule_error error = RULE_NO_MEMORY;

    if (more != NULL)
        r->selectors = more;
    if (more != NULL && inside != NULL) {
        selector_init(&more[r->selectors_len++], all_channels);
        error = apply_all(&more[r->selectors_len - 1], catalogue, inside);
    }
    free(inside);
    return error;
}

static void clear_selectors(struct rights *r)
{
    while (r->selectors_len > 1)
        selector_free(&r->selectors[--r->selectors_len]);
}

/* ---- rules ---- */

static void reset(struct rights *r, bool all_channels)
{
    clear_selectors(r);
    selector_free(&r->selectors[0]);
    selector_init(&r->selectors[0], all_channels);
    set_no_password(r, false);
    r->on = r->skip_sanitizing = false;
}

/* The rule ends with a zero byte. Only passwords may contain others. */
static enum rule_error apply(struct rights *r, const struct catalogue *catalogue, bool all_channels,
                             struct slice rule)
{
    const char *text = (const char *)rule.data;

    if (rule.len == 0)
        return RULE_GOOD;
    if (text[0] == '>' || text[0] == '#')
        return add_password(r, rule);
    if (text[0] == '<' || text[0] == '!')
        return remove_password(r, rule);
    if (strlen(text) != rule.len)
        return RULE_SYNTAX;
    if (text[0] == '(' && rule.len > 1 && text[rule.len - 1] == ')')
        return add_selector(r, catalogue, all_channels, text);
    if (strcasecmp(text, "on") == 0)
        r->on = true;
    else if (strcasecmp(text, "off") == 0)
        r->on = false;
    else if (strcasecmp(text, "nopass") == 0)
        set_no_password(r, true);
    else if (strcasecmp(text, "resetpass") == 0)
        set_no_password(r, false);
    else if (strcasecmp(text, "skip-sanitize-payload") == 0)
        r->skip_sanitizing = true;
    else if (strcasecmp(text, "sanitize-payload") == 0)
        r->skip_sanitizing = false;
    else if (strcasecmp(text, "clearselectors") == 0)
        clear_selectors(r);
    else if (strcasecmp(text, "reset") == 0)
        reset(r, all_channels);
    else
        return selector_apply(&r->selectors[0], catalogue, text);
    return RULE_GOOD;
}

static void say(struct rights_error *err, enum rule_error why, struct slice rule, bool unmatched)
{
    size_t len = rule.len < sizeof err->rule ? rule.len : sizeof err->rule - 1;
    bool secret = rule.len > 0 && strchr("><#!", rule.data[0]) != NULL;

    *err = (struct rights_error){.why = why, .unmatched = unmatched};
    if (secret)
        len = 1; /* do not show the password; its first character says which kind of rule it is */
    for (size_t i = 0; i < len; i++)
        err->rule[i] = rule.data[i] < ' ' ? '?' : (char)rule.data[i];
}

/* A selector in parentheses may consist of several words. Returns how many words belong to the next rule, or
 * 0 if its parenthesis is not closed. If describe() has written the words, a pattern inside a selector may
 * end with a parenthesis, too, but only selectors follow a selector. */
static size_t count_words(const struct slice *words, size_t len, bool is_described)
{
    if (words[0].len == 0 || words[0].data[0] != '(')
        return 1;
    for (size_t i = 0; i < len; i++) {
        if (is_described && i + 1 < len && words[i + 1].data[0] != '(')
            continue;
        if (words[i].len > 0 && words[i].data[words[i].len - 1] == ')')
            return i + 1;
    }
    return 0;
}

/* Joins words with spaces between them, and a zero byte at the end. Returns NULL if memory is short. */
static char *join(const struct slice *words, size_t count, size_t *len)
{
    size_t room = 1;
    char *text;

    for (size_t i = 0; i < count; i++)
        room += words[i].len + 1;
    if ((text = malloc(room)) == NULL)
        return NULL;
    *len = 0;
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            text[(*len)++] = ' ';
        if (words[i].len > 0)
            memcpy(text + *len, words[i].data, words[i].len);
        *len += words[i].len;
    }
    text[*len] = '\0';
    return text;
}

static bool apply_words(struct rights *r, const struct catalogue *catalogue, bool all_channels,
                        const struct slice *words, size_t words_len, bool is_described,
                        struct rights_error *err)
{
    for (size_t at = 0, count; at < words_len; at += count) {
        enum rule_error why = RULE_NO_MEMORY;
        size_t len = 0;
        char *rule;

        if ((count = count_words(words + at, words_len - at, is_described)) == 0) {
            say(err, RULE_SYNTAX, words[at], true);
            return false;
        }
        if ((rule = join(words + at, count, &len)) != NULL)
            why = apply(r, catalogue, all_channels, (struct slice){(const uint8_t *)rule, len});
        if (why != RULE_GOOD)
            say(err, why, (struct slice){(const uint8_t *)rule, len}, false);
        free(rule);
        if (why != RULE_GOOD)
            return false;
    }
    return true;
}

static bool apply_text(struct rights *r, const struct catalogue *catalogue, const char *text,
                       struct rights_error *err)
{
    size_t len = 0, room = strlen(text) / 2 + 1;
    struct slice *words = calloc(room, sizeof *words);
    bool good;

    if (words == NULL) {
        say(err, RULE_NO_MEMORY, (struct slice){0}, false);
        return false;
    }
    for (const char *at = text + strspn(text, " "); *at != '\0'; at += strspn(at, " ")) {
        words[len] = (struct slice){(const uint8_t *)at, strcspn(at, " ")};
        at += words[len++].len;
    }
    good = apply_words(r, catalogue, false, words, len, true, err);
    free(words);
    return good;
}

/* ---- complete rights ---- */

static char *describe(const struct rights *r)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    if (to == NULL)
        return NULL;
    fprintf(to, "%s%s%s", r->on ? "on " : "off ", r->no_password ? "nopass " : "",
            r->skip_sanitizing ? "skip-sanitize-payload " : "");
    for (unsigned i = 0; i < r->passwords_len; i++)
        fprintf(to, "#%s ", r->passwords[i].text);
    for (unsigned i = 0; i < r->selectors_len; i++) {
        fputs(i > 0 ? " (" : "", to);
        selector_print(&r->selectors[i], to);
        fputs(i > 0 ? ")" : "", to);
    }
    if (fclose(to) == 0)
        return text;
    free(text);
    return NULL;
}

struct rights *rights_new(const struct catalogue *catalogue, const char *before, bool all_channels,
                          const struct slice *words, size_t words_len, struct rights_error *err)
{
    struct rights *r = calloc(1, sizeof *r);

    say(err, RULE_NO_MEMORY, (struct slice){0}, false);
    if (r == NULL || (r->selectors = malloc(sizeof *r->selectors)) == NULL)
        goto fail;
    r->selectors_len = 1;
    selector_init(&r->selectors[0], all_channels);
    if ((before != NULL && !apply_text(r, catalogue, before, err)) ||
        !apply_words(r, catalogue, all_channels, words, words_len, false, err))
        goto fail;
    if ((r->text = describe(r)) == NULL)
        goto fail;
    for (unsigned i = 0; i < r->selectors_len; i++)
        r->everything |= selector_is_everything(&r->selectors[i]);
    return r;
fail:
    rights_free(&r);
    return NULL;
}

void rights_free(struct rights **rights)
{
    struct rights *r = *rights;

    *rights = NULL;
    if (r == NULL)
        return;
    for (unsigned i = 0; i < r->selectors_len; i++)
        selector_free(&r->selectors[i]);
    free(r->selectors);
    free(r->passwords);
    free(r->text);
    free(r);
}

/* ---- checking requests ---- */

enum access rights_check(const struct rights *rights, const struct request_rights *request, uint32_t *word)
{
    enum access answer = ACCESS_NO_COMMAND;

    *word = 0;
    for (unsigned i = 0; i < rights->selectors_len; i++) {
        uint32_t at;
        enum access access = selector_check(&rights->selectors[i], request, &at);

        if (access == ACCESS_GIVEN)
            return access;
        if (access > answer || (access == answer && at > *word)) {
            answer = access;
            *word = at;
        }
    }
    return answer;
}

bool rights_check_reads_all(const struct rights *rights, const struct request_rights *request)
{
    uint32_t word;

    for (unsigned i = 0; i < rights->selectors_len; i++) {
        if (selector_reads_all(&rights->selectors[i]) &&
            selector_check(&rights->selectors[i], request, &word) == ACCESS_GIVEN)
            return true;
    }
    return false;
}

uint8_t rights_first_database(const struct rights *rights)
{
    for (unsigned db = 0; db < SELECTOR_DATABASES; db++) {
        for (const struct selector *s = rights->selectors; s < rights->selectors + rights->selectors_len;
             s++) {
            if ((s->from_all || s->rules != NULL) && selector_allows_database(s, (uint8_t)db))
                return (uint8_t)db;
        }
    }
    return 0;
}

bool rights_have_channel(const struct rights *rights, const struct request_word *channel)
{
    const struct request_rights request = {.command = -1, .channels = channel, .channels_len = 1};
    uint32_t word;

    for (unsigned i = 0; i < rights->selectors_len; i++) {
        if (selector_check(&rights->selectors[i], &request, &word) == ACCESS_GIVEN)
            return true;
    }
    return false;
}
