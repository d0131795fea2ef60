/* journal_walk.c - the journal's background work: walks for new readers, and moves of items after the option
 * `keep` has changed. Worker 0 does it in short steps between its clients.
 *
 * The steps are inside the gate. So they never see a key that an atomic request has changed, but whose
 * records it has not appended yet. */
#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/journal/core/journal_inside.h"
#include "server/journal/core/recording.h"
#include "server/store/visits.h"

enum {
    STEP_NS = 100000,
    STUCK_MS = 100,
    LARGE_BYTES = 1 << 20, /* a shorter collection is recorded as a whole, which is replayed faster */
    PIECE_BYTES = 32 * 1024,
    LIST_PIECES_MAX = 2048, /* each piece of a list begins with a search */
    CHECKED_PIECES = 8,     /* see is_checked() */
};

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
    instant now;
    struct key key; /* the large collection that is being recorded */
    bool pauses;    /* until the reader has confirmed its frames */
};

static bool can_have_pieces(const struct store_edit *e)
{
    return state_is_collection(e->state) && e->blob != NULL && !e->packed && e->stored.len > PACKED_MAX &&
           !collection_is_dense(e->stored.data);
}

/* With self-check, half of the shorter collections get pieces, too, and the walk pauses after each piece. So
 * tests with little data change collections in between. */
static bool is_checked(const struct journal *j, const struct store_edit *e)
{
    return e->stored.len < LARGE_BYTES && option_live(&j->server->options, self_check) && e->key.len % 2 == 0;
}

static bool needs_pieces(const struct journal *j, const struct store_edit *e)
{
    return can_have_pieces(e) && (e->stored.len >= LARGE_BYTES || is_checked(j, e)) &&
           !server_db_is_hidden(j->server, e->key.db) && pieces_suit(e->stored);
}

static size_t piece_bytes(const struct journal *j, const struct store_edit *e)
{
    size_t of_list = e->stored.data[0] == COLLECTION_LIST ? e->stored.len / LIST_PIECES_MAX : 0;

    if (is_checked(j, e))
        return e->stored.len / CHECKED_PIECES;
    return of_list > PIECE_BYTES ? of_list : PIECE_BYTES;
}

/* Returns true after the last piece. */
static bool record_piece(struct walker *walker, struct store_edit *e)
{
    struct journal_reader *r = walker->reader;
    struct pieces *pieces = &r->partial.pieces;
    struct out steps = {0};
    bool is_last;

    if (!r->has_begun || pieces->must_restart) {
        alignas(8) uint8_t run[PACKED_MAX];
        size_t len = pieces_begin(pieces, e->stored, run);

        recording_first_piece(r->journal, &walker->records, e, (struct slice){run, len});
    }
    is_last = pieces_next(pieces, e->stored, e->now.ms, piece_bytes(r->journal, e), &steps);
    recording_piece(r->journal, &walker->records, e, &steps, is_last);
    out_free(&steps);
    walker->pauses = !is_last && is_checked(r->journal, e);
    return is_last;
}

/* A PUT of a client has given the reader the whole item. */
static bool is_replaced(struct journal_reader *r)
{
    LOCKED(&r->journal->lock);

    return r->has_begun && !r->partial.is_open;
}

/* A standby gets no DROP for an item that is retained, so a partial copy needs one of its own. */
static void visit_large(void *arg, struct store_edit *edit)
{
    struct walker *walker = arg;
    struct journal_reader *r = walker->reader;
    bool is_last = true;

    if (!is_replaced(r)) {
        if (edit == NULL)
            recording_drop(r->journal, &walker->records, &walker->key, walker->now);
        else if (can_have_pieces(edit))
            is_last = record_piece(walker, edit);
        else
            recording_put(r->journal, &walker->records, edit);
        journal_append_piece(r, &walker->records, &walker->key, is_last);
    }
    r->has_begun = !is_last;
}

static void go_on_with_large(struct walker *walker, struct worker *w)
{
    struct out *large = &walker->reader->large;
    struct slice rest = {large->data + large->sent, out_pending(large)}, name;
    uint8_t db;

    CHECK(key_name_cut(&rest, &db, &name));
    walker->key = store_key_in(w->server->store, db, name);
    store_visit_kept(w->exec.local, &walker->key, w->now, visit_large, walker);
    if (!walker->reader->has_begun)
        large->sent = large->len - rest.len;
    if (out_pending(large) == 0)
        out_clear(large, 0);
}

static void visit(void *arg, struct store_edit *edit)
{
    struct walker *walker = arg;
    struct out *large = &walker->reader->large;

    if (needs_pieces(walker->reader->journal, edit)) {
        out_commit(large, key_name_put(out_room(large, KEY_NAME_HEAD + edit->key.len), edit->key.db,
                                       key_slice(&edit->key)));
        walker->records.out.failed |= large->failed;
    } else {
        recording_put(walker->reader->journal, &walker->records, edit);
    }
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
    struct walker walker = {.reader = r, .now = w->now};
    enum walk_state state = state_of(r);

    if (state == WALK_WANTED) {
        record_put_number(&walker.records.out, RECORD_BEGIN);
        recording_flush_at(r->journal, &walker.records);
        recording_libraries(r->journal, &walker.records);
        journal_append_for(r, &walker.records, false);
    }
    while (state != WALK_NONE) {
        if (out_pending(&r->large) > 0) {
            go_on_with_large(&walker, w);
        } else {
            r->cursor = store_walk_kept(w->exec.local, r->cursor, w->now, visit, &walker);
            r->has_scanned = r->cursor == 0;
        }
        if (r->has_scanned && out_pending(&r->large) == 0) {
            record_put_number(&walker.records.out, RECORD_END);
            journal_append_for(r, &walker.records, true);
        }
        state = walker.pauses ? WALK_NONE : state_of(r);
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
