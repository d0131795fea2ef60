/* recording.c - turns changes into records, and collects them in groups; see recording.h. */
#include "server/journal/core/recording.h"

#include "server/collection/portable.h"
#include "server/collection/collection.h"
#include "server/journal/core/journal_inside.h"
#include "server/journal/core/steps.h"

enum { PINNED_MIN = 64 * 1024 }; /* shorter values are copied, because a pin may cause a copy later */

/* ---- parts of records ---- */

/* Returns the number by which clients select a database of the store, or -1 if they cannot. */
static int number_of(struct server *server, unsigned db)
{
    if (server_db_is_hidden(server, db))
        return -1;
    if (server_db(server, (int)db) == db)
        return (int)db;
    for (int i = 0; i < server->options.databases; i++) {
        if (server_db(server, i) == db)
            return i;
    }
    return -1;
}

void recording_time(struct out *out, instant now)
{
    record_put_number(out, RECORD_TIME);
    record_put_number(out, (uint64_t)now.ms);
    record_put_signed(out, since(clock_to_unix(now), now).ms);
}

static void put_kind_at(struct records *to, enum record_kind kind, instant now)
{
    if (to->first.ms == 0)
        to->first = now;
    else if (now.ms != to->last.ms)
        recording_time(&to->out, now);
    to->last = now;
    record_put_number(&to->out, kind);
}

void recording_key(const struct journal *j, struct records *to, enum record_kind kind, const struct key *key,
                   instant now)
{
    put_kind_at(to, kind, now);
    record_put_number(&to->out, (uint64_t)number_of(j->server, key->db));
    record_put_text(&to->out, key_slice(key));
}

static void put_key(const struct journal *j, struct records *to, enum record_kind kind,
                    const struct store_edit *e)
{
    recording_key(j, to, kind, &e->key, e->now);
}

static void put_head(struct out *out, struct store_edit *e)
{
    struct store_tags tags;

    store_edit_tags(e, &tags);
    record_put_number(out, (e->expires.ms != 0 ? HEAD_EXPIRES : 0u) | (e->cas != 0 ? HEAD_CAS : 0u) |
                               (tags.len > 0 ? HEAD_TAGS : 0u) | (e->key_binary ? HEAD_KEY_BINARY : 0u) |
                               (e->brief ? HEAD_BRIEF : 0u));
    if (e->expires.ms != 0)
        record_put_signed(out, since(e->expires, e->now).ms);
    if (e->cas != 0)
        record_put_number(out, e->cas);
    if (tags.len > 0)
        record_put_number(out, tags.len);
    for (unsigned i = 0; i < tags.len; i++)
        out_commit(out, number_put(out_room(out, RECORD_TAG_BYTES), tags.tags[i], RECORD_TAG_BYTES));
}

/* Expired fields stay in a hash for a while, and their removal causes events. So they are removed from a
 * copy. Returns false if there is no memory for it. */
static bool put_unexpired(struct out *out, struct slice value, instant now, uint8_t run[PACKED_MAX])
{
    struct blob *copy = blob_new(value.len);

    if (copy == NULL)
        return false;
    value.data = memcpy(copy->data, value.data, value.len);
    value.len = collection_drop_expired(copy->data, value.len, (double)now.ms);
    value = collection_scrub(value, run);
    record_put_number(out, value.len);
    if (value.len < PINNED_MIN) {
        out_append(out, value.data, value.len);
        blob_unpin(&copy);
    } else {
        blob_set_moving(copy, true);
        out_blob(out, copy, value);
    }
    return true;
}

static void put_dense(struct out *out, const uint8_t *image, const struct store_edit *e)
{
    struct portable portable;

    if (!portable_of(&portable, image, e->key.hash, (double)e->now.ms)) {
        out->failed = true;
        return;
    }
    record_put_text(out, portable.bytes);
    portable_free(&portable);
}

/* A pinned string or collection is copied before its next change. A filter is not, so it is copied now. */
static void put_value(struct out *out, const struct store_edit *e, bool may_change)
{
    struct slice value = store_edit_value(e);
    alignas(8) uint8_t run[PACKED_MAX];
    struct blob *copy;

    if (state_is_collection(e->state) && collection_is_dense(value.data)) {
        put_dense(out, value.data, e);
        return;
    }
    if (state_is_collection(e->state)) {
        if (collection_next_due(value.data) <= (double)e->now.ms && put_unexpired(out, value, e->now, run))
            return;
        value = collection_scrub(value, run);
    }
    record_put_number(out, value.len);
    if (e->blob == NULL || e->packed || value.len < PINNED_MIN) {
        out_append(out, value.data, value.len);
    } else if (!state_is_filter(e->state) || !may_change) {
        blob_pin(e->blob);
        out_blob(out, e->blob, value);
    } else if ((copy = blob_new(value.len)) != NULL) {
        memcpy(copy->data, value.data, value.len);
        blob_set_moving(copy, true);
        out_blob(out, copy, (struct slice){copy->data, value.len});
    } else {
        out->failed = true;
    }
}

static void put_before_value(struct out *out, struct store_edit *e)
{
    put_head(out, e);
    record_put_number(out, e->state & (ITEM_FILTER | ITEM_COLLECTION));
    record_put_number(out, e->flags);
}

void recording_item(struct out *out, struct store_edit *e)
{
    put_before_value(out, e);
    put_value(out, e, true);
}

void recording_leaving_item(struct out *out, struct store_edit *e)
{
    put_before_value(out, e);
    put_value(out, e, false);
}

void recording_put(const struct journal *j, struct records *to, struct store_edit *e)
{
    if (server_db_is_hidden(j->server, e->key.db))
        return;
    put_key(j, to, RECORD_PUT, e);
    recording_item(&to->out, e);
}

void recording_drop(const struct journal *j, struct records *to, const struct key *key, instant now)
{
    recording_key(j, to, RECORD_DROP, key, now);
}

/* Returns the count + 1. A hash with fields that expire has none, because its copies remove them at other
 * times. */
static uint64_t count_to_check(const uint8_t *image)
{
    return image == NULL || (image[1] & COLLECTION_TIMED) ? 0 : collection_count(image) + UINT64_C(1);
}

/* Call it after put_key(). */
static struct record_offsets offsets_of(const struct out *out, const struct key *key, bool is_put)
{
    return (struct record_offsets){.hash = key->hash,
                                   .db = key->db,
                                   .is_put = is_put,
                                   .name = out->len - key->len,
                                   .name_len = key->len};
}

/* A partial copy is opened while the shard of its key is locked, so no record of this key is missed. */
static void note_offsets(const struct journal *j, struct journal_writer *w, const struct record_offsets *at)
{
    if (__builtin_expect(atomic_load_explicit(&j->partials, memory_order_relaxed) == 0, 1))
        return;
    out_append(&w->offsets, at, sizeof *at);
    w->group.out.failed |= w->offsets.failed;
}

static void put_whole(const struct journal *j, struct journal_writer *w, struct store_edit *e)
{
    struct record_offsets at;

    put_key(j, &w->group, RECORD_PUT, e);
    at = offsets_of(&w->group.out, &e->key, true);
    recording_item(&w->group.out, e);
    note_offsets(j, w, &at);
}

static void put_steps(const struct journal *j, struct journal_writer *w, const struct store_edit *e)
{
    const uint8_t *image = state_is_collection(e->state) ? store_edit_value(e).data : NULL;
    struct out *out = &w->group.out;
    struct record_offsets at;

    put_key(j, &w->group, RECORD_STEPS, e);
    at = offsets_of(out, &e->key, false);
    record_put_number(out, image != NULL ? image[0] : 0);
    at.count = out->len;
    record_put_number(out, count_to_check(image));
    record_put_text(out, (struct slice){w->steps.data, w->steps.len});
    at.steps = out->len - w->steps.len;
    at.end = out->len;
    note_offsets(j, w, &at);
}

void recording_first_piece(const struct journal *j, struct records *to, struct store_edit *e,
                           struct slice image)
{
    put_key(j, to, RECORD_PUT, e);
    put_before_value(&to->out, e);
    record_put_text(&to->out, image);
}

void recording_piece(const struct journal *j, struct records *to, struct store_edit *e,
                     const struct out *steps, bool is_last)
{
    const uint8_t *image = store_edit_value(e).data;

    put_key(j, to, RECORD_STEPS, e);
    record_put_number(&to->out, image[0]);
    record_put_number(&to->out, is_last ? count_to_check(image) : 0);
    record_put_text(&to->out, (struct slice){steps->data, steps->len});
    to->out.failed |= steps->failed;
    if (is_last && e->cas != 0) { /* the steps have given the copy another one */
        put_key(j, to, RECORD_HEAD, e);
        put_head(&to->out, e);
    }
}

void recording_libraries(const struct journal *j, struct records *to)
{
    struct out libraries = {0};

    j->put_libraries(j->server, &libraries);
    record_put_number(&to->out, RECORD_LIBRARIES);
    record_put_text(&to->out, (struct slice){libraries.data, libraries.len});
    to->out.failed |= libraries.failed;
    out_free(&libraries);
}

void recording_flush_at(const struct journal *j, struct records *to)
{
    int64_t at = atomic_load(&j->server->flush_at_ms), left = at - clock_steady().ms;

    put_kind_at(to, RECORD_FLUSH_AT, clock_items());
    record_put_number(&to->out, at == 0 ? 0 : left > 0 ? (uint64_t)left + 1 : 1);
}

/* ---- groups ---- */

void recording_end(struct journal *j, struct keep_changes *changes)
{
    if (!changes->is_in_group)
        journal_append(j, changes);
}

void journal_begin_group(struct exec *x)
{
    store_keep_changes(x->local)->is_in_group = true;
}

void journal_end_group(struct exec *x)
{
    struct keep_changes *changes = store_keep_changes(x->local);
    const struct journal_writer *w = changes->writer;

    changes->is_in_group = false;
    if (w != NULL && (w->group.out.len > 0 || w->group.out.failed || w->for_standbys.out.len > 0 ||
                      w->for_standbys.out.failed))
        journal_append(x->server->journal, changes);
}

/* ---- what the store reports ---- */

struct journal_writer *recording_for(struct journal *j, const struct key *key, struct keep_changes *changes)
{
    struct journal_writer *w;

    if (server_db_is_hidden(j->server, key->db) || (w = journal_writer_of(j, changes)) == NULL)
        return NULL;
    journal_writer_touches(w, key->hash);
    return w;
}

/* A limit on its age (groups/age_limits.h) may shorten the life of a brief value at any change. */
static bool needs_put(const struct journal_writer *w, const struct store_edit *e, unsigned what)
{
    bool has_steps = (what & CHANGED_BY_STEPS) && w->steps.len > 0 && !w->steps.failed;

    if (e->brief || ((what & CHANGED_VALUE) && !(what & CHANGED_VALUE_BY_STEPS)))
        return true;
    return (what & (CHANGED_VALUE | CHANGED_BYTES)) && !has_steps;
}

static void written(void *arg, struct store_edit *e, unsigned what)
{
    struct keep_changes *changes = store_keep_changes(e->local);
    bool has_new_value = what & (CHANGED_VALUE | CHANGED_BYTES);
    struct journal *j = arg;
    struct journal_writer *w;

    if ((!has_new_value && !(what & CHANGED_HEAD)) || (w = recording_for(j, &e->key, changes)) == NULL)
        return;
    if (needs_put(w, e, what)) {
        w->puts_of_large += changes->had && state_is_typed(e->state) && e->stored.len >= PINNED_MIN;
        put_whole(j, w, e);
    } else {
        if (has_new_value)
            put_steps(j, w, e);
        if ((what & CHANGED_HEAD) || e->cas != 0) {
            put_key(j, &w->group, RECORD_HEAD, e);
            put_head(&w->group.out, e);
        }
    }
    recording_end(j, changes);
}

static void removed(void *arg, struct store_edit *e)
{
    struct keep_changes *changes = store_keep_changes(e->local);
    struct journal_writer *w = recording_for(arg, &e->key, changes);

    if (w == NULL)
        return;
    w->is_not_for_standbys = changes->retains && !changes->is_in_group;
    put_key(arg, &w->group, RECORD_DROP, e);
    recording_end(arg, changes);
}

static void wrote(void *arg, struct store_edit *e, size_t offset, struct slice bytes)
{
    struct out *steps = steps_begin(e);

    (void)arg;
    STEP(steps, bytes, offset, bytes);
}

static uint64_t unsettled(void *arg, uint64_t hash)
{
    const struct journal *j = arg;
    uint64_t settled = atomic_load_explicit(&j->settled, memory_order_relaxed), last, last_of_all;

    if (settled == UINT64_MAX)
        return 0;
    last = atomic_load_explicit(&j->places[hash % JOURNAL_PLACES], memory_order_acquire);
    last_of_all = atomic_load_explicit(&j->last_of_all, memory_order_acquire);
    last = last > last_of_all ? last : last_of_all;
    return last > settled ? last : 0;
}

void recording_begin(struct journal *j)
{
    const struct keep_watcher watcher = {
        .written = written, .removed = removed, .wrote = wrote, .unsettled = unsettled, .arg = j};

    store_set_keep_watcher(j->server->store, &watcher);
}

/* ---- what commands report ---- */

/* Returns NULL if nothing is recorded. */
static struct journal_writer *begin_change(struct exec *x, bool concerns_all)
{
    struct journal *j = x->server->journal;
    struct journal_writer *w = journal_is_on(j) ? journal_writer_of(j, store_keep_changes(x->local)) : NULL;

    if (w != NULL)
        w->concerns_all |= concerns_all;
    return w;
}

static void end_change(struct exec *x)
{
    recording_end(x->server->journal, store_keep_changes(x->local));
}

void journal_flushed(struct exec *x, unsigned db)
{
    struct journal_writer *w = begin_change(x, true);

    if (w == NULL)
        return;
    record_put_number(&w->group.out, RECORD_FLUSH);
    record_put_number(&w->group.out, db == STORE_ALL_DATABASES ? 0 : (uint64_t)number_of(x->server, db) + 1);
    end_change(x);
}

void journal_flush_planned(struct exec *x)
{
    struct journal_writer *w = begin_change(x, false);

    if (w == NULL)
        return;
    recording_flush_at(x->server->journal, &w->group);
    end_change(x);
}

void journal_swapped(struct exec *x, unsigned a, unsigned b)
{
    struct journal_writer *w = begin_change(x, true);

    if (w == NULL)
        return;
    record_put_number(&w->group.out, RECORD_SWAP);
    record_put_number(&w->group.out, (uint64_t)number_of(x->server, a));
    record_put_number(&w->group.out, (uint64_t)number_of(x->server, b));
    end_change(x);
}

static bool may_concern_kept(const struct exec *x, const struct group_drop *drop)
{
    bool may = false;

    if (drop->kind == GROUP_TAG)
        return drop->len > 0 && store_may_watch(x->store, drop->db, (struct slice){0});
    for (unsigned i = 0; i < drop->len && !may; i++)
        may = store_may_watch(x->store, drop->db, drop->names[i]);
    return may;
}

void journal_dropped(struct exec *x, const struct group_drop *drop)
{
    struct journal_writer *w = may_concern_kept(x, drop) ? begin_change(x, true) : NULL;

    if (w == NULL)
        return;
    record_put_number(&w->group.out, RECORD_GROUPS);
    record_put_number(&w->group.out, (uint64_t)number_of(x->server, drop->db));
    record_put_number(&w->group.out, drop->kind);
    record_put_number(&w->group.out, drop->len);
    for (unsigned i = 0; i < drop->len; i++)
        record_put_text(&w->group.out, drop->names[i]);
    end_change(x);
}

/* Two workers may change libraries at once. With the lock, the last record has both changes. */
void journal_libraries_changed(struct exec *x)
{
    struct journal_writer *w = begin_change(x, false);

    if (w == NULL)
        return;
    LOCKED(&x->server->journal->walk_lock);
    recording_libraries(x->server->journal, &w->group);
    end_change(x);
}
