#include "server/net/window.h"

#include <stdlib.h>
#include <string.h>

#include "server/net/memory.h"
#include "server/net/overload.h"

enum {
    BIG_FIRST = 16 * 1024,
    ROOM_AHEAD = 16,
    EAGER_BYTES =
        /* If a client has only announced the length of its request, the buffer gets at most this size, or
         * twice the received bytes. */
    1 << 20,
};

struct window window_open(struct conn *c)
{
    struct worker *w = c->worker;

    if (c->big != NULL)
        return (struct window){c->big->data, c->big_len, c->big->capacity - c->big_len, c->big};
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
 * only thirty bytes, but announces half a gigabyte, must not cause the eviction of the whole cache. */
static size_t room_for(size_t len, size_t wanted)
{
    size_t most = len < EAGER_BYTES / 2 ? EAGER_BYTES : 2 * len;

    return wanted < most ? wanted : most;
}

/* The request continues in the blob in which it began. */
static bool keep_in_place(struct conn *c, size_t len, size_t wanted)
{
    size_t capacity = c->big->capacity;

    c->big_len = len;
    if (len < capacity)
        return true;
    /* Copying fifty megabytes would delay the other clients. So if the length is known, the request is copied
     * only once, after the first megabyte, to a blob with space for all of it. If the length is unknown,
     * because the request has many small words, it is copied a few times. */
    bool known = wanted > len + 1;
    struct blob *grown = known ? blob_grow(c->big, room_for(len, wanted), wanted)
                               : blob_grow(c->big, 2 * capacity, ROOM_AHEAD * capacity);
    if (grown == NULL)
        return false;
    c->big = grown;
    return true;
}

static bool keep(struct conn *c, const struct window *in, size_t consumed, size_t wanted)
{
    const uint8_t *data = in->data + consumed;
    size_t len = in->len - consumed;

    if (in->blob != NULL && consumed == 0)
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
