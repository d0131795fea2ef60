#include "server/net/window.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "server/net/memory.h"
#include "server/net/overload.h"
#include "server/net/wire.h"

enum {
    BIG_FIRST = 16 * 1024,
    ROOM_AHEAD = 16,
    /* If a client has only announced the length of its request, the buffer gets at most this size, or twice
     * the received bytes. */
    EAGER_BYTES = 1 << 20,
    /* Room for the words behind a long value, such as EX 600 NX. If the buffer had to double for them, it
     * would be too large to become the value. */
    TAIL_BYTES = 256,
};

struct window window_open(struct conn *c)
{
    struct worker *w = c->worker;

    if (c->big != NULL)
        return (struct window){c->big->data + c->big_at, c->big_len - c->big_at,
                               c->big->capacity - c->big_len, c->big};
    if (c->rest != NULL)
        memcpy(w->input, c->rest, c->rest_len);
    return (struct window){w->input, c->rest_len, WORKER_INPUT_BYTES - c->rest_len, NULL};
}

static void drop_rest(struct conn *c)
{
    free(c->rest);
    c->rest = NULL;
    c->rest_len = 0;
}

/* If the blob has become a value, it belongs to the store, which has already counted it. The buffers of
 * smaller requests are not reported one by one, but the gaps that they leave in the heap add up. */
static void drop_big(struct conn *c)
{
    enum { GAP_DIVISOR = 4 };
    size_t capacity;

    if (c->big == NULL)
        return;
    capacity = c->big->capacity;
    if (capacity >= MEMORY_TELL_BYTES && atomic_load_explicit(&c->big->pins, memory_order_relaxed) == 1)
        memory_let_go(c->worker->server, capacity);
    blob_unpin(&c->big);
    c->big_at = 0;
    if (capacity < MEMORY_TELL_BYTES)
        overload_moved(c->worker, capacity / GAP_DIVISOR);
}

static bool keep_small(struct conn *c, const uint8_t *data, size_t len)
{
    uint8_t *copy = NULL;

    /* `data` may also point into c->big or c->rest, so these are freed after the copy. */
    if (len > 0 && (copy = malloc(len)) == NULL)
        return false;
    if (len > 0)
        memcpy(copy, data, len);
    drop_big(c);
    drop_rest(c);
    c->rest = copy;
    c->rest_len = len;
    return true;
}

static bool keep_big(struct conn *c, const uint8_t *data, size_t len, size_t capacity)
{
    struct blob *blob = blob_new(capacity);

    if (blob == NULL)
        return false;
    memcpy(blob->data, data, len);
    drop_big(c);
    drop_rest(c);
    c->big = blob;
    c->big_len = len;
    return true;
}

/* Returns the buffer size for a request of `wanted` bytes, of which `len` have arrived. A client that sends
 * only thirty bytes, but announces half a gigabyte, must not cause the eviction of the whole cache. If the
 * buffer is cut short for this reason, its size is a multiple of EAGER_BYTES. */
static size_t room_for(size_t len, size_t wanted)
{
    size_t most = len < EAGER_BYTES ? EAGER_BYTES : 2 * len / EAGER_BYTES * EAGER_BYTES;

    return wanted <= most ? wanted + TAIL_BYTES : most;
}

/* The blob gets far more room than it needs now, so that it seldom moves. But as long as possible, it stays
 * below the size from which jemalloc returns freed pages at once, because new pages take longer than all the
 * rest of the request. */
static struct blob *grow_for_more_words(struct blob *blob)
{
    enum { REUSED_MAX = (7 << 20) - sizeof *blob };
    size_t capacity = 2 * blob->capacity, room = ROOM_AHEAD * blob->capacity;

    if (blob->capacity < REUSED_MAX)
        return blob_grow(blob, MIN(capacity, REUSED_MAX), MIN(room, REUSED_MAX));
    return blob_grow(blob, capacity, room);
}

/* The request continues in the blob in which it began. */
static bool keep_in_place(struct conn *c, size_t len, size_t wanted)
{
    size_t capacity = c->big->capacity;

    c->big_len = len;
    if (len < capacity)
        return true;
    /* Copying fifty megabytes would delay the other clients. So if the request consists mostly of one word,
     * it is copied only once, after the first megabyte, to a blob with space for all of it. If it has many
     * words, its length is unknown, and it is copied a few times. */
    bool was_cut = capacity % EAGER_BYTES == 0;
    bool is_one_word = wanted > len + 1 && (was_cut || wanted > 2 * capacity);
    struct blob *grown = is_one_word ? blob_grow(c->big, room_for(len, wanted), wanted + TAIL_BYTES)
                                     : grow_for_more_words(c->big);
    if (grown == NULL)
        return false;
    c->big = grown;
    return true;
}

static bool keep(struct conn *c, const struct window *in, size_t consumed, size_t wanted)
{
    const uint8_t *data = in->data + consumed;
    size_t len = in->len - consumed;

    if (in->blob != NULL && consumed == 0 && c->big_at == 0)
        return keep_in_place(c, len, wanted);
    if (len <= REST_MAX && wanted <= WORKER_INPUT_BYTES)
        return keep_small(c, data, len);
    return keep_big(c, data, len, wanted > len + 1 ? room_for(len, wanted) : len + BIG_FIRST);
}

bool window_close(struct conn *c, const struct window *in, size_t consumed, size_t wanted)
{
    size_t len = in->len - consumed;

    if (len == 0) {
        if (c->rest != NULL || c->big != NULL) {
            drop_big(c);
            drop_rest(c);
            atomic_store_explicit(&c->session.input_bytes, 0, memory_order_relaxed);
        }
        return true;
    }
    atomic_store_explicit(&c->session.input_bytes, len, memory_order_relaxed);
    if (keep(c, in, consumed, wanted))
        return true;
    memory_on_shortage(c->worker, wanted > len ? wanted : len);
    return keep(c, in, consumed, wanted);
}

/* Each request of a wide window may have to wait, so the rest is not copied each time. */
static bool may_skip(const struct window *in, size_t consumed)
{
    return in->len - consumed > WORKER_INPUT_BYTES && in->blob->capacity <= 2 * WINDOW_WIDE_BYTES &&
           atomic_load_explicit(&in->blob->pins, memory_order_relaxed) == 1;
}

bool window_park(struct conn *c, const struct window *in, size_t consumed)
{
    if (in->blob == NULL || (consumed > 0 && !may_skip(in, consumed)))
        return window_close(c, in, consumed, 0);
    c->big_len = c->big_at + in->len;
    c->big_at += (uint32_t)consumed;
    return true;
}

/* Moves the window into a blob of this capacity, which may later grow up to `most` without a copy. */
static bool enlarge(struct conn *c, struct window *in, size_t capacity, size_t most)
{
    struct blob *grown;

    if (in->blob == NULL || c->big_at > 0) {
        if (!keep_big(c, in->data, in->len, capacity))
            return false;
    } else if (capacity > c->big->capacity) {
        if ((grown = blob_grow(c->big, capacity, most)) == NULL)
            return false;
        c->big = grown;
    }
    c->big_len = in->len;
    *in = window_open(c);
    return true;
}

/* The blob grows only by bytes that have arrived, so a single large value still fits it exactly. */
size_t window_widen(struct conn *c, struct window *in)
{
    size_t most = (size_t)c->forwarded_size * BATCH_EXTENDED, before = in->len;
    int unread = 0;
    ssize_t n;

    c->forwarded_size = 0;
    most = most < WINDOW_WIDE_BYTES ? most : WINDOW_WIDE_BYTES;
    if (in->len >= most || !overload_is_far(c->worker->server, most))
        return 0;
    while (in->len < most && ioctl(c->session.fd, FIONREAD, &unread) == 0 && unread > 0 &&
           enlarge(c, in, in->len + (size_t)unread < most ? in->len + (size_t)unread : most, most) &&
           (n = wire_receive(c, in->data + in->len, in->room)) > 0)
        in->len += (size_t)n;
    return in->len - before;
}
