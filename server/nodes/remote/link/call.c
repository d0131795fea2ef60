#include "server/nodes/remote/link/call.h"

#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/base/process/wrap.h"
#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/link/guard_wire.h"
#include "server/nodes/remote/link/link_inside.h"

/* The low bits of a call's id are the number of its slot. A slot stays reserved while an answer can arrive
 * (rule 7 of link.h). The high bits count its uses, because a PARKED may come just after the answer. */
enum { CALLS_CHUNK = 64, SLOT_BITS = 20, SLOTS_MAX = 1 << SLOT_BITS };

/* A link with so many abandoned calls is replaced, which frees their slots. */
enum { ABANDONED_MAX = 1 << 16 };

enum {
    LOOK_MS = 100,        /* between two checks whether a busy node still lives */
    PROBE_MS = 1000,      /* see probe() */
    ORPHAN_CHECK_MS = 20, /* between two checks of the orphans */
    /* The first check comes after this fraction of a call's time, before the system gives up on data that
     * it could not send. */
    FIRST_LOOK = 4
};

/* ---- slots ---- */

static bool more_slots(struct links *links)
{
    uint32_t chunks = links->slots_len / CALLS_CHUNK;
    struct call **slots, *chunk;

    if (links->slots_len + CALLS_CHUNK >= SLOTS_MAX /* the last slot would get the id PEER_NO_CALL */ ||
        (slots = realloc(links->slots, (chunks + 1) * sizeof(*slots))) == NULL)
        return false;
    links->slots = slots;
    if ((chunk = calloc(CALLS_CHUNK, sizeof *chunk)) == NULL)
        return false;
    slots[chunks] = chunk;
    for (uint32_t i = CALLS_CHUNK; i-- > 0;) {
        chunk[i].id = links->slots_len + i;
        chunk[i].next = links->free;
        links->free = &chunk[i];
    }
    links->slots_len += CALLS_CHUNK;
    return true;
}

static struct call *take_slot(struct links *links)
{
    struct call *c;

    if (links->free == NULL && !more_slots(links))
        return NULL;
    c = links->free;
    links->free = c->next;
    links->calls++;
    return c;
}

/* Returns the id of the next call in the same slot. */
static uint32_t next_id(uint32_t id)
{
    enum { FEW_GENERATIONS = 4 };

    return (id + SLOTS_MAX) & (wraps_early ? FEW_GENERATIONS * SLOTS_MAX - 1 : UINT32_MAX);
}

static void recycle_slot(struct links *links, struct call *c)
{
    c->link = NULL;
    c->done = NULL;
    c->id = next_id(c->id);
    c->next = links->free;
    links->free = c;
}

static void free_slot(struct links *links, struct call *c)
{
    CHECK(links->calls > 0);
    recycle_slot(links, c);
    links->calls--;
}

struct call *calls_find(struct link *l, uint32_t id)
{
    uint32_t slot = id & (SLOTS_MAX - 1);
    struct call *c;

    if (slot >= l->links->slots_len)
        return NULL;
    c = &l->links->slots[slot / CALLS_CHUNK][slot % CALLS_CHUNK];
    return c->id == id && c->link == l ? c : NULL;
}

/* ---- on the link ---- */

static inline void end_with(struct call *c, const struct call_answer *answer)
{
    struct links *links = c->link->links;

    DL_DELETE(c->link->calls, c);
    if (c->done != NULL)
        c->done(c->arg, c, answer);
    free_slot(links, c);
}

/* Ends a call that cannot get an answer, because its connection is closed or its frame was removed. */
static void end_for_good(struct call *c, enum call_end end)
{
    end_with(c, &(struct call_answer){.end = end, .written = c->began_now});
}

/* Ends a call whose answer may still arrive. It keeps its slot, but no longer counts for cluster-calls-max,
 * so a silent node does not hold up the requests for other nodes. */
static void abandon(struct call *c, enum call_end end)
{
    struct link *l = c->link;

    CHECK(!c->abandoned);
    DL_DELETE(l->calls, c);
    if (c->done != NULL)
        c->done(c->arg, c, &(struct call_answer){.end = end, .written = c->began_now});
    c->done = NULL; /* its argument may be freed before the answer arrives */
    c->told = NULL;
    c->abandoned = true;
    DL_APPEND(l->abandoned, c);
    l->abandoned_len++;
    l->links->calls--;
}

static void free_abandoned(struct link *l, struct call *c)
{
    DL_DELETE(l->abandoned, c);
    l->abandoned_len--;
    c->abandoned = false;
    recycle_slot(l->links, c);
}

/* Reads the other node's clock from an answer. Only answers to requests with a deadline contain it. Returns
 * false if it was not needed. */
static bool hear_clock(struct link *l, const struct peer_header *h, bool was_late)
{
    struct worker *w = l->links->worker;

    if (h->time_ms == 0 || (!was_late && !peer_clock_is_old(&l->clock, w->steady)))
        return false;
    worker_look_at_clock(w);
    peer_clock_heard(&l->clock, h->time_ms, w->steady);
    return true;
}

enum call_end call_end_of(uint8_t status)
{
    switch ((enum peer_status)status) {
    case PEER_OK: return CALL_ANSWERED;
    case PEER_CLOSING:
    case PEER_NOT_MINE: return CALL_NOT_MINE;
    case PEER_LATE:
    case PEER_OVERLOADED: return CALL_REFUSED;
    case PEER_TOO_LONG: return CALL_TOO_LONG;
    case PEER_ALONE: return CALL_ALONE;
    case PEER_LOST:
    case PEER_OK_READS: /* calls_answered() makes it PEER_OK, unless the answer is malformed */
    case PEER_STATUSES: break;
    }
    return CALL_LOST;
}

void calls_answered(struct link *l, const struct peer_header *h, struct slice body, struct blob *blob)
{
    struct call *c = calls_find(l, h->id);
    uint8_t status = body.data[0];
    bool heard = hear_clock(l, h, status == PEER_LATE);
    span waited = {0};
    struct slice reply = {body.data + 1, body.len - 1}, reads = {0};

    l->knows = (l->knows & ~(uint64_t)PEER_KNOWS_IN_ANSWER) | h->knows;
    if (status == PEER_CLOSING)
        link_end(l);
    if (c == NULL) {
        /* A second answer does no harm, so only tests insist on a single one. */
        CHECK(h->id == PEER_NO_CALL || !option_live(l->links->worker->exec.options, self_check));
        return;
    }
    if (c->abandoned) {
        free_abandoned(l, c);
        return;
    }
    /* Some replies to clients also keep the estimate fresh. Reading the clock for each would take too long.
     */
    if (heard || (c->dated && h->time_ms != 0))
        waited = peer_clock_answered(&l->clock, h->time_ms, c->began, clock_steady());
    if (status == PEER_OK_READS && peer_cut_reads(&reply, &reads))
        status = PEER_OK;
    end_with(c, &(struct call_answer){.end = call_end_of(status),
                                      .bytes = reply,
                                      .reads = reads,
                                      .blob = status == PEER_OK ? blob : NULL,
                                      .written = after(c->began_now, waited)});
}

static void ring_at(struct link *l, instant deadline)
{
    if (l->state == LINK_CONNECTING || l->state == LINK_GREETING)
        return; /* the timer belongs to the handshake until the link is up; then the calls are checked */
    if (deadline.ms != 0 && (l->timer.place == 0 || is_before(deadline, l->timer.due)))
        timers_set(&l->links->worker->timers, &l->timer, deadline);
}

static uint64_t epoch_of(const struct links *links)
{
    const struct routes *routes = links->worker->routes.routes;

    return routes != NULL ? routes->view->epoch : 0;
}

/* Moves the last frame of an ending link before those that are held back, so that it is still sent. */
static void send_before_end(struct link *l, const uint8_t frame[PEER_HEADER])
{
    uint8_t *place = l->out.data + (l->ends_at - l->out_base);

    memmove(place + PEER_HEADER, place, (size_t)(l->out.data + l->out.len - PEER_HEADER - place));
    memcpy(place, frame, PEER_HEADER);
    for (struct call *c = l->calls; c != NULL; c = c->next)
        c->at += c->at >= l->ends_at ? PEER_HEADER : 0;
    l->ends_at += PEER_HEADER;
}

/* Sends a frame that has no body, and gets no answer. */
static void tell(struct link *l, enum peer_kind kind, uint32_t id, uint64_t epoch)
{
    struct peer_header h = {.kind = (uint8_t)kind, .id = id, .epoch = epoch};
    uint8_t frame[PEER_HEADER];

    if (l->state != LINK_UP)
        return;
    peer_put_header(frame, &h, 0);
    out_append(&l->out, frame, sizeof frame);
    if (l->ends && !l->out.failed)
        send_before_end(l, frame);
    link_touch(l);
}

/* Tells the other node to drop a request, because its answer is not needed any more. */
static void say_forget(struct link *l, uint32_t id)
{
    tell(l, PEER_FORGET, id, epoch_of(l->links));
}

static uint32_t node_bit(const struct link *l)
{
    return 1u << l->node.bytes[0] % 32;
}

uint32_t call_node_bit(const struct call *call)
{
    return call != NULL && call->link != NULL ? node_bit(call->link) : 0;
}

/* A full link gets no such frame, so that its buffer stays bounded. The lease then lasts for its full time.
 */
void calls_client_gone(struct worker *w, const struct session *s)
{
    size_t full = (size_t)option_live(w->exec.options, cluster_link_buffer);

    for (struct link *l = w->links->by_node; l != NULL; l = l->hh.next) {
        if ((s->asked_nodes & node_bit(l)) && l->out.len < full)
            tell(l, PEER_FORGET, PEER_NO_CALL, s->id);
    }
}

void calls_unlock(struct worker *w, const struct node_id *node, uint64_t token)
{
    struct link *l;

    HASH_FIND(hh, w->links->by_node, node, sizeof *node, l);
    if (link_takes(l, PEER_UNLOCK))
        tell(l, PEER_UNLOCK, PEER_NO_CALL, token);
}

void calls_commit(struct worker *w, uint64_t token)
{
    for (struct link *l = w->links->by_node; l != NULL; l = l->hh.next) {
        if (link_takes(l, PEER_UNLOCK))
            tell(l, PEER_UNLOCK, PEER_NO_CALL, token | PEER_LOCK_COMMITS);
    }
}

void calls_withdraw_parked(struct link *l)
{
    l->withdraws = true;
    for (const struct call *c = l->calls; c != NULL; c = c->next) {
        if (c->parked)
            say_forget(l, c->id);
    }
}

bool calls_parked(struct link *l, const struct peer_header *h)
{
    struct call *c = calls_find(l, h->id);
    const struct worker *w = l->links->worker;
    span grace = {option_live(w->exec.options, cluster_forward_timeout)};
    uint32_t ms = h->time_ms;

    if (c != NULL && c->abandoned) /* the first FORGET may only have ended a wait for a fill */
        say_forget(l, c->id);
    if (c == NULL || c->abandoned)
        return true;
    if (c->forgotten) { /* the call was forgotten before this node knew that the request waits */
        say_forget(l, c->id);
        abandon(c, CALL_LOST);
        return true;
    }
    if (l->withdraws)
        say_forget(l, c->id);
    c->parked = true;
    c->deadline = c->busy_until = (instant){0};
    c->yields = ms != PEER_FOR_EVER && (ms & PEER_PARKED_YIELDS);
    if (c->yields)
        ms &= ~PEER_PARKED_YIELDS;
    if (ms != PEER_FOR_EVER)
        c->deadline = after(after(w->steady, (span){ms}), grace);
    if (c->told != NULL)
        c->told(c->arg, ms);
    return true;
}

/* ---- after the end of the link ---- */

static void end_orphan(struct links *links, struct call *c)
{
    DL_DELETE(links->orphans, c);
    if (c->done != NULL)
        c->done(c->arg, c, &(struct call_answer){.end = CALL_LOST, .written = c->began_now});
    free_slot(links, c);
}

/* Returns false if memory is short. */
static bool set_orphans_timer(struct links *links)
{
    struct worker *w = links->worker;

    return links->orphans_timer.place != 0 ||
           timers_set(&w->timers, &links->orphans_timer, after(w->steady, (span){ORPHAN_CHECK_MS}));
}

/* Returns true if the process that has got the frame may still execute it. Connects to its node again,
 * because a refused connection shows that the process has ended. */
static bool may_be_executed(struct links *links, const struct call *c)
{
    const struct view *view = links->worker->routes.routes->view;
    uint16_t member = view_find(view, &c->node);

    if (member == NOBODY || view->members[member].incarnation >> BOOTS_SHIFT != c->boots)
        return false;
    (void)links_to(links, member);
    return is_before(links->worker->steady, c->silence_deadline);
}

static void on_orphans_timer(struct timer *timer)
{
    struct links *links = (struct links *)((uintptr_t)timer - offsetof(struct links, orphans_timer));
    struct call *next;

    for (struct call *c = links->orphans; c != NULL; c = next) {
        next = c->next;
        if (!may_be_executed(links, c) || !set_orphans_timer(links))
            end_orphan(links, c);
    }
}

void calls_process_ended(struct link *l)
{
    for (struct call *c = l->links->orphans; c != NULL; c = c->next) {
        if (node_id_equals(&c->node, &l->node))
            c->silence_deadline = l->links->worker->steady;
    }
}

void calls_end_orphans(struct links *links)
{
    timers_cancel(&links->worker->timers, &links->orphans_timer);
    while (links->orphans != NULL)
        end_orphan(links, links->orphans);
}

/* Lets a write that was sent wait until the other node would refuse it as late (rule 6 of link.h). Returns
 * false if the call can end now. */
static bool keep_as_orphan(struct link *l, struct call *c)
{
    struct links *links = l->links;

    links->orphans_timer.fire = on_orphans_timer;
    if (l->has_hung_up || !c->stays || c->parked || c->done == NULL ||
        !is_before(links->worker->steady, c->silence_deadline) || !set_orphans_timer(links))
        return false;
    DL_DELETE(l->calls, c);
    c->link = NULL;
    c->node = l->node;
    c->boots = l->incarnation >> BOOTS_SHIFT;
    DL_APPEND(links->orphans, c);
    return true;
}

void calls_lost(struct link *l, uint64_t sent)
{
    for (struct call *c; (c = l->calls) != NULL;) {
        if (c->at >= sent)
            end_for_good(c, CALL_UNSENT);
        else if (!keep_as_orphan(l, c))
            end_for_good(c, CALL_LOST);
    }
    while (l->abandoned != NULL)
        free_abandoned(l, l->abandoned);
}

/* ---- when the time is over ---- */

static uint64_t sent_so_far(const struct link *l)
{
    return l->out_base + l->out.sent;
}

/* Calls that were not sent yet can be made to another node. So their frames must not be sent later. */
bool calls_part(struct link *l, uint64_t sent, bool has_left)
{
    const struct worker *w = l->links->worker;
    instant soon = after(w->steady, (span){option_live(w->exec.options, cluster_forward_timeout)});
    struct call *next;
    bool dropped = false;

    for (struct call *c = l->calls; c != NULL; c = next) {
        bool was_sent = c->at < sent;

        next = c->next;
        if (was_sent && c->stays && (!c->parked || has_left) && c->done != NULL) {
            if (c->parked)
                c->deadline = soon;
            continue;
        }
        if (!was_sent && !dropped)
            l->out.len = (size_t)(c->at - l->out_base);
        dropped |= !was_sent;
        if (was_sent)
            abandon(c, CALL_LOST);
        else
            end_for_good(c, CALL_UNSENT);
    }
    ring_at(l, soon);
    return l->calls != NULL;
}

/* Returns true if the call continues to wait because the other node is busy. Its client would also wait
 * for a busy server of its own. The other node answers every frame in the end, even if only with
 * PEER_LATE. */
static bool is_waited_for(struct link *l, struct call *c, instant now)
{
    struct worker *w = l->links->worker;

    if (c->told == NULL || c->hurried || c->through || !link_works(l) ||
        (c->silence_ms != 0 && link_path_is_poor(&l->path, now)))
        return false;
    if (c->busy_until.ms == 0) {
        c->busy_until = after(now, (span){option_live(w->exec.options, cluster_busy_timeout)});
        counter_add(w->exec.counters, call_busy, 1);
        c->told(c->arg, (uint32_t)since(c->busy_until, now).ms);
    }
    c->deadline = after(now, (span){LOOK_MS});
    return is_before(now, c->busy_until);
}

/* Returns true if the call has failed because nothing has arrived on its link since it began. If something
 * has arrived, the call may go on until `last`, because a long answer takes its time. If the call is not
 * lost yet, its next deadline is set. */
static bool is_lost(struct link *l, struct call *c, instant now)
{
    bool silent = l->heard_ms < c->began.ms;

    if (is_before(now, c->silence_deadline)) {
        (void)link_works(l); /* this also makes the system wait longer before it ends the connection */
        c->deadline = c->silence_deadline;
        return false;
    }
    if (is_waited_for(l, c, now))
        return false;
    if (l->state == LINK_UP && silent && !c->through && l->silent_since_ms == 0)
        l->silent_since_ms = c->began.ms;
    if (silent || !is_before(now, c->last))
        return true;
    c->deadline = c->last;
    return false;
}

/* Over a good path, the node must have been silent for half of the call's time, so that a short pause does
 * not end a long wait for a busy node. */
bool call_is_silent(struct link *l, const struct call *c, instant now)
{
    int64_t age_ms = since(now, c->began).ms, quiet_ms = now.ms - l->heard_ms;
    const struct link_path *path;
    bool is_mute;

    if (c->silence_ms == 0 || c->parked)
        return false;
    if (c->through)
        return !is_before(now, c->quits);
    if (quiet_ms < CONTROL_PING_MS && age_ms < c->silence_ms / 2)
        return false;
    path = link_path_look(l, now);
    is_mute = quiet_ms >= CONTROL_PING_MS && quiet_ms >= age_ms / 2 && path->unanswered_ms > 0 &&
              path->unanswered_ms >= age_ms / 2;
    if (is_before(now, c->quits) || !(is_mute || link_path_is_poor(path, now)))
        return false;
    if (l->silent_since_ms == 0)
        l->silent_since_ms = c->began.ms;
    return true;
}

/* Makes sure that call_is_silent() is called in time. */
static void look_for_silence(struct call *c, instant now)
{
    instant next = after(now, (span){CONTROL_PING_MS}),
            first = after(c->began, (span){MIN(c->silence_ms / FIRST_LOOK, LINK_PATH_FIRST_LOOK_MS)});

    if (c->silence_ms == 0 || c->parked)
        return;
    if (is_before(next, first))
        next = first;
    if (is_before(now, c->quits) && is_before(c->quits, next))
        next = c->quits;
    if (is_before(next, c->deadline))
        c->deadline = next;
}

/* Returns true if the call has failed. Otherwise, sets when to look at it again. */
static bool has_failed(struct link *l, struct call *c, instant now)
{
    if (call_is_silent(l, c, now) || is_lost(l, c, now))
        return true;
    look_for_silence(c, now);
    return false;
}

/* Ends a call that has timed out. An unsent frame stays in the buffer, so the other node may execute it until
 * its deadline, and then also executes the later requests of its pipeline. */
static void expire(struct link *l, struct call *c, instant now)
{
    struct counters *counters = l->links->worker->exec.counters;
    bool sent = c->at < sent_so_far(l), may_run = sent || is_before(now, c->silence_deadline);
    bool busy = c->busy_until.ms != 0 && !is_before(now, c->busy_until) && link_works(l);

    counter_add(counters, call_late, 1);
    counter_add(counters, call_too_busy, busy);
    if (sent)
        say_forget(l, c->id);
    abandon(c, busy ? CALL_BUSY : may_run ? CALL_LOST : CALL_UNSENT);
}

/* While a request waits at the other node, or that node seems busy, nothing is sent, so the system would not
 * notice a cut. This sends a frame without effect: it withdraws the next call in the same slot, which has not
 * been made yet. */
static void probe(struct link *l, const struct call *waiting)
{
    if (l->links->worker->ticks_ms - l->heard_ms < PROBE_MS ||
        l->links->worker->ticks_ms - l->probed_ms < PROBE_MS / 2)
        return;
    l->probed_ms = l->links->worker->ticks_ms;
    (void)link_works(l); /* this sets how long the system waits for the acknowledgement */
    say_forget(l, next_id(waiting->id));
}

static void replace_link(struct link *l)
{
    char name[NODE_ID_TEXT];

    if (l->state != LINK_UP || l->ends)
        return;
    node_id_to_text(&l->node, name);
    log_event(LOG_LEVEL_NOTICE, "link_ended",
              "node=%.*s reason=\"%u abandoned requests have no answer yet\" endpoint=%s", NODE_ID_TEXT, name,
              l->abandoned_len, l->endpoint);
    link_end(l);
}

void calls_expire(struct link *l)
{
    instant now = l->links->worker->steady, nearest = {0};
    struct call *next;

    for (struct call *c = l->calls; c != NULL; c = next) {
        next = c->next;
        if ((c->parked && c->probes) || c->busy_until.ms != 0) {
            probe(l, c);
            ring_at(l, after(now, (span){PROBE_MS}));
        }
        if (c->deadline.ms == 0)
            continue;
        if (is_before(now, c->deadline) || !has_failed(l, c, now)) {
            if (nearest.ms == 0 || is_before(c->deadline, nearest))
                nearest = c->deadline;
            continue;
        }
        expire(l, c, now);
    }
    if (l->abandoned_len >= ABANDONED_MAX)
        replace_link(l);
    ring_at(l, nearest);
}

void calls_end_unsent(struct links *links)
{
    struct call *c = links->ended;

    links->ended = NULL;
    links->ended_len = 0;
    for (struct link *l = c != NULL ? links->by_node : NULL; l != NULL; l = l->hh.next)
        l->refuses = false;
    while (c != NULL) {
        struct call *next = c->next;
        struct call_answer answer = {.end = c->parked ? CALL_REFUSED : CALL_UNSENT};

        if (c->done != NULL)
            c->done(c->arg, c, &answer);
        free_slot(links, c);
        c = next;
    }
}

/* ---- beginning ---- */

/* Writes the time until which the request may be executed, by the clock of the other node. */
static void put_time(const struct link *l, struct peer_header *h, instant deadline)
{
    h->flags |= PEER_BY_CLOCK;
    h->time_ms = peer_clock_at(&l->clock, deadline, l->links->worker->steady);
}

/* Until the link is up, the frames contain their deadline by the clock of this node: see call_room(). */
void calls_stamp(struct link *l)
{
    instant now = l->links->worker->steady;
    struct peer_header h;
    struct slice body;

    for (size_t at = 0; at < l->out.len; at += PEER_LENGTH + h.length) {
        uint8_t *frame = l->out.data + at;

        CHECK(peer_cut(frame, l->out.len - at, &h, &body) == PEER_FRAME);
        put_time(l, &h, after(now, peer_clock_left(h.time_ms, now)));
        h.has_locks &= link_takes(l, PEER_LOCK);
        peer_put_header(frame, &h, body.len);
    }
}

/* Lets a call end in the next turn, because `done` must never be called from within call_begin(). */
static struct call *end_soon(struct links *links, struct call *c, bool refused)
{
    c->link = NULL;
    c->parked = refused;
    c->next = links->ended;
    links->ended = c;
    links->ended_len++;
    return c;
}

/* Requests that wait for a key at another node can use up cluster-calls-max. So the messages that move the
 * key need a reserve. They may also overtake a refused request. */
static bool moves_keys(const struct call_options *call)
{
    return call->kind == PEER_TAKE || call->kind == PEER_BATCH || call->kind == PEER_JOIN ||
           call->kind == PEER_BACK || call->kind == PEER_SPARED || call->kind == PEER_MOVE;
}

/* No call ends while a script waits for the answer to its own. */
static bool has_reserve(const struct call_options *call)
{
    return moves_keys(call) || ((call->flags & PEER_LOCAL) && (call->flags & PEER_AWAITED));
}

/* Returns false if the call has to be refused. */
static bool make_room(const struct links *links, struct link *l, size_t more, const struct call_options *call)
{
    const struct options *o = links->worker->exec.options;
    size_t pending = out_pending(&l->out), most = option_live(o, cluster_link_buffer);
    uint32_t calls_max = (uint32_t)option_live(o, cluster_calls_max);

    if (has_reserve(call) ? links->calls - links->ended_len >= 2 * calls_max : links->calls >= calls_max)
        return false;
    if (pending <= most)
        l->overfilled = 0;
    /* a request that is longer than the limit is sent alone */
    if ((!l->refuses || moves_keys(call)) && (pending == 0 || pending + more <= most))
        return true;
    if (!call->overfills || l->overfilled + PEER_HEADER + more > most)
        return false;
    l->overfilled += PEER_HEADER + more;
    return true;
}

struct call *call_room(struct worker *w, uint16_t to, size_t size, const struct call_options *o,
                       uint8_t **body)
{
    struct links *links = w->links;
    struct peer_header h = {.kind = (uint8_t)o->kind,
                            .dialect = (uint8_t)o->dialect,
                            .db = o->db,
                            .flags = o->flags | o->hops,
                            .marks = o->marks | (o->flags & PEER_TRACKS ? PEER_WANTS_READS : 0),
                            .epoch = epoch_of(links)};
    struct link *l = links_to(links, to);
    struct call *c = l != NULL ? take_slot(links) : NULL;
    instant last = after(w->steady, (span){o->max_wait_ms}), deadline = last;
    uint8_t *p;

    *body = NULL;
    if (c == NULL)
        return NULL;
    c->done = o->done;
    c->told = o->told;
    c->arg = o->arg;
    c->dated = c->parked = c->yields = c->hurried = c->forgotten = false;
    c->through = o->through;
    c->stays = o->stays;
    c->probes = o->probes;
    if (l->state == LINK_DOWN)
        return end_soon(links, c, false);
    if (size > PEER_BODY_MAX || !make_room(links, l, size, o)) {
        l->refuses = true;
        counter_add(w->exec.counters, call_refused, 1);
        return end_soon(links, c, true);
    }
    if (h.flags & PEER_TRACKS)
        tracked_begin(l);
    c->at = l->out_base + l->out.len;
    if ((p = out_room(&l->out, PEER_HEADER + size)) == NULL || l->out.failed) {
        free_slot(links, c);
        return NULL;
    }
    h.id = c->id;
    h.has_locks = o->has_locks && (l->state != LINK_UP || link_takes(l, PEER_LOCK));
    if (h.has_locks)
        h.epoch = o->lock;
    if (o->silence_timeout_ms > 0 && o->silence_timeout_ms < o->max_wait_ms && l->met)
        deadline = after(w->steady, (span){o->silence_timeout_ms});
    if (o->guard != NULL) {
        h.marks |= PEER_GUARDED;
        h.epoch = guard_encode(o->guard, w->now, since(deadline, w->steady));
    }
    if (l->state == LINK_UP)
        put_time(l, &h, deadline);
    else
        h.time_ms = (uint32_t)deadline.ms;
    *body = peer_put_header(p, &h, size);
    out_commit(&l->out, *body + size);
    c->deadline = after(w->steady, (span){o->max_wait_ms / FIRST_LOOK});
    c->began = w->steady;
    c->began_now = w->now;
    c->silence_deadline = deadline;
    c->last = last;
    c->busy_until = (instant){0};
    c->silence_ms = o->silence_ms;
    c->quits = after(w->steady, (span){o->silence_ms});
    if (o->writes && is_before(c->quits, deadline))
        c->quits = deadline;
    look_for_silence(c, w->steady);
    c->link = l;
    DL_APPEND(l->calls, c);
    ring_at(l, c->deadline);
    link_touch(l);
    counter_add(w->exec.counters, call_sent, 1);
    return c;
}

struct call *call_connect(struct worker *w, uint16_t to, const struct call_options *o)
{
    struct link *l = links_to(w->links, to);
    struct call *c = l != NULL ? take_slot(w->links) : NULL;

    if (c == NULL)
        return NULL;
    CHECK(l->state != LINK_UP);
    *c = (struct call){.id = c->id, .done = o->done, .arg = o->arg, .began_now = w->now};
    if (l->state == LINK_DOWN)
        return end_soon(w->links, c, false);
    c->link = l;
    DL_APPEND(l->connecting, c);
    return c;
}

void calls_connected(struct link *l, enum call_end end)
{
    for (struct call *c; (c = l->connecting) != NULL;) {
        DL_DELETE(l->connecting, c);
        if (c->done != NULL)
            c->done(c->arg, c, &(struct call_answer){.end = end, .written = c->began_now});
        free_slot(l->links, c);
    }
}

struct call *call_begin(struct worker *w, uint16_t to, const struct request *rq, const struct call_options *o)
{
    uint8_t *body;
    struct call *c = call_room(w, to, peer_request_size(rq), o, &body);

    if (body != NULL)
        peer_put_request(body, rq, o->asker);
    return c;
}

struct call *call_message(struct worker *w, uint16_t to, struct slice bytes, const struct call_options *o)
{
    uint8_t *body;
    struct call *c = call_room(w, to, bytes.len, o, &body);

    if (c != NULL)
        c->dated = true;
    if (body != NULL && bytes.len > 0)
        memcpy(body, bytes.data, bytes.len);
    return c;
}

void call_waits_if_busy(void *arg, uint32_t ms)
{
    (void)arg;
    (void)ms;
}

void call_count_silence_from_now(struct call *c)
{
    c->began = clock_steady();
    c->quits = after(c->began, (span){c->silence_ms});
}

void call_hurry(struct call *c)
{
    struct link *l = c->link;
    const struct worker *w;

    if (l == NULL || (!c->parked && c->busy_until.ms == 0) || c->hurried)
        return;
    w = l->links->worker;
    c->hurried = true;
    say_forget(l, c->id);
    c->deadline = after(w->steady, (span){option_live(w->exec.options, cluster_forward_timeout)});
    ring_at(l, c->deadline);
}

void call_forget(struct call **call)
{
    struct call *c = *call;

    *call = NULL;
    if (c == NULL)
        return;
    c->done = NULL;
    c->told = NULL;
    c->forgotten = true;
    /* If the request does not wait at the other node, its answer comes soon and ends the call. */
    if (c->link != NULL && c->parked) {
        say_forget(c->link, c->id);
        abandon(c, CALL_LOST);
    }
}
