#include "server/journal/replay.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/process/spent_pages.h"
#include "server/collection/collection.h"
#include "server/command/arguments.h"
#include "server/command/databases.h"
#include "server/command/operator/max_age.h"
#include "server/filter/bloom.h"
#include "server/filter/quotient.h"
#include "server/journal/replay_inside.h"
#include "server/net/memory.h"
#include "server/save/saved.h"
#include "server/store/eviction/moved.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/packing/repack.h"
#include "server/options/kept_keys.h"

enum {
    BEHIND_MS = 60 * 1000,
    BEHIND_IF_FULL_MS = 1000,       /* keys that the writer had removed long ago must not fill the memory */
    MAINTENANCE_BYTES = 256 * 1024, /* the store's maintenance runs after so many bytes of frames */
    MAINTENANCE_US = 5000,
};

struct replay {
    struct counters counters;
    struct exec x;         /* its `now` is the time of the store, which is behind `time` */
    struct server *server; /* NULL: the store is apart */
    _Atomic uint8_t *databases, own_databases[STORE_DATABASES_MAX];
    unsigned databases_len;
    uint64_t memory;
    bool is_own, keeps_nothing;
    struct replay_clock clock;
    struct replay_replica replica; /* `database` is NULL for all other replays */
    enum overdraft overdraft;      /* of the worker, before the replay */
    instant time;                  /* of the current record, on this process's clock of items */
    int64_t ahead_ms;              /* how far this clock is ahead of the writer's */
    int64_t behind_ms;
    instant flush_at; /* ms 0: no flush is planned */
    instant created;  /* of the key of the next COPY; ms 0: it is no lock */
    uint64_t bytes_since_maintenance;
    struct out out, libraries;
    struct replay_report report;
    bool spends_frames;
    struct server *standby; /* the node of a replica */
    struct blob *frame;     /* during replay_large_frame() */
};

/* ---- creating and freeing ---- */

static struct replay *allocate(void)
{
    struct replay *r = aligned_alloc(alignof(struct replay), sizeof *r);

    if (r != NULL)
        *r = (struct replay){.time = clock_items(), .behind_ms = BEHIND_MS};
    return r;
}

static void lift_limits(struct replay *r)
{
    store_set_keep_max(r->x.store, UINT64_MAX / 4);
    store_set_item_max(r->x.store, INT32_MAX);
}

static void fill_exec(struct replay *r, struct store *store, struct store_local *local,
                      const struct options *options)
{
    r->x = (struct exec){.store = store,
                         .local = local,
                         .counters = &r->counters,
                         .options = options,
                         .out = &r->out,
                         .now = {r->time.ms - r->behind_ms},
                         .no_touch = true};
    r->overdraft = store_overdraw(local, OVERDRAFT_WHOLE);
    lift_limits(r);
}

struct replay *replay_begin(struct exec *x)
{
    struct replay *r = allocate();

    if (r == NULL)
        return NULL;
    r->server = x->server;
    r->databases = x->server->databases;
    r->databases_len = (unsigned)x->options->databases;
    r->memory = server_memory_limit(x->options);
    fill_exec(r, x->store, x->local, x->options);
    return r;
}

struct replay *replay_begin_apart(uint64_t memory, bool is_own)
{
    static const struct options no_limits;
    const struct store_config config = {
        .memory_max = memory, .workers = 1, .scope = EVICT_NOTHING, .seed = (uint64_t)clock_now_us()};
    struct replay *r = allocate();
    struct store_local *local;
    struct store *store;
    char why[256];

    if (r == NULL || (store = store_new(&config, why, sizeof why)) == NULL) {
        free(r);
        return NULL;
    }
    if ((local = store_local_new(store)) == NULL) {
        store_free(&store);
        free(r);
        return NULL;
    }
    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++)
        atomic_init(&r->own_databases[i], (uint8_t)i);
    r->databases = r->own_databases;
    r->databases_len = STORE_DATABASES_MAX;
    r->memory = memory;
    r->is_own = is_own;
    fill_exec(r, store, local, &no_limits);
    return r;
}

static bool is_replica(const struct replay *r)
{
    return r->replica.database != NULL;
}

struct replay *replay_begin_replica(struct server *server, struct store_local *local,
                                    const struct replay_replica *replica)
{
    struct replay *r = allocate();

    if (r == NULL)
        return NULL;
    r->replica = *replica;
    r->standby = server;
    r->databases_len = (unsigned)server->options.databases;
    r->x = (struct exec){.store = server->store,
                         .local = local,
                         .counters = &r->counters,
                         .options = &server->options,
                         .out = &r->out,
                         .no_touch = true};
    return r;
}

void replay_set_ahead(struct replay *r, int64_t ms)
{
    r->ahead_ms = ms;
}

void replay_set_clock(struct replay *r, struct replay_clock clock)
{
    r->clock = clock;
}

void replay_keep_nothing(struct replay *r)
{
    r->keeps_nothing = true;
}

/* A flush that is due is left to worker 0, because the journal has to record it. */
static void give_back(struct replay *r)
{
    const struct options *o = &r->server->options;
    int64_t left_ms = since(r->flush_at, clock_items()).ms;

    store_overdraw(r->x.local, r->overdraft);
    store_set_item_max(r->x.store, o->max_item_size);
    store_set_keep_max(r->x.store, options_kept_bytes_max(o, r->memory));
    if (r->flush_at.ms != 0)
        atomic_store(&r->server->flush_at_ms, clock_steady().ms + (left_ms > 0 ? left_ms : 0));
}

void replay_spend_frames(struct replay *r)
{
    r->spends_frames = true;
}

void replay_end(struct replay **replay)
{
    struct replay *r = *replay;

    *replay = NULL;
    if (r == NULL)
        return;
    if (r->server != NULL) {
        give_back(r);
    } else if (!is_replica(r)) {
        store_local_free(&r->x.local);
        store_free(&r->x.store);
    }
    out_free(&r->out);
    out_free(&r->libraries);
    free(r);
}

/* ---- maintenance ---- */

/* Returns true if there is more to do. */
static bool tick(struct replay *r)
{
    bool more = false;

    for (unsigned i = 0; i < (r->server != NULL ? r->server->workers_len : 1); i++)
        more |= store_tick(r->x.store, i, r->x.now, MAINTENANCE_US);
    return more;
}

static void set_time(struct replay *r, instant time)
{
    r->time = time;
    if (!is_replica(r))
        r->x.now.ms = time.ms > r->behind_ms ? time.ms - r->behind_ms : 1;
}

/* Returns the limit that lift_limits() has removed. It does not apply with noeviction. */
static uint64_t kept_limit(const struct replay *r)
{
    uint64_t most = option_share(r->server->options.keep_memory, r->memory);

    return store_has_both_kinds(r->x.store) && most < r->memory ? most : r->memory;
}

static void maintain_store(struct replay *r)
{
    struct store_stats stats;

    r->bytes_since_maintenance = 0;
    store_stats(r->x.store, &stats);
    r->behind_ms = stats.value_bytes > r->memory / 2 ? BEHIND_IF_FULL_MS : BEHIND_MS;
    set_time(r, r->time);
    (void)tick(r);
    if (r->server == NULL)
        return;
    /* The keys may fit only if they are packed. */
    (void)store_train(r->x.store, false);
    store_fit_kept(r->x.local, r->x.now, kept_limit(r));
    (void)store_pack(r->x.local, r->x.now, MAINTENANCE_US);
}

void replay_settle(struct replay *r)
{
    uint64_t hidden;

    r->x.now = clock_items();
    (void)store_hurry_drops(r->x.store);
    while (store_kept_bytes(r->x.store, &hidden) > kept_limit(r) && tick(r))
        ;
    store_fit_kept(r->x.local, r->x.now, kept_limit(r));
}

/* ---- parts of records ---- */

static enum replay_status take_time(struct replay *r, struct record_in *in)
{
    int64_t written = (int64_t)record_at_most(in, REPLAY_TIME_MAX), ahead = record_signed(in), ms;

    if (written == 0 || ahead > REPLAY_TIME_MAX || ahead <= -written)
        return REPLAY_DAMAGED;
    if (is_replica(r)) {
        set_time(r, (instant){written + r->ahead_ms});
        return r->time.ms > 0 ? REPLAY_OK : REPLAY_DAMAGED;
    }
    ms = r->is_own || r->clock.ignores_wall ? written : clock_from_unix((instant){written + ahead}).ms;
    set_time(r, (instant){ms + r->clock.shift_ms > 0 ? ms + r->clock.shift_ms : 1});
    r->ahead_ms = r->time.ms - written;
    return REPLAY_OK;
}

/* Returns false if this node has no such database. */
static bool find_db(const struct replay *r, uint64_t number, uint8_t *db)
{
    if (number < r->databases_len)
        *db = r->databases[number];
    return number < r->databases_len;
}

/* A record that changes an existing key finds nothing if the replica has no database for it yet. */
static bool find_hidden(const struct replay *r, uint64_t number, enum record_kind kind, uint8_t *db)
{
    bool creates = kind == RECORD_PUT || kind == RECORD_COPY;

    if (number >= r->databases_len)
        return false;
    *db = r->replica.database(r->replica.arg, (unsigned)number, kind < RECORD_COPY, creates);
    if (*db == 0 && !creates)
        *db = DATABASE_OF_NOTHING;
    return *db != 0;
}

static void take_head(const struct replay *r, struct record_in *in, struct store_value *v,
                      struct store_tags *tags)
{
    uint64_t bits = record_at_most(in, HEAD_ALL);

    *v = (struct store_value){.key_binary = bits & HEAD_KEY_BINARY,
                              .brief = bits & HEAD_BRIEF,
                              .tags = tags,
                              .sets_expiry = true,
                              .accepted = true,
                              .again = true};
    if (bits & HEAD_EXPIRES)
        v->expires = expiry_after(r->time, (span){record_signed(in)});
    v->cas = bits & HEAD_CAS ? record_number(in) : 0;
    tags->len = bits & HEAD_TAGS ? (unsigned)record_at_most(in, STORE_TAGS_MAX) : 0;
    for (unsigned i = 0; i < tags->len; i++) {
        struct slice tag = record_bytes(in, RECORD_TAG_BYTES);

        tags->tags[i] = tag.len > 0 ? number_get(tag.data, RECORD_TAG_BYTES) : 0;
    }
    if (v->cas != 0)
        store_raise_cas(r->x.store, v->cas);
}

/* ---- records of one key ---- */

static void drop(struct replay *r, const struct key *key)
{
    struct store_edit e;

    store_edit_begin(r->x.store, r->x.local, key, r->x.now, &e);
    store_edit_drop_moved(&e);
    store_edit_end(&e);
}

/* Checks a value, and builds it in a blob, which the caller unpins. */
static enum applied build(const struct replay *r, struct store_value *v, struct spent_pages *spent)
{
    struct slice bytes = v->head;
    size_t size = v->state == ITEM_COLLECTION ? collection_arrival_size(bytes) : bytes.len;
    bool is_valid;

    if (size == 0)
        return APPLIED_DAMAGED;
    if (spent != NULL && r->frame != NULL)
        blob_note_spent(r->frame, bytes.len);
    if ((v->backing = v->state == ITEM_COLLECTION ? blob_new_with_room(size) : blob_new(size)) == NULL)
        return APPLIED_NO_SPACE;
    blob_set_moving(v->backing, r->frame != NULL);
    v->head = (struct slice){v->backing->data, size};
    if (v->state == ITEM_COLLECTION) {
        is_valid = collection_arrive_spending(v->backing->data, size, bytes, r->ahead_ms, spent);
    } else {
        spent_pages_copy(spent, v->backing->data, bytes);
        is_valid = v->state == ITEM_LIVE || bloom_is_valid(v->backing->data, size) ||
                   quotient_is_valid(v->backing->data, size);
    }
    return is_valid ? APPLIED : APPLIED_DAMAGED;
}

static enum applied store_value(struct replay *r, const struct key *key, const struct store_value *v)
{
    size_t from_heap = r->frame != NULL && v->head.len >= SPENT_BUFFER_MIN ? v->head.len : 0;
    enum store_status status;
    struct store_edit e;

    if (from_heap > 0)
        memory_begin_storing(r->standby, from_heap);
    store_edit_begin(r->x.store, r->x.local, key, r->x.now, &e);
    if (e.cas != 0 || e.brief) /* the new item would inherit these */
        store_edit_drop_moved(&e);
    status = store_edit_put(&e, v);
    store_edit_end(&e);
    if (from_heap > 0)
        memory_end_storing(r->standby, from_heap);
    return status == STORE_OK ? APPLIED : APPLIED_NO_SPACE;
}

static enum applied put(struct replay *r, const struct key *key, bool is_kept, struct record_in *in)
{
    enum applied result = APPLIED;
    struct store_tags tags;
    struct store_value v;
    struct spent_pages *spent;
    uint64_t state;

    take_head(r, in, &v, &tags);
    state = record_number(in);
    v.state = (uint8_t)state;
    v.handed = is_kept;
    v.created = r->created;
    r->created = (instant){0};
    v.flags = (uint32_t)record_at_most(in, UINT32_MAX);
    v.head = record_text(in);
    if (in->is_damaged)
        return APPLIED_DAMAGED;
    if (state != ITEM_LIVE && state != ITEM_COLLECTION && state != ITEM_FILTER)
        return APPLIED_UNKNOWN;
    if ((spent = r->spends_frames || r->frame != NULL ? spent_pages_new(v.head) : NULL) != NULL)
        drop(r, key); /* the old value makes room */
    if ((state == ITEM_LIVE && spent == NULL) || (result = build(r, &v, spent)) == APPLIED)
        result = store_value(r, key, &v);
    blob_unpin(&v.backing);
    spent_pages_free(&spent);
    return result;
}

static bool only_expiry_differs(struct store_edit *e, const struct store_value *v)
{
    struct store_tags tags;

    store_edit_tags(e, &tags);
    return e->cas == v->cas && tags.len == v->tags->len &&
           memcmp(tags.tags, v->tags->tags, tags.len * sizeof tags.tags[0]) == 0;
}

static enum store_status put_again(struct store_edit *e, struct store_value *v)
{
    enum store_status status;

    v->head = store_edit_value(e);
    v->state = e->state;
    v->flags = e->flags;
    if ((v->backing = e->blob) != NULL)
        blob_pin(v->backing);
    status = store_edit_put(e, v);
    blob_unpin(&v->backing);
    return status;
}

static enum applied change_head(struct replay *r, const struct key *key, struct record_in *in)
{
    enum applied result = APPLIED_MISMATCH;
    struct store_tags tags;
    struct store_value v;
    struct store_edit e;

    take_head(r, in, &v, &tags);
    if (in->is_damaged)
        return APPLIED_DAMAGED;
    store_edit_begin(r->x.store, r->x.local, key, r->x.now, &e);
    if (edit_exists(&e)) {
        enum store_status status =
            only_expiry_differs(&e, &v) ? store_edit_expire(&e, v.expires) : put_again(&e, &v);

        result = status == STORE_OK ? APPLIED : APPLIED_NO_SPACE;
    }
    store_edit_end(&e);
    return result;
}

/* Nothing is lost if a copy is missing. */
static enum applied put_copy(struct replay *r, const struct key *key, struct record_in *in)
{
    enum applied result = put(r, key, false, in);

    r->report.copies += result == APPLIED;
    r->report.copies_refused += result == APPLIED_NO_SPACE;
    return result == APPLIED_NO_SPACE ? APPLIED : result;
}

static enum applied prolong(struct replay *r, const struct key *key, struct record_in *in)
{
    bool expires = record_at_most(in, 1);
    int64_t left_ms = record_signed(in);
    struct store_edit e;

    if (in->is_damaged || left_ms < 0)
        return APPLIED_DAMAGED;
    if (!expires && left_ms > 0) {
        r->created.ms = left_ms < r->time.ms ? r->time.ms - left_ms : 0;
        return APPLIED;
    }
    store_edit_begin(r->x.store, r->x.local, key, r->x.now, &e);
    r->report.prolonged += e.found;
    /* If this fails, the copy only ends too early. */
    (void)store_edit_expire(&e, expires ? expiry_after(r->time, (span){left_ms}) : (instant){0});
    store_edit_end(&e);
    return APPLIED;
}

static bool is_unkept(const struct replay *r, const struct key *key)
{
    return r->server != NULL && !store_keeps(r->x.store, key->db, key_slice(key));
}

/* A walk brings a missing key later. And a key that this node does not keep may have been evicted. */
static void note_mismatch(struct replay *r, const struct key *key)
{
    struct store_peek peek;
    bool is_missing = store_look(r->x.store, r->x.local, key, r->x.now, false, &peek) == PEEK_MISS;

    if (!is_missing || !(r->report.walks || is_unkept(r, key)))
        r->report.mismatches++;
    drop(r, key);
}

static enum replay_status change_key(struct replay *r, enum record_kind kind, struct record_in *in)
{
    uint64_t number = record_at_most(in, STORE_DATABASES_MAX - 1);
    struct slice name = record_bytes(in, record_at_most(in, STORE_KEY_MAX));
    enum applied result = APPLIED;
    struct key key;
    uint8_t db;

    if (in->is_damaged)
        return REPLAY_DAMAGED;
    if (!(is_replica(r) ? find_hidden(r, number, kind, &db) : find_db(r, number, &db)))
        return REPLAY_NO_DATABASE;
    key = store_key_in(r->x.store, db, name);
    if (kind == RECORD_PUT) {
        r->report.has_unkept = r->report.has_unkept || is_unkept(r, &key);
        result = put(r, &key, true, in);
    } else if (kind == RECORD_COPY) {
        result = put_copy(r, &key, in);
    } else if (kind == RECORD_PROLONG) {
        result = prolong(r, &key, in);
    } else if (kind == RECORD_DROP || kind == RECORD_UNCOPY) {
        drop(r, &key);
    } else {
        result = kind == RECORD_HEAD ? change_head(r, &key, in) : replay_steps(&r->x, &key, r->time, in);
    }
    if (r->keeps_nothing)
        drop(r, &key);
    switch (result) {
    case APPLIED: break;
    case APPLIED_MISMATCH: note_mismatch(r, &key); break;
    case APPLIED_DAMAGED: return REPLAY_DAMAGED;
    case APPLIED_UNKNOWN: return REPLAY_UNKNOWN;
    case APPLIED_NO_SPACE: return REPLAY_NO_SPACE;
    }
    return REPLAY_OK;
}

/* ---- records of many keys. A database that this node does not have is empty. ---- */

static enum replay_status flush(struct replay *r, struct record_in *in)
{
    uint64_t number = record_at_most(in, STORE_DATABASES_MAX);
    uint8_t db;

    if (in->is_damaged)
        return REPLAY_DAMAGED;
    if (is_replica(r))
        r->replica.flush(r->replica.arg, number == 0 ? STORE_ALL_DATABASES : (unsigned)number - 1);
    else if (number == 0)
        store_flush(r->x.store);
    else if (find_db(r, number - 1, &db))
        store_flush_db(r->x.store, db, r->x.now);
    return REPLAY_OK;
}

static enum replay_status swap(struct replay *r, struct record_in *in)
{
    uint64_t a = record_at_most(in, STORE_DATABASES_MAX - 1), b = record_at_most(in, STORE_DATABASES_MAX - 1);
    uint8_t was_a, was_b;

    if (in->is_damaged)
        return REPLAY_DAMAGED;
    if (is_replica(r)) /* a cluster refuses SWAPDB */
        return REPLAY_DAMAGED;
    if (!find_db(r, a, &was_a) || !find_db(r, b, &was_b))
        return REPLAY_NO_DATABASE;
    r->databases[a] = was_b;
    r->databases[b] = was_a;
    if (r->server == NULL)
        return REPLAY_OK;
    /* The writer may have ended before it had dropped the keys of a database that is no longer kept. */
    r->report.has_unkept |= store_keeps_db(r->x.store, was_a) != store_keeps_db(r->x.store, was_b);
    LOCKED(&r->server->options_lock);
    if (databases_keep(r->server) != NULL || follow_apply(r->server) != NULL)
        return REPLAY_NO_SPACE;
    lift_limits(r);
    return REPLAY_OK;
}

/* The store has room for more names when it has removed the items of earlier drops. */
static enum replay_status drop_with_room(struct replay *r, const struct group_drop *drop)
{
    enum { IDLE_TICKS = 4 };
    unsigned idle = 0;

    if (!groups_fit_at_all(drop->kind, drop->names, drop->len))
        return REPLAY_DAMAGED;
    if (is_replica(r))
        return r->replica.drop(r->replica.arg, drop) ? REPLAY_OK : REPLAY_NO_SPACE;
    while (!store_drop_groups(r->x.store, drop)) {
        if (!tick(r) && ++idle > IDLE_TICKS)
            return REPLAY_NO_SPACE;
    }
    return REPLAY_OK;
}

static enum replay_status drop_groups(struct replay *r, struct record_in *in)
{
    uint64_t number = record_at_most(in, STORE_DATABASES_MAX - 1);
    struct group_drop drop = {.kind = (enum group_kind)record_at_most(in, GROUP_TAG), .now = r->x.now};
    enum replay_status status = REPLAY_OK;
    struct slice *names;

    drop.len = (unsigned)record_at_most(in, in->rest.len < INT32_MAX ? in->rest.len : INT32_MAX);
    if (drop.len == 0)
        return REPLAY_DAMAGED;
    if ((drop.names = names = malloc(drop.len * sizeof *names)) == NULL)
        return REPLAY_NO_SPACE;
    for (unsigned i = 0; i < drop.len; i++)
        names[i] = record_text(in);
    drop.db = (uint8_t)number;
    if (!in->is_damaged && (is_replica(r) || find_db(r, number, &drop.db)))
        status = drop_with_room(r, &drop);
    free(names);
    return status;
}

static enum replay_status take_libraries(struct replay *r, struct record_in *in)
{
    struct slice all = record_text(in);

    if (is_replica(r)) /* each node has all libraries */
        return REPLAY_OK;
    if (r->server != NULL) {
        libraries_flush(r->server);
        saved_take_libraries(r->server, all);
        return REPLAY_OK;
    }
    out_clear(&r->libraries, 0);
    out_append(&r->libraries, all.data, all.len);
    return r->libraries.failed ? REPLAY_NO_SPACE : REPLAY_OK;
}

static enum replay_status plan_flush(struct replay *r, struct record_in *in)
{
    int64_t left = (int64_t)record_at_most(in, INT64_MAX);

    r->flush_at.ms = left == 0 ? 0 : r->time.ms + (left < REPLAY_TIME_MAX ? left : REPLAY_TIME_MAX);
    return REPLAY_OK;
}

/* ---- frames ---- */

static enum replay_status take_note(struct replay *r, struct record_in *in)
{
    struct slice note = record_text(in);

    return in->is_damaged                          ? REPLAY_DAMAGED
           : r->replica.note(r->replica.arg, note) ? REPLAY_OK
                                                   : REPLAY_NO_SPACE;
}

static enum replay_status apply(struct replay *r, struct record_in *in)
{
    uint64_t kind = record_number(in);

    if (kind >= RECORD_COPY && !is_replica(r))
        return REPLAY_UNKNOWN;
    switch (kind) {
    case RECORD_TIME: return take_time(r, in);
    case RECORD_NOTE: return take_note(r, in);
    case RECORD_COPY:
    case RECORD_UNCOPY:
    case RECORD_PROLONG:
    case RECORD_PUT:
    case RECORD_HEAD:
    case RECORD_STEPS:
    case RECORD_DROP: return change_key(r, (enum record_kind)kind, in);
    case RECORD_FLUSH: return flush(r, in);
    case RECORD_FLUSH_AT: return plan_flush(r, in);
    case RECORD_SWAP: return swap(r, in);
    case RECORD_GROUPS: return drop_groups(r, in);
    case RECORD_LIBRARIES: return take_libraries(r, in);
    case RECORD_BEGIN:
    case RECORD_END: r->report.walks = kind == RECORD_BEGIN; return REPLAY_OK;
    default: return kind == 0 ? REPLAY_DAMAGED : REPLAY_UNKNOWN;
    }
}

enum replay_status replay_frame(struct replay *r, struct slice frame)
{
    struct record_in in = {.rest = frame};
    enum replay_status status = REPLAY_OK;

    set_time(r, r->time); /* replay_exec() may have changed it */
    if (is_replica(r))
        r->x.now = clock_items();
    for (; status == REPLAY_OK && in.rest.len > 0; r->report.records++)
        status = apply(r, &in);
    if (!is_replica(r) && (r->bytes_since_maintenance += frame.len) >= MAINTENANCE_BYTES)
        maintain_store(r);
    return in.is_damaged ? REPLAY_DAMAGED : status;
}

enum replay_status replay_large_frame(struct replay *r, struct slice frame, struct blob *blob)
{
    enum replay_status status;

    CHECK(is_replica(r));
    r->frame = blob;
    status = replay_frame(r, frame);
    r->frame = NULL;
    return status;
}

const char *replay_status_text(enum replay_status status)
{
    static const char *const texts[] = {
        [REPLAY_OK] = "all records were applied",
        [REPLAY_DAMAGED] = "a record is damaged",
        [REPLAY_UNKNOWN] = "a later version of Corral has written a record",
        [REPLAY_NO_SPACE] = "the keys do not fit into the memory",
        [REPLAY_NO_DATABASE] =
            "a key belongs to a database that this node does not have; raise the option databases"};

    return texts[status];
}

struct replay_report replay_report(const struct replay *r)
{
    return r->report;
}

struct exec *replay_exec(struct replay *r, unsigned db)
{
    r->x.db = r->databases[db];
    r->x.now = clock_items();
    return &r->x;
}

struct slice replay_libraries(const struct replay *r)
{
    return (struct slice){r->libraries.data, r->libraries.len};
}
