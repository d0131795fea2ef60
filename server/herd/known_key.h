/* known_key.h - what the node knows about a key, so that it can protect the key from herds. */
#ifndef CORRAL_KNOWN_KEY_H
#define CORRAL_KNOWN_KEY_H

#include "server/herd/herd_inside.h"

/* To save time, a request looks this up once. */
struct known {
    const struct herd_rule *rule; /* NULL: there is none */
    struct prefix prefix;
    struct fill_profile fill_profile;
};
/* Returns false if herd protection does not concern the key. */
bool known_find(const struct exec *x, const struct key *key, struct known *known);
/* Returns only the rule, or NULL. */
const struct herd_rule *known_rule(const struct server *server, uint8_t db, struct slice name);
/* Corral loads keys with an origin itself, and a client that gets a miss would not fill them. */
bool known_has_origin(struct exec *x, const struct key *key);

/* Returns true if the key was deleted so shortly before `when` that the database may still have had the old
 * row. */
bool known_was_just_deleted(const struct exec *x, const struct key *key, instant when);

/* Returns how long the client of this request may wait for a value. */
int64_t known_max_wait_ms(const struct exec *x, const struct herd_rule *rule);
/* Describes the current request for the table of keys that clients are loading. `tags` are those of the
 * value, or NULL. */
struct fetching_by known_fetch(struct exec *x, const struct key *key, const struct store_tags *tags,
                               const struct known *known);
/* The same for the time `now`. It neither reads the clock nor copies the result, which together take as long
 * as a hit. */
void known_fetch_at(struct exec *x, const struct key *key, const struct store_tags *tags,
                    const struct known *known, instant now, struct fetching_by *by);
/* Returns fetching_by.name. */
static inline struct slice known_name(const struct exec *x, const struct key *key)
{
    return x->worker->routes.routes != NULL ? key_slice(key) : (struct slice){0};
}
/* Returns a hash of the client's address. */
uint8_t known_address(const struct exec *x);
/* Returns fetching_by.transaction. */
static inline uint64_t known_transaction(const struct exec *x)
{
    return x->alone ? x->alone_count << 16 | x->worker->index : 0;
}
/* Gives the fetch at least this time before another client is sent. */
void known_wait_longer(struct fetching_by *by, int64_t ms);

/* Returns true if a read gets the old value while another client loads the new one. */
bool protect_takes_old(const struct herd_rule *rule, const struct store_edit *edit);
/* Returns true if a client has asked for a lease, and plain reads should wait for it until *until. */
bool protect_awaits_lease(const struct exec *x, const struct store_edit *edit, const struct fetching_by *by,
                          instant *until);

/* Sends the client to load a missing key, unless enough others do so, or the rule's limit forbids it. */
enum protect_sent { SEND_DONE, SEND_LATER, SEND_NO_PLACE };
enum protect_sent protect_send(struct exec *x, const struct key *key, const struct known *known,
                               const struct fetching_by *by, bool may_hold_back);

/* For a request that has seen a value that is due for a refresh. Sends its client to load the key, unless
 * another one does so or has just done so. Returns true if it was sent. */
bool protect_send_ahead(struct exec *x, const struct key *key, const struct known *known,
                        const struct fetching_by *by);

/* Sends the client to load a key whose first value has just come. Returns false if the rule's limit forbids
 * it. */
bool protect_send_again(struct exec *x, const struct key *key, const struct known *known);

static inline int64_t min_i64(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

#endif
