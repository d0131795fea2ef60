#include "server/nodes/inbound/inbound_inside.h"

#include <sodium.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <utlist.h>

#include "server/access/users.h"
#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/clients.h"
#include "server/core/state.h"
#include "server/net/file_limit.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/nodes/remote/waits_check.h"
#include "server/tls/channel.h"
#include "server/tls/seal.h"

enum {
    GREETING_MS = 2000,
    GOODBYE_MS = 200,
};

/* ---- requests that wait ---- */

static struct conn *make_spare(struct inbound *inbound)
{
    struct remote_request *remote = calloc(1, sizeof *remote);

    if (remote == NULL)
        return NULL;
    if (!conn_init_request(&remote->conn, inbound, inbound->link)) {
        free(remote);
        return NULL;
    }
    return &remote->conn;
}

bool inbound_needs_spare(struct inbound *inbound)
{
    return inbound->spare != NULL || (inbound->spare = make_spare(inbound)) != NULL;
}

static struct remote_request *last_in_line(const struct inbound *inbound, uint64_t line)
{
    struct remote_request *last = NULL;

    if (inbound->lines != NULL && line != 0)
        HASH_FIND(hh, inbound->lines, &line, sizeof line, last);
    return last;
}

uint64_t inbound_line(const struct exec *x, const struct asked *asked, const struct entry *e)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    if (asked->asker == 0 || (asked->header.flags & PEER_HOPS) || e->command == NULL ||
        !command_arity_ok(e->command->arity, e->request.argc))
        return 0;
    if ((key = entry_key(x, e, room)).data == NULL)
        key = e->key; /* the first of several keys */
    return key.data != NULL ? key.hash ^ asked->asker * 0x9e3779b97f4a7c15u : 0;
}

bool inbound_has_line(const struct exec *x, const struct inbound *inbound, const struct asked *asked,
                      const struct entry *e)
{
    return inbound->lines != NULL && last_in_line(inbound, inbound_line(x, asked, e)) != NULL;
}

static void set_last(struct inbound *inbound, struct remote_request *was, struct remote_request *is)
{
    if (was != NULL)
        HASH_DEL(inbound->lines, was);
    if (is != NULL)
        /* if there is no memory for this entry, no later request can wait behind it */
        HASH_ADD(hh, inbound->lines, line, sizeof is->line, is);
}

void inbound_enlist(struct inbound *inbound, struct conn *c, uint64_t line)
{
    struct remote_request *remote = request_of(c), *last = last_in_line(inbound, line);

    DL_PREPEND(inbound->waiting, c);
    inbound->waiting_len++;
    remote->line = line;
    remote->before = last;
    remote->stood_behind = last != NULL;
    if (last != NULL)
        last->behind = remote;
    if (line != 0)
        set_last(inbound, last, remote);
}

/* Removes a request from the list and from its line. The next one of the line may continue. */
static void unlist_request(struct inbound *inbound, struct conn *c)
{
    struct remote_request *remote = request_of(c);

    DL_DELETE(inbound->waiting, c);
    inbound->waiting_len--;
    if (remote->line != 0 && last_in_line(inbound, remote->line) == remote)
        set_last(inbound, remote, remote->before);
    if (remote->before != NULL)
        remote->before->behind = remote->behind;
    if (remote->behind != NULL)
        remote->behind->before = remote->before;
    if (remote->behind != NULL && remote->before == NULL)
        conn_wake_later(&remote->behind->conn, PARK_WOKEN);
}

void inbound_each(struct conn *link, void (*visit)(struct conn *request))
{
    for (struct conn *c = link->inbound->waiting; c != NULL; c = c->next)
        visit(c);
}

bool inbound_is_passed_on(const struct conn *c)
{
    const struct forward *f = queue_first(&c->session);

    return f != NULL ? !(f->row->flags & CMD_BLOCKING) : c->session.gather != NULL;
}

struct conn *inbound_find(const struct inbound *inbound, uint32_t id)
{
    struct conn *c = inbound->waiting;

    while (c != NULL && request_of(c)->asked.header.id != id)
        c = c->next;
    return c;
}

/* ---- frames to the other node ---- */

uint64_t inbound_epoch(const struct worker *w)
{
    return w->routes.routes != NULL ? w->routes.routes->view->epoch : 0;
}

/* Returns the buffer of the link. Its frames are sent in their order. */
struct out *inbound_answers(struct conn *link)
{
    (void)conn_push_buffer(
        link); /* the link is then checked after the turn, and may be closed if it uses too much memory */
    return &link->pending;
}

static void put_frame(struct out *out, const struct peer_header *h, const void *body, size_t len)
{
    uint8_t *p = out_room(out, PEER_HEADER + len), *end;

    if (p == NULL)
        return;
    end = peer_put_header(p, h, len);
    if (len > 0)
        memcpy(end, body, len);
    out_commit(out, end + len);
}

void inbound_put_parked(struct out *out, struct conn *c, uint32_t ms)
{
    struct remote_request *remote = request_of(c);
    struct peer_header h = {
        .kind = PEER_PARKED, .id = remote->asked.header.id, .time_ms = ms, .epoch = inbound_epoch(c->worker)};

    put_frame(out, &h, NULL, 0);
}

void inbound_request_waits(struct conn *c, uint32_t ms)
{
    if (c->session.parked == PARK_CALL || (c->session.parked == PARK_WAITING && !request_of(c)->waits_here))
        inbound_put_parked(inbound_answers(c->inbound->link), c, ms);
}

/* Returns true if this node could execute most requests at once now; see stages_run_here(). */
static bool takes_bundles(const struct worker *w)
{
    return atomic_load_explicit(&w->server->modes, memory_order_relaxed) == SERVER_CLUSTER &&
           w->routes.routes != NULL && !w->routes.routes->pulls;
}

/* If the request had a deadline by the clock of this node, the answer contains the current time of this
 * clock. */
struct peer_header inbound_answer_header(const struct worker *w, const struct peer_header *asked)
{
    return (struct peer_header){.kind = PEER_ANSWER,
                                .id = asked->id,
                                .time_ms = asked->flags & PEER_BY_CLOCK ? (uint32_t)w->steady.ms : 0,
                                .epoch = inbound_epoch(w),
                                .knows = takes_bundles(w) ? PEER_KNOWS_BUNDLES : 0};
}

void inbound_put_status(struct out *out, const struct worker *w, const struct peer_header *asked,
                        enum peer_status status)
{
    struct peer_header h = inbound_answer_header(w, asked);
    uint8_t body = (uint8_t)status;

    put_frame(out, &h, &body, 1);
}

void inbound_request_leave(struct conn *c)
{
    struct inbound *inbound = c->inbound;

    (void)inbound_end_delay(c);
    if (inbound->spare == c) {
        inbound->spare = NULL;
        return;
    }
    unlist_request(inbound, c);
    lock_share_leave(c->worker, &request_of(c)->asked, NULL);
    if (!request_of(c)->answered)
        inbound_put_status(inbound_answers(inbound->link), c->worker, &request_of(c)->asked.header,
                           PEER_LOST);
}

void inbound_withdraw(struct conn *c)
{
    inbound_put_status(inbound_answers(c->inbound->link), c->worker, &request_of(c)->asked.header,
                       inbound_is_passed_on(c) ? PEER_LOST : PEER_OVERLOADED);
    request_of(c)->answered = true;
    conn_close(c);
}

/* ---- links ---- */

struct inbound_state *inbound_state_new(void)
{
    return calloc(1, sizeof(struct inbound_state));
}

/* Adds a link whose node has not proven its identity yet. The oldest one is the first in the list. */
static void list_stranger(struct links *links, struct inbound *inbound)
{
    DL_APPEND2(links->inbound->strangers, inbound, prev_stranger, next_stranger);
    links->inbound->strangers_len++;
}

static void unlist_stranger(struct links *links, struct inbound *inbound)
{
    DL_DELETE2(links->inbound->strangers, inbound, prev_stranger, next_stranger);
    links->inbound->strangers_len--;
}

bool inbound_open(struct conn *link)
{
    struct inbound *inbound = calloc(1, sizeof *inbound);
    struct worker *w = link->worker;

    if (inbound == NULL)
        return false;
    if (!timers_set(&w->timers, &link->timer, after(w->steady, (span){GREETING_MS}))) {
        free(inbound);
        return false;
    }
    inbound->link = link;
    link->inbound = inbound;
    link_limit_backoff(link->session.fd);
    list_stranger(w->links, inbound);
    link->session.authenticated = false;
    /* messages from other threads need this address: push/tracking_peers.h */
    clients_name(link->worker->server->registry, &link->session);
    /* the replies belong to many clients, so the link must not be closed because of one of them */
    session_show(&link->session, SHOWN_NO_EVICT, true);
    return true;
}

void inbound_close(struct conn *link)
{
    struct inbound *inbound = link->inbound;

    if (inbound == NULL)
        return;
    timers_cancel(&link->worker->timers, &link->timer);
    while (inbound->waiting != NULL) {
        request_of(inbound->waiting)->answered = true; /* the link closes, so no answer can be sent */
        conn_close(inbound->waiting);
    }
    if (inbound->spare != NULL)
        conn_close(inbound->spare);
    lock_share_lose_link(link->worker, &link->session);
    link->inbound = NULL;
    if (inbound->proven)
        atomic_fetch_sub_explicit(&link->worker->server->links, 1, memory_order_relaxed);
    else
        unlist_stranger(link->worker->links, inbound);
    user_unpin(&inbound->script_user);
    free(inbound);
}

bool inbound_is_idle(const struct conn *link)
{
    return link->inbound->waiting == NULL;
}

/* ---- the handshake ---- */

bool inbound_turn_away(struct worker *w, const struct conn *link, enum handshake_fault fault)
{
    counter_add(w->exec.counters, link_handshakes_failed, 1);
    if (worker_may_log(w))
        log_event(LOG_LEVEL_WARNING, "link_refused", "addr=%s reason=\"%s\"", link->session.address,
                  handshake_fault_text(fault));
    return false;
}

/* Sends the CHALLENGE unencrypted, and begins to encrypt the link. These few hundred bytes always fit into
 * the empty socket buffer, unless the link is broken. */
static bool answer_and_seal(struct worker *w, struct inbound *inbound, const uint8_t *frame, size_t len)
{
    struct conn *link = inbound->link;

    if (send(link->session.fd, frame, len, MSG_NOSIGNAL) != (ssize_t)len)
        return false;
    counter_add(w->exec.counters, net_output_bytes, len);
    link->tls = tls_seal(inbound->handshake.seal, link->session.fd, false);
    sodium_memzero(inbound->handshake.seal, sizeof inbound->handshake.seal);
    return link->tls != NULL;
}

bool inbound_greet(struct worker *w, struct inbound *inbound, const struct peer_header *header,
                   struct slice body)
{
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    struct handshake_self self = handshake_self_of(w->server, w->steady);
    enum handshake_fault fault;

    if (!inbound->greeted) {
        fault = handshake_greeted(&inbound->handshake, &self, header, body, &end);
        if (fault != HANDSHAKE_OK)
            return inbound_turn_away(w, inbound->link, fault);
        inbound->greeted = true;
        if (inbound->handshake.seals)
            return answer_and_seal(w, inbound, frame, (size_t)(end - frame));
        out_append(&w->out, frame, (size_t)(end - frame));
        return true;
    }
    /* A frame that has arrived together with the HELLO was not encrypted. */
    fault = inbound->handshake.seals && !tls_is_open(inbound->link->tls)
                ? HANDSHAKE_NO_FRAME
                : handshake_proven(&inbound->handshake, &self, header, body);
    if (fault != HANDSHAKE_OK)
        return inbound_turn_away(w, inbound->link, fault);
    /* The link is never refused, because clients of the other node would get misses. */
    if (atomic_fetch_add_explicit(&w->server->links, 1, memory_order_relaxed) ==
        (uint32_t)option_live(w->exec.options, cluster_links_max))
        log_event(LOG_LEVEL_WARNING, "many_links",
                  "links=%d: other nodes have more connections to this one than cluster-links-max. They need "
                  "files and memory, so use fewer threads, or raise the option",
                  option_live(w->exec.options, cluster_links_max) + 1);
    inbound->proven = inbound->link->session.authenticated = true;
    inbound->node = node_id_mark(&inbound->handshake.other);
    unlist_stranger(w->links, inbound);
    timers_cancel(&w->timers, &inbound->link->timer);
    control_vouch(w->server->control, &inbound->handshake.other);
    return true;
}

/* ---- links whose key was removed ---- */

/* BLPOP and similar requests may have got an element, but were not woken yet. They are answered now, and so
 * are delayed reads. */
static void answer_served(struct worker *w, struct inbound *inbound)
{
    struct conn *next;

    for (struct conn *c = inbound->waiting; c != NULL; c = next) {
        next = c->next;
        if (!inbound_is_delayed(c) && !inbound_is_served(w, &c->session))
            continue;
        conn_wake_later(c, PARK_WOKEN);
        conn_flush(c);
    }
}

/* Ends a link. The asking node learns which of its waiting requests were not executed. Then that node
 * has a moment to close the link itself, so that it gets all answers, also those of third nodes. */
static void end(struct worker *w, struct inbound *inbound)
{
    struct conn *next;

    inbound->ends = true;
    counter_add(w->exec.counters, link_key_removed, 1);
    log_event(LOG_LEVEL_NOTICE, "link_ended", "addr=%s reason=\"%s\"", inbound->link->session.address,
              secrets_have(control_secrets(w->server->control), inbound->handshake.key)
                  ? "it is not sealed, and cluster-links is 'sealed' now"
                  : "the key that proved it was taken away");
    answer_served(w, inbound);
    for (struct conn *c = inbound->waiting; c != NULL; c = next) {
        next = c->next;
        if (!inbound_is_passed_on(c))
            inbound_withdraw(c);
    }
    /* Otherwise, a script could be the first to find out, and it cannot wait for a new link. */
    inbound_put_status(inbound_answers(inbound->link), w, &(struct peer_header){.id = PEER_NO_CALL},
                       PEER_CLOSING);
    if (!timers_set(&w->timers, &inbound->link->timer, after(w->steady, (span){GOODBYE_MS})))
        conn_close(inbound->link);
}

static void follow_keys(struct worker *w)
{
    struct conn *next;

    for (struct conn *c = w->conns; c != NULL; c = next) {
        next = c->next;
        if (c->session.dialect == DIALECT_PEER && c->inbound->proven && !c->inbound->ends &&
            !link_may_stay(w->server, &c->inbound->handshake))
            end(w, c->inbound);
    }
}

static bool has_too_many_strangers(const struct worker *w)
{
    uint32_t strangers = w->links->inbound->strangers_len;

    return strangers > 0 && (strangers > (uint32_t)option_live(w->exec.options, cluster_strangers_max) ||
                             strangers > file_limit_strangers(w));
}

void inbound_turn(struct worker *w)
{
    uint64_t demands = link_demands(w->server);

    while (has_too_many_strangers(w)) {
        counter_add(w->exec.counters, link_rejected, 1);
        conn_close(w->links->inbound->strangers->link);
    }
    if (demands != w->links->inbound->inbound_keys)
        follow_keys(w);
    w->links->inbound->inbound_keys = demands;
    inbound_unpack(w);
}

/* ---- for tests ---- */

/* The requests of a client for one key form a list, and only the first one has been executed. */
static void check_line(const struct inbound *inbound, const struct remote_request *remote)
{
    CHECK(remote->before == NULL ||
          (remote->before->behind == remote && remote->before->line == remote->line));
    CHECK(remote->before == NULL ||
          (remote->stood_behind && (remote->conn.session.holding & HOLDS_OF_REQUEST) == 0));
    CHECK(remote->behind == NULL ||
          (remote->behind->before == remote && last_in_line(inbound, remote->line) != remote));
}

void inbound_check(const struct conn *link)
{
    const struct inbound *inbound = link->inbound;
    uint32_t waiting = 0;

    CHECK(inbound->link == link && link->session.dialect == DIALECT_PEER && !link->is_request);
    CHECK(inbound->greeted || !inbound->proven);
    /* until its identity is proven, a link uses no other memory */
    CHECK(inbound->proven || (inbound->waiting == NULL && inbound->spare == NULL));
    CHECK(inbound->spare == NULL || inbound->spare->session.parked == PARK_NOT);
    for (const struct conn *c = inbound->waiting; c != NULL; c = c->next, waiting++) {
        CHECK(c->inbound == inbound && c->is_request && c != inbound->spare);
        conn_check(c);
        waits_check(c);
        check_line(inbound, (const struct remote_request *)c);
    }
    CHECK(waiting == inbound->waiting_len);
}
