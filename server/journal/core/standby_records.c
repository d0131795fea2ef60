#include "server/journal/core/standby_records.h"

#include "server/base/lock.h"
#include "server/core/hooks.h"
#include "server/journal/core/journal_inside.h"
#include "server/base/check.h"
#include "server/store/history/write_times.h"

/* ---- copies ---- */

/* The store also calls these two in the middle of other edits, for example when it evicts an item. */
static void on_end(void *arg, const struct key *key)
{
    struct journal *j = arg;
    LOCKED(&j->lock);

    journal_writer_touches(&j->at_once, key->hash);
    record_put_number(&j->at_once.for_standbys.out, RECORD_UNCOPY);
    record_put_number(&j->at_once.for_standbys.out, key->db); /* a cluster refuses SWAPDB */
    record_put_text(&j->at_once.for_standbys.out, key_slice(key));
    journal_append_at_once(j);
    j->copy_ended(j->copy_arg, key);
}

static void on_prolonged(void *arg, const struct key *key, instant expires, instant now)
{
    struct journal *j = arg;
    struct records *to = &j->at_once.for_standbys;
    LOCKED(&j->lock);

    recording_key(j, to, RECORD_PROLONG, key, now);
    record_put_number(&to->out, expires.ms != 0);
    record_put_signed(&to->out, expires.ms != 0 ? since(expires, now).ms : 0);
    journal_append_at_once(j);
}

static bool may_copy(void *arg, struct slice name)
{
    const struct journal *j = arg;

    return hooks.is_replicated(j->server, name);
}

bool journal_watch_copies(struct journal *j, void (*ended)(void *arg, const struct key *key), void *arg)
{
    const struct copy_watcher watcher = {
        .ends = on_end, .prolonged = on_prolonged, .may_copy = may_copy, .arg = j};

    j->copy_ended = ended;
    j->copy_arg = arg;
    return store_watch_copies(j->server->store, &watcher);
}

/* Older standbys refuse new records and fields, but they ignore a PROLONG of a missing key. */
static void announce_age(const struct journal *j, struct records *to, struct store_edit *e)
{
    instant created = store_edit_created(e);

    if (created.ms == 0)
        return;
    recording_key(j, to, RECORD_UNCOPY, &e->key, e->now);
    recording_key(j, to, RECORD_PROLONG, &e->key, e->now);
    record_put_number(&to->out, 0);
    record_put_signed(&to->out, is_before(created, e->now) ? since(e->now, created).ms : 1);
}

/* No reply waits for a copy, so its key gets no place. */
bool journal_copy(struct journal *j, struct store_edit *e)
{
    struct keep_changes *changes = store_keep_changes(e->local);
    struct journal_writer *w = journal_writer_of(j, changes);
    uint64_t seen = changes->seen;

    CHECK(!changes->is_in_group);
    if (w == NULL || !store_edit_copied(e))
        return false;
    announce_age(j, &w->for_standbys, e);
    recording_key(j, &w->for_standbys, RECORD_COPY, &e->key, e->now);
    recording_item(&w->for_standbys.out, e);
    journal_append(j, changes);
    changes->seen = seen;
    return true;
}

/* ---- keys that move ---- */

void journal_note(struct journal *j, struct store_local *local, struct slice note, bool is_fence)
{
    struct journal_writer *w = journal_writer_of(j, store_keep_changes(local));

    if (w == NULL)
        return;
    w->is_fence |= is_fence;
    record_put_number(&w->for_standbys.out, RECORD_NOTE);
    record_put_text(&w->for_standbys.out, note);
}

void journal_end_notes(struct journal *j, struct store_local *local)
{
    struct keep_changes *changes = store_keep_changes(local);
    const struct journal_writer *w = changes->writer;

    if (w != NULL && (w->for_standbys.out.len > 0 || w->for_standbys.out.failed))
        recording_end(j, changes);
}

void journal_drop_here_only(struct store_edit *e)
{
    struct keep_changes *changes = store_keep_changes(e->local);

    changes->retains = true;
    store_edit_drop_moved(e);
    store_edit_end(e);
    changes->retains = false;
}

void journal_drop_there(struct journal *j, struct store_edit *e)
{
    struct keep_changes *changes = store_keep_changes(e->local);
    struct journal_writer *w;

    if ((e->found && state_exists(e->state)) || (w = recording_for(j, &e->key, changes)) == NULL)
        return;
    recording_key(j, &w->group, RECORD_DROP, &e->key, e->now);
    recording_end(j, changes);
}

void journal_put_for(struct journal_reader *r, const struct key *key, struct store_edit *e)
{
    struct records records = {0};

    recording_key(r->journal, &records, RECORD_PUT, key, e->now);
    recording_item(&records.out, e);
    journal_append_for(r, &records, false);
    out_free(&records.out);
}

void journal_fence(struct journal *j)
{
    LOCKED(&j->lock);

    j->at_once.is_fence = true;
    journal_append_at_once(j);
}
