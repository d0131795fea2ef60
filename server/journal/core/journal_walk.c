/* journal_walk.c - the journal's background work: walks for new readers, and moves of items after the option
 * `keep` has changed. Worker 0 does it in short steps between its clients.
 *
 * The steps are inside the gate. So they never see a key that an atomic request has changed, but whose
 * records it has not appended yet. */
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/journal/core/journal_inside.h"
#include "server/journal/core/recording.h"
#include "server/store/visits.h"

enum { STEP_NS = 100000, STUCK_MS = 100 };

/* ---- on and off ---- */

static bool is_needed(struct journal *j)
{
    LOCKED(&j->lock);
    return j->readers != NULL || j->stays_on;
}

/* Commands look at the journal before they decide to run alone. So it is turned on while none of them runs.
 */
static void turn_on(struct journal *j, unsigned worker)
{
    gate_close(j->server->gate, worker);
    pthread_mutex_lock(&j->walk_lock);
    atomic_store(&j->is_on, true);
    store_watch_kept(j->server->store, true);
    pthread_mutex_unlock(&j->walk_lock);
    gate_open(j->server->gate, worker);
}

static void turn_off_if_unread(struct journal *j)
{
    LOCKED(&j->walk_lock);

    if (!is_needed(j) && atomic_exchange(&j->is_on, false))
        store_watch_kept(j->server->store, false);
}

/* ---- moves ---- */

/* All keys stay watched until the moves are committed. Otherwise, a client could change a key that is no
 * longer kept, and a crash would bring its old value back. */
static enum keep_moves move(struct journal *j, struct worker *w, int64_t until_ns)
{
    enum keep_moves moves;

    while ((moves = store_move_kept(w->exec.local, w->now)) == MOVES_MORE) {
        j->moved_until = 0;
        if (clock_ticks_ns() >= until_ns)
            return moves;
    }
    if (moves == MOVES_NONE && j->moved_until == 0)
        j->moved_until = journal_last(j) + 1;
    if (moves == MOVES_NONE && journal_committed(j) + 1 >= j->moved_until) {
        j->moved_until = 0;
        store_end_moves(j->server->store);
    } else {
        j->moves_rest_until = after(w->steady, (span){STUCK_MS});
    }
    return moves;
}

bool journal_move_all(struct exec *x)
{
    struct journal *j = x->server->journal;
    enum keep_moves moves = MOVES_NONE;
    VISITS_ARE_FREE(); /* SWAPDB names all keys of two databases */

    CHECK(x->alone && !x->claims);
    j->moved_until = 0;
    while (journal_is_on(j) && (moves = store_move_kept(x->local, x->now)) == MOVES_MORE)
        ;
    return moves == MOVES_NONE;
}

/* ---- walks ---- */

struct walker {
    struct journal_reader *reader;
    struct records records;
};

static void visit(void *arg, struct store_edit *edit)
{
    struct walker *walker = arg;

    recording_put(walker->reader->journal, &walker->records, edit);
    if (walker->records.out.len > 0 || walker->records.out.failed)
        journal_append_for(walker->reader, &walker->records, false);
}

/* Returns WALK_NONE also while the walk has to wait for its reader. */
static enum walk_state state_of(struct journal_reader *r)
{
    LOCKED(&r->journal->lock);

    return r->walk_bytes < WALK_AHEAD_BYTES ? r->walk : WALK_NONE;
}

/* Returns true if the walk could go on at once. */
static bool walk(struct journal_reader *r, struct worker *w, int64_t until_ns)
{
    struct walker walker = {.reader = r};
    enum walk_state state = state_of(r);

    if (state == WALK_WANTED) {
        record_put_number(&walker.records.out, RECORD_BEGIN);
        recording_flush_at(r->journal, &walker.records);
        recording_libraries(r->journal, &walker.records);
        journal_append_for(r, &walker.records, false);
    }
    while (state != WALK_NONE) {
        r->cursor = store_walk_kept(w->exec.local, r->cursor, w->now, visit, &walker);
        if (r->cursor == 0) {
            record_put_number(&walker.records.out, RECORD_END);
            journal_append_for(r, &walker.records, true);
        }
        state = state_of(r);
        if (clock_ticks_ns() >= until_ns)
            break;
    }
    out_free(&walker.records.out);
    return state != WALK_NONE;
}

static bool walk_all(struct journal *j, struct worker *w, int64_t until_ns)
{
    bool more = false;
    LOCKED(&j->walk_lock);

    for (struct journal_reader *r = j->readers; r != NULL; r = r->next)
        more |= walk(r, w, until_ns);
    return more;
}

/* ---- a turn ---- */

/* Walks wait for the moves, so that a backup has all keys that the rules name. */
static bool __attribute__((noinline)) work(struct journal *j, struct worker *w)
{
    int64_t until_ns;
    bool more;

    turn_off_if_unread(j);
    if (!is_needed(j))
        return false;
    (void)gate_enter(j->server->gate, w->index);
    if (!journal_is_on(j))
        turn_on(j, w->index);
    worker_look_at_clock(w);
    until_ns = clock_ticks_ns() + STEP_NS;
    more =
        (store_has_moves(j->server->store) && move(j, w, until_ns) == MOVES_MORE) || walk_all(j, w, until_ns);
    gate_leave(j->server->gate, w->index);
    return more;
}

static bool has_work(struct journal *j, const struct worker *w)
{
    if (atomic_load_explicit(&j->has_work, memory_order_relaxed) && atomic_exchange(&j->has_work, false))
        return true;
    return atomic_load_explicit(&j->is_on, memory_order_relaxed) && store_has_moves(j->server->store) &&
           !is_before(w->steady, j->moves_rest_until);
}

bool journal_turn(struct worker *w)
{
    struct journal *j = w->server->journal;
    bool more = w->index == 0 && has_work(j, w) && work(j, w);

    if (more)
        atomic_store(&j->has_work, true);
    if (atomic_load_explicit(&j->must_wake, memory_order_relaxed))
        journal_wake_readers(j);
    return more;
}
