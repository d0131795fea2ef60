/* conn_memory.c - how much memory a connection uses, and how its worker learns about it. */
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/client_memory.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/net/memory.h"
#include "server/net/overload.h"
#include "server/net/withheld.h"
#include "server/tls/channel.h"

enum { PINS_LOOKED_AT = 16 };

struct conn *conn_of_memory(struct client_memory *client_memory)
{
    return (struct conn *)((uintptr_t)client_memory - offsetof(struct conn, client_memory));
}

/* Estimates how much memory the large values among the replies cost. If the store still contains a value, the
 * reply is not the only one that keeps it in memory, so only a part counts. The estimate uses only a few of
 * the values, because it only serves to find the largest connections. `answers` selects the replies of other
 * nodes instead, which count in full. */
static size_t values_held(const struct out *out, bool answers)
{
    size_t seen = 0, held = 0;

    if (out->pinned_bytes == 0)
        return 0;
    for (size_t i = 0; i < out->pins_len && i < PINS_LOOKED_AT; i++) {
        /* begin at the end, because the first ones may have been sent already */
        const struct out_pin *pin = &out->pins[out->pins_len - 1 - i];

        if (pin->blob == NULL)
            break;
        seen += pin->bytes.len;
        if (pin->blob->is_answer == answers)
            held +=
                pin->bytes.len / (answers ? 1 : atomic_load_explicit(&pin->blob->pins, memory_order_relaxed));
    }
    return seen > 0 ? (size_t)((double)out->pinned_bytes * (double)held / (double)seen) : 0;
}

/* The same, with the values from which a long reply is made. */
static size_t all_values_held(const struct conn *c)
{
    const struct producer *producer = c->session.producer;
    const struct blob *blob = producer != NULL ? producer->blob : NULL;

    return values_held(&c->pending, false) +
           (producer != NULL && producer->rest != NULL ? values_held(producer->rest, false) : 0) +
           (blob != NULL ? blob->capacity / atomic_load_explicit(&blob->pins, memory_order_relaxed) : 0);
}

static size_t parts_hold(const struct session *s, size_t *blobs)
{
    size_t bytes = 0;

    for (size_t i = 0; i < hooks.parts_len; i++) {
        if ((s->holding & hooks.parts[i].bit) && hooks.parts[i].holds != NULL)
            bytes += hooks.parts[i].holds(s, blobs);
    }
    return bytes;
}

/* Returns the bytes of all buffers, and of everything that other modules keep for the session. */
static inline size_t all_held(const struct conn *c, size_t *blobs)
{
    size_t replies = c->pending.failed ? 0 : c->pending.cap + c->pending.pins_cap * sizeof(struct out_pin);
    size_t request = c->big != NULL ? sizeof *c->big + c->big->capacity : 0;
    size_t reply = c->session.producer != NULL ? c->session.producer->held : 0;

    *blobs = request + reply;
    replies += c->pending.pinned_bytes != 0 ? values_held(&c->pending, true) : 0;
    replies += c->withheld != NULL ? withheld_bytes(c) : 0;
    return (c->tls != NULL ? tls_holds(c->tls) : 0) + c->rest_len + request + replies + reply +
           c->socket.bytes + c->session.misses_bytes + c->session.asks_bytes +
           (c->session.holding != 0 ? parts_hold(&c->session, blobs) : 0);
}

size_t conn_holds(const struct conn *c)
{
    size_t blobs;

    return all_held(c, &blobs) + all_values_held(c);
}

bool conn_is_spared(const struct conn *c)
{
    return (atomic_load_explicit(&c->session.shown, memory_order_relaxed) & SHOWN_NO_EVICT) ||
           c->session.reads_backup;
}

/* Reports changes of the memory to the store and to overload.h. Many small changes are reported together. If
 * a large blob is freed, the function that frees it reports this. If megabytes of other buffers are freed,
 * a new measurement notices it. */
static void tell_memory(struct worker *w, int64_t more, int64_t more_blobs)
{
    enum { LARGE_BYTES = 4 << 20 };

    if (more > -MEMORY_TELL_BYTES || (more > -LARGE_BYTES && more_blobs > -MEMORY_TELL_BYTES))
        w->untold_bytes += more;
    else if (more_blobs > -MEMORY_TELL_BYTES)
        overload_moved(w, (uint64_t)-more);
    if (w->untold_bytes >= MEMORY_TELL_BYTES) {
        memory_take(w->server, (uint64_t)w->untold_bytes);
        overload_moved(w, (uint64_t)w->untold_bytes);
        w->store_busy = true;
        w->untold_bytes = 0;
    } else if (w->untold_bytes <= -MEMORY_TELL_BYTES) {
        memory_let_go(w->server, (uint64_t)-w->untold_bytes);
        w->untold_bytes = 0;
    }
}

/* A large request has ended. The limit for the next one was set while this one still used the memory of the
 * clients, and would refuse it. */
static void allow_next(struct worker *w)
{
    memory_measure(w->server);
    worker_set_limits(w);
}

/* A value that a backup is sending may change, and then only this reply keeps the old one in memory. */
static size_t exempt_bytes(const struct conn *c, size_t owned)
{
    size_t bytes = owned;

    if (!c->session.reads_backup)
        return conn_is_link(c) ? owned : 0;
    for (size_t i = 0; i < c->pending.pins_len; i++)
        bytes +=
            c->pending.pins[i].blob != NULL ? sizeof(struct blob) + c->pending.pins[i].blob->capacity : 0;
    return bytes;
}

/* Returns the part of the connection's memory that becomes free when its client reads. The questions of a
 * long pipeline to other nodes may look like a short answer. */
static size_t reply_bytes(const struct conn *c)
{
    size_t answers = c->session.asks_bytes >= BACKPRESSURE_SHORT_BYTES ? c->session.asks_bytes : 0;

    return (c->pending.failed ? 0 : c->pending.cap) + values_held(&c->pending, true) + answers +
           (c->withheld != NULL ? withheld_bytes(c) : 0);
}

static void __attribute__((noinline)) account(struct conn *c, size_t owned, size_t blob)
{
    enum { LARGE = 1 << 20 };
    struct worker *w = c->worker;
    size_t values, client_memory;
    bool lets_go;

    backpressure_account(c, reply_bytes(c));
    overload_exempt(c, exempt_bytes(c, owned));
    values = all_values_held(c);
    client_memory = conn_is_spared(c) ? owned != 0 : owned + values;
    client_memory_set(&w->memories, &c->client_memory, client_memory > 0 ? client_memory : c->begun_ms != 0);
    if (values > c->values) /* for example messages, which are nowhere else */
        overload_moved(w, values - c->values);
    c->values = values;
    if (owned == c->owned)
        return;
    tell_memory(w, (int64_t)owned - (int64_t)c->owned, (int64_t)blob - (int64_t)c->owned_blob);
    overload_add(c, (int64_t)owned - (int64_t)c->owned, (int64_t)blob - (int64_t)c->owned_blob);
    lets_go = c->owned_blob >= blob + LARGE;
    c->owned = owned;
    c->owned_blob = blob;
    if (lets_go)
        allow_next(w);
}

void conn_account(struct conn *c)
{
    size_t blob, owned;

    if (atomic_load_explicit(&c->session.bytes_out, memory_order_relaxed) - c->socket.sent >=
            SOCKET_CHECK_BYTES &&
        c->socket.check_ms == 0)
        socket_memory_watch(c);
    owned = all_held(c, &blob);
    if (owned != 0 || c->client_memory.class != 0 || c->begun_ms != 0 ||
        (c->backpressure.counted | c->backpressure.keys) != 0)
        account(c, owned, blob); /* usually, it uses no memory */
}

/* ---- memory in the kernel: socket_memory.h ---- */

enum {
    BEHIND_MS = 1000,
    CHECKS_PER_TICK = 256, /* they take 0.1 ms. If there are more, the others are checked later */
};

static uint64_t bytes_out(const struct conn *c)
{
    return atomic_load_explicit(&c->session.bytes_out, memory_order_relaxed);
}

/* `queue` is SIOCOUTQ for bytes that the client's machine has not acknowledged, or SIOCINQ for unread ones.
 */
static size_t queued(const struct conn *c, unsigned long queue)
{
    int bytes = 0;

    return ioctl(c->session.fd, queue, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

static void set_bytes(struct conn *c, size_t bytes)
{
    if (bytes != c->socket.bytes)
        atomic_fetch_add_explicit(&c->worker->server->overload.sockets,
                                  (int64_t)bytes - (int64_t)c->socket.bytes, memory_order_relaxed);
    c->socket.bytes = bytes;
}

static void leave_list(struct conn *c)
{
    DL_DELETE2(c->worker->unchecked, c, socket.prev, socket.next);
    c->socket.check_ms = 0;
}

void socket_memory_watch(struct conn *c)
{
    CHECK(c->socket.check_ms == 0);
    c->socket.sent = bytes_out(c);
    if (c->inbound != NULL) /* other nodes are few, and always read */
        return;
    c->socket.check_ms = c->worker->ticks_ms + BEHIND_MS;
    DL_APPEND2(c->worker->unchecked, c, socket.prev, socket.next);
}

/* Rule 4. Returns how many of these bytes count. Sets *has_stalled if the connection has to be closed. */
static size_t bytes_to_count(struct conn *c, size_t bytes, uint64_t taken, bool *has_stalled)
{
    enum { WARNINGS = 2 };
    const struct worker *w = c->worker;
    uint64_t all = (uint64_t)atomic_load_explicit(&w->server->overload.sockets, memory_order_relaxed);
    int64_t active_ms = atomic_load_explicit(&c->session.last_active_ms, memory_order_relaxed);

    if (bytes == 0 || c->socket.bytes > 0 || conn_is_spared(c) || all == 0 ||
        all + bytes <= backpressure_budget(w->server)) {
        c->socket.warnings = 0;
        return bytes;
    }
    if (c->socket.warnings++ == 0)
        c->socket.taken = taken;
    if (c->socket.warnings <= WARNINGS)
        return 0;
    *has_stalled = taken == c->socket.taken && w->ticks_ms - active_ms >= WARNINGS * BEHIND_MS;
    return bytes;
}

static void check(struct conn *c)
{
    size_t replies = queued(c, SIOCOUTQ);
    bool is_behind = replies > bytes_out(c) - c->socket.sent, has_stalled = false;
    size_t bytes = is_behind ? replies + queued(c, SIOCINQ) : 0;

    set_bytes(c, bytes_to_count(c, bytes, bytes_out(c) - replies, &has_stalled));
    if (has_stalled) {
        overload_close(c);
        return;
    }
    leave_list(c);
    c->socket.sent = bytes_out(c);
    if (is_behind || replies >= SOCKET_CHECK_BYTES)
        socket_memory_watch(c);
    conn_account(c);
}

void socket_memory_tick(struct worker *w)
{
    for (unsigned i = 0; i < CHECKS_PER_TICK; i++) {
        if (w->unchecked == NULL || w->unchecked->socket.check_ms > w->ticks_ms)
            return;
        check(w->unchecked);
        overload_shed(w); /* before the store gives way to the next ones */
    }
}

void socket_memory_forget(struct conn *c)
{
    if (c->socket.check_ms != 0)
        leave_list(c);
    set_bytes(c, 0);
}

void socket_memory_discard(const struct conn *c)
{
    static const struct linger at_once = {.l_onoff = 1, .l_linger = 0};

    if (c->socket.bytes > 0 || c->socket.warnings > 0 || c->backpressure.bytes > 0)
        setsockopt(c->session.fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}
