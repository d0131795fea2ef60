/* rights.h - the passwords of a user, and what the user may do. They are created from redis's ACL rules.
 * Rights never change after they were created. To change them, rights_new() creates new ones from the text of
 * the old ones and the new rules. So a request never sees a change that was applied only in part. And because
 * the text is always enough to create the rights, saved users can always be loaded. */
#ifndef CORRAL_RIGHTS_H
#define CORRAL_RIGHTS_H

#include "server/access/selector.h"

enum { PASSWORD_HASH_LEN = 64 }; /* SHA-256 in lower-case hexadecimal digits */

struct password_hash {
    char text[PASSWORD_HASH_LEN + 1];
};

/* An option may have a password in this form, which is how a node saves it: "sha256:" and the hash. Writes
 * that form of a password, and returns `text`. If the password has this form already, it stays as it is. */
#define HASHED_PASSWORD_PREFIX "sha256:"
enum { HASHED_PASSWORD_MAX = sizeof HASHED_PASSWORD_PREFIX + PASSWORD_HASH_LEN };
const char *password_hashed(struct slice password, char text[HASHED_PASSWORD_MAX]);
bool password_is_hashed(struct slice password);

struct rights {
    bool on;          /* the user may log in */
    bool no_password; /* every password is accepted */
    /* redis's setting for RESTORE; it has no effect, because Corral always checks the data */
    bool skip_sanitizing;
    bool everything; /* no request of this user is ever refused */
    unsigned passwords_len, selectors_len;
    struct password_hash *passwords;
    /* the first one belongs to the user itself, the others were given in parentheses */
    struct selector *selectors;
    char *text; /* all rights as rules, like those behind the user's name in ACL LIST */
};

struct rights_error {
    enum rule_error why;
    char rule[128]; /* the invalid rule, which may be cut; never contains a password */
    bool unmatched; /* `rule` begins with a parenthesis that is not closed */
};

/* Creates rights from the text `before` and then the rules in `words`. If `before` is NULL, the user is new,
 * and may use all channels or none. Returns NULL on failure; `err` then contains the reason. */
struct rights *rights_new(const struct catalogue *catalogue, const char *before, bool all_channels,
                          const struct slice *words, size_t words_len, struct rights_error *err);
void rights_free(struct rights **rights);

/* Returns true if the user may log in with this password. A wrong password takes as long as the right one, so
 * that the time tells an attacker nothing. */
bool rights_open(const struct rights *rights, struct slice password);
/* Returns true if some login that `before` accepts is refused by `after`. */
bool rights_revoke_login(const struct rights *before, const struct rights *after);
/* Checks a request. A single selector must allow all of it. If none does, *word is the refused word that the
 * error message should name: see selector_check(). */
enum access rights_check(const struct rights *rights, const struct request_rights *request, uint32_t *word);
/* Returns true if a selector allows the request, and also allows reading every key. SORT needs this for its
 * patterns. */
bool rights_check_reads_all(const struct rights *rights, const struct request_rights *request);
/* Returns the lowest database that a selector allows, or 0 if there is none. Selectors that allow no command
 * do not count. */
uint8_t rights_first_database(const struct rights *rights);
/* Returns true if a selector allows this channel. */
bool rights_have_channel(const struct rights *rights, const struct request_word *channel);

#endif
