#include "server/nodes/handover/retention.h"

#include <stdlib.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/store/eviction/keep_watch.h"

enum { STRIPES = 64 };

struct retention {
    pthread_mutex_t stripes[STRIPES];
    pthread_mutex_t confirming; /* taken before the others */
    uint64_t last_drop;         /* the journal's group after the last confirmation */
};

struct retention *retention_new(void)
{
    struct retention *r = calloc(1, sizeof *r);

    if (r == NULL)
        return NULL;
    pthread_mutex_init(&r->confirming, NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&r->stripes[i], NULL);
    return r;
}

void retention_free(struct retention **retention)
{
    struct retention *r = *retention;

    *retention = NULL;
    if (r == NULL)
        return;
    pthread_mutex_destroy(&r->confirming);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&r->stripes[i]);
    free(r);
}

pthread_mutex_t *retention_lock(const struct server *server, const struct key *key)
{
    return &server->handover->retention->stripes[key->hash % STRIPES];
}

bool retention_has(struct server *server, const struct key *key, enum peer_kind kind)
{
    struct note note;

    return notes_get(server->notes, NOTE_RETAINED, key, &note) && note.party == kind;
}

struct key retention_key(const struct server *server, const struct key *key)
{
    uint8_t db = hidden_find(server, HIDDEN_RETENTION, key->db, true);

    return store_key_in(server->store, db != 0 ? db : DATABASE_OF_NOTHING, key_slice(key));
}

/* Removes the item and its notes. If `carried` is not NULL, it gets the item, and the result says whether
 * there was one. */
static bool take_out(struct server *server, struct store_local *local, const struct key *key,
                     struct carried *carried)
{
    struct key retained = retention_key(server, key);
    struct store_edit e;
    bool found;

    store_edit_begin(server->store, local, &retained, clock_items(), &e);
    found = carried != NULL && wire_item_carry(&e, (span){0}, carried);
    store_edit_drop_moved(&e);
    store_edit_end(&e);
    (void)notes_set(server->notes, NOTE_RETAINED, key, NULL);
    (void)notes_set(server->notes, NOTE_SHIPPED, key, NULL);
    return found;
}

/* If a retained guest is retained again for another reason, it has been back at its home in between. Its note
 * would keep granule 0 from moving. `is_replaced`: the standby has a newer item of this key, which must
 * stay. */
static void forget_guest(struct server *server, struct store_local *local, const struct key *key,
                         bool is_replaced)
{
    if (!is_replaced) {
        retention_drop(server, local, key);
        return;
    }
    (void)notes_record(server, local, NOTE_GUEST, key, NULL, false);
    journal_end_notes(server->journal, local);
}

/* If memory is short, the item is only in the answer, like those that are not kept. */
static void put(struct server *server, struct store_local *local, const struct key *key,
                const struct wire_item *wire_item, enum peer_kind kind, bool is_taken_over)
{
    struct note note = {.party = kind, .number = is_taken_over, .local = (uint64_t)clock_ticks_ms()};
    uint8_t db = hidden_create(server, HIDDEN_RETENTION, key->db, true);

    CHECK(kind == PEER_TAKE || kind == PEER_JOIN || kind == PEER_BACK);
    if (kind != PEER_BACK && retention_has(server, key, PEER_BACK))
        forget_guest(server, local, key, wire_item != NULL && !is_taken_over);
    if (notes_get(server->notes, NOTE_RETAINED, key, NULL))
        (void)take_out(server, local, key, NULL);
    if (notes_set(server->notes, NOTE_RETAINED, key, &note) && wire_item != NULL && db != 0)
        (void)wire_item_put_down(server->store, local, wire_item, db);
}

void retention_take(struct server *server, struct store_edit *e, enum peer_kind kind)
{
    struct store_local *local = e->local;
    struct key key = e->key;
    struct carried carried;
    bool found = wire_item_carry(e, (span){0}, &carried);

    journal_drop_here_only(e);
    put(server, local, &key, found ? &carried.wire_item : NULL, kind, false);
    if (found)
        wire_item_release(&carried);
}

void retention_put(struct server *server, struct store_local *local, const struct key *key,
                   const struct wire_item *wire_item, enum peer_kind kind)
{
    put(server, local, key, wire_item, kind, true);
}

void retention_ships(struct server *server, const struct key *key, uint64_t process, uint64_t move)
{
    (void)notes_set(server->notes, NOTE_SHIPPED, key, &(struct note){.party = process, .number = move});
}

static void drop_copy(struct server *server, struct store_local *local, const struct key *key)
{
    struct store_edit e;

    store_edit_begin(server->store, local, key, clock_items(), &e);
    journal_drop_there(server->journal, &e);
    store_edit_end(&e);
}

/* If the key is not kept any more, the standby would miss its next changes. */
void retention_restore(struct server *server, struct store_local *local, const struct key *key)
{
    struct carried carried;

    if (!take_out(server, local, key, &carried))
        return;
    if (!store_keeps(server->store, key->db, key_slice(key)))
        drop_copy(server, local, key);
    (void)wire_item_put_down(server->store, local, &carried.wire_item, key->db);
    wire_item_release(&carried);
}

void retention_drop(struct server *server, struct store_local *local, const struct key *key)
{
    struct note note;

    if (!notes_get(server->notes, NOTE_RETAINED, key, &note))
        return;
    (void)take_out(server, local, key, NULL);
    if (note.party == PEER_BACK)
        (void)notes_record(server, local, NOTE_GUEST, key, NULL, false);
    drop_copy(server, local, key);
    journal_end_notes(server->journal, local);
}

void retention_drop_some(struct server *server, struct store_local *local, notes_filter *wanted, void *arg)
{
    struct out names = {0};
    struct slice name;
    uint8_t db;

    (void)notes_select(server->notes, NOTE_RETAINED, wanted, arg, SIZE_MAX, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);
        LOCKED(retention_lock(server, &key));
        struct note note;

        if (notes_get(server->notes, NOTE_RETAINED, &key, &note) && wanted(arg, db, name, &note))
            retention_drop(server, local, &key);
    }
    out_free(&names);
}

void retention_forget_stays(struct server *server, struct store_local *local, notes_filter *wanted, void *arg)
{
    struct out names = {0};
    struct slice name;
    uint8_t db;

    if (notes_select(server->notes, NOTE_AWAY, wanted, arg, SIZE_MAX, &names) == 0)
        return;
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);
        LOCKED(retention_lock(server, &key));

        joint_keys_stays(server->joint_keys, db, name);
        if (retention_has(server, &key, PEER_JOIN))
            retention_drop(server, local, &key);
    }
    out_free(&names);
    notes_remove_some(server, local, NOTE_AWAY, wanted, arg);
}

/* This needs the lock even if nothing is retained. Another worker may be in the middle of retention_drop(),
 * and would then remove the note of the new guest. */
void retention_make_way(struct server *server, struct store_local *local, const struct key *key)
{
    if (server->notes == NULL)
        return;
    LOCKED(retention_lock(server, key));
    retention_drop(server, local, key);
}

/* ---- confirmations ---- */

struct confirmation {
    uint64_t process, floor;
};

static bool is_finished(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct confirmation *c = arg;

    (void)db;
    (void)name;
    return note->party == c->process && note->number < c->floor;
}

/* An item in doubt stays until some node asks for it again. The home of a key has to cause that. */
static void confirm(struct worker *w, const struct key *key, struct confirmation *c, uint64_t last_uncertain)
{
    struct server *server = w->server;
    LOCKED(retention_lock(server, key));
    struct note note;

    if (!notes_get(server->notes, NOTE_SHIPPED, key, &note) || !is_finished(c, 0, key_slice(key), &note))
        return;
    (void)notes_set(server->notes, NOTE_SHIPPED, key, NULL);
    if (note.number > last_uncertain)
        retention_drop(server, w->exec.local, key);
    else if (retention_has(server, key, PEER_JOIN))
        joint_keys_want_back(server->joint_keys, key->db, key_slice(key));
}

void retention_confirm(struct worker *w, uint64_t process, uint64_t floor, uint64_t last_uncertain)
{
    struct retention *r = w->server->handover->retention;
    struct keep_changes *seen = store_keep_changes(w->exec.local);
    struct confirmation c = {process, floor};
    struct out names = {0};
    struct slice name;
    uint8_t db;
    LOCKED(&r->confirming);
    size_t count = notes_select(w->server->notes, NOTE_SHIPPED, is_finished, &c, SIZE_MAX, &names);

    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(w->server->store, db, name);

        confirm(w, &key, &c, last_uncertain);
    }
    out_free(&names);
    if (count > 0)
        r->last_drop = journal_last(w->server->journal);
    if (r->last_drop > seen->seen && r->last_drop > journal_committed(w->server->journal))
        seen->seen = r->last_drop;
}

/* ---- the standby's copies ---- */

static bool is_own(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)arg;
    (void)db;
    (void)name;
    return note->number == 0;
}

static bool is_from_replica(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    return !is_own(arg, db, name, note);
}

static bool has_item(const struct store_edit *e)
{
    return e->found && state_exists(e->state);
}

/* If the key exists again, the standby has that item, which is newer. */
static void record(struct server *server, struct store_local *local, const struct key *key,
                   struct journal_reader *standby_node)
{
    LOCKED(retention_lock(server, key));
    struct key retained = retention_key(server, key);
    struct store_edit e;
    bool is_replaced;

    store_edit_begin(server->store, local, key, clock_items(), &e);
    is_replaced = has_item(&e);
    store_edit_end(&e);
    store_edit_begin(server->store, local, &retained, clock_items(), &e);
    if (has_item(&e) && !is_replaced)
        journal_put_for(standby_node, key, &e);
    store_edit_end(&e);
}

bool retention_record_all(struct server *server, struct store_local *local,
                          struct journal_reader *standby_node)
{
    struct out names = {0};
    struct slice name;
    uint8_t db;
    bool ok;

    ok = notes_select(server->notes, NOTE_RETAINED, is_own, NULL, SIZE_MAX, &names) == 0 || names.len > 0;
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);

        if (store_keeps(server->store, db, name))
            record(server, local, &key, standby_node);
    }
    out_free(&names);
    return ok;
}

bool retention_has_taken_over(struct server *server)
{
    struct out names = {0};
    size_t count = notes_select(server->notes, NOTE_RETAINED, is_from_replica, NULL, 1, &names);

    out_free(&names);
    return count > 0;
}
