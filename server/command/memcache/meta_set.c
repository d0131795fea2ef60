/* meta_set.c - ms, the set command of memcached's meta protocol. */
#include "server/base/check.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/memcache/meta_labels.h"
#include "server/command/memcache/meta_line.h"
#include "server/herd/protect.h"
#include "server/origin/old_values.h"

static enum memcache_how how_of(const struct meta_request *meta)
{
    switch (meta->mode) {
    case 'E': return HOW_ADD;
    case 'A': return HOW_APPEND;
    case 'P': return HOW_PREPEND;
    case 'R': return meta->has_cas ? HOW_CAS : HOW_REPLACE;
    default: return meta->has_cas ? HOW_CAS : HOW_SET;
    }
}

static struct memcache_put put_of(const struct exec *x, const struct request *rq,
                                  const struct meta_request *meta)
{
    enum memcache_how how = how_of(meta);
    bool makes = meta->has_vivify && (how == HOW_APPEND || how == HOW_PREPEND);

    return (struct memcache_put){
        .how = how,
        .key_len = meta->key.len,
        .data = rq->data,
        .backing = x->backing,
        .flags = meta->client_flags,
        .expires = memcache_expiry(x->now, makes ? meta->vivify : meta->exptime),
        .has_cas = meta->has_cas,
        .late_is_ok = meta->invalidate,
        .is_meta = true,
        .make_missing = makes,
        .key_binary = meta->key_binary,
        .cas = meta->cas,
        .cas_new = meta->cas_new,
    };
}

static void reply_ms(struct exec *x, const struct meta_request *meta, const char *code, size_t len,
                     uint64_t cas)
{
    uint8_t *p = meta_put_code(out_room(x->out, META_REPLY_ROOM), code);

    for (unsigned i = 0; i < meta->flag_count; i++) {
        switch (meta->flags[i]) {
        case 'c': p = meta_put_u64(p, 'c', cas); break;
        case 's': p = meta_put_u64(p, 's', len); break;
        default: p = meta_put_echo(p, meta, meta->flags[i], meta->key_binary);
        }
    }
    out_commit(x->out, meta_put_end(p));
}

static void answer_ms(struct exec *x, const struct meta_request *meta, enum memcache_outcome outcome,
                      size_t len, uint64_t cas)
{
    switch (outcome) {
    case PUT_STORED:
        if (!meta->quiet)
            reply_ms(x, meta, "HD", len, cas);
        return;
    case PUT_NOT_STORED: reply_ms(x, meta, "NS", len, 0); return;
    case PUT_EXISTS: reply_ms(x, meta, "EX", len, 0); return;
    case PUT_NOT_FOUND: reply_ms(x, meta, "NF", len, 0); return;
    case PUT_TOO_LARGE: reply_line(x, MEMCACHE_TOO_LARGE); return;
    case PUT_NO_MEMORY: reply_line(x, MEMCACHE_NO_MEMORY); return;
    }
    CHECK_UNREACHABLE();
}

/* Notes how long the client needed to load the value. If herd-fence is off, the client does not name its
 * lease, but the current lease is probably its own. */
static void note_fill(struct exec *x, const struct key *key, const struct store_herd *lease)
{
    int64_t took = since(x->steady, lease->granted).ms;

    herd_note_filled(x, key_slice(key), took > 0 ? (uint32_t)took : 1);
}

static enum memcache_outcome run_ms(struct exec *x, const struct key *key, const struct memcache_put *put,
                                    struct store_edit *edit)
{
    struct store_herd lease = edit->herd;
    bool was_out = lease_is_out(edit);
    enum memcache_outcome outcome;

    outcome = memcache_put(x, edit, put);
    if (outcome == PUT_STORED && was_out && !lease_is_out(edit) && !memcache_is_fenced(x))
        note_fill(x, key, &lease);
    return outcome;
}

void mc_ms(struct exec *x, struct request *rq)
{
    uint8_t key_room[META_KEY_ROOM];
    enum memcache_outcome outcome;
    struct meta_request meta;
    struct memcache_put put;
    struct store_tags tags;
    struct store_edit edit;
    struct key key;
    size_t len = rq->data.len;
    uint64_t cas = 0;

    if (!meta_read(x, rq, META_SET, key_room, &meta))
        return;
    key = meta_key_of(x, rq, &meta);
    put = put_of(x, rq, &meta);
    if (meta.labels.len > 0) {
        if (!labels_read(meta.labels, &tags)) {
            reply_line(x, "CLIENT_ERROR too many tags");
            return;
        }
        put.tags = &tags;
    }
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (old_value_is_gone(x, &edit))
        return;
    outcome = run_ms(x, &key, &put, &edit);
    /* If a value could not be stored, the old one is removed, in every mode. memcached does the same. */
    if (outcome == PUT_TOO_LARGE || outcome == PUT_NO_MEMORY)
        store_edit_drop(&edit);
    if (outcome == PUT_STORED && edit.found) {
        len = store_edit_value(&edit).len;
        cas = meta_wants(&meta, 'c') ? store_edit_cas(&edit) : 0;
    }
    store_edit_end(&edit);
    answer_ms(x, &meta, outcome, len, cas);
}

void memcache_meta_answer_written(struct exec *x, const struct request *rq, bool found)
{
    bool set = slice_is(rq->argv[0], "ms");
    uint8_t key_room[META_KEY_ROOM];
    struct meta_request meta;

    if (!meta_read(x, rq, set ? META_SET : META_DELETE, key_room, &meta))
        return;
    if (set)
        answer_ms(x, &meta, PUT_STORED, rq->data.len, 0);
    else if (!found || !meta.quiet)
        meta_reply_code(x, &meta, found ? "HD" : "NF");
}
