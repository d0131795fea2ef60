/* link_connect.c - takes a link from LINK_DOWN to LINK_UP: connects, authenticates and encrypts it */
#include <errno.h>
#include <sodium.h>
#include <sys/socket.h>

#include "server/base/log.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/link/link_inside.h"
#include "server/nodes/remote/link/link_wire.h"
#include "server/tls/seal.h"

enum { GREETING_MS = 1000 /* for the whole handshake, unless the other node is busy */ };

static void refuse(struct link *l, enum handshake_fault fault)
{
    /* link_lost names only the first of several failures, which may have had another reason. */
    if (fault == HANDSHAKE_TOO_OLD && !l->is_too_old)
        log_event(LOG_LEVEL_WARNING, "link_refused", "addr=%s reason=\"%s\"", l->endpoint,
                  handshake_fault_text(fault));
    l->is_too_old |= fault == HANDSHAKE_TOO_OLD;
    counter_add(l->links->worker->exec.counters, link_handshakes_failed, 1);
    link_fail(l, handshake_fault_text(fault));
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
        return since(w->steady, l->connects).ms < LINK_RETRY_MAX_MS;
    return since(w->steady, l->connects).ms < GREETING_MS || (is_before(w->steady, last) && link_works(l));
}

/* Some calls have taken too long, or the link could not be opened in time. */
static void on_timer(struct timer *timer)
{
    struct link *l = (struct link *)((uintptr_t)timer - offsetof(struct link, timer));

    if (l->state != LINK_UP && !is_waited_for(l)) {
        link_fail(l, "no answer");
        return;
    }
    calls_expire(l);
    if (l->state != LINK_UP)
        timers_set(&l->links->worker->timers, &l->timer,
                   after(l->links->worker->steady, (span){CONTROL_PING_MS}));
}

void link_connect(struct link *l, const struct view_member *member)
{
    struct worker *w = l->links->worker;

    routes_address(member, l->endpoint);
    l->connects = w->steady;
    if (!link_open_socket(l, member)) {
        link_fail(l, strerror(errno));
        return;
    }
    l->source.ready = link_on_ready;
    l->timer.fire = on_timer;
    l->listens_to = LOOP_WRITE;
    l->state = LINK_CONNECTING;
    /* The clock of the same process stays known. If packets are lost, a new estimate would be much worse. */
    if (l->incarnation >> BOOTS_SHIFT != routes_boots(member))
        l->clock = (struct peer_clock){0};
    l->incarnation = member->incarnation;
    if (!loop_add(w->loop, l->fd, LOOP_WRITE, &l->source) ||
        !timers_set(&w->timers, &l->timer, after(l->connects, (span){2 * CONTROL_PING_MS})))
        link_fail(l, "out of memory");
}

/* These few hundred bytes always fit into the empty socket buffer, unless the link is broken. */
static bool send_greeting(struct link *l, const uint8_t *from, const uint8_t *end)
{
    return link_send(l, from, (size_t)(end - from)) == end - from;
}

void link_on_connected(struct link *l)
{
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    struct handshake_self self;
    socklen_t len = sizeof(int);
    int why = 0;

    if (getsockopt(l->fd, SOL_SOCKET, SO_ERROR, &why, &len) != 0 || why != 0) {
        link_fail(l, strerror(why != 0 ? why : errno));
        return;
    }
    l->handshake.other = l->node;
    self = handshake_self_of(l->links->worker->server, l->links->worker->steady);
    handshake_begin(&l->handshake, &self, &end);
    if (!send_greeting(l, frame, end)) {
        link_fail(l, strerror(errno));
        return;
    }
    l->state = LINK_GREETING;
    l->greeted = l->links->worker->steady;
    link_listen_to(l, LOOP_READ);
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
    tracked_up(l);
    timers_cancel(&w->timers, &l->timer);
    counter_add(w->exec.counters, link_made, 1);
    calls_expire(l); /* sets the timer for the calls that have waited for the link */
    link_touch(l);
    if (w->index == 0)
        script_text_tell(w, &l->node);
    calls_connected(l, CALL_ANSWERED);
}

/* Sends the last frame of the handshake. Returns false if the link has ended. */
static bool send_proof(struct link *l)
{
    if (!send_greeting(l, l->proof, l->proof + l->proof_len)) {
        link_fail(l, strerror(errno));
        return false;
    }
    if (l->hand_over != NULL)
        hand_over(l);
    else
        on_up(l);
    return true;
}

bool link_continue_seal(struct link *l)
{
    switch (tls_shake_hands(l->seal)) {
    case TLS_WANTS_READ: link_listen_to(l, LOOP_READ); return true;
    case TLS_WANTS_WRITE: link_listen_to(l, LOOP_WRITE); return true;
    case TLS_OPEN: break;
    case TLS_IS_PLAIN:
    case TLS_GONE:
    case TLS_FAILED: link_fail(l, tls_failure(l->seal)); return false;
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
        link_fail(l, "out of memory");
        return false;
    }
    l->state = LINK_SEALING;
    return link_continue_seal(l);
}

bool link_on_challenge(struct link *l, const struct peer_header *h, struct slice body)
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
    shows = peer_nonce_clock(l->handshake.answerer_nonce);
    worker_look_at_clock(w);
    peer_clock_heard(&l->clock, shows, w->steady);
    (void)peer_clock_answered(&l->clock, shows, l->greeted, w->steady);
    l->knows = l->handshake.features;
    return l->handshake.seals ? seal(l) : send_proof(l);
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
