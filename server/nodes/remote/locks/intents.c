#include "server/nodes/remote/locks/intents.h"

#include <stdlib.h>

#include <xxhash.h>

#include "protocol/peer.h"
#include "server/access/users.h"
#include "server/base/table.h"
#include "server/command/admission/admission.h"
#include "server/core/state.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/hints/failed_writes.h"
#include "server/store/eviction/moved.h"

enum { LARGE_BYTES = 1024, PIECE_WORDS = 3 };

/* ---- from requests to intents ---- */

/* GETLEASE and `gat` count as writes. But their lease would go to nobody. */
static bool has_intents(const struct command *c, const struct request *rq)
{
    return (command_flags(c, rq) & CMD_WRITE) && !((c->flags & CMD_BLOCKING) && c->writes == WRITES_TIME);
}

/* Returns false if the request has no further piece. */
static bool find_piece(const struct command *c, const struct request *rq, uint32_t nth,
                       struct slice words[PIECE_WORDS], struct request *piece)
{
    struct key_words keys;

    *piece = *rq;
    if (!several_nodes_divide(c, rq))
        return nth == 0;
    if (nth >= keys_count(keys = command_keys(c, rq)))
        return false;
    piece->argv = words;
    piece->argc = 0;
    words[piece->argc++] = rq->argv[0];
    for (uint32_t i = 0; i < keys.step && piece->argc < PIECE_WORDS; i++)
        words[piece->argc++] = rq->argv[keys_word(keys, nth) + i];
    return true;
}

/* A script may arrive with its text in place of the SHA-1, and with its user in the data. */
static uint64_t digest_of(const struct command *c, const struct request *piece)
{
    bool is_script = command_is_script(c);
    uint64_t digest = is_script || piece->data.len == 0 ? 0 : XXH3_64bits(piece->data.data, piece->data.len);

    for (uint32_t i = is_script ? 2 : 0; i < piece->argc; i++)
        digest = XXH3_64bits_withSeed(piece->argv[i].data, piece->argv[i].len, digest);
    return digest;
}

/* Outside of its transaction, BLPOP would wait, and RENAME could not take the detour. And if an MSET is
 * refused for a value that is too long, its other pieces must not be executed. */
bool intents_can_replace(struct exec *x, const struct command *c, const struct request *rq)
{
    struct key_words keys;

    if (c->flags & CMD_BLOCKING)
        return !has_intents(c, rq);
    keys = command_keys(c, rq);
    if (!several_nodes_divide(c, rq))
        return keys_count(keys) <= 1;
    return c->asks != ASK_HOLDERS_OK || !admission_is_too_long(x, rq, keys);
}

static bool may_delete_instead(const struct exec *x, const struct command *c, const struct request *piece,
                               struct slice name)
{
    return failed_write_of(c, piece).effect == WRITE_REPLACES &&
           !store_may_be_unevictable(x->store, x->db, name);
}

enum intent_result intents_put(struct exec *x, const struct command *c, const struct request *rq,
                               uint32_t nth, struct slice name, struct out *out)
{
    struct slice words[PIECE_WORDS];
    struct request piece;
    size_t size;
    uint8_t *p;

    if (!has_intents(c, rq) || !find_piece(c, rq, nth, words, &piece))
        return INTENT_NEEDLESS;
    if (command_is_script(c) && (x->session->modes & SESSION_LIMITED))
        piece.data = slice_of(user_line(x->session->user));
    if ((size = peer_request_size(&piece)) > LARGE_BYTES && may_delete_instead(x, c, &piece, name))
        size = 0;
    if (out->len + size > INTENTS_MAX_BYTES ||
        (p = out_room(out, SHARE_INTENT_HEAD + INTENT_DIGEST_BYTES + size)) == NULL)
        return INTENT_TOO_LONG;
    p = number_put(p, INTENT_DIGEST_BYTES + size, SHARE_INTENT_HEAD);
    p = number_put(p, digest_of(c, &piece), INTENT_DIGEST_BYTES);
    out_commit(out, size > 0 ? peer_put_request(p, &piece, INTENT_ASKER) : p);
    return INTENT_ADDED;
}

void intents_digest(const struct command *c, const struct request *rq, struct out *digests)
{
    struct slice words[PIECE_WORDS];
    struct request piece;

    if (c == NULL || !command_arity_ok(c->arity, rq->argc) || !has_intents(c, rq))
        return;
    for (uint32_t nth = 0; find_piece(c, rq, nth, words, &piece); nth++)
        out_commit(digests, number_put(out_room(digests, INTENT_DIGEST_BYTES), digest_of(c, &piece),
                                       INTENT_DIGEST_BYTES));
}

/* ---- which intents are left ---- */

static bool is_here(struct worker *w, const struct share_key *k)
{
    return keys_holder(w, k->db, k->name) == ROUTE_HERE;
}

/* A borrower gets the intents of all keys. A delete may be executed twice, so its digest may come twice. */
struct intents *intents_new(struct worker *w, struct slice keys, size_t count)
{
    struct joint_keys_sizes joint = joint_keys_sizes(w->server->joint_keys);
    size_t digests_max = 2 * count * INTENT_DIGEST_BYTES;
    struct intents *all = malloc(sizeof *all + keys.len + digests_max);
    struct share_key k;

    if (all == NULL)
        return NULL;
    *all = (struct intents){.keys_len = keys.len, .digests_max = digests_max};
    keys.data = memcpy(all->bytes, keys.data, keys.len);
    while (joint.away + joint.guests > 0 && share_key_cut(&keys, &k))
        *intents_flags(all, &k) =
            is_here(w, &k) ? k.flags | LOCK_KEY_IS_LEFT : k.flags & (uint8_t)~LOCK_KEY_IS_LEFT;
    return all;
}

enum intents_state intents_look(const struct routes *routes, const struct intents *all)
{
    uint32_t generations = 0;
    bool is_served = true;
    struct share_key k;

    for (struct slice keys = {all->bytes, all->keys_len}; share_key_cut(&keys, &k);) {
        unsigned slot = slot_of_key(k.name);

        if (!(k.flags & LOCK_KEY_AT_HOME))
            continue;
        generations += routes->generation[routes_granule(routes, slot)];
        is_served &= routes_holder(routes, slot) == ROUTE_HERE;
    }
    return generations != all->generations ? INTENTS_VOID : is_served ? INTENTS_VALID : INTENTS_UNSERVED;
}

/* For a digest, how often it was executed. For the hash of a key, where its last executed intent ends. */
struct count {
    uint64_t of;
    size_t value;
    UT_hash_handle hh;
};

struct counts {
    struct count *table, *unused;
    bool failed;
};

static struct count *find_count(const struct counts *counts, uint64_t of)
{
    struct count *c;

    HASH_FIND(hh, counts->table, &of, sizeof of, c);
    return c;
}

static struct count *add_count(struct counts *counts, uint64_t of)
{
    struct count *c = find_count(counts, of);

    if (c != NULL)
        return c;
    c = counts->unused++;
    c->of = of;
    HASH_ADD(hh, counts->table, of, sizeof c->of, c);
    counts->failed |= c->hh.tbl == NULL;
    return c;
}

/* An intent must not follow a later write of its key, which may have come by a detour. If a key has moved
 * from or to the joint node, this node does not know what has been executed. */
bool intents_strike_off(struct worker *w, struct intents *all)
{
    struct count *room = calloc(2 * all->digests_len / INTENT_DIGEST_BYTES + 1, sizeof *room), *c;
    struct counts counts = {.unused = room};
    struct share_key k;

    if (room == NULL)
        return false;
    for (size_t at = 0; at < all->digests_len; at += INTENT_DIGEST_BYTES)
        add_count(&counts, number_get(all->bytes + all->keys_len + at, INTENT_DIGEST_BYTES))->value++;
    for (struct slice keys = {all->bytes, all->keys_len}; share_key_cut(&keys, &k);) {
        c = k.intent.len > 0 ? find_count(&counts, number_get(k.intent.data, INTENT_DIGEST_BYTES)) : NULL;
        if (c == NULL || c->value == 0)
            continue;
        c->value--;
        add_count(&counts, XXH3_64bits(k.name.data, k.name.len))->value = all->keys_len - keys.len;
    }
    for (struct slice keys = {all->bytes, all->keys_len}; !counts.failed && share_key_cut(&keys, &k);) {
        c = find_count(&counts, XXH3_64bits(k.name.data, k.name.len));
        if (k.intent.len == 0 || (c != NULL && all->keys_len - keys.len <= c->value) || !is_here(w, &k))
            *intents_flags(all, &k) &= (uint8_t)~LOCK_KEY_IS_LEFT;
    }
    HASH_CLEAR(hh, counts.table);
    free(room);
    return !counts.failed;
}
