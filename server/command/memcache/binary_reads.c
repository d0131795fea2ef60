/* binary_reads.c - the opcodes get, touch and gat of memcached's binary protocol. */
#include "server/base/racy.h"
#include "server/command/fills/fills.h"
#include "server/core/state.h"
#include "server/command/memcache/binary_verbs.h"
#include "server/command/memcache/memcache.h"
#include "server/command/read.h"

enum { FLAGS_EXTRAS = 4 }; /* the flags in front of a value */

static void count_get(struct exec *x, bool hit)
{
    counter_add(x->counters, mc_cmd_get, 1);
    counter_add(x->counters, mc_get_hits, hit);
    counter_add(x->counters, mc_get_misses, !hit);
}

/* Writes the header, the flags, and the key if the client asked for it. */
static uint8_t *put_value_head(uint8_t *p, const struct binary_header *h, const struct verb *verb,
                               const struct key *key, const struct store_peek *peek)
{
    size_t key_len = verb->marks & WITH_KEY ? key->len : 0;

    p = binary_put_header(p, h, BINARY_OK, FLAGS_EXTRAS, key_len, peek->len, peek->cas);
    p = binary_put_u32(p, peek->flags);
    if (key_len > 0)
        memcpy(p, key->data, key_len);
    return p + key_len;
}

/* The packet to which a value is the reply. */
struct asker {
    const struct binary_header *header;
    const struct verb *verb;
};

static void put_value(struct exec *x, const void *arg, const struct key *key, const struct store_peek *peek)
{
    size_t value = peek->blob != NULL ? 0 : peek->len;
    const struct asker *asker = arg;
    uint8_t *p = out_room(x->out, BINARY_HEADER + FLAGS_EXTRAS + (size_t)key->len + value);

    if (p == NULL)
        return;
    p = put_value_head(p, asker->header, asker->verb, key, peek);
    if (peek->blob == NULL)
        racy_read(p, peek->value, peek->len);
    out_commit(x->out, p + value);
    if (peek->blob != NULL)
        out_blob(x->out, peek->blob, (struct slice){peek->value, peek->len});
}

/* Returns false after a miss. If there is no memory to give the item its first cas number, the reply has
 * none. */
static bool answer_value(struct exec *x, const struct binary_header *h, const struct verb *verb,
                         const struct key *key)
{
    static const struct value_form form = {.put = put_value, .memcached = true, .cas = CAS_WISHED};

    return read_value(x, key, &form, &(struct asker){h, verb}) == READ_ANSWERED;
}

static void answer_miss(struct exec *x, const struct binary_header *h, const struct verb *verb,
                        struct slice name)
{
    uint8_t *p;

    if (verb->marks & QUIET)
        return;
    if (!(verb->marks & WITH_KEY)) {
        binary_reply_error(x, h, BINARY_NOT_FOUND);
        return;
    }
    p = out_room(x->out, BINARY_HEADER + name.len);
    p = binary_put_header(p, h, BINARY_NOT_FOUND, 0, name.len, 0, 0);
    memcpy(p, name.data, name.len);
    out_commit(x->out, p + name.len);
}

/* Replies with the list of nodes as if it was the value of a key. */
static void answer_nodes(struct exec *x, const struct binary_header *h, const struct verb *verb,
                         struct slice name)
{
    char room[MEMCACHE_NODE_ROOM];
    struct slice nodes = memcache_nodes(x, room);
    size_t name_len = verb->marks & WITH_KEY ? name.len : 0;
    uint8_t *p = out_room(x->out, BINARY_HEADER + FLAGS_EXTRAS + name_len + nodes.len);

    if (p == NULL)
        return;
    p = binary_put_u32(binary_put_header(p, h, BINARY_OK, FLAGS_EXTRAS, name_len, nodes.len, 0), 0);
    memcpy(p, name.data, name_len);
    memcpy(p + name_len, nodes.data, nodes.len);
    out_commit(x->out, p + name_len + nodes.len);
}

void bin_config(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    if (slice_equals(rq->argv[1], slice_of("cluster")))
        answer_nodes(x, h, verb, rq->argv[1]);
    else
        binary_reply_error(x, h, BINARY_NOT_FOUND);
}

void bin_get(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct key key = exec_key(x, rq, 1);
    bool hit;

    x->renews = verb->marks & WITH_TIME;
    hit = answer_value(x, h, verb, &key);
    x->renews = false;
    if (x->session->parked != PARK_NOT)
        return;
    if (hit && verb->marks & WITH_TIME) {
        memcache_touch(x, &key, memcache_expiry(x->now, binary_seconds(binary_u32(binary_extras(rq)))));
    } else if (verb->marks & WITH_TIME) {
        counter_add(x->counters, mc_cmd_touch, 1);
        counter_add(x->counters, mc_touch_misses, 1);
    } else {
        count_get(x, hit);
    }
    count_hits(x, hit);
    count_misses(x, !hit);
    if (!hit && !(verb->marks & WITH_TIME) && slice_equals(rq->argv[1], slice_of(MEMCACHE_CLUSTER_KEY)))
        answer_nodes(x, h, verb, rq->argv[1]);
    else if (!hit)
        answer_miss(x, h, verb, rq->argv[1]);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], hit ? PREFIX_HIT : PREFIX_GET);
}

void bin_touch(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    instant expires = memcache_expiry(x->now, binary_seconds(binary_u32(binary_extras(rq))));
    struct store_edit edit;
    bool found, refused;
    uint32_t flags;
    uint64_t cas;
    uint8_t *p;

    exec_edit(x, rq, 1, &edit);
    found = memcache_finds(&edit);
    flags = edit.flags;
    cas = found ? store_edit_cas(&edit) : 0;
    refused = found && refresh_expire(x, &edit, expires) != STORE_OK;
    if (found && edit.found)
        store_edit_touch(&edit);
    delete_if_past(x, &edit, expires);
    store_edit_end(&edit);
    counter_add(x->counters, mc_cmd_touch, 1);
    counter_add(x->counters, mc_touch_hits, found);
    counter_add(x->counters, mc_touch_misses, !found);
    counter_add(x->counters, oom_refused, refused);
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, rq->argv[1], found ? PREFIX_HIT : PREFIX_GET);
    if (refused) {
        binary_reply_error(x, h, BINARY_NO_MEMORY);
    } else if (!found) {
        answer_miss(x, h, verb, rq->argv[1]);
    } else {
        p = out_room(x->out, BINARY_HEADER + FLAGS_EXTRAS);
        p = binary_put_header(p, h, BINARY_OK, FLAGS_EXTRAS, 0, 0, cas);
        out_commit(x->out, binary_put_u32(p, flags));
    }
}
