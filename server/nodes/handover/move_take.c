/* move_take.c - asks another node for items until they have arrived, and stores them; see move.h.
 *
 * A move belongs to the worker that has begun it. Only that worker ends it, and only inside of the gate. So a
 * script that runs alone may use the moves of other workers. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/lock.h"
#include "server/command/refuse.h"
#include "server/herd/moves/moving_loads.h"
#include "server/net/memory.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/move_inside.h"
#include "server/nodes/loss/losses.h"
#include "server/nodes/remote/link/link_now.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/journal/core/journal.h"
#include "server/nodes/locations/move_notes.h"
#include "server/core/hooks.h"
#include "cluster/holders/holders.h"

enum {
    /* Once the donor has put items into an answer, it no longer serves them. So a move keeps trying much
     * longer than any client waits. */
    MAX_WAIT_MS = 60 * 1000,
    LASTING_WAIT_MAX_MS = 3600 * 1000, /* for one answer of a move that has taken longer */
    RECEIPT_MAX_WAIT_MS = 2000,
    SLOW_MS = 1000,
    KEEP_DROPS_MS = 5000,   /* how long the store remembers drops of groups after an answer was last missed */
    REFUSAL_MS = 100,       /* see move_lacks_room() */
    BRIEF_MS = 250,         /* see move_stays_full() */
    WARNING_MS = 10 * 1000, /* between two warnings that there is no room */
};

static_assert(2 * MAX_WAIT_MS < REPLY_CACHE_KEPT_MS, "a donor must remember the floor of each late question");

/* A process that this node has asked for items. It is forgotten when it has got the last receipt. */
struct donor {
    struct donor *next;
    struct node_id id;
    uint64_t boots;
    struct move *moves; /* the open ones, in the order of their numbers */
    bool may_keep;      /* it may keep an answer that this node has stored */
    bool is_owed;       /* a receipt would let it free some answers */
    bool retains;       /* it was asked to */
    bool is_told;       /* a receipt is on its way */
};

struct fenced {
    struct fenced *next;
    struct node_process donor;
    uint32_t fence_count;
};

struct move {
    struct move *next, *prev;
    struct move *due_next; /* see collect() */
    struct donor *donor;
    struct worker *worker;
    struct move_options options;
    uint64_t number;
    instant until;
    instant paused_until; /* see move_pause(); ms 0: it does not wait for that */
    struct call *call;    /* the question, or the wait for the link; NULL: move_tick() has to go on */
    bool is_wrapped;      /* the last question was a MOVE */
    bool is_lasting;      /* it may bring unevictable items, and goes on after `until` */
    /* With the option standby, a finished move stays in the list until its items are committed. */
    bool is_finished;
    /* The answer was lost. The move holds back the floor until the donor knows this, or has forgotten it. */
    bool is_given_up;
    uint64_t group; /* the last one of the journal then; UINT64_MAX: some items have no record yet */
    uint64_t term;  /* see serving.h */
    uint64_t floor; /* of the last question */
    /* A script of another worker may set these two. */
    _Atomic bool in_doubt; /* a MOVE may have been executed, but its answer has not come */
    _Atomic bool is_stored;
    _Atomic bool is_open; /* it was sent, and its items have not all been stored yet */
    size_t len;
    uint8_t body[];
};

struct moves *moves_new(void)
{
    struct moves *ms = calloc(1, sizeof *ms);

    if (ms == NULL || (ms->reply_cache = reply_cache_new()) == NULL) {
        free(ms);
        return NULL;
    }
    pthread_mutex_init(&ms->lock, NULL);
    return ms;
}

static void forget_donor(struct moves *ms, struct donor *d)
{
    struct move *next;

    for (struct move *m = d->moves; m != NULL; m = next) {
        CHECK(m->is_finished);
        next = m->next;
        free(m);
    }
    LL_DELETE(ms->donors, d);
    free(d);
    atomic_store(&ms->has_donors, ms->donors != NULL);
}

static void forget_fence_counts(struct moves *ms)
{
    for (struct fenced *fenced; (fenced = ms->fenced) != NULL; free(fenced))
        ms->fenced = fenced->next;
}

void moves_free(struct moves **moves)
{
    struct moves *ms = *moves;

    *moves = NULL;
    if (ms == NULL)
        return;
    while (ms->donors != NULL)
        forget_donor(ms, ms->donors);
    forget_fence_counts(ms);
    reply_cache_free(&ms->reply_cache);
    pthread_mutex_destroy(&ms->lock);
    free(ms);
}

/* ---- room ---- */

uint64_t move_room(struct server *server, enum move_priority priority)
{
    uint64_t room =
        store_room_for_unevictable(server->store, store_overdraft_bytes(server->store) / 8 * priority);
    uint64_t waiting = unpacker_bytes(server->handover->unpacker);

    return room > waiting ? room - waiting : 0;
}

void move_note_no_room(struct worker *w, uint64_t hash, bool for_request)
{
    struct moves *ms = moves_of(w->server);
    int64_t next = atomic_load(&ms->next_warning_ms);

    counter_add(&w->counters, handover_no_room, 1);
    hooks.on_no_room(w->server);
    if (w->steady.ms - atomic_exchange(&ms->no_room_ms, w->steady.ms) >= BRIEF_MS)
        atomic_store(&ms->no_room_since_ms, w->steady.ms);
    if (for_request) {
        atomic_store(&ms->refusals[hash % REFUSALS].hash, hash);
        atomic_store(&ms->refusals[hash % REFUSALS].until_ms, w->steady.ms + REFUSAL_MS);
    }
    if (w->steady.ms >= next &&
        atomic_compare_exchange_strong(&ms->next_warning_ms, &next, w->steady.ms + WARNING_MS))
        log_event(LOG_LEVEL_WARNING, "keys_wait_for_room",
                  "advice=\"raise maxmemory, or add a node\": this node is full of keys that it must not "
                  "evict, so more of them stay at other nodes");
}

bool move_has_refused(struct server *server)
{
    int64_t last_ms = atomic_load(&moves_of(server)->no_room_ms);

    return last_ms != 0 && clock_steady().ms < last_ms + REFUSED_MS;
}

/* On a slow link, the refusals are too far apart for a series. */
bool move_stays_full(const struct exec *x)
{
    const struct moves *ms = moves_of(x->server);

    return atomic_load(&ms->no_room_ms) - atomic_load(&ms->no_room_since_ms) >= BRIEF_MS ||
           (x->session->outcome != PARK_FRESH && since(x->steady, x->session->parked_first).ms >= SLOW_MS);
}

bool move_lacks_room(const struct worker *w, uint64_t hash)
{
    const struct refusal *r = &moves_of(w->server)->refusals[hash % REFUSALS];

    return atomic_load(&r->hash) == hash && w->steady.ms < atomic_load(&r->until_ms);
}

void move_refuse(struct exec *x, const struct request *rq)
{
    refuse_request(
        x, rq, "OOM",
        "a key has to move to a node that has no memory for it; nothing was done. Raise maxmemory");
}

/* ---- items ---- */

static bool cut_loads(struct slice *bytes, struct slice *loads)
{
    if (bytes->len == 0 || bytes->data[0] != TAKEN_LOADS)
        return true;
    if (bytes->len < LOADS_HEAD || number_get(bytes->data + 1, 4) > bytes->len - LOADS_HEAD)
        return false;
    *loads = (struct slice){bytes->data + LOADS_HEAD, number_get(bytes->data + 1, 4)};
    *bytes = (struct slice){loads->data + loads->len, bytes->len - LOADS_HEAD - loads->len};
    return true;
}

bool move_open_loads(struct worker *w, const struct wire_item_trip *trip, struct key *key,
                     struct slice *record)
{
    struct slice name;
    uint8_t db;

    *record = trip->loads;
    if (!key_name_cut(record, &db, &name))
        return false;
    *key = store_key_in(w->server->store, db, name);
    return true;
}

bool move_cut_item(struct worker *w, struct slice *bytes, const struct call_answer *answer,
                   enum taken_what *what, struct wire_item *wire_item)
{
    uint8_t byte;

    if (bytes->len == 0)
        return false;
    byte = *bytes->data++;
    bytes->len--;
    *what = (enum taken_what)(byte & TAKEN_WHAT);
    if (*what == TAKEN_WIRE_ITEM && !wire_item_take(bytes, wire_item))
        return false;
    wire_item->trip = (struct wire_item_trip){.handed = true,
                                              .has_room = (byte & TAKEN_UNEVICTABLE) != 0,
                                              .is_noted = (byte & TAKEN_NOTED) != 0,
                                              .rank = byte >> TAKEN_RANK_SHIFT};
    if (*what == TAKEN_WIRE_ITEM) {
        wire_item_age(wire_item, since(w->now, answer->written));
        wire_item->is_spendable = (wire_item->received = answer->blob) != NULL;
    }
    return cut_loads(bytes, &wire_item->trip.loads);
}

/* The donor has given the item away, and this node never stores it. So no store reports its expiry. */
static void publish_expiry(struct worker *w, const struct wire_item *wire_item)
{
    struct key key = store_key_in(w->server->store, wire_item->db, wire_item->key);
    struct store_peek peek;

    if (store_look(w->server->store, w->exec.local, &key, w->now, false, &peek) == PEEK_MISS)
        hooks.key_event(w->server, NULL, key.db, wire_item->key,
                        (struct store_change){.kind = CHANGE_EXPIRED});
}

/* The memory of a large value is counted once: first for the answer, then for its copy, then for the store.
 */
static enum store_status store_large(struct worker *w, const struct wire_item *wire_item, uint64_t settled,
                                     const _Atomic bool *refused)
{
    struct wire_item large = *wire_item;
    enum store_status status = large.built != NULL ? STORE_OK : wire_item_build(&large, w->now);

    if (status == STORE_OK) {
        memory_begin_storing(w->server, large.built->capacity);
        status = wire_item_store(w->server->store, w->exec.local, &large, w->now, settled, refused);
        memory_end_storing(w->server, large.built->capacity);
    }
    if (wire_item->built == NULL)
        blob_unpin(&large.built);
    return status;
}

bool move_store_item(struct worker *w, const struct wire_item *wire_item, uint64_t settled,
                     const _Atomic bool *refused)
{
    enum store_status status =
        wire_item_is_spent(wire_item)
            ? store_large(w, wire_item, settled, refused)
            : wire_item_store(w->server->store, w->exec.local, wire_item, w->now, settled, refused);

    if (wire_item_has_expired(wire_item) && (refused == NULL || !*refused))
        publish_expiry(w, wire_item);
    if (status != STORE_OK) {
        losses_add_item(control_losses(w->server), wire_item->db, wire_item->key, wire_item->timed);
        wire_item_note_lost(w->server->store, wire_item, status, w->now, &w->log);
    }
    return status == STORE_OK;
}

/* ---- moves whose items the donor has retained ---- */

/* The caller holds the lock. */
static void mark_uncertain(struct moves *ms, uint64_t number)
{
    if (number > ms->last_uncertain)
        ms->last_uncertain = number;
}

void move_mark_all_uncertain(struct server *server)
{
    LOCKED(&moves_of(server)->lock);
    mark_uncertain(moves_of(server), moves_of(server)->last);
}

/* A script appends its records when it ends, and the unpacker stores large collections later. */
static uint64_t group_of_items(const struct worker *w)
{
    bool is_known = !w->exec.alone && unpacker_bytes(w->server->handover->unpacker) == 0;

    return is_known ? journal_last(w->server->journal) : UINT64_MAX;
}

/* Advances the floor past the finished moves whose items are committed. A node without serving leases counts
 * everything as committed, although its standby may take over without these items. The caller holds the
 * lock. */
static void remove_settled(struct server *server, struct donor *d)
{
    uint64_t settled = journal_committed(server->journal);
    uint64_t valid = UINT64_MAX; /* a term that was checked; this saves reading the clocks for each move */
    struct move *m;

    while ((m = d->moves) != NULL && m->is_finished && !m->is_given_up && m->group <= settled) {
        if (m->term != valid && serving_is_over(&server->serving, m->term))
            mark_uncertain(moves_of(server), m->number);
        else
            valid = m->term;
        DL_DELETE(d->moves, m);
        free(m);
        d->is_owed = d->may_keep = true;
    }
}

uint64_t move_last_number(struct server *server)
{
    LOCKED(&moves_of(server)->lock);

    return moves_of(server)->last;
}

bool move_has_committed(struct server *server, const struct node_id *donor, uint64_t last)
{
    uint64_t settled = journal_committed(server->journal);
    LOCKED(&moves_of(server)->lock);

    for (const struct donor *d = moves_of(server)->donors; d != NULL; d = d->next) {
        if (!d->retains || !node_id_equals(&d->id, donor))
            continue;
        for (const struct move *m = d->moves; m != NULL && m->number <= last; m = m->next) {
            if (m->options.kind == PEER_TAKE && (!m->is_finished || m->group > settled))
                return false;
        }
    }
    return true;
}

static struct fenced *fenced_of(const struct moves *ms, const struct node_process *donor)
{
    struct fenced *fenced = ms->fenced;

    while (fenced != NULL && !process_equals(&fenced->donor, donor))
        fenced = fenced->next;
    return fenced;
}

uint32_t move_fence_count_of(struct server *server, const struct node_process *donor)
{
    LOCKED(&moves_of(server)->lock);
    const struct fenced *fenced = fenced_of(moves_of(server), donor);

    return fenced != NULL ? fenced->fence_count : 0;
}

void move_forget_fence_counts(struct server *server)
{
    LOCKED(&moves_of(server)->lock);
    forget_fence_counts(moves_of(server));
}

/* Returns false if memory is short. */
static bool note_fence_count(struct moves *ms, const struct donor *d, uint32_t fence_count)
{
    struct node_process donor = {d->id, d->boots};
    struct fenced *fenced;

    if (fence_count == 0)
        return true;
    LOCKED(&ms->lock);
    if ((fenced = fenced_of(ms, &donor)) == NULL && (fenced = calloc(1, sizeof *fenced)) != NULL) {
        fenced->donor = donor;
        LL_PREPEND(ms->fenced, fenced);
    }
    if (fenced != NULL && fence_count > fenced->fence_count)
        fenced->fence_count = fence_count;
    return fenced != NULL;
}

struct dropped {
    uint64_t donor, floor;
    const struct moves *moves;
};

static bool is_dropped(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct dropped *d = arg;

    (void)db;
    (void)name;
    return note->party == d->donor && note->number > d->moves->last_uncertain && note->number < d->floor;
}

/* The donor has answered a question with this floor, so neither it nor its standby has those items any
 * more. */
static void forget_arrivals(struct worker *w, const struct donor *donor, uint64_t floor)
{
    struct dropped d = {node_id_mark(&donor->id), floor, moves_of(w->server)};

    notes_remove_some(w->server, w->exec.local, NOTE_ARRIVED, is_dropped, &d);
}

/* ---- asking ---- */

/* Answers arrive between two batches, or within a script that waits for them. The script has the gate and the
 * routes already. */
static void enter(struct worker *w)
{
    if (w->exec.alone)
        return;
    gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
}

static void leave(struct worker *w)
{
    if (w->exec.alone)
        return;
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
}

/* Returns the donor's index in the worker's routes, or NOBODY if its process has ended. */
static uint16_t member_of(const struct worker *w, const struct donor *d)
{
    const struct view *view = w->routes.routes->view;
    uint16_t member = view_find(view, &d->id);

    return view_lives(view, member) && view->members[member].incarnation >> BOOTS_SHIFT == d->boots ? member
                                                                                                    : NOBODY;
}

/* Writes the first MOVE_RECEIPT bytes of a MOVE. The caller holds the lock. */
static uint8_t *put_receipt(struct server *server, struct donor *d, uint8_t *to, uint64_t *floor)
{
    remove_settled(server, d);
    *floor = d->moves != NULL ? d->moves->number : moves_of(server)->last + 1;
    return number_put(number_put(to, joint_keys_process(server->joint_keys), 8), *floor, 8);
}

/* Each repeated answer queues up behind the earlier ones. So over a slow link, the waits have to grow. */
static uint32_t lasting_wait_ms(const struct worker *w, const struct move *m)
{
    int64_t ms = 2 * (since(w->steady, m->until).ms + MAX_WAIT_MS);

    return (uint32_t)(ms < MAX_WAIT_MS ? MAX_WAIT_MS : ms < LASTING_WAIT_MAX_MS ? ms : LASTING_WAIT_MAX_MS);
}

static struct call *send_wrapped(struct worker *w, uint16_t member, struct move *m,
                                 enum move_priority priority, struct call_options *o)
{
    bool retains = w->server->notes != NULL;
    uint64_t room = move_room(w->server, priority), floor;
    struct call *call;
    uint8_t *to;

    o->kind = PEER_MOVE;
    o->flags = m->options.is_awaited ? PEER_AWAITED : 0;
    o->silence_timeout_ms = MAX_WAIT_MS;
    if (m->options.host != 0) /* later, this node may have lost the host's granule, and have it again */
        o->silence_timeout_ms = (uint32_t)w->exec.options->cluster_lease_ms;
    call = call_room(w, member, MOVE_HEAD + (retains ? MOVE_UNCERTAIN + MOVE_HOST : 0U) + m->len, o, &to);
    if (to == NULL)
        return call;
    call->dated = true;
    LOCKED(&moves_of(w->server)->lock);
    m->is_open = !m->is_stored;
    moves_of(w->server)->activity++;
    to = number_put(number_put(put_receipt(w->server, m->donor, to, &floor), m->number, 8), room, 8);
    to = number_put(
        to, m->options.kind | (retains ? MOVE_KIND_RETAINS : 0) | MOVE_KIND_LOADS | MOVE_KIND_AGES, 1);
    if (retains)
        to = number_put(number_put(to, moves_of(w->server)->last_uncertain, MOVE_UNCERTAIN),
                        m->options.kind == PEER_TAKE ? m->donor->boots : m->options.host, MOVE_HOST);
    memcpy(to, m->body, m->len);
    m->donor->retains |= retains;
    if (m->worker == w && m->floor == 0) /* whichever question is answered, it had this floor at least */
        m->floor = floor;
    return call;
}

static void on_connected(void *arg, struct call *call, const struct call_answer *answer);
static void on_answer(void *arg, struct call *call, const struct call_answer *answer);

/* Sends the question. Its form depends on the features of the donor, so it may have to wait for the link. */
static void ask(struct move *m, uint16_t member)
{
    struct worker *w = m->worker;
    struct call_options o = {
        .kind = m->options.kind, .max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = m};
    const struct link *l = links_to(w->links, member);

    m->paused_until.ms = 0;
    m->is_wrapped = !m->options.bare && link_is_up(l);
    if (m->is_wrapped) {
        m->is_lasting = link_knows(l, PEER_IS_AFTER_0_4) && store_spares_keys(w->server->store);
        if (m->options.kind == PEER_TAKE && !link_knows(l, PEER_IS_AFTER_0_4))
            loads_note_unknown(w);
        if (m->is_lasting)
            o.max_wait_ms = lasting_wait_ms(w, m);
        m->call = send_wrapped(w, member, m, m->options.priority, &o);
    } else if (m->options.bare) {
        m->call = call_message(w, member, (struct slice){m->body, m->len}, &o);
    } else {
        o.done = on_connected;
        m->call = call_connect(w, member, &o);
    }
}

/* Returns false if memory is short. */
static bool add(struct moves *ms, struct move *m, const struct view_member *member)
{
    uint64_t boots = member->incarnation >> BOOTS_SHIFT;
    LOCKED(&ms->lock);
    struct donor *d = ms->donors;

    while (d != NULL && (d->boots != boots || !node_id_equals(&d->id, &member->id)))
        d = d->next;
    if (d == NULL) {
        if ((d = malloc(sizeof *d)) == NULL)
            return false;
        *d = (struct donor){.id = member->id, .boots = boots};
        LL_PREPEND(ms->donors, d);
        atomic_store(&ms->has_donors, true);
    }
    m->donor = d;
    m->number = ++ms->last;
    DL_APPEND(d->moves, m);
    return true;
}

/* Returns true until the pause is over. The worker's next tick then comes in time. */
static bool waits_for_pause(struct move *m)
{
    struct worker *w = m->worker;
    int64_t left_ms = since(m->paused_until, w->steady).ms;

    if (m->paused_until.ms == 0 || left_ms <= 0 || w->links == NULL)
        return false;
    w->next_tick_ms = MIN(w->next_tick_ms, w->ticks_ms + left_ms);
    return true;
}

uint64_t move_begin(struct worker *w, uint16_t donor, struct slice body, const struct move_options *options)
{
    struct move *m = malloc(sizeof *m + body.len);

    if (m == NULL)
        return 0;
    *m = (struct move){.worker = w,
                       .options = *options,
                       .until = after(w->steady, (span){MAX_WAIT_MS}),
                       .term = w->routes.term,
                       .len = body.len};
    memcpy(m->body, body.data, body.len);
    if (!add(moves_of(w->server), m, &w->routes.routes->view->members[donor])) {
        free(m);
        return 0;
    }
    if (!options->bare && !options->is_awaited && !w->exec.alone)
        m->paused_until.ms = moves_of(w->server)->paused_until_ms;
    if (!waits_for_pause(m))
        ask(m, donor);
    return m->number;
}

/* ---- answers ---- */

static bool cut_fence_count(struct worker *w, const struct donor *d, struct slice *bytes, uint64_t floor)
{
    if (bytes->len < MOVE_FENCE_COUNT ||
        !note_fence_count(moves_of(w->server), d, (uint32_t)number_get(bytes->data, MOVE_FENCE_COUNT)))
        return false;
    bytes->data += MOVE_FENCE_COUNT;
    bytes->len -= MOVE_FENCE_COUNT;
    if (!w->exec.alone) /* a script would delay the records */
        forget_arrivals(w, d, floor);
    return true;
}

static void store_once(struct worker *w, struct move *m, const struct call_answer *answer, bool is_wrapped)
{
    struct call_answer inner = *answer;
    struct receipt *cause = w->receipts.cause;

    if (atomic_exchange(&m->is_stored, true))
        return;
    if (is_wrapped && inner.end == CALL_ANSWERED && inner.bytes.len < MOVE_ANSWER_HEAD) {
        inner.end = CALL_LOST;
    } else if (is_wrapped && inner.end == CALL_ANSWERED) {
        uint8_t flags = inner.bytes.data[MOVE_ANSWER_HEAD - 1];

        if (flags & MOVE_REFUSED)
            inner.end = CALL_NOT_MINE;
        if (flags & MOVE_UNDELIVERED)
            w->receipts.cause = tracked_await_delivery(w, member_of(w, m->donor));
        if ((flags & MOVE_UNDELIVERED) && m->options.kind != PEER_JOIN) /* a JOIN notes its keys */
            receipts_note_all_keys(w->server);
        inner.written.ms -= (int64_t)number_get(inner.bytes.data, 4);
        if ((flags & MOVE_PACKS) && m->options.kind == PEER_TAKE)
            store_pack_early(w->server->store); /* as plain values, its items might not fit */
        inner.bytes.data += MOVE_ANSWER_HEAD;
        inner.bytes.len -= MOVE_ANSWER_HEAD;
        if ((flags & MOVE_RETAINS) && !cut_fence_count(w, m->donor, &inner.bytes, m->floor))
            inner.end = CALL_LOST;
    }
    if (inner.end != CALL_ANSWERED && (is_wrapped || m->in_doubt)) {
        LOCKED(&moves_of(w->server)->lock);
        mark_uncertain(moves_of(w->server), m->number);
    }
    m->options.store(w, m->options.arg, &inner);
    w->receipts.cause = cause;
    m->is_open = false;
}

/* Call it after enter(). It leaves the batch. */
static void finish(struct move *m, const struct call_answer *answer)
{
    struct worker *w = m->worker;
    struct moves *ms = moves_of(w->server);
    struct move_options options = m->options;
    bool is_given_up = m->in_doubt && !m->is_stored && answer->end != CALL_ANSWERED;
    uint64_t group;

    store_once(w, m, answer, m->is_wrapped);
    group = group_of_items(w);
    pthread_mutex_lock(&ms->lock);
    if (m->is_wrapped)
        atomic_store(&ms->moved_ms, w->steady.ms);
    m->donor->may_keep |= m->is_wrapped || m->in_doubt;
    m->donor->is_owed |= m->donor->may_keep;
    if (is_given_up || (m->donor->retains && !options.bare)) {
        m->is_finished = true;
        m->is_given_up = is_given_up;
        m->group = group;
    } else {
        DL_DELETE(m->donor->moves, m);
        free(m);
    }
    pthread_mutex_unlock(&ms->lock);
    leave(w);
    options.done(options.arg);
}

static void fail(struct move *m)
{
    finish(m, &(struct call_answer){.end = CALL_LOST, .written = m->worker->now});
}

/* A kept key that leaves its home for a former host is lost. */
static bool has_lost_its_host(const struct move *m)
{
    uint64_t host = m->options.host;

    return host != 0 && host != joint_keys_host(m->worker->server->joint_keys, host_granule(host)).own;
}

/* The pull of a granule has its own rules for a donor that counts as dead. */
static bool awaits_donor(const struct move *m)
{
    return m->is_lasting && m->options.kind != PEER_TAKE && move_partner_is_absent(m->worker, &m->donor->id);
}

/* Returns true if the donor may still have an answer for this move. */
static bool is_worth_repeating(const struct move *m)
{
    return m->in_doubt && !m->is_stored && m->worker->links != NULL && !has_lost_its_host(m) &&
           (member_of(m->worker, m->donor) != NOBODY || awaits_donor(m));
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct move *m = arg;

    (void)call;
    m->call = NULL;
    enter(m->worker);
    if (m->is_wrapped && (answer->end == CALL_LOST || answer->end == CALL_BUSY))
        m->in_doubt = true;
    if (answer->end != CALL_ANSWERED && is_worth_repeating(m))
        leave(m->worker);
    else
        finish(m, answer);
}

static void on_connected(void *arg, struct call *call, const struct call_answer *answer)
{
    struct move *m = arg;
    struct worker *w = m->worker;
    uint16_t member;

    (void)call;
    m->call = NULL;
    enter(w);
    if (answer->end == CALL_ANSWERED && !m->is_stored && !has_lost_its_host(m) &&
        (member = member_of(w, m->donor)) != NOBODY) {
        ask(m, member);
    } else if (!is_worth_repeating(m)) {
        fail(m);
        return;
    }
    leave(w);
}

/* ---- regularly ---- */

/* Returns the moves of this worker that wait for no call, linked by `due_next`. Sets *some_are_late if an
 * answer is missed, or is slow. */
static struct move *collect(const struct worker *w, bool *some_are_late)
{
    struct moves *ms = moves_of(w->server);
    uint64_t group = group_of_items(w);
    struct move *due = NULL;
    LOCKED(&ms->lock);

    for (const struct donor *d = ms->donors; d != NULL; d = d->next) {
        for (struct move *m = d->moves; m != NULL; m = m->next) {
            if (m->worker == w && m->is_finished && m->group == UINT64_MAX)
                m->group = group;
            if (m->worker != w || m->is_finished)
                continue;
            *some_are_late |= m->call == NULL || since(m->until, w->steady).ms < MAX_WAIT_MS - SLOW_MS;
            if (m->call == NULL)
                LL_PREPEND2(due, m, due_next);
        }
    }
    return due;
}

static void repeat(struct move *m)
{
    struct worker *w = m->worker;
    char address[ADDRESS_TEXT_MAX];
    uint16_t member;

    if (waits_for_pause(m))
        return;
    enter(w);
    if (m->paused_until.ms != 0 && w->links != NULL && !m->is_stored && !has_lost_its_host(m) &&
        (member = member_of(w, m->donor)) != NOBODY) {
        ask(m, member);
        leave(w);
        return;
    }
    if (!is_worth_repeating(m)) {
        fail(m);
        return;
    }
    member = member_of(w, m->donor);
    if (m->is_lasting || is_before(w->steady, m->until)) {
        if (member != NOBODY)
            ask(m, member);
        leave(w);
        return;
    }
    routes_address(&w->routes.routes->view->members[member], address);
    if (log_limit_allows(&w->log, w->ticks_ms))
        log_event(LOG_LEVEL_WARNING, "move_failed",
                  "from=%s: the node did not answer for a minute, so the keys that it has sent are lost, "
                  "unless it has retained them for a standby",
                  address);
    finish(m, &(struct call_answer){.end = CALL_BUSY, .written = w->now});
}

static void repeat_all(struct worker *w)
{
    bool some_are_late = false;
    struct move *due = collect(w, &some_are_late), *next;

    if (some_are_late) /* their items may belong to groups that are dropped meanwhile */
        store_keep_drops(w->server->store, (span){KEEP_DROPS_MS});
    for (struct move *m = due; m != NULL; m = next) {
        next = m->due_next;
        repeat(m);
    }
}

struct move_receipt {
    struct worker *worker;
    struct donor *donor;
    uint64_t floor;
};

static void on_receipt(void *arg, struct call *call, const struct call_answer *answer)
{
    struct move_receipt r = *(struct move_receipt *)arg;
    struct slice bytes = answer->bytes;

    (void)call;
    free(arg);
    if (answer->end == CALL_ANSWERED)
        (void)cut_fence_count(r.worker, r.donor, &bytes, r.floor);
    LOCKED(&moves_of(r.worker->server)->lock);
    r.donor->is_told = false;
    r.donor->is_owed |= answer->end != CALL_ANSWERED;
}

/* The caller holds the lock. */
static void send_receipt(struct worker *w, struct donor *d, uint16_t member)
{
    struct move_receipt *r = malloc(sizeof *r);
    struct call_options o = {
        .kind = PEER_MOVE, .max_wait_ms = RECEIPT_MAX_WAIT_MS, .done = on_receipt, .arg = r};
    uint8_t body[MOVE_RECEIPT + MOVE_UNCERTAIN];

    if (r == NULL)
        return;
    *r = (struct move_receipt){.worker = w, .donor = d};
    put_receipt(w->server, d, body, &r->floor);
    number_put(body + MOVE_RECEIPT, moves_of(w->server)->last_uncertain, MOVE_UNCERTAIN);
    d->is_told =
        call_message(w, member, (struct slice){body, d->retains ? sizeof body : MOVE_RECEIPT}, &o) != NULL;
    d->is_owed = !d->is_told;
    d->may_keep = d->moves != NULL;
    if (!d->is_told)
        free(r);
}

static void on_given_up(void *arg, struct call *call, const struct call_answer *answer)
{
    struct move *m = arg;
    LOCKED(&moves_of(m->worker->server)->lock);

    (void)call;
    m->donor->is_told = false;
    m->is_given_up = answer->end != CALL_ANSWERED && answer->end != CALL_NOT_MINE;
}

/* Tells the donor that the answer at the floor was lost. The caller holds the lock. */
static void send_given_up(struct worker *w, struct donor *d, uint16_t member)
{
    struct move *m = d->moves;
    struct call_options o = {.kind = PEER_MOVE, .max_wait_ms = MAX_WAIT_MS, .done = on_given_up, .arg = m};
    uint8_t body[MOVE_GIVEN_UP] = {0};

    m->worker = w; /* the one that has begun the move may end before this call */
    number_put(number_put(body, joint_keys_process(w->server->joint_keys), 8), m->number, 8);
    if (member != NOBODY)
        d->is_told = call_message(w, member, (struct slice){body, sizeof body}, &o) != NULL;
    else if (since(w->steady, m->until).ms > REPLY_CACHE_KEPT_MS)
        m->is_given_up = false;
}

/* Each MOVE confirms the earlier answers, too. So only the last ones need a message of their own. */
static void send_receipts(struct worker *w)
{
    struct moves *ms = moves_of(w->server);
    struct donor *next;
    LOCKED(&ms->lock);

    for (struct donor *d = ms->donors; d != NULL; d = next) {
        uint16_t member = member_of(w, d);

        next = d->next;
        if (d->is_told)
            continue;
        remove_settled(w->server, d);
        if (d->moves != NULL && d->moves->is_given_up)
            send_given_up(w, d, member);
        else if (d->is_owed && member != NOBODY)
            send_receipt(w, d, member);
        else if (d->moves == NULL)
            forget_donor(ms, d);
    }
}

void move_tick(struct worker *w)
{
    struct moves *ms = moves_of(w->server);

    if (w->links == NULL)
        return;
    if (w->index == 0)
        move_give_tick(w);
    if (!atomic_load_explicit(&ms->has_donors, memory_order_relaxed))
        return;
    repeat_all(w);
    if (w->index != 0)
        return;
    routes_enter(w->server, &w->routes);
    send_receipts(w);
    routes_leave(&w->routes);
}

void move_end_all(struct worker *w)
{
    CHECK(w->links == NULL);
    if (w->server->handover != NULL)
        repeat_all(w);
}

/* ---- for a script that cannot wait ---- */

uint64_t move_that_brings(struct worker *w, enum peer_kind kind, const struct key *key)
{
    struct moves *ms = moves_of(w->server);
    struct gate_keys keys = {.len = 1, .hashes = {key->hash}};
    LOCKED(&ms->lock);

    for (const struct donor *d = ms->donors; d != NULL; d = d->next) {
        for (const struct move *m = d->moves; m != NULL; m = m->next) {
            if (m->options.kind == kind && !m->is_stored &&
                move_names_some(w, kind, (struct slice){m->body, m->len}, &keys))
                return m->number;
        }
    }
    return 0;
}

/* Returns the move if its items have not arrived yet, or NULL. */
static struct move *find_open(struct moves *ms, uint64_t number)
{
    LOCKED(&ms->lock);

    for (const struct donor *d = ms->donors; d != NULL; d = d->next) {
        for (struct move *m = d->moves; m != NULL; m = m->next) {
            if (m->number == number)
                return m->is_stored ? NULL : m;
        }
    }
    return NULL;
}

struct second_question {
    struct worker *worker;
    struct move *move;
};

static void on_second_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    const struct second_question *q = arg;

    (void)call;
    if (answer->end == CALL_ANSWERED)
        store_once(q->worker, q->move, answer, true);
}

/* Waits for a call that has just been sent, and forgets it if there is no answer in time. */
static bool await_or_forget(struct call *call, int64_t max_ms)
{
    if (call != NULL && call->link != NULL && link_answers_now(call->link, call, max_ms))
        return true;
    call_forget(&call);
    return false;
}

/* The worker that has begun the move cannot store its items before the script has ended. But the donor sends
 * the same answer to each worker that asks with the same number. */
static bool ask_instead(struct worker *w, struct move *m, uint16_t member, int64_t max_ms)
{
    static const struct timespec pause = {.tv_nsec = 200 * 1000};
    struct second_question q = {w, m};
    struct call_options o = {.max_wait_ms = MAX_WAIT_MS, .done = on_second_answer, .arg = &q};
    const struct link *l = links_to(w->links, member);

    if (!link_is_up(l) || m->options.bare)
        return false;
    m->in_doubt = true;
    if (!await_or_forget(send_wrapped(w, member, m, PRIORITY_CRITICAL, &o), max_ms))
        return false;
    if (!m->is_stored) /* the donor still works on the first question */
        nanosleep(&pause, NULL);
    return true;
}

/* Returns false if waiting is in vain. */
static bool await_once(struct worker *w, struct move *m, int64_t max_ms)
{
    uint16_t member = member_of(w, m->donor);

    if (member == NOBODY)
        return false;
    if (m->worker != w)
        return ask_instead(w, m, member, max_ms);
    if (m->call == NULL)
        ask(m, member);
    return m->call != NULL && m->call->link != NULL && link_answers_now(m->call->link, m->call, max_ms);
}

bool move_await(struct worker *w, uint64_t number, int64_t max_ms)
{
    int64_t until = clock_ticks_ms() + max_ms, left;
    struct move *m;

    CHECK(w->exec.alone);
    while ((m = find_open(moves_of(w->server), number)) != NULL) {
        if ((left = until - clock_ticks_ms()) <= 0 || !await_once(w, m, left))
            return false;
    }
    return true;
}

/* ---- for a cluster scan ---- */

uint64_t move_activity(const struct server *server)
{
    return moves_of(server)->activity;
}

bool move_is_open(struct server *server, const struct node_id *except, struct out *numbers)
{
    LOCKED(&moves_of(server)->lock);

    for (const struct donor *d = moves_of(server)->donors; d != NULL; d = d->next) {
        for (const struct move *m = d->moves; m != NULL; m = m->next) {
            if (!m->is_open)
                continue;
            if (except == NULL || !node_id_equals(&d->id, except))
                return true;
            out_commit(numbers, number_put(out_room(numbers, 8), m->number, 8));
        }
    }
    return unpacker_bytes(server->handover->unpacker) > 0;
}

void move_pause(struct worker *w, span time)
{
    if (w->steady.ms >= moves_of(w->server)->paused_until_ms)
        moves_of(w->server)->paused_until_ms = after(w->steady, time).ms;
}

/* Returns the number of a move that has been sent, and whose items have not arrived, or 0. */
static uint64_t any_open(struct moves *ms)
{
    LOCKED(&ms->lock);

    for (const struct donor *d = ms->donors; d != NULL; d = d->next) {
        for (const struct move *m = d->moves; m != NULL; m = m->next) {
            if (m->is_open && !m->is_stored)
                return m->number;
        }
    }
    return 0;
}

void move_await_all(struct worker *w, int64_t max_ms)
{
    int64_t until = clock_ticks_ms() + max_ms;
    uint64_t number;

    while ((number = any_open(moves_of(w->server))) != 0 && move_await(w, number, until - clock_ticks_ms()))
        continue;
}
