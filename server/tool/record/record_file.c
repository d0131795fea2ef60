#include "server/tool/record/record_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/base/lock.h"
#include "server/tool/import/must.h"
#include "server/tool/record/record_packing.h"

/* The table of keys has a fixed size. If a key displaces another one, that one is only looked up again. */
enum { KNOWN_KEYS = 1 << 22, AWAITED = 1, SIZE_KNOWN = 2, PACKED = 4, USED = 8, STATE_BITS = 15 };

struct record_file {
    pthread_mutex_t lock;
    FILE *out;
    int error;
    /* This secret is never written, so a hash cannot be compared with the hash of a guessed key. */
    uint8_t secret[crypto_shorthash_KEYBYTES];
    uint64_t threshold; /* keys with a higher hash are not in the sample */
    bool hashes_keys;
    int64_t latest_ms;
    struct record_counts counts;
    uint32_t *known;                /* a part of the hash, and the state in the lowest bits */
    struct record_packing *packing; /* may be NULL */
};

struct record_file *record_file_create(const char *path, double sample, bool hashes_keys, bool packs)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600); /* keys can be secrets */
    struct record_file *f;

    if (fd < 0) {
        fprintf(stderr, "corral: %s: %s\n", LOG_STRING(path),
                errno == EEXIST ? "this file exists already. Name another one with --out" : strerror(errno));
        return NULL;
    }
    f = must_have(calloc(1, sizeof *f));
    pthread_mutex_init(&f->lock, NULL);
    f->out = must_have(fdopen(fd, "w"));
    f->known = must_have(calloc(KNOWN_KEYS, sizeof *f->known));
    f->packing = packs ? record_packing_new() : NULL;
    f->threshold = sample >= 1 ? UINT64_MAX : (uint64_t)(sample * 0x1p64);
    f->hashes_keys = hashes_keys;
    randombytes_buf(f->secret, sizeof f->secret);
    recording_write_head(f->out);
    return f;
}

static void note_error(struct record_file *f)
{
    if (f->error == 0 && ferror_unlocked(f->out))
        f->error = errno != 0 ? errno : EIO;
}

int record_file_flush(struct record_file *f, const struct recording_facts *facts)
{
    LOCKED(&f->lock);

    if (facts != NULL)
        recording_write_facts(f->out, facts);
    fflush(f->out);
    note_error(f);
    return f->error;
}

void record_file_close(struct record_file **file)
{
    struct record_file *f = *file;

    if (f == NULL)
        return;
    fclose(f->out);
    record_packing_free(&f->packing);
    pthread_mutex_destroy(&f->lock);
    free(f->known);
    free(f);
    *file = NULL;
}

/* ---- keys ---- */

static uint64_t hash_of(const struct record_file *f, unsigned db, struct slice key)
{
    uint8_t secret[crypto_shorthash_KEYBYTES], hash[crypto_shorthash_BYTES];

    memcpy(secret, f->secret, sizeof secret);
    number_put(secret, number_get(secret, 4) ^ db, 4);
    crypto_shorthash(hash, key.data, key.len, secret);
    return number_get(hash, sizeof hash);
}

static uint32_t print_of(uint64_t hash)
{
    return (uint32_t)(hash / KNOWN_KEYS) & ~(uint32_t)STATE_BITS;
}

static uint32_t state_of(const struct record_file *f, uint64_t hash)
{
    uint32_t entry = f->known[hash % KNOWN_KEYS];

    return (entry & ~(uint32_t)STATE_BITS) == print_of(hash) ? entry & STATE_BITS : 0;
}

static void set_state(struct record_file *f, uint64_t hash, uint32_t state)
{
    f->known[hash % KNOWN_KEYS] = print_of(hash) | state;
}

void record_file_await(struct record_file *f, unsigned db, struct slice key)
{
    uint64_t hash = hash_of(f, db, key);
    LOCKED(&f->lock);

    set_state(f, hash, state_of(f, hash) | AWAITED);
}

bool record_file_awaits(struct record_file *f, unsigned db, struct slice key)
{
    LOCKED(&f->lock);

    return !(state_of(f, hash_of(f, db, key)) & SIZE_KNOWN);
}

/* ---- rows ---- */

static void count(struct record_counts *counts, enum traffic_op op)
{
    if (op == TRAFFIC_GET || op == TRAFFIC_MISS)
        counts->reads++;
    else if (op == TRAFFIC_DELETE)
        counts->deletes++;
    else if (op < TRAFFIC_FOUND)
        counts->writes++;
}

/* The values of one key resemble each other, so one of them is enough to tell how well they pack. */
static void learn_from_write(struct record_file *f, uint64_t hash, struct traffic_event *row)
{
    uint32_t state = state_of(f, hash);

    if (f->packing != NULL && row->value.len > 0 && !(state & PACKED))
        row->packed = record_packing_size(f->packing, row);
    set_state(f, hash, state | (row->packed > 0 ? PACKED : 0) | (row->op != TRAFFIC_CHANGE ? SIZE_KNOWN : 0));
}

static void write_row(struct record_file *f, int64_t time_ms, uint64_t hash, struct traffic_event row)
{
    char name[24];

    if (f->hashes_keys) { /* the letter keeps spreadsheets from reading a number */
        snprintf(name, sizeof name, "k%016llx", (unsigned long long)hash);
        row.key = slice_of(name);
        row.db = 0;
    }
    f->latest_ms = time_ms > f->latest_ms ? time_ms : f->latest_ms;
    recording_write_row(f->out, time_ms, &row);
    note_error(f);
}

bool record_file_add(struct record_file *f, int64_t time_ms, const struct traffic_event *event)
{
    uint64_t hash = hash_of(f, event->db, event->key);
    struct traffic_event row = *event;
    LOCKED(&f->lock);

    f->counts.reads_of_all_keys += event->op == TRAFFIC_GET || event->op == TRAFFIC_MISS;
    if (hash > f->threshold)
        return false;
    if (row.op == TRAFFIC_SET || row.op == TRAFFIC_ADD || row.op == TRAFFIC_CHANGE)
        learn_from_write(f, hash, &row);
    set_state(f, hash, state_of(f, hash) | USED);
    write_row(f, time_ms, hash, row);
    count(&f->counts, event->op);
    return (event->op == TRAFFIC_CHANGE || (event->op == TRAFFIC_GET && event->size == 0)) &&
           !(state_of(f, hash) & (AWAITED | SIZE_KNOWN));
}

enum key_use record_file_add_census(struct record_file *f, const struct traffic_event *row)
{
    uint64_t hash = hash_of(f, row->db, row->key);
    LOCKED(&f->lock);

    if (hash > f->threshold)
        return KEY_NOT_SAMPLED;
    if (!(state_of(f, hash) & USED))
        return KEY_UNUSED;
    write_row(f, f->latest_ms, hash, *row);
    return KEY_USED;
}

struct record_counts record_file_counts(struct record_file *f)
{
    LOCKED(&f->lock);

    return f->counts;
}
