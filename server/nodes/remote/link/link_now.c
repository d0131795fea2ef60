#include "server/nodes/remote/link/link_now.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/core/state.h"
#include "server/net/group_io.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/link/link_wire.h"

enum { ROOM = 64 * 1024 };

static uint8_t *room(struct link_kept *k)
{
    size_t cap = k->cap > 0 ? k->cap : 2 * ROOM;
    uint8_t *data;

    while (cap < k->len + ROOM)
        cap *= 2;
    if (cap == k->cap)
        return k->data + k->len;
    if ((data = realloc(k->data, cap)) == NULL)
        return NULL;
    k->data = data;
    k->cap = cap;
    return data + k->len;
}

static bool keep(struct link_kept *k, const uint8_t *bytes, size_t len)
{
    while (len > 0) {
        size_t some = len < ROOM ? len : ROOM;
        uint8_t *to = room(k);

        if (to == NULL)
            return false;
        memcpy(to, bytes, some);
        k->len += some;
        bytes += some;
        len -= some;
    }
    return true;
}

/* Moves an incomplete frame to the kept bytes. Returns false if memory is short. */
static bool begin(struct link *l)
{
    if ((l->big != NULL && !keep(&l->kept, l->big->data, l->big_len)) ||
        (l->rest_len > 0 && !keep(&l->kept, l->rest, l->rest_len)))
        return false;
    blob_unpin(&l->big);
    l->big_len = 0;
    free(l->rest);
    l->rest = NULL;
    l->rest_len = 0;
    return true;
}

/* Handles the frame with this answer, if it has arrived, and removes it from the kept bytes. */
static bool answered(struct link *l, uint32_t id)
{
    struct link_kept *k = &l->kept;
    struct peer_header h;
    struct slice body;

    while (peer_cut(k->data + k->seen, k->len - k->seen, &h, &body) == PEER_FRAME) {
        size_t size = PEER_LENGTH + h.length;

        if (h.kind == PEER_ANSWER && h.id == id) {
            calls_answered(l, &h, body, NULL);
            k->len -= size;
            memmove(k->data + k->seen, k->data + k->seen + size, k->len - k->seen);
            return true;
        }
        k->seen += size;
    }
    return false;
}

/* The system reports an error only once, so the event loop will take it for an orderly end. */
static bool survives_error(struct link *l)
{
    if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)
        return true;
    l->had_error = true;
    return false;
}

static bool send_some(struct link *l)
{
    struct out *out = &l->out;

    while (out->sent < out->len) {
        ssize_t n = link_send(l, out->data + out->sent, out->len - out->sent);

        if (n < 0)
            return survives_error(l);
        out->sent += (size_t)n;
    }
    return true;
}

/* Returns false if the link has ended, or if memory is short. The event loop will notice that, too. */
static bool receive_some(struct link *l)
{
    for (;;) {
        uint8_t *to = room(&l->kept);
        ssize_t n = to != NULL ? link_receive(l, to, ROOM) : 0;

        if (n < 0)
            return survives_error(l);
        if (n == 0)
            return false;
        l->kept.len += (size_t)n;
        l->heard_ms = clock_ticks_ms();
        if ((size_t)n < ROOM && !link_has_more(l))
            return true;
    }
}

int64_t link_now_max_mute_ms(const struct worker *w)
{
    enum { MARGIN_MS = 150 };
    int64_t hold_ms = option_live(w->exec.options, cluster_hold_ms);
    int64_t loan_ms = option_live(w->exec.options, cluster_lease_ms) / LEND_PART;

    return MAX(hold_ms, loan_ms + MARGIN_MS);
}

/* Pings may show only a part of a long silence, because their count restarts after each pause. */
static int64_t mute_or_suspect_ms(struct link *l, instant now)
{
    int64_t mute_ms = link_path_mute_ms(l, now);
    int64_t suspect_ms = control_suspect_ms(l->links->worker->server->control, &l->node);

    return MAX(mute_ms, MIN(suspect_ms, now.ms - l->heard_ms));
}

/* If the node was mute before the script began to wait, that time counts, too, because other requests have
 * been waiting since then. But it may just have returned, so it gets the time to answer one more ping. */
static bool is_in_vain(struct link *l, const struct call *call, int64_t waited_ms)
{
    instant now = clock_steady();

    if (call_is_silent(l, call, now))
        return true;
    if (waited_ms < CONTROL_PING_MS)
        return false;
    return mute_or_suspect_ms(l, now) >= link_now_max_mute_ms(l->links->worker) &&
           waited_ms >= 3 * CONTROL_PING_MS;
}

void link_send_now(struct link *l)
{
    group_io_send(l->links->worker->group_io);
    if (l->state == LINK_UP && !l->ends)
        (void)send_some(l);
}

bool link_answers_now(struct link *l, const struct call *call, int64_t max_ms)
{
    int64_t until = clock_ticks_ms() + max_ms, left = max_ms;
    instant script_time = l->links->worker->exec.now;
    uint32_t id = call->id;
    bool is = false;

    if (l->state != LINK_UP || l->ends || !begin(l))
        return false;
    l->kept.seen = 0; /* the answer may have arrived while the script waited for another one */
    group_io_send(l->links->worker->group_io); /* other clients must not wait for this */
    while (left > 0 && send_some(l) && receive_some(l) && !(is = answered(l, id))) {
        struct pollfd fd = {.fd = l->fd,
                            .events = (short)(POLLIN | (l->out.sent < l->out.len ? POLLOUT : 0))};

        if (is_in_vain(l, call, max_ms - left))
            break;
        (void)poll(&fd, 1, (int)MIN(left, CONTROL_PING_MS));
        left = until - clock_ticks_ms();
    }
    l->links->worker->exec.now = script_time; /* no key may expire in the middle of a script */
    link_touch(l);                            /* so that the kept bytes are handled in the next turn */
    return is;
}

uint8_t *link_take_kept(struct link *l, size_t *len)
{
    uint8_t *data = l->kept.data;

    *len = l->kept.len;
    l->kept = (struct link_kept){0};
    return data;
}
