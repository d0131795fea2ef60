/* refresh.h - early refresh: one reader gets a miss shortly before a value expires, and loads it again.
 *
 * All others go on reading the value meanwhile. So an expiry costs one query even if no reader can wait, and
 * no value is served after its TTL. Serving expired values instead would not help Keyv and Rails, which keep
 * the expiry inside the value.
 *
 * Rules:
 * 1. Only keys with a rule are refreshed, and only if their value was stored after a miss. Such an item has
 * its load time in store_herd.fill_ms.
 * 2. The refresh begins REFRESH_LOADS_AHEAD load times before the expiry, but never in the first half of the
 * TTL.
 * 3. The client was told that there is no value. So its store must work as if there were none.
 * 4. Any other change of the value, such as INCR, makes that store a stale set. */
#ifndef CORRAL_REFRESH_H
#define CORRAL_REFRESH_H

#include "server/herd/protect.h"

enum { REFRESH_LOADS_AHEAD = 3 };

/* Returns when the refresh of an item with an expiry begins. */
static inline instant refresh_begins(instant expires, const struct store_herd *herd)
{
    return after(expires, (span){-REFRESH_LOADS_AHEAD * (int64_t)herd->fill_ms});
}
static inline bool refresh_is_due(instant expires, const struct store_herd *herd, instant now)
{
    return expires.ms != 0 && is_before(refresh_begins(expires, herd), now);
}

/* ---- reading ---- */

/* Call this if an ordinary read has found a value whose refresh is due. Returns true if this client must get
 * a miss. */
bool refresh_send(struct exec *x, const struct key *key, const struct store_herd *herd);

struct herd_rule;
/* Returns true if this request may get a miss although there is a value. `rule` may be NULL. */
bool refresh_suits_request(const struct exec *x, const struct herd_rule *rule);
/* The same, but it also checks the key. */
bool refresh_may_hide(struct exec *x, const struct key *key, const struct herd_rule *rule);

/* Call this when a command like EXISTS or HLEN has found a key with a rule. Its application may rely on
 * a read that agrees, over any connection. So for a while, all reads get the value. */
void refresh_note_probe(struct exec *x, const struct key *key);

/* Call this when a client gets a miss although there is a value. */
void refresh_note_hidden(struct exec *x, const struct key *key);
bool refresh_hides_slow(struct exec *x, const struct key *key);
/* Returns true if EXISTS and the like must agree with such a miss, which this client may just have got. */
static inline bool refresh_hides(struct exec *x, const struct key *key)
{
    const struct fetching *fetching = protect_fetching(x);

    return fetching != NULL && fetching_knows(fetching, key->hash) && refresh_hides_slow(x, key);
}

/* ---- writing ---- */

bool refresh_runs_slow(struct exec *x, const struct store_edit *edit);
/* Returns true if the key has a value, but this client may have been told otherwise (rule 3). */
static inline bool refresh_runs(struct exec *x, const struct store_edit *edit)
{
    return protect_on(x) && refresh_runs_slow(x, edit);
}
/* See store_shaper.changed, and rule 4. */
void refresh_cancel(void *server, const struct key *key);

/* Call this for a value that is stored after a miss. `value` is NULL for a hash. */
void refresh_note_fill(struct exec *x, const struct store_edit *edit, struct store_value *value,
                       uint32_t took_ms);
/* Returns store_herd.fill_ms for a value with this load time and TTL. */
uint32_t refresh_planned_ms(uint32_t took_ms, span ttl);
/* Sets when the refresh of a value begins, from its load time. */
void refresh_plan(const struct store_edit *before, struct store_value *value);

enum store_status refresh_expire_slow(struct exec *x, struct store_edit *edit, instant expires);
/* Like store_edit_expire(), for a client. A value may get its TTL only now, as all hashes do. */
static inline enum store_status refresh_expire(struct exec *x, struct store_edit *edit, instant expires)
{
    return protect_on(x) ? refresh_expire_slow(x, edit, expires) : store_edit_expire(edit, expires);
}

#endif
