#include "server/nodes/standby/feed_wire.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/tls/channel.h"

enum {
    READ_BYTES = 64 * 1024,
    READ_MAX = 1 << 20,
    KEPT_BYTES = 512 * 1024, /* a larger buffer is freed when it is empty */
    MANIFEST_HEAD = 13,
    HOLDER_BYTES = sizeof(struct node_id) + 8,
    MANIFEST_ENTRY_BYTES = 23 + 2 * HOLDER_BYTES,
    FLUSHES_FOLLOW = UINT16_MAX, /* in place of a granule */
    SCRIPT_HOST_FOLLOWS = UINT16_MAX - 1,
    SCRIPT_HOST_BYTES = 10,
};

/* ---- the manifest ---- */

static uint8_t *put_holder(uint8_t *to, const struct node_process *h)
{
    memcpy(to, &h->id, sizeof h->id);
    return number_put(to + sizeof h->id, h->boots, 8);
}

static void put_flushes(struct out *out, const struct flushes *f)
{
    static const uint8_t none[FLUSHES_ROW_BYTES];

    if (memcmp(f->any, none, sizeof none) == 0)
        return;
    out_commit(out, number_put(out_room(out, 2), FLUSHES_FOLLOW, 2));
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        if (memcmp(f->rows[db], none, sizeof none) == 0)
            continue;
        out_commit(out, number_put(out_room(out, 1), db, 1));
        out_append(out, f->rows[db], sizeof none);
    }
}

void manifest_put(struct out *out, const struct manifest *manifest, bool is_second, unsigned features)
{
    uint8_t *to = number_put(out_room(out, MANIFEST_HEAD), manifest->fence_count, 4);

    out_commit(out, number_put(number_put(to, manifest->host, 8), is_second, 1));
    if (manifest->script_host != 0 && (features & FEED_KNOWS_SCRIPT_HOSTS)) {
        to = number_put(out_room(out, SCRIPT_HOST_BYTES), SCRIPT_HOST_FOLLOWS, 2);
        out_commit(out, number_put(to, manifest->script_host, 8));
    }
    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        const struct manifest_entry *b = &manifest->granules[g];

        if (b->data_epoch.number == 0)
            continue;
        to = number_put(out_room(out, MANIFEST_ENTRY_BYTES), g, 2);
        to = number_put(number_put(number_put(to, b->data_epoch.number, 8), b->data_epoch.founder, 8),
                        b->data_epoch.transfers, 4);
        to = put_holder(number_put(to, b->has_items, 1), &b->source);
        out_commit(out, put_holder(to, &b->recipient));
    }
    put_flushes(out, &manifest->flushes);
}

static struct node_process holder_at(const uint8_t *at)
{
    struct node_process h = {.boots = number_get(at + sizeof h.id, 8)};

    memcpy(&h.id, at, sizeof h.id);
    return h;
}

static bool take_flushes(const uint8_t *at, const uint8_t *end, struct flushes *f)
{
    if (at == end || (end - at) % (1 + FLUSHES_ROW_BYTES) != 0)
        return false;
    for (; at < end; at += 1 + FLUSHES_ROW_BYTES) {
        for (unsigned g = 0; g < GRANULES_MAX; g++) {
            if (at[1 + g / 8] >> g % 8 & 1)
                flushes_add(f, at[0], g);
        }
    }
    return true;
}

bool manifest_take(struct slice bytes, struct manifest *manifest)
{
    const uint8_t *at, *end;

    if (bytes.len < MANIFEST_HEAD)
        return false;
    end = bytes.data + bytes.len;
    memset(manifest, 0, sizeof *manifest);
    manifest->fence_count = (uint32_t)number_get(bytes.data, 4);
    manifest->host = number_get(bytes.data + 4, 8);
    at = bytes.data + MANIFEST_HEAD;
    if (end - at >= SCRIPT_HOST_BYTES && number_get(at, 2) == SCRIPT_HOST_FOLLOWS) {
        manifest->script_host = number_get(at + 2, 8);
        at += SCRIPT_HOST_BYTES;
    }
    for (; end - at >= MANIFEST_ENTRY_BYTES; at += MANIFEST_ENTRY_BYTES) {
        uint64_t g = number_get(at, 2);
        struct data_epoch data_epoch = {number_get(at + 2, 8), number_get(at + 10, 8),
                                        (uint32_t)number_get(at + 18, 4)};

        if (g == FLUSHES_FOLLOW)
            return take_flushes(at + 2, end, &manifest->flushes);
        /* A data epoch must be small enough that it can still be raised. */
        if (g >= GRANULES_MAX || data_epoch.number > INT64_MAX / 2 || data_epoch.transfers > INT32_MAX / 2)
            return false;
        manifest->granules[g] = (struct manifest_entry){.data_epoch = data_epoch,
                                                        .has_items = at[22] != 0,
                                                        .source = holder_at(at + 23),
                                                        .recipient = holder_at(at + 23 + HOLDER_BYTES),
                                                        .is_second = bytes.data[MANIFEST_HEAD - 1] != 0,
                                                        .fence_count = manifest->fence_count};
    }
    return at == end;
}

/* ---- messages ---- */

void feed_put_head(struct out *out, const struct feed_message *m)
{
    uint8_t *to = number_put(number_put(out_room(out, FEED_HEAD), m->body.len, 8), m->kind, 1);

    to = number_put(number_put(to, m->number, 8), (uint64_t)m->time_ms, 8);
    out_commit(out, number_put(to, (uint64_t)m->other_ms, 8));
}

/* No clock comes near this, so sums of times cannot overflow. */
static int64_t time_at(const uint8_t *at)
{
    return (int64_t)number_get(at, 8) % (INT64_C(1) << 50);
}

bool feed_cut(struct slice *bytes, struct feed_message *m)
{
    const uint8_t *at = bytes->data;

    if (bytes->len < FEED_HEAD || number_get(at, 8) > bytes->len - FEED_HEAD)
        return false;
    *m = (struct feed_message){.kind = at[8],
                               .number = number_get(at + 9, 8),
                               .time_ms = time_at(at + 17),
                               .other_ms = time_at(at + 25),
                               .body = {at + FEED_HEAD, number_get(at, 8)}};
    bytes->data += FEED_HEAD + m->body.len;
    bytes->len -= FEED_HEAD + m->body.len;
    return true;
}

/* ---- the socket ---- */

bool feed_wire_open(struct feed_wire *w, struct loop *loop, int fd, struct tls_channel *tls)
{
    *w = (struct feed_wire){.source = w->source, .loop = loop, .fd = fd, .tls = tls, .listens_to = LOOP_READ};
    if (loop_add(loop, fd, LOOP_READ, &w->source))
        return true;
    feed_wire_close(w);
    return false;
}

void feed_wire_close(struct feed_wire *w)
{
    if (w->loop == NULL)
        return;
    tls_free(&w->tls);
    loop_remove(w->loop, w->fd);
    close(w->fd);
    out_free(&w->out);
    out_free(&w->in);
    blob_unpin(&w->large);
    *w = (struct feed_wire){.source = w->source};
}

static bool would_block(void)
{
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
}

bool feed_wire_has_more(const struct feed_wire *w)
{
    return w->tls != NULL && tls_has_more(w->tls);
}

/* The loop reports LOOP_WRITE at once, but not the bytes that TLS has taken out of the socket. */
static bool listen_as_needed(struct feed_wire *w)
{
    bool writes = out_pending(&w->out) > 0 || feed_wire_has_more(w);
    unsigned before = w->listens_to;

    w->listens_to = writes ? LOOP_READ | LOOP_WRITE : LOOP_READ;
    return w->listens_to == before || loop_change(w->loop, w->fd, w->listens_to, &w->source);
}

bool feed_wire_send(struct feed_wire *w)
{
    while (out_pending(&w->out) > 0) {
        struct iovec rest = {w->out.data + w->out.sent, out_pending(&w->out)};
        ssize_t n = w->tls != NULL ? tls_write(w->tls, &rest, 1)
                                   : send(w->fd, rest.iov_base, rest.iov_len, MSG_NOSIGNAL);

        if (n < 0)
            return would_block() && listen_as_needed(w);
        w->out.sent += (size_t)n;
    }
    if (w->out.failed)
        return false;
    out_clear(&w->out, KEPT_BYTES);
    return listen_as_needed(w);
}

/* Adds the number of bytes that it has read to *len. */
static enum feed_read read_into(struct feed_wire *w, uint8_t *to, size_t room, size_t *len)
{
    ssize_t n = w->tls != NULL ? tls_read(w->tls, to, room) : recv(w->fd, to, room, 0);

    *len += n > 0 ? (size_t)n : 0;
    return n > 0 ? FEED_READ_SOME : n < 0 && would_block() ? FEED_READ_NOTHING : FEED_READ_FAILED;
}

static enum feed_read receive_large(struct feed_wire *w)
{
    size_t room = w->large->capacity - w->large_len;

    return read_into(w, w->large->data + w->large_len, room < READ_MAX ? room : READ_MAX, &w->large_len);
}

enum feed_read feed_wire_receive(struct feed_wire *w)
{
    struct out *in = &w->in;
    size_t rest = out_pending(in), room = rest < READ_BYTES ? READ_BYTES : READ_MAX;
    uint8_t *to;

    if (w->large != NULL)
        return receive_large(w);
    if (rest == 0) {
        out_clear(in, KEPT_BYTES);
    } else if (in->sent > 0) {
        memmove(in->data, in->data + in->sent, rest);
        in->len = rest;
        in->sent = 0;
    }
    if ((to = out_room(in, room)) == NULL || in->failed)
        return FEED_READ_FAILED;
    return read_into(w, to, room, &in->len);
}

bool feed_wire_next(struct feed_wire *w, struct feed_message *m)
{
    struct slice rest = {out_pending(&w->in) > 0 ? w->in.data + w->in.sent : NULL, out_pending(&w->in)};

    if (!feed_cut(&rest, m))
        return false;
    w->in.sent = w->in.len - rest.len;
    return true;
}

uint64_t feed_wire_expected(const struct feed_wire *w)
{
    return out_pending(&w->in) >= FEED_HEAD ? number_get(w->in.data + w->in.sent, 8) : 0;
}

bool feed_wire_expect_large(struct feed_wire *w)
{
    uint64_t body = feed_wire_expected(w);

    CHECK(w->large == NULL && body > out_pending(&w->in) - FEED_HEAD);
    if (body > SIZE_MAX / 2 || (w->large = blob_new(FEED_HEAD + body)) == NULL)
        return false;
    blob_set_moving(w->large, true);
    w->large_len = out_pending(&w->in);
    memcpy(w->large->data, w->in.data + w->in.sent, w->large_len);
    out_clear(&w->in, KEPT_BYTES);
    return true;
}

struct blob *feed_wire_next_large(struct feed_wire *w, struct feed_message *m)
{
    struct blob *large = w->large;

    if (large == NULL || !feed_cut(&(struct slice){large->data, w->large_len}, m))
        return NULL;
    w->large = NULL;
    return large;
}
