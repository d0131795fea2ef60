/* value_options.h - reads the options of SET, GETEX, MSETEX and similar commands.
 *
 * They say under which condition a value is stored or removed, and when it expires. */
#ifndef CORRAL_COMMAND_VALUE_OPTIONS_H
#define CORRAL_COMMAND_VALUE_OPTIONS_H

#include "server/command/arguments.h"

/* ---- conditions ---- */

enum value_condition {
    IF_ANYTHING,
    IF_ABSENT,
    IF_PRESENT,
    /* These compare the old value with another one; the last two compare only its digest. */
    IF_EQUAL,
    IF_OTHER,
    IF_SAME_DIGEST,
    IF_OTHER_DIGEST
};

/* The digest of a value, as DIGEST returns it: 16 hexadecimal digits. */
enum { DIGEST_TEXT = 16 };
struct slice digest_of(struct slice value, char text[DIGEST_TEXT + 1]);

/* Returns the condition for the word IFEQ, IFNE, IFDEQ or IFDNE, and IF_ANYTHING for all other words. */
enum value_condition condition_of_word(struct slice word);
/* Returns false, and replies with an error, if no value can have the digest `expected`. */
bool condition_is_valid(struct exec *x, enum value_condition condition, struct slice expected);
/* Returns true if the value in an open edit of a string command meets the condition. */
bool condition_holds(enum value_condition condition, struct slice expected, const struct store_edit *edit);

/* ---- expiry ---- */

enum ttl_option { TTL_UNSAID, TTL_EX, TTL_PX, TTL_EXAT, TTL_PXAT, TTL_KEEP, TTL_PERSIST };
/* KEEPTTL and PERSIST contain no time. Each command accepts only one of them. */
enum ttl_words { TTL_MAY_KEEP, TTL_MAY_PERSIST };

struct ttl_choice {
    enum ttl_option option;
    struct slice moment; /* the argument of EX, PX, EXAT or PXAT */
};

static inline bool names_moment(struct ttl_choice ttl)
{
    return ttl.option >= TTL_EX && ttl.option <= TTL_PXAT;
}
struct moment_form form_of(enum ttl_option option);

/* Reads an option for the expiry time at argument i. Returns how many arguments it has, or 0 if the word is
 * no such option or contradicts an earlier one. If an option is repeated, the last one counts, like in
 * redis. */
uint32_t read_ttl_option(const struct request *rq, uint32_t i, enum ttl_words words, struct ttl_choice *ttl);
/* Calculates the expiry time from the option. `expires->ms` is 0 if the client gave none. Returns false, and
 * replies with an error, if the time is wrong. */
bool read_ttl_moment(struct exec *x, const char *command, struct ttl_choice ttl, instant *expires);

/* ---- all of them together ---- */

struct value_options {
    enum value_condition when;
    struct slice expected; /* the argument of IFEQ, IFNE, IFDEQ or IFDNE */
    struct ttl_choice ttl;
    bool get;
    bool has_grace;
    struct slice grace; /* the argument of GRACE */
    uint32_t grace_ms;
    bool has_token;
    int64_t token; /* the argument of LEASE */
    uint32_t tags; /* the first argument after TAGS, which must be the last option; 0: there is no TAGS */
};

/* Read the options of SET and GETEX from argument `from` on. Return false, and reply with an error, if an
 * option is wrong. */
bool read_set_options(struct exec *x, const struct request *rq, uint32_t from, struct value_options *options);
bool read_getex_options(struct exec *x, const struct request *rq, uint32_t from,
                        struct value_options *options);

#endif
