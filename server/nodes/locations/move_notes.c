/* move_notes.c - a hash table for each kind of note. A record has this form; numbers are little-endian:
 *
 *   1 kind   1 whether the note exists   8 party   8 number   1 database   name */
#include "server/nodes/locations/move_notes.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/key_names.h"
#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/journal/core/standby_records.h"
#include "server/base/check.h"

enum { RECORD_HEAD = 18, ID_MAX = 1 + STORE_KEY_MAX };

struct entry_of_key {
    UT_hash_handle hh;
    struct note note;
    size_t len;
    uint8_t id[]; /* the database and the name */
};

struct notes {
    pthread_mutex_t lock;
    struct entry_of_key *tables[NOTE_KINDS];
    _Atomic size_t counts[NOTE_KINDS];
};

struct notes *notes_new(void)
{
    struct notes *n = calloc(1, sizeof *n);

    if (n != NULL)
        pthread_mutex_init(&n->lock, NULL);
    return n;
}

static void remove_entry(struct notes *n, enum note_kind kind, struct entry_of_key *e)
{
    HASH_DEL(n->tables[kind], e);
    atomic_fetch_sub(&n->counts[kind], 1);
    free(e);
}

void notes_clear(struct notes *n)
{
    LOCKED(&n->lock);

    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++) {
        while (n->tables[kind] != NULL)
            remove_entry(n, kind, n->tables[kind]);
    }
}

void notes_free(struct notes **notes)
{
    struct notes *n = *notes;

    *notes = NULL;
    if (n == NULL)
        return;
    notes_clear(n);
    pthread_mutex_destroy(&n->lock);
    free(n);
}

size_t notes_count(const struct notes *n, enum note_kind kind)
{
    return n != NULL ? atomic_load(&n->counts[kind]) : 0;
}

static struct slice make_id(uint8_t room[ID_MAX], const struct key *key)
{
    room[0] = key->db;
    if (key->len > 0)
        memcpy(room + 1, key->data, key->len);
    return (struct slice){room, 1 + key->len};
}

static struct entry_of_key *find(struct notes *n, enum note_kind kind, struct slice id)
{
    struct entry_of_key *e;

    HASH_FIND(hh, n->tables[kind], id.data, id.len, e);
    return e;
}

bool notes_get(struct notes *n, enum note_kind kind, const struct key *key, struct note *out)
{
    const struct entry_of_key *e;
    uint8_t room[ID_MAX];

    if (notes_count(n, kind) == 0)
        return false;
    LOCKED(&n->lock);
    if ((e = find(n, kind, make_id(room, key))) != NULL && out != NULL)
        *out = e->note;
    return e != NULL;
}

static struct entry_of_key *add(struct notes *n, enum note_kind kind, struct slice id)
{
    struct entry_of_key *e = malloc(sizeof *e + id.len);

    if (e == NULL)
        return NULL;
    e->len = id.len;
    memcpy(e->id, id.data, id.len);
    HASH_ADD_KEYPTR(hh, n->tables[kind], e->id, e->len, e);
    if (e->hh.tbl == NULL) {
        free(e);
        return NULL;
    }
    atomic_fetch_add(&n->counts[kind], 1);
    return e;
}

static bool set(struct notes *n, enum note_kind kind, struct slice id, const struct note *note)
{
    LOCKED(&n->lock);
    struct entry_of_key *e = find(n, kind, id);

    if (note == NULL) {
        if (e != NULL)
            remove_entry(n, kind, e);
        return true;
    }
    if (e == NULL && (e = add(n, kind, id)) == NULL)
        return false;
    e->note = *note;
    return true;
}

bool notes_set(struct notes *n, enum note_kind kind, const struct key *key, const struct note *note)
{
    uint8_t room[ID_MAX];

    return set(n, kind, make_id(room, key), note);
}

static struct slice name_of(const struct entry_of_key *e)
{
    return (struct slice){e->id + 1, e->len - 1};
}

size_t notes_select(struct notes *n, enum note_kind kind, notes_filter *wanted, void *arg, size_t most,
                    struct out *names)
{
    size_t count = 0;

    if (notes_count(n, kind) == 0)
        return 0;
    LOCKED(&n->lock);
    for (const struct entry_of_key *e = n->tables[kind]; e != NULL && count < most; e = e->hh.next) {
        if (!wanted(arg, e->id[0], name_of(e), &e->note))
            continue;
        out_commit(names, key_name_put(out_room(names, KEY_NAME_HEAD + e->len), e->id[0], name_of(e)));
        count++;
    }
    if (names->failed)
        out_clear(names, 0);
    return count;
}

/* ---- records ---- */

static void record(struct server *server, struct store_local *local, enum note_kind kind, struct slice id,
                   const struct note *note, bool is_fence)
{
    uint8_t bytes[RECORD_HEAD + ID_MAX];

    CHECK(kind <= NOTE_ARRIVED);
    bytes[0] = (uint8_t)kind;
    bytes[1] = note != NULL;
    number_put(number_put(bytes + 2, note != NULL ? note->party : 0, 8), note != NULL ? note->number : 0, 8);
    memcpy(bytes + RECORD_HEAD, id.data, id.len);
    journal_note(server->journal, local, (struct slice){bytes, RECORD_HEAD + id.len}, is_fence);
}

bool notes_record(struct server *server, struct store_local *local, enum note_kind kind,
                  const struct key *key, const struct note *note, bool is_fence)
{
    uint8_t room[ID_MAX];
    struct slice id = make_id(room, key);

    if (!set(server->notes, kind, id, note))
        return false;
    record(server, local, kind, id, note, is_fence);
    return true;
}

void notes_remove_some(struct server *server, struct store_local *local, enum note_kind kind,
                       notes_filter *wanted, void *arg)
{
    struct notes *n = server->notes;
    struct entry_of_key *next;

    if (notes_count(n, kind) == 0)
        return;
    LOCKED(&n->lock);
    for (struct entry_of_key *e = n->tables[kind]; e != NULL; e = next) {
        next = e->hh.next;
        if (!wanted(arg, e->id[0], name_of(e), &e->note))
            continue;
        record(server, local, kind, (struct slice){e->id, e->len}, NULL, false);
        remove_entry(n, kind, e);
    }
    journal_end_notes(server->journal, local);
}

void notes_record_all(struct server *server, struct store_local *local)
{
    struct notes *n = server->notes;
    LOCKED(&n->lock);

    for (enum note_kind kind = 0; kind <= NOTE_ARRIVED; kind++) {
        for (const struct entry_of_key *e = n->tables[kind]; e != NULL; e = e->hh.next) {
            record(server, local, kind, (struct slice){e->id, e->len}, &e->note, false);
            journal_end_notes(server->journal, local);
        }
    }
}

bool notes_apply(struct notes *n, struct slice r)
{
    struct note note = {0};

    if (r.len <= RECORD_HEAD || r.len > RECORD_HEAD + ID_MAX || r.data[0] > NOTE_ARRIVED || r.data[1] > 1)
        return false;
    note.party = number_get(r.data + 2, 8);
    note.number = number_get(r.data + 10, 8);
    return set(n, r.data[0], (struct slice){r.data + RECORD_HEAD, r.len - RECORD_HEAD},
               r.data[1] ? &note : NULL);
}
