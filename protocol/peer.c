#include "protocol/peer.h"

static uint32_t get32(const uint8_t *p)
{
    return (uint32_t)number_get(p, 4);
}

static uint8_t *put32(uint8_t *p, uint32_t v)
{
    return number_put(p, v, 4);
}

static uint8_t *put_bytes(uint8_t *p, const void *bytes, size_t n)
{
    if (n > 0)
        memcpy(p, bytes, n);
    return p + n;
}

/* ---- headers ---- */

#define EPOCH_BITS (((uint64_t)1 << 56) - 1)
enum { HAS_LOCKS = 128 };

/* What the frames of each kind may contain besides id and epoch. */
static const struct shape {
    bool known, asks, timed, greets;
    uint64_t needs;
    size_t min_len, max_len; /* length of the body */
} shapes[] = {
#define MESSAGE(name, kind, bits, ...)                                                                       \
    [PEER_##name] = {.known = true, .asks = true, .timed = true, .needs = (bits), .max_len = PEER_BODY_MAX},
#define FRAME(name, kind, low, high, ...)                                                                    \
    [PEER_##name] = {.known = true, .min_len = (low), .max_len = (high), __VA_ARGS__},
#include "protocol/messages.def"
};

static const struct shape *shape_of(unsigned kind)
{
    return kind < sizeof shapes / sizeof shapes[0] && shapes[kind].known ? &shapes[kind] : NULL;
}

uint64_t peer_needs(enum peer_kind kind)
{
    return shapes[kind].needs;
}

bool peer_header_decode(const uint8_t *head, struct peer_header *out)
{
    const struct shape *shape = shape_of(head[4]);

    *out = (struct peer_header){.length = get32(head),
                                .kind = head[4],
                                .dialect = head[5] & (HAS_LOCKS - 1),
                                .has_locks = head[5] & HAS_LOCKS,
                                .db = head[6],
                                .flags = head[7],
                                .id = get32(head + 8),
                                .time_ms = get32(head + 12),
                                .epoch = number_get(head + 16, 8) & EPOCH_BITS,
                                .knows = head[PEER_HEADER - 1]};
    if (shape == NULL || out->length < PEER_HEADER - PEER_LENGTH || peer_body(out) < shape->min_len ||
        peer_body(out) > shape->max_len)
        return false;
    if (shape->asks ? out->dialect > PEER_BINARY : (head[5] | out->db | out->flags) != 0)
        return false;
    return (shape->timed || out->time_ms == 0) &&
           (!shape->greets || (out->id == 0 && out->epoch == 0 && out->knows == 0));
}

/* Corrects the length field of a header that was written before the length of the body was known. */
static void patch_length(uint8_t *head, size_t body)
{
    put32(head, (uint32_t)(PEER_HEADER - PEER_LENGTH + body));
}

uint8_t *peer_put_header(uint8_t *p, const struct peer_header *h, size_t body)
{
    patch_length(p, body);
    p += PEER_LENGTH;
    *p++ = h->kind;
    *p++ = h->dialect | (h->has_locks ? HAS_LOCKS : 0);
    *p++ = h->db;
    *p++ = h->flags;
    p = put32(put32(p, h->id), h->time_ms);
    return number_put(p, h->epoch | (uint64_t)h->knows << 56, 8);
}

enum peer_cut peer_cut(const uint8_t *data, size_t len, struct peer_header *h, struct slice *body)
{
    if (len < PEER_HEADER) {
        h->length = 0;
        return PEER_MORE;
    }
    if (!peer_header_decode(data, h))
        return PEER_BROKEN;
    if (len < PEER_LENGTH + (size_t)h->length)
        return PEER_MORE;
    *body = (struct slice){data + PEER_HEADER, peer_body(h)};
    return PEER_FRAME;
}

/* ---- requests ---- */

size_t peer_request_size(const struct request *rq)
{
    size_t size = PEER_REQUEST_HEAD + 4 * (size_t)rq->argc + rq->data.len;

    for (uint32_t i = 0; i < rq->argc; i++)
        size += rq->argv[i].len;
    return size;
}

uint8_t *peer_put_request(uint8_t *p, const struct request *rq, uint64_t asker)
{
    uint8_t *lengths = put32(put32(number_put(p, asker, 8), rq->argc), (uint32_t)rq->data.len);

    p = lengths + 4 * (size_t)rq->argc;
    for (uint32_t i = 0; i < rq->argc; i++) {
        lengths = put32(lengths, (uint32_t)rq->argv[i].len);
        p = put_bytes(p, rq->argv[i].data, rq->argv[i].len);
    }
    return put_bytes(p, rq->data.data, rq->data.len);
}

enum parse_status peer_request_decode(struct slice body, struct request *rq, uint64_t *asker)
{
    const uint8_t *lengths = body.data + PEER_REQUEST_HEAD, *at;
    uint64_t left;

    if (body.len < PEER_REQUEST_HEAD)
        return PARSE_BROKEN;
    *asker = number_get(body.data, 8);
    rq->argc = get32(body.data + 8);
    rq->data.len = get32(body.data + 12);
    left = body.len - PEER_REQUEST_HEAD;
    if (rq->argc == 0 || rq->argc > left / 4)
        return PARSE_BROKEN;
    if (rq->argc > rq->argv_max)
        return PARSE_ARGV_FULL;
    at = lengths + 4 * (size_t)rq->argc;
    left -= 4 * (uint64_t)rq->argc;
    for (uint32_t i = 0; i < rq->argc; i++) {
        uint32_t len = get32(lengths + 4 * (size_t)i);

        if (len > left)
            return PARSE_BROKEN;
        rq->argv[i] = (struct slice){at, len};
        at += len;
        left -= len;
    }
    rq->data.data = at;
    return rq->data.len == left ? PARSE_DONE : PARSE_BROKEN;
}

uint8_t *peer_put_part(uint8_t *p, const struct request *rq, uint64_t asker)
{
    uint8_t *end = peer_put_request(p + PEER_LENGTH, rq, asker);

    put32(p, (uint32_t)(end - p - PEER_LENGTH));
    return end;
}

void peer_put_result(uint8_t *p, enum peer_status status, size_t reply)
{
    *put32(p, (uint32_t)(1 + reply)) = (uint8_t)status;
}

bool peer_next_part(struct slice *body, struct slice *part)
{
    uint32_t len;

    if (body->len < 4 || (len = get32(body->data)) > body->len - 4)
        return false;
    *part = (struct slice){body->data + 4, len};
    *body = (struct slice){part->data + len, body->len - 4 - len};
    return true;
}

bool peer_cut_reads(struct slice *reply, struct slice *reads)
{
    uint32_t len;

    if (reply->len < 4 || (len = get32(reply->data + reply->len - 4)) > reply->len - 4)
        return false;
    reply->len -= 4 + (size_t)len;
    *reads = (struct slice){reply->data + reply->len, len};
    return true;
}

/* ---- the handshake ---- */

static uint8_t *put_greeting(uint8_t *p, enum peer_kind kind, size_t body)
{
    struct peer_header h = {.kind = (uint8_t)kind};

    return peer_put_header(p, &h, body);
}

uint8_t *peer_put_hello(uint8_t *p, const struct peer_hello *hello)
{
    p = put32(put_greeting(p, PEER_HELLO, PEER_HELLO_BYTES), hello->version);
    p = put_bytes(p, hello->cluster, sizeof hello->cluster);
    p = put_bytes(p, hello->node, sizeof hello->node);
    return put_bytes(p, hello->nonce, sizeof hello->nonce);
}

uint8_t *peer_put_challenge(uint8_t *p, const struct peer_challenge *c)
{
    p = put32(put_greeting(p, PEER_CHALLENGE, PEER_CHALLENGE_BYTES), c->version);
    p = put_bytes(p, c->node, sizeof c->node);
    p = put_bytes(p, c->nonce, sizeof c->nonce);
    p = put_bytes(put32(p, c->key), c->proof, sizeof c->proof);
    return put_bytes(number_put(p, c->features, 8), c->salt, sizeof c->salt);
}

uint8_t *peer_put_proof(uint8_t *p, const struct peer_proof *proof)
{
    p = put32(put_greeting(p, PEER_PROOF, PEER_PROOF_BODY_BYTES), proof->key);
    return put_bytes(p, proof->proof, sizeof proof->proof);
}

static const uint8_t seal_mark[4] = {'s', 'e', 'a', 'l'};
enum { CLOCK_AT = 8, SEAL_AT = 16 }; /* in a nonce */

void peer_nonce_put_clock(uint8_t nonce[PEER_NONCE_BYTES], uint32_t clock_ms)
{
    put32(nonce + CLOCK_AT, clock_ms);
}

uint32_t peer_nonce_clock(const uint8_t nonce[PEER_NONCE_BYTES])
{
    return get32(nonce + CLOCK_AT);
}

void peer_nonce_put_seal(uint8_t nonce[PEER_NONCE_BYTES])
{
    put_bytes(nonce + SEAL_AT, seal_mark, sizeof seal_mark);
}

bool peer_nonce_seals(const uint8_t nonce[PEER_NONCE_BYTES])
{
    return memcmp(nonce + SEAL_AT, seal_mark, sizeof seal_mark) == 0;
}

/* A HELLO has no clock, so 20 bytes of its nonce stay random. */
static const uint8_t features_mark[8] = {'f', 'e', 'a', 't', 'u', 'r', 'e', 's'};

void peer_nonce_ask_features(uint8_t nonce[PEER_NONCE_BYTES])
{
    put_bytes(nonce, features_mark, sizeof features_mark);
}

bool peer_nonce_asks_features(const uint8_t nonce[PEER_NONCE_BYTES])
{
    return memcmp(nonce, features_mark, sizeof features_mark) == 0;
}

static const uint8_t *take_bytes(const uint8_t *p, void *to, size_t n)
{
    memcpy(to, p, n);
    return p + n;
}

bool peer_hello_decode(struct slice body, struct peer_hello *out)
{
    const uint8_t *p = body.data;

    if (body.len != PEER_HELLO_BYTES)
        return false;
    out->version = get32(p);
    p = take_bytes(p + 4, out->cluster, sizeof out->cluster);
    p = take_bytes(p, out->node, sizeof out->node);
    take_bytes(p, out->nonce, sizeof out->nonce);
    return true;
}

bool peer_challenge_decode(struct slice body, struct peer_challenge *out)
{
    const uint8_t *p = body.data;

    if (body.len != PEER_CHALLENGE_BYTES)
        return false;
    *out = (struct peer_challenge){.version = get32(p)};
    p = take_bytes(p + 4, out->node, sizeof out->node);
    p = take_bytes(p, out->nonce, sizeof out->nonce);
    out->key = get32(p);
    p = take_bytes(p + 4, out->proof, sizeof out->proof);
    out->features = number_get(p, 8);
    take_bytes(p + 8, out->salt, sizeof out->salt);
    return true;
}

bool peer_proof_decode(struct slice body, struct peer_proof *out)
{
    if (body.len != PEER_PROOF_BODY_BYTES)
        return false;
    out->key = get32(body.data);
    take_bytes(body.data + 4, out->proof, sizeof out->proof);
    return true;
}
