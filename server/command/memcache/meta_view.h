/* meta_view.h - writes the reply to mg: the flags that describe an item, and its value. */
#ifndef CORRAL_META_VIEW_H
#define CORRAL_META_VIEW_H

#include "protocol/memcache_meta.h"
#include "server/core/exec.h"
#include "server/herd/herd.h"

/* What an mg changed before its reply, and the previous state of the item. */
struct mg_marks {
    bool made; /* the flag N has just created the item */
    bool held; /* the item does not exist, and another client has the lease */
    bool won;
    bool fenced;       /* `cas` is the number of the lease, not of the item */
    bool answered;     /* the reply was already written during the edit */
    bool expire_later; /* the flag T contains a past time, so the item is removed after the reply */
    bool peeked;       /* this request has looked at the item before, which does not count as a fetch */
    bool fetched;
    bool expired; /* it is a miss because the item had expired */
    /* the client gets a miss although there is a value, so that it refreshes the value: see
     * herd/refresh.h */
    bool refreshes;
    uint8_t state;
    instant expires;
    uint64_t cas;
    uint64_t labels; /* the labels of the flag L that are tags of the item: see labels_found() */
};

/* What the reply says about an item. */
struct mg_view {
    struct mg_marks marks;
    size_t len;
    uint32_t flags;
    bool key_binary;
    bool with_value;
};

/* Returns true if the request has the flag N or R. Such clients understand X, Z and W in the reply. So only
 * they get items that have expired but are still in their grace. Items that md I has marked as stale are sent
 * to all clients, like in memcached. */
static inline bool mg_takes_stale(const struct meta_request *meta)
{
    return meta->has_vivify || meta->has_recache;
}

static inline void mg_note_stale(struct exec *x, const struct key *key, const struct mg_view *view)
{
    if (__builtin_expect((view->marks.state & ITEM_STALE) != 0, 0) && view->with_value)
        herd_note_stale_served(x, key_slice(key));
}

/* Replies with a value that is in the log, or was copied from it. */
void mg_put(struct exec *x, const struct meta_request *meta, const struct mg_view *view,
            const uint8_t *value);
/* Like mg_put(), but for a large value. Releases the pin of the peek, or passes it to the output. */
void mg_put_blob(struct exec *x, const struct meta_request *meta, const struct mg_view *view,
                 struct store_peek *peek);

#endif
