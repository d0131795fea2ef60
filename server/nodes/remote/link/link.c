#include "server/nodes/remote/link/link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/state.h"
#include "server/net/memory.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/ask/script_text.h"
#include "server/nodes/remote/ask/tracked.h"
#include "server/nodes/remote/link/link_inside.h"
#include "server/nodes/remote/link/link_now.h"
#include "server/nodes/remote/link/link_wire.h"
#include "server/tls/seal.h"

enum {
    GREETING_MS = 1000, /* for the whole handshake, unless the other node is busy */
    LOOK_MS = 100,      /* a machine that lives acknowledges data within this time */
    RETRY_FIRST_MS = 20,
    RETRY_MOST_MS = 500,
    VOUCH_MS = 100,
    LOST_LEAST_MS = 1000,  /* a lost packet is normal, and TCP sends it again */
    TURN_BYTES = 1 << 20,  /* bytes to read before it is the turn of other connections */
    OUT_KEPT = 256 * 1024, /* size to which the buffer of frames shrinks between turns */
    PINNABLE_BYTES = 16 * 1024,
};

/* ---- how links end ---- */

static void unlist_dirty(struct link *l)
{
    struct link **at = &l->links->dirty;

    if (!l->dirty)
        return;
    while (*at != l)
        at = &(*at)->dirty_next;
    *at = l->dirty_next;
    l->dirty = false;
}

/* Closes the connection. Only what this node knows about the other one remains. */
void link_take_down(struct link *l)
{
    struct worker *w = l->links->worker;
    uint64_t sent = l->state == LINK_UP ? l->out_base + l->out.sent : l->out_base;

    l->links->gone -= l->gone;
    l->gone = false;
    if (l->state == LINK_UP && !l->ends)
        l->serial = ++l->links->serial;
    tracked_lost(l);

    tls_free(&l->seal);
    if (l->fd >= 0) {
        loop_remove(w->loop, l->fd);
        close(l->fd);
    }
    l->fd = -1;
    l->state = LINK_DOWN;
    l->silent_since_ms = 0;
    timers_cancel(&w->timers, &l->timer);
    unlist_dirty(l);
    free(l->kept.data);
    l->kept = (struct link_kept){0};
    free(l->rest);
    l->rest = NULL;
    l->rest_len = 0;
    blob_unpin(&l->big);
    calls_lost(l, sent);
    calls_connected(l, CALL_UNSENT);
    l->links->ending -= l->ends; /* only now, because notice.c looks at it */
    l->ends = l->withdraws = false;
    l->has_hung_up = l->had_error = false;
    l->out_base += l->out.len;
    out_clear(&l->out, 0);
}

/* Closes the link because of an error, and sets when to connect again. The pause grows with each failure. */
static void fail(struct link *l, const char *why)
{
    struct worker *w = l->links->worker;
    bool was_up = l->state == LINK_UP;
    /* A timeout may mean that a cable is cut, and does not prove that the process has ended. */
    bool was_reset = was_up && strcmp(why, strerror(ETIMEDOUT)) != 0;
    bool port_was_closed = strcmp(why, strerror(ECONNREFUSED)) == 0;
    char name[NODE_ID_TEXT];

    node_id_to_text(&l->node, name);
    if (was_up || l->down_since_ms == 0) {
        l->down_since_ms = l->silent_since_ms != 0 ? l->silent_since_ms : w->ticks_ms;
        counter_add(w->exec.counters, link_lost, 1);
        if (worker_may_log(w))
            log_event(LOG_LEVEL_NOTICE, "link_lost", "node=%.*s worker=%u calls=%s reason=\"%s\" endpoint=%s",
                      NODE_ID_TEXT, name, w->index, l->calls != NULL ? "some" : "none", why, l->endpoint);
    }
    if (was_reset || port_was_closed)
        control_link_refused(w->server->control, &l->node);
    link_take_down(l);
    l->was_reset = was_reset;
    l->port_was_closed = port_was_closed;
    if (port_was_closed)
        calls_process_ended(l);
    l->retry_ms = l->retry_ms == 0 ? RETRY_FIRST_MS : 2 * l->retry_ms;
    if (l->retry_ms > RETRY_MOST_MS)
        l->retry_ms = RETRY_MOST_MS;
    l->retry_at = after(was_up ? w->steady : l->connects, (span){l->retry_ms});
}

static void refuse(struct link *l, enum handshake_fault fault)
{
    counter_add(l->links->worker->exec.counters, link_handshakes_failed, 1);
    fail(l, handshake_fault_text(fault));
}

/* ---- sending ---- */

static void listen_to(struct link *l, unsigned events)
{
    if (l->listens_to == events)
        return;
    l->listens_to = events;
    loop_change(l->links->worker->loop, l->fd, events, &l->source);
}

/* If the buffer is never empty, the bytes that were sent must still be removed. */
static void forget_sent(struct link *l)
{
    struct out *out = &l->out;

    if (out->sent < out->len) {
        if (out->sent < OUT_KEPT || out->sent < out->len - out->sent)
            return;
        memmove(out->data, out->data + out->sent, out->len - out->sent);
        out->len -= out->sent;
        l->out_base += out->sent;
        out->sent = 0;
        return;
    }
    l->out_base += out->len;
    out_clear(out, OUT_KEPT);
}

/* Returns how many bytes of the buffer may be sent over this connection. */
static size_t sendable(const struct link *l)
{
    return l->ends ? (size_t)(l->ends_at - l->out_base) : l->out.len;
}

static void listen_as_needed(struct link *l)
{
    bool writes = l->out.sent < sendable(l) || link_has_more(l); /* LOOP_WRITE is then reported at once */

    listen_to(l, writes ? LOOP_READ | LOOP_WRITE : LOOP_READ);
}

void link_send_frames(struct link *l)
{
    struct out *out = &l->out;
    ssize_t n;

    if (l->state != LINK_UP)
        return;
    if (out->failed) {
        fail(l, "out of memory");
        return;
    }
    while (out->sent < sendable(l)) {
        n = link_send(l, out->data + out->sent, sendable(l) - out->sent);
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
            break;
        if (n < 0) {
            fail(l, strerror(errno));
            return;
        }
        counter_add(l->links->worker->exec.counters, link_output_bytes, n);
        out->sent += (size_t)n;
    }
    forget_sent(l);
    listen_as_needed(l);
}

void link_touch(struct link *l)
{
    if (l->dirty || l->state != LINK_UP)
        return; /* frames that are queued before the link is up are sent when it is */
    l->dirty = true;
    l->dirty_next = l->links->dirty;
    l->links->dirty = l;
}

/* ---- connecting ---- */

static void on_ready(struct loop_source *source, unsigned events);
static void on_timer(struct timer *timer);

static socklen_t address_of_member(const struct view_member *m, struct sockaddr_storage *to)
{
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)to;
    struct sockaddr_in *in = (struct sockaddr_in *)to;

    memset(to, 0, sizeof *to);
    if (m->ip_bytes == sizeof in->sin_addr) {
        in->sin_family = AF_INET;
        in->sin_port = htons(m->link_port);
        memcpy(&in->sin_addr, m->ip, sizeof in->sin_addr);
        return sizeof *in;
    }
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(m->link_port);
    memcpy(&in6->sin6_addr, m->ip, sizeof in6->sin6_addr);
    return sizeof *in6;
}

/* Data that the other node does not acknowledge in time must never reach it. Otherwise, the system would
 * try to send it for a quarter of an hour, even after the link was closed. */
static void forget_in_time(struct link *l, int64_t most)
{
    unsigned ms = (unsigned)(most > LOST_LEAST_MS ? most : LOST_LEAST_MS);

    setsockopt(l->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

/* Returns true if the other machine acknowledges what it gets, or reports that it has no room for more. */
static bool is_confirmed(const struct link *l)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;

    return getsockopt(l->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           (info.tcpi_unacked == 0 || info.tcpi_last_ack_recv < LOOK_MS);
}

bool link_works(struct link *l)
{
    struct worker *w = l->links->worker;
    const struct options *o = w->exec.options;
    bool did = l->works;

    if (l->state == LINK_DOWN || l->state == LINK_CONNECTING)
        return false;
    if (l->looked_ms == w->ticks_ms)
        return l->works;
    l->looked_ms = w->ticks_ms;
    l->works = is_confirmed(l) && control_is_alive(w->server->control, &l->node);
    /* While the other node is busy, its machine may have no room for this long. The system must not end
     * the connection because of this. */
    if (l->works != did)
        forget_in_time(l, option_live(o, cluster_forward_timeout) +
                              (l->works ? option_live(o, cluster_busy_timeout) : 0));
    return l->works;
}

bool links_work(struct links *links, uint16_t member)
{
    struct link *l = links_find(links, member);

    return l != NULL && link_works(l);
}

/* With shorter pauses, Linux would give up the connection sooner. So this also sets the usual 15 minutes. */
void link_limit_backoff(int fd)
{
    enum { RTO_MAX_MS = 44 /* TCP_RTO_MAX_MS, since Linux 6.15 */ };
    int pause_ms = 1000, end_ms = 15 * 60 * 1000;

    if (setsockopt(fd, IPPROTO_TCP, RTO_MAX_MS, &pause_ms, sizeof pause_ms) == 0)
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &end_ms, sizeof end_ms);
}

static bool open_socket(struct link *l, const struct sockaddr_storage *to, socklen_t len)
{
    int on = 1;

    l->fd = socket(to->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (l->fd < 0)
        return false;
    setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    link_limit_backoff(l->fd);
    forget_in_time(l, option_live(l->links->worker->exec.options, cluster_forward_timeout));
    l->works = false;
    l->looked_ms = 0;
    setsockopt(l->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    return connect(l->fd, (const struct sockaddr *)to, len) == 0 || errno == EINPROGRESS;
}

void link_connect(struct link *l, const struct view_member *member)
{
    struct worker *w = l->links->worker;
    struct sockaddr_storage to;
    socklen_t len = address_of_member(member, &to);

    routes_address(member, l->endpoint);
    l->connects = w->steady;
    if (!open_socket(l, &to, len)) {
        fail(l, strerror(errno));
        return;
    }
    l->source.ready = on_ready;
    l->timer.fire = on_timer;
    l->listens_to = LOOP_WRITE;
    l->state = LINK_CONNECTING;
    l->incarnation = member->incarnation;
    if (!loop_add(w->loop, l->fd, LOOP_WRITE, &l->source) ||
        !timers_set(&w->timers, &l->timer, after(l->connects, (span){2 * CONTROL_PING_MS})))
        fail(l, "out of memory");
}

/* These few hundred bytes always fit into the empty socket buffer, unless the link is broken. */
static bool send_greeting(struct link *l, const uint8_t *from, const uint8_t *end)
{
    return link_send(l, from, (size_t)(end - from)) == end - from;
}

/* The socket is connected, or has failed. Sends the first frame of the handshake. */
static void connected(struct link *l)
{
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    struct handshake_self self;
    socklen_t len = sizeof(int);
    int why = 0;

    if (getsockopt(l->fd, SOL_SOCKET, SO_ERROR, &why, &len) != 0 || why != 0) {
        fail(l, strerror(why != 0 ? why : errno));
        return;
    }
    l->handshake.other = l->node;
    self = handshake_self_of(l->links->worker->server, l->links->worker->steady);
    handshake_begin(&l->handshake, &self, &end);
    if (!send_greeting(l, frame, end)) {
        fail(l, strerror(errno));
        return;
    }
    l->state = LINK_GREETING;
    l->greeted = l->links->worker->steady;
    listen_to(l, LOOP_READ);
}

static void hand_over(struct link *l)
{
    struct tls_channel *seal = l->seal;
    int fd = l->fd;

    loop_remove(l->links->worker->loop, fd);
    timers_cancel(&l->links->worker->timers, &l->timer);
    l->fd = -1;
    l->seal = NULL;
    l->state = LINK_DOWN;
    l->hand_over(l->hand_over_arg, fd, seal);
}

void link_connect_apart(struct link *l, struct links *links, const struct view_member *member,
                        void (*takes)(void *arg, int fd, struct tls_channel *seal), void *arg)
{
    *l =
        (struct link){.links = links, .node = member->id, .fd = -1, .hand_over = takes, .hand_over_arg = arg};
    link_connect(l, member);
}

void link_free_apart(struct link *l)
{
    link_take_down(l);
    out_free(&l->out);
}

static void on_up(struct link *l)
{
    struct worker *w = l->links->worker;

    l->state = LINK_UP;
    l->met = true;
    l->was_reset = false;
    l->is_too_old = false;
    l->retry_ms = 0;
    l->down_since_ms = 0;
    calls_stamp(l);
    timers_cancel(&w->timers, &l->timer);
    counter_add(w->exec.counters, link_made, 1);
    calls_expire(l); /* sets the timer for the calls that have waited for the link */
    link_touch(l);
    if (w->index == 0)
        script_text_tell(w, &l->node);
    calls_connected(l, CALL_ANSWERED);
}

/* Sends the last frame of the handshake. A node of 0.2.0 differs from an older one only in its answers. So it
 * also gets an empty BATCH, which it refuses without harm, even during CLIENT PAUSE. Returns false if the
 * link has ended. */
static bool send_proof(struct link *l)
{
    bool probes = l->handshake.features == 0 && l->hand_over == NULL;
    uint8_t *end = l->proof + l->proof_len;

    _Static_assert(2 * PEER_HEADER + PEER_PROOF_BODY_BYTES <= sizeof l->proof, "the probe fits");
    if (probes)
        end = peer_put_header(end, &(struct peer_header){.kind = PEER_BATCH, .id = PEER_NO_CALL}, 0);
    if (!send_greeting(l, l->proof, end)) {
        fail(l, strerror(errno));
        return false;
    }
    if (probes) {
        l->state = LINK_PROBING;
        listen_to(l, LOOP_READ);
    } else if (l->hand_over != NULL) {
        hand_over(l);
    } else {
        on_up(l);
    }
    return true;
}

/* Continues the TLS handshake. Returns false if the link has ended. */
static bool seal_on(struct link *l)
{
    switch (tls_shake_hands(l->seal)) {
    case TLS_WANTS_READ: listen_to(l, LOOP_READ); return true;
    case TLS_WANTS_WRITE: listen_to(l, LOOP_WRITE); return true;
    case TLS_OPEN: break;
    case TLS_IS_PLAIN:
    case TLS_GONE:
    case TLS_FAILED: fail(l, tls_failure(l->seal)); return false;
    }
    counter_add(l->links->worker->exec.counters, link_sealed, 1);
    return send_proof(l);
}

/* Begins to encrypt the link. The PROOF is the first encrypted frame. Returns false if the link has ended. */
static bool seal(struct link *l)
{
    l->seal = tls_seal(l->handshake.seal, l->fd, true);
    sodium_memzero(l->handshake.seal, sizeof l->handshake.seal);
    if (l->seal == NULL) {
        fail(l, "out of memory");
        return false;
    }
    l->state = LINK_SEALING;
    return seal_on(l);
}

/* Handles the other node's part of the handshake. */
static bool greeted(struct link *l, const struct peer_header *h, struct slice body)
{
    uint8_t *end = l->proof;
    struct worker *w = l->links->worker;
    struct handshake_self self = handshake_self_of(w->server, w->steady);
    enum handshake_fault fault = handshake_challenged(&l->handshake, &self, h, body, &end);
    uint32_t shows;

    if (fault != HANDSHAKE_OK) {
        refuse(l, fault);
        return false;
    }
    l->proof_len = (size_t)(end - l->proof);
    l->clock = (struct peer_clock){0};
    shows = peer_nonce_clock(l->handshake.answerer_nonce);
    worker_look_at_clock(w);
    peer_clock_heard(&l->clock, shows, w->steady);
    (void)peer_clock_answered(&l->clock, shows, l->greeted, w->steady);
    l->knows = l->handshake.features;
    return l->handshake.seals ? seal(l) : send_proof(l);
}

/* Handles the answer to the probe of send_proof(). Returns false if the link has ended. */
static bool probed(struct link *l, const struct peer_header *h)
{
    if ((PEER_KNOWS_BASICS & PEER_KNOWS_IN_ANSWER & ~h->knows) == 0) {
        l->knows = h->knows;
        on_up(l);
        return true;
    }
    /* link_lost names only the first of several failures, which may have had another reason. */
    if (!l->is_too_old)
        log_event(LOG_LEVEL_WARNING, "link_refused", "addr=%s reason=\"%s\"", l->endpoint,
                  handshake_fault_text(HANDSHAKE_TOO_OLD));
    l->is_too_old = true;
    refuse(l, HANDSHAKE_TOO_OLD);
    return false;
}

/* Returns true if the handshake has time left, or may take longer because the other node is busy. TCP would
 * send a lost SYN again only after a second, so a link that has already failed begins a new attempt sooner.
 */
static bool is_waited_for(struct link *l)
{
    const struct worker *w = l->links->worker;
    instant last =
        after(l->connects, (span){GREETING_MS + option_live(w->exec.options, cluster_busy_timeout)});

    if (l->state == LINK_CONNECTING && l->down_since_ms != 0)
        return since(w->steady, l->connects).ms < RETRY_MOST_MS;
    return since(w->steady, l->connects).ms < GREETING_MS || (is_before(w->steady, last) && link_works(l));
}

/* Some calls have taken too long, or the link could not be opened in time. */
static void on_timer(struct timer *timer)
{
    struct link *l = (struct link *)((uintptr_t)timer - offsetof(struct link, timer));

    if (l->state != LINK_UP && !is_waited_for(l)) {
        fail(l, "no answer");
        return;
    }
    calls_expire(l);
    if (l->state != LINK_UP)
        timers_set(&l->links->worker->timers, &l->timer,
                   after(l->links->worker->steady, (span){CONTROL_PING_MS}));
}

/* ---- receiving ---- */

/* Returns false if the link has ended. */
static bool take_frame(struct link *l, const struct peer_header *h, struct slice body, struct blob *blob)
{
    if (l->state == LINK_GREETING)
        return greeted(l, h, body);
    if (h->kind == PEER_ANSWER) {
        if (l->state == LINK_PROBING && !probed(l, h))
            return false;
        calls_answered(l, h, body, blob);
        return true;
    }
    if (h->kind == PEER_PARKED) {
        calls_parked(l, h);
        return true;
    }
    if (h->kind == PEER_INVALID && tracked_heard(l, body))
        return true;
    fail(l, handshake_fault_text(HANDSHAKE_NO_FRAME));
    return false;
}

static bool keep_rest(struct link *l, const uint8_t *data, size_t len, size_t wanted)
{
    uint8_t *copy = NULL;

    if (wanted > WORKER_INPUT_BYTES) {
        if ((l->big = blob_new(wanted)) == NULL)
            return false;
        memcpy(l->big->data, data, len);
        l->big_len = len;
        if (memory_is_much(l->links->worker->server, wanted)) {
            blob_set_moving(l->big, true);
            memory_take(l->links->worker->server, wanted);
        }
    } else if (len > 0) {
        if ((copy = malloc(len)) == NULL)
            return false;
        memcpy(copy, data, len);
    }
    free(l->rest);
    l->rest = copy;
    l->rest_len = copy != NULL ? len : 0;
    return true;
}

/* Handles all complete frames in these bytes, and keeps the rest. Returns false if the link has ended. */
static bool take_frames(struct link *l, const uint8_t *data, size_t len)
{
    struct peer_header h;
    struct slice body;

    for (;;) {
        switch (peer_cut(data, len, &h, &body)) {
        case PEER_FRAME:
            if (!take_frame(l, &h, body, NULL))
                return false;
            data += PEER_LENGTH + h.length;
            len -= PEER_LENGTH + h.length;
            continue;
        case PEER_MORE:
            if (keep_rest(l, data, len, h.length != 0 ? PEER_LENGTH + (size_t)h.length : 0))
                return true;
            fail(l, "out of memory");
            return false;
        case PEER_BROKEN: fail(l, handshake_fault_text(HANDSHAKE_NO_FRAME)); return false;
        }
    }
}

/* Handles the large frame if its last `bytes` have made it complete. Returns false if the link has ended. */
static bool take_big(struct link *l, size_t bytes)
{
    struct server *server = l->links->worker->server;
    struct blob *blob = l->big;
    bool is_much = memory_is_much(server, blob->capacity);
    struct peer_header h;
    struct slice body;
    bool alive;

    if (is_much)
        memory_make_way(server, bytes);
    if (l->big_len < blob->capacity)
        return true;
    l->big = NULL;
    /* the header was checked when the frame began */
    CHECK(peer_cut(blob->data, l->big_len, &h, &body) == PEER_FRAME);
    alive = take_frame(l, &h, body, body.len >= PINNABLE_BYTES ? blob : NULL);
    blob_unpin(&blob);
    if (is_much)
        memory_measure(server);
    return alive;
}

static void vouch(struct link *l)
{
    struct worker *w = l->links->worker;

    if (w->ticks_ms - l->vouched_ms < VOUCH_MS)
        return;
    l->vouched_ms = w->ticks_ms;
    control_vouch(w->server->control, &l->node);
}

/* Handles the bytes that a script has left. Returns false if the link has ended. */
bool link_read_kept(struct link *l)
{
    size_t len;
    uint8_t *data = link_take_kept(l, &len);
    bool alive = len == 0 || take_frames(l, data, len);

    free(data);
    return alive;
}

/* Returns how many bytes to ask for. The beginning of a large frame is read before its length is known, and
 * has to be copied. So after one large frame, only a little of the next one is read at first. */
static size_t next_read_bytes(const struct link *l)
{
    enum { BEGINNING_BYTES = 4096 };

    if (l->big != NULL)
        return l->big->capacity - l->big_len;
    return l->big_len != 0 && l->rest_len == 0 ? BEGINNING_BYTES : WORKER_INPUT_BYTES - l->rest_len;
}

/* Returns true if another read is likely to find bytes. Otherwise, the event loop reports them. */
static bool expects_more(const struct link *l, bool got_all_it_asked_for)
{
    bool is_in_frame = l->big != NULL || l->rest_len > 0;

    if (link_has_more(l))
        return true;
    if (got_all_it_asked_for)
        return is_in_frame || l->calls != NULL;
    return is_in_frame && l->seal != NULL; /* TLS returns one record at a time */
}

static void read_frames(struct link *l)
{
    struct worker *w = l->links->worker;
    size_t turn = 0;

    if (l->kept.len > 0 && !link_read_kept(l))
        return;
    while (turn < TURN_BYTES) {
        uint8_t *to = l->big != NULL ? l->big->data + l->big_len : w->input + l->rest_len;
        size_t room = next_read_bytes(l);
        ssize_t n = link_receive(l, to, room);

        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
            return;
        if (n <= 0) {
            l->has_hung_up = n == 0 && !l->had_error;
            fail(l, n == 0 ? "it hung up" : strerror(errno));
            return;
        }
        counter_add(w->exec.counters, link_input_bytes, n);
        turn += (size_t)n;
        l->heard_ms = w->ticks_ms;
        l->silent_since_ms = 0;
        if (l->big != NULL) {
            l->big_len += (size_t)n;
            if (!take_big(l, (size_t)n))
                return;
        } else {
            l->big_len = 0;
            if (l->rest_len > 0)
                memcpy(w->input, l->rest, l->rest_len);
            if (!take_frames(l, w->input, l->rest_len + (size_t)n))
                return;
        }
        if (l->state != LINK_UP)
            return; /* the state has changed, so the next bytes are read in another way */
        vouch(l);
        if (!expects_more(l, (size_t)n == room))
            return;
    }
    listen_as_needed(l);
}

static void on_ready(struct loop_source *source, unsigned events)
{
    struct link *l = (struct link *)source;

    if (l->state == LINK_CONNECTING) {
        connected(l);
        return;
    }
    if (l->state == LINK_SEALING && !(seal_on(l) && link_has_more(l)))
        return;
    if (events & LOOP_WRITE)
        link_send_frames(l);
    if (l->state != LINK_DOWN && (events & (LOOP_READ | LOOP_BROKEN) || link_has_more(l)))
        read_frames(l);
}

/* ---- ending ---- */

void link_end(struct link *l)
{
    if (l->ends || l->state != LINK_UP)
        return;
    l->ends = true;
    l->serial = ++l->links->serial;
    l->ends_at = l->out_base + l->out.len;
    l->ends_by = after(l->links->worker->steady, (span){LINK_ENDING_MS / 2});
    l->links->ending++;
}

uint64_t link_demands(const struct server *server)
{
    return 2 * secrets_version(control_secrets(server->control)) + handshake_must_seal(server);
}

bool link_may_stay(const struct server *server, const struct handshake *h)
{
    return secrets_have(control_secrets(server->control), h->key) &&
           (h->seals || !handshake_must_seal(server));
}
