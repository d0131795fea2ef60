/* access.h - opens the collection under a key, to read or to change it. All types of collections use it.
 *
 * (1) Small collections are copied without a lock, and read from the copy. Large ones are read in place,
 *     while their shard is locked.
 * (2) Other clients see all changes that a command makes to one collection at the same moment, when it is
 *     closed.
 * (3) A key cannot hold an empty collection. If a change removes the last member, the key is removed.
 * (4) Commands never see a field that has expired (timed.c). Its memory is freed when the hash is next
 *     changed, or by take_out_overdue(). */
#ifndef CORRAL_COMMAND_COLLECTION_ACCESS_H
#define CORRAL_COMMAND_COLLECTION_ACCESS_H

#include "server/core/exec.h"
#include "server/collection/member_walk.h"
#include "server/journal/core/steps.h"

enum { ACCESS_LARGE = 64 * 1024 }; /* shorter collections are probably in a cache of the processor */

enum access_found {
    ACCESS_ABSENT,
    ACCESS_FOUND,
    ACCESS_REFUSED /* The key holds another type. The error was sent, and there is nothing to close. */
};

/* ---- reading ---- */

/* Use this instead of a type to read a sorted set or a set. The members of a set then have the score 1. */
#define COLLECTION_SCORED ((enum collection_kind)0)
/* The same to read a list, a set or a sorted set. */
#define COLLECTION_OF_ELEMENTS ((enum collection_kind)254)
/* Accepts all types of collections. */
#define COLLECTION_ANY ((enum collection_kind)255)

struct reading {
    const uint8_t *image; /* valid until reading_close(); NULL: there is no collection */
    size_t len;
    bool locked;
    /* Some fields have an expiry time, and may have expired. So read the image only with the functions below.
     */
    bool timed;
    double now;
    struct store_edit edit;
    alignas(8) uint8_t copy[PACKED_MAX];
};

/* Opens a collection to read it. Counts a hit or a miss. After ACCESS_FOUND, call reading_close(). */
enum access_found reading_open(struct exec *x, const struct key *key, enum collection_kind kind,
                               struct reading *r);
/* Like reading_open(), for the key in argument 1. */
static inline enum access_found reading_open_first(struct exec *x, const struct request *rq,
                                                   enum collection_kind kind, struct reading *r)
{
    struct key key = exec_key(x, rq, 1);

    return reading_open(x, &key, kind, r);
}
/* The two slow parts of reading_fetch() in fills/hash_fills.h. The first returns ACCESS_ABSENT if the client
 * must get a miss although the hash exists, and ACCESS_REFUSED if it waits for the rest of the hash. The
 * second gets the values that the counters of misses and expired keys had before the miss. */
enum access_found reading_may_show(struct exec *x, const struct key *key, const struct request *rq,
                                   struct reading *r);
enum access_found reading_missed(struct exec *x, const struct key *key, const struct request *rq,
                                 struct reading *r, uint64_t misses, uint64_t expired);
/* Like reading_open(), but a key that holds another type counts as missing. */
enum access_found reading_try(struct exec *x, const struct key *key, enum collection_kind kind,
                              struct reading *r);
/* Returns the blob that contains a large collection, and NULL for a small one. */
static inline struct blob *reading_blob(const struct reading *r)
{
    return r->locked ? r->edit.blob : NULL;
}
/* May also be called if nothing was found. */
void reading_close(struct reading *r);
/* Like reading_open(), but for a key that this request has opened before. So it does not count a hit or a
 * miss again. */
enum access_found reading_reopen(struct exec *x, const struct key *key, enum collection_kind kind,
                                 struct reading *r);

/* Like reading_try(), but does not count a hit or a miss again. */
enum access_found reading_retry(struct exec *x, const struct key *key, enum collection_kind kind,
                                struct reading *r);

/* Returns true, and replies with an error, if the key holds another type. */
bool holds_other(struct exec *x, const struct key *key, enum collection_kind kind);

/* Finds a member, its value and its expiry time. The time is in milliseconds like in an instant, or
 * COLLECTION_NEVER. `value` may be NULL. */
bool reading_find_until(const struct reading *r, struct slice member, struct slice *value, double *moment);
static inline bool reading_find(const struct reading *r, struct slice member, struct slice *value)
{
    double moment;

    if (__builtin_expect(r->timed, 0))
        return reading_find_until(r, member, value, &moment);
    return r->image != NULL && collection_find(r->image, member, value);
}
/* Returns the number of members, without expired fields. */
uint32_t reading_count(const struct reading *r);
/* Begins a walk that skips expired fields. It can go on after reading_close() if the caller has pinned
 * reading_blob(). */
static inline void reading_walk(const struct reading *r, struct members *m)
{
    members_begin(m, r->image, r->now);
}

/* ---- changing ---- */

struct writing {
    struct exec *x;
    enum collection_kind kind;
    uint8_t *image; /* NULL: there is no collection yet */
    size_t len;
    bool changed;
    /* the length and the number of members of a large collection when it was opened */
    size_t had_len;
    uint32_t had;
    bool timed;               /* some fields have an expiry time, or had one during this request */
    uint32_t expired;         /* number of fields that were removed because they had expired */
    enum store_status status; /* the reason why a change was refused */
    uint64_t seed;
    struct blob *made;   /* contains the image if it has become too large for `run` and is not stored yet */
    struct blob *before; /* a copy of the image, for writing_all_or_none() */
    struct out *steps;   /* for the journal; each change of the image needs one. NULL: they are not needed */
    struct store_edit edit;
    alignas(8) uint8_t run[PACKED_MAX];
};

/* Opens a collection to change it. After ACCESS_FOUND and ACCESS_ABSENT, the shard is locked until
 * writing_close(). */
enum access_found writing_open(struct exec *x, const struct key *key, enum collection_kind kind,
                               struct writing *w);
/* Like writing_open(), for the key in argument 1. */
static inline enum access_found writing_open_first(struct exec *x, const struct request *rq,
                                                   enum collection_kind kind, struct writing *w)
{
    struct key key = exec_key(x, rq, 1);

    return writing_open(x, &key, kind, w);
}
/* Begins an empty collection that belongs to no key yet. `seed` is explained in hashed.h. The hash of any key
 * can be used. */
void writing_begin(struct exec *x, enum collection_kind kind, uint64_t seed, struct writing *w);
/* The same for a collection that will replace the value of this key. It gets the seed of that value, so that
 * a scan of the key need not begin again. The caller must not hold the lock of a shard. */
void writing_begin_for(struct exec *x, enum collection_kind kind, const struct key *key, struct writing *w);
/* Stores the collection as the new value of the key, and replaces the old value of any type. If the
 * collection has no members, removes the key. */
enum store_status writing_store(struct writing *w, const struct key *key);
/* Like writing_store(), but the caller stores the value and then calls writing_forget(). Returns false if the
 * collection has no members. */
bool writing_value(struct writing *w, struct store_value *value);
void writing_forget(struct writing *w);
/* Begins again without members, in the same edit. The key keeps its expiry. Add a member afterwards. */
void writing_clear(struct writing *w);
/* Gives an empty `w` the image of an open collection, so that it can be read after reading_close(). Do not
 * change or store it. */
void writing_share(struct writing *w, const struct reading *r);
/* Moves the content of `other` to `w`. Do not use `other` afterwards. */
void writing_become(struct writing *w, struct writing *other);

enum writing_set { WRITING_NEW, WRITING_KNOWN, WRITING_REFUSED };
enum writing_set writing_set(struct writing *w, struct slice member, struct slice value);
/* Like writing_set(), but the field expires at `moment`. writing_set() removes the expiry time of a field. */
enum writing_set writing_set_until(struct writing *w, struct slice field, struct slice value, double moment);
bool writing_find_until(const struct writing *w, struct slice field, struct slice *value, double *moment);
/* Changes the expiry time of an existing field and keeps its value. Returns false if the store refused it. */
bool writing_set_moment(struct writing *w, struct slice field, double moment);
bool writing_remove(struct writing *w, struct slice member);
/* Removes `count` members of a dense collection, from the one with this index on. */
void writing_remove_range(struct writing *w, uint32_t first, uint32_t count);
void writing_remove_all(struct writing *w);
static inline bool writing_find(const struct writing *w, struct slice member, struct slice *value)
{
    double moment;

    if (__builtin_expect(w->timed, 0))
        return writing_find_until(w, member, value, &moment);
    return w->image != NULL && collection_find(w->image, member, value);
}
/* For code that changes the image with other functions, for example those of list.h. writing_make()
 * allocates a large image of `size` bytes, which the caller has to initialise. writing_lengthen() makes an
 * existing image longer. `size` is 0 if the collection cannot become that large. Both return false if the
 * change was refused. Then there may be no image any more. */
bool writing_make(struct writing *w, size_t size);
bool writing_lengthen(struct writing *w, size_t size);
/* Gives `w` an image with an index, and appends the members of a walk (hashed_append()). There is room for
 * their index, and for one more member with this value. The walk must not be in a blob of `w`. */
bool writing_make_hashed(struct writing *w, struct dense_walk walk, uint8_t flags, struct slice member,
                         struct slice value);
/* Makes room for a dense image of this length, in `run` or in a new blob. Returns false if this is refused.
 */
bool writing_make_dense(struct writing *w, size_t len);
/* Call this before adding the arguments from `first` on, so that all of them are refused or none. Makes room
 * for them, which the store may refuse. If one is refused later because the collection would become too
 * large, writing_close() restores the present state. For lists, push() in list_commands.c does the rest. */
void writing_all_or_none(struct writing *w, const struct request *rq, uint32_t first);
/* Makes room for new members that need so many bytes in a large hash, set or sorted set, unless it would
 * become too large. If the store refuses this, w->status says so. The room of a dense image is hard to
 * predict, so it is copied instead, and writing_close() restores it after a refusal. */
enum { WRITING_MEMBER_COST = 32 }; /* the most bytes that a member needs for links and lengths */
void writing_reserve(struct writing *w, size_t bytes, uint32_t members);
/* Like reply_store_refused() and reply_stored_count(), but the error text says that the collection is too
 * large. */
bool reply_collection_refused(struct exec *x, enum store_status why);
static inline void reply_collection_count(struct exec *x, enum store_status status, int64_t count)
{
    if (status == STORE_OK)
        reply_integer(x, count);
    else
        reply_collection_refused(x, status);
}
/* Keyspace events of the next changes have the name of `command`. For example, SMOVE sends the events "srem"
 * and "sadd". */
void call_it(struct exec *x, const char *command);
/* Executes HLEN, LLEN, SCARD, ZCARD or XLEN. */
void reply_member_count(struct exec *x, const struct request *rq, enum collection_kind kind);
/* Executes HDEL, SREM or ZREM: removes the members that follow the key, and replies with their number. */
void remove_members(struct exec *x, const struct request *rq, enum collection_kind kind);
/* Stores the changes and unlocks the shard. If the result is not STORE_OK, some changes of the request were
 * not made. */
enum store_status writing_close(struct writing *w);

#endif
