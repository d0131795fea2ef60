#include "server/command/string/value_options.h"

#include <ctype.h>
#include <stdio.h>
#include <xxhash.h>

#include "server/command/tags.h"

/* ---- conditions ---- */

struct slice digest_of(struct slice value, char text[DIGEST_TEXT + 1])
{
    snprintf(text, DIGEST_TEXT + 1, "%016llx", (unsigned long long)XXH3_64bits(value.data, value.len));
    return (struct slice){(uint8_t *)text, DIGEST_TEXT};
}

enum value_condition condition_of_word(struct slice word)
{
    if (slice_is(word, "ifeq"))
        return IF_EQUAL;
    if (slice_is(word, "ifne"))
        return IF_OTHER;
    if (slice_is(word, "ifdeq"))
        return IF_SAME_DIGEST;
    return slice_is(word, "ifdne") ? IF_OTHER_DIGEST : IF_ANYTHING;
}

bool condition_is_valid(struct exec *x, enum value_condition condition, struct slice expected)
{
    bool valid = expected.len == DIGEST_TEXT;

    if (condition != IF_SAME_DIGEST && condition != IF_OTHER_DIGEST)
        return true;
    for (size_t i = 0; valid && i < expected.len; i++)
        valid = isxdigit(expected.data[i]);
    if (!valid)
        reply_error(x, "ERR must be exactly 16 hexadecimal characters");
    return valid;
}

static bool has_digest(struct slice value, struct slice expected)
{
    char text[DIGEST_TEXT + 1];

    digest_of(value, text);
    return slice_is(expected, text);
}

bool condition_holds(enum value_condition condition, struct slice expected, const struct store_edit *edit)
{
    switch (condition) {
    case IF_ANYTHING: return true;
    case IF_ABSENT: return !edit_exists(edit);
    case IF_PRESENT: return edit_exists(edit);
    case IF_EQUAL: return edit_shows(edit) && slice_equals(store_edit_value(edit), expected);
    case IF_OTHER: return !edit_shows(edit) || !slice_equals(store_edit_value(edit), expected);
    case IF_SAME_DIGEST: return edit_shows(edit) && has_digest(store_edit_value(edit), expected);
    case IF_OTHER_DIGEST: return !edit_shows(edit) || !has_digest(store_edit_value(edit), expected);
    }
    return false;
}

/* ---- expiry ---- */

static const struct {
    const char *word;
    enum ttl_option option;
} ttl_words[] = {{"ex", TTL_EX},     {"px", TTL_PX},        {"exat", TTL_EXAT},
                 {"pxat", TTL_PXAT}, {"keepttl", TTL_KEEP}, {"persist", TTL_PERSIST}};

struct moment_form form_of(enum ttl_option option)
{
    return (struct moment_form){.in_seconds = option == TTL_EX || option == TTL_EXAT,
                                .absolute = option == TTL_EXAT || option == TTL_PXAT};
}

uint32_t read_ttl_option(const struct request *rq, uint32_t i, enum ttl_words words, struct ttl_choice *ttl)
{
    enum ttl_option other = words == TTL_MAY_KEEP ? TTL_PERSIST : TTL_KEEP, option = TTL_UNSAID;

    for (size_t w = 0; w < sizeof ttl_words / sizeof *ttl_words && option == TTL_UNSAID; w++)
        if (slice_is(rq->argv[i], ttl_words[w].word))
            option = ttl_words[w].option;
    if (option == TTL_UNSAID || option == other || (ttl->option != TTL_UNSAID && ttl->option != option))
        return 0;
    if (option == TTL_KEEP || option == TTL_PERSIST) {
        ttl->option = option;
        return 1;
    }
    if (i + 1 >= rq->argc)
        return 0;
    *ttl = (struct ttl_choice){option, rq->argv[i + 1]};
    return 2;
}

bool read_ttl_moment(struct exec *x, const char *command, struct ttl_choice ttl, instant *expires)
{
    *expires = (instant){0};
    return !names_moment(ttl) || read_expiry(x, command, ttl.moment, form_of(ttl.option), expires);
}

/* ---- all of them together ---- */

/* Reads GET, GRACE, LEASE, TAGS and the conditions of SET. The result is like that of read_ttl_option(). */
static uint32_t read_set_option(const struct request *rq, uint32_t i, struct value_options *options)
{
    struct slice word = rq->argv[i];
    enum value_condition when;
    bool has_more = i + 1 < rq->argc;

    if (slice_is(word, "get")) {
        options->get = true;
        return 1;
    }
    if (slice_is(word, "grace") && has_more) { /* not in redis; see docs/STAMPEDES.md */
        options->has_grace = true;
        options->grace = rq->argv[i + 1];
        return 2;
    }
    if (slice_is(word, "lease") && has_more) { /* not in redis; see herd/loads/polls.h */
        options->has_token = slice_to_i64(rq->argv[i + 1], &options->token);
        return options->has_token ? 2 : 0;
    }
    if (is_tag_word(word)) { /* not in redis; see docs/INVALIDATION.md */
        options->tags = i + 1;
        return rq->argc - i;
    }
    if (slice_is(word, "nx"))
        when = IF_ABSENT;
    else if (slice_is(word, "xx"))
        when = IF_PRESENT;
    else if ((when = condition_of_word(word)) == IF_ANYTHING || !has_more)
        return 0;
    if (options->when != IF_ANYTHING && options->when != when)
        return 0;
    options->when = when;
    if (when == IF_ABSENT || when == IF_PRESENT)
        return 1;
    options->expected = rq->argv[i + 1];
    return 2;
}

/* Returns true if GRACE is allowed. The grace begins when an item expires, so the item needs an expiry time.
 * With KEEPTTL, this is known only when the old item is found. If that item has no expiry time, the new one
 * gets no grace either. */
static bool grace_fits(const struct value_options *options)
{
    return !options->has_grace || names_moment(options->ttl) || options->ttl.option == TTL_KEEP;
}

static bool read_options(struct exec *x, const struct request *rq, uint32_t from, bool of_set,
                         struct value_options *options)
{
    *options = (struct value_options){0};
    for (uint32_t i = from; i < rq->argc;) {
        uint32_t words = read_ttl_option(rq, i, of_set ? TTL_MAY_KEEP : TTL_MAY_PERSIST, &options->ttl);

        if (words == 0 && of_set)
            words = read_set_option(rq, i, options);
        if (words == 0)
            return reply_syntax_error(x);
        i += words;
    }
    if (!grace_fits(options))
        return reply_syntax_error(x);
    return condition_is_valid(x, options->when, options->expected);
}

bool read_set_options(struct exec *x, const struct request *rq, uint32_t from, struct value_options *options)
{
    return read_options(x, rq, from, true, options);
}

bool read_getex_options(struct exec *x, const struct request *rq, uint32_t from,
                        struct value_options *options)
{
    return read_options(x, rq, from, false, options);
}
