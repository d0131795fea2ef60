/* saved_read.c - reads the items that the previous process has left in the save-file. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "cluster/slot.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/supervisor.h"
#include "server/command/databases.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/last_report.h"
#include "server/nodes/handover/wire_item.h"
#include "server/nodes/loss/losses.h"
#include "server/save/saved.h"
#include "server/store/eviction/moved.h"
#include "server/store/packing/repack.h"

enum { TOGETHER = 16, TEND_US = 5000 };

struct reading {
    struct server *server;
    int fd;
    struct saved_head head;
    struct cluster_kept *kept;  /* NULL: the node was not in a cluster */
    instant written;            /* when the times in the file were taken, by this process's clock of items */
    _Atomic uint64_t kept_lost; /* unevictable items (store/eviction/moved.h) that could not be stored */
    _Atomic bool has_kept;      /* see saved_secure */
    /* Used by all threads, while they hold the lock. */
    pthread_mutex_t lock;
    uint64_t at;
    unsigned kind; /* enum saved_kind: first all chunks of one kind are read, then those of the next */
    uint64_t items;
};

struct reader {
    struct reading *reading;
    struct worker *worker; /* it uses this worker's part of the store */
    pthread_t thread;
    uint8_t *data;
    size_t cap;
};

static bool read_at(int fd, void *to, size_t len, uint64_t at)
{
    uint8_t *next = to;

    while (len > 0) {
        ssize_t got = pread(fd, next, len, (off_t)at);

        if (got <= 0 && !(got < 0 && errno == EINTR))
            return false;
        if (got > 0) {
            next += got;
            len -= (size_t)got;
            at += (uint64_t)got;
        }
    }
    return true;
}

/* ---- chunks ---- */

/* Finds the next chunk of the current kind, and the position of its bytes. Returns false if there is none. */
static bool next_chunk(struct reading *r, struct saved_chunk *chunk, uint64_t *at)
{
    bool found = false;
    LOCKED(&r->lock);

    while (!found) {
        uint64_t left = r->head.bytes - r->at;

        if (left == 0 && r->kind + 1 < SAVED_KINDS) {
            r->kind++;
            r->at = sizeof r->head;
            continue;
        }
        if (left < sizeof *chunk || !read_at(r->fd, chunk, sizeof *chunk, r->at) ||
            chunk->bytes > left - sizeof *chunk) {
            r->at = r->head.bytes; /* if a chunk is damaged, the following ones cannot be found */
            r->kind = SAVED_KINDS;
            break;
        }
        *at = r->at + sizeof *chunk;
        r->at = *at + chunk->bytes;
        found = chunk->kind == r->kind;
    }
    return found;
}

static bool fetch(struct reader *me, const struct saved_chunk *chunk, uint64_t at)
{
    if (chunk->bytes > me->cap) {
        uint8_t *more = realloc(me->data, chunk->bytes);

        if (more == NULL)
            return false;
        me->data = more;
        me->cap = chunk->bytes;
    }
    return read_at(me->reading->fd, me->data, chunk->bytes, at) &&
           XXH3_64bits(me->data, chunk->bytes) == chunk->hash;
}

/* Reads the next few wire items, and prefetches the memory that the store needs for them. */
static unsigned take_some(struct store *store, struct slice *bytes, struct wire_item some[TOGETHER])
{
    unsigned n = 0;

    while (n < TOGETHER && wire_item_take(bytes, &some[n])) {
        store_prefetch_bucket(store, store_key_in(store, some[n].db, some[n].key).hash);
        n++;
    }
    return n;
}

/* Stores all items of a chunk. Their times to live have gone on while the node was stopped, and while it
 * read the earlier chunks. */
static uint32_t store_chunk(struct reader *me, const struct saved_chunk *chunk)
{
    struct server *server = me->reading->server;
    struct slice bytes = {me->data, chunk->bytes};
    struct wire_item some[TOGETHER];
    enum store_status status;
    uint32_t stored = 0;
    uint8_t rank = chunk->kind == SAVED_USED ? RANK_FETCHED | 1 : 0; /* the file does not count the hits */

    worker_look_at_clock(me->worker);
    for (unsigned n; (n = take_some(server->store, &bytes, some)) > 0;) {
        for (struct wire_item *p = some; p < some + n; p++) {
            if (p->db >= server->options.databases)
                continue;
            wire_item_age(p, since(me->worker->now, me->reading->written));
            p->trip = (struct wire_item_trip){.handed = true, .rank = rank};
            status = wire_item_store(server->store, me->worker->exec.local, p, me->worker->now, 0, NULL);
            stored += status == STORE_OK;
            if (server->options.appendonly && store_keeps(server->store, p->db, p->key))
                me->reading->has_kept = true;
            if (status == STORE_OK)
                continue;
            me->reading->kept_lost += store_is_unevictable(server->store, p->db, p->key, p->timed);
            losses_add_key(control_losses(server), p->db, p->key);
            wire_item_note_lost(server->store, p, status, me->worker->now, &me->worker->log);
        }
    }
    return stored;
}

/* A thread that reads chunks of the file until none is left. */
static void *read_chunks(void *arg)
{
    struct reader *me = arg;
    struct reading *r = me->reading;
    struct saved_chunk chunk;
    uint64_t at;

    while (next_chunk(r, &chunk, &at)) {
        bool valid = fetch(me, &chunk, at);
        struct slice text = {me->data, chunk.bytes};
        uint32_t stored = 0;

        if (chunk.kind == SAVED_LIBRARIES)
            r->has_kept = true;
        if (valid && chunk.kind == SAVED_LIBRARIES)
            saved_take_libraries(r->server, text);
        else if (valid && chunk.kind == SAVED_REPORTS)
            last_report_take(r->server, text, since(clock_items(), r->written));
        else if (valid)
            stored = store_chunk(me, &chunk);
        pthread_mutex_lock(&r->lock);
        r->items += stored;
        pthread_mutex_unlock(&r->lock);
        /* Otherwise, the last items would push out the first ones before these are packed. */
        (void)store_train(r->server->store, false);
        (void)store_tick(r->server->store, me->worker->index, me->worker->now, TEND_US);
        (void)store_pack(me->worker->exec.local, me->worker->now, TEND_US);
        if (me->worker->index == 0)
            supervisor_ask_for_time();
    }
    free(me->data);
    return NULL;
}

/* Uses one thread for each worker that will run. This thread is one of them. */
static void read_all(struct reading *r)
{
    unsigned n = r->server->workers_len, running = 1;
    struct reader *readers = calloc(n, sizeof *readers);

    if (readers == NULL)
        return;
    for (unsigned i = 0; i < n; i++)
        readers[i] = (struct reader){.reading = r, .worker = r->server->workers[i]};
    while (running < n && pthread_create(&readers[running].thread, NULL, read_chunks, &readers[running]) == 0)
        running++;
    read_chunks(&readers[0]);
    for (unsigned i = 1; i < running; i++)
        pthread_join(readers[i].thread, NULL);
    free(readers);
}

/* ---- the whole file ---- */

/* A machine without a battery for its clock starts with a time that is long ago. But no process can have run
 * since before the machine was started. */
int64_t saved_away_ms(const struct saved_head *then, const struct saved_head *now)
{
    int64_t by_wall = now->unix_ms - then->unix_ms;

    if (now->boot[0] != '\0' && memcmp(now->boot, then->boot, sizeof now->boot) == 0 &&
        now->up_ms >= then->up_ms)
        return now->up_ms - then->up_ms;
    return by_wall > now->up_ms ? by_wall : now->up_ms;
}

/* Returns true if Corral has written the file. */
static bool read_head(int fd, struct saved_head *head, struct stat *file)
{
    return fstat(fd, file) == 0 && S_ISREG(file->st_mode) && read_at(fd, head, sizeof *head, 0) &&
           memcmp(head->magic, SAVED_MAGIC, SAVED_MAGIC_OURS) == 0;
}

/* Reads the part about the cluster. Returns false if it is damaged. */
static bool read_cluster(struct reading *r)
{
    struct saved_chunk chunk;

    return read_at(r->fd, &chunk, sizeof chunk, sizeof r->head) && chunk.kind == SAVED_CLUSTER &&
           chunk.bytes >= cluster_kept_bytes(0) && chunk.bytes <= cluster_kept_bytes(SLOTS) &&
           (r->kept = malloc(chunk.bytes)) != NULL &&
           read_at(r->fd, r->kept, chunk.bytes, sizeof r->head + sizeof chunk) &&
           XXH3_64bits(r->kept, chunk.bytes) == chunk.hash && r->kept->granules == GRANULES_DEFAULT &&
           cluster_kept_bytes(GRANULES_DEFAULT) == chunk.bytes;
}

/* Returns why the file must not be used, or NULL if it may be used. */
static const char *judge(struct reading *r, const struct stat *file)
{
    bool cluster = memcmp(r->head.magic, SAVED_MAGIC_CLUSTER, sizeof r->head.magic) == 0;

    if (!cluster && memcmp(r->head.magic, SAVED_MAGIC, sizeof r->head.magic) != 0)
        return "another version has written it";
    if (cluster != (r->server->control != NULL && !control_is_lone(r->server->control)))
        return "other nodes may have served the keys meanwhile";
    if (r->head.hash != saved_head_hash(&r->head) || r->head.bytes != (uint64_t)file->st_size ||
        (cluster && !read_cluster(r)))
        return "it is damaged";
    return NULL;
}

/* Removes the file, and makes sure that it does not appear again after a power failure. */
static bool remove_file(const char *path)
{
    return (unlink(path) == 0 || errno == ENOENT) && file_sync_folder(path);
}

bool saved_discard(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct saved_head head;
    struct stat file;
    bool ours = fd >= 0 && read_head(fd, &head, &file);

    if (fd >= 0)
        close(fd);
    return ours && remove_file(path);
}

/* From now on, the voters decide which items this node may serve. The others are dropped. */
static void ask_voters(struct reading *r)
{
    uint32_t items[GRANULES_MAX];
    unsigned granules = r->kept->granules;

    control_recall(r->server->control, r->kept, items);
    r->kept = NULL;
    handover_recall(r->server, items, granules);
}

static void take_up_flush(struct reading *r)
{
    if (r->head.flush_ms == 0)
        return;
    server_flush_at(&r->server->workers[0]->exec, after(r->written, (span){r->head.flush_ms}));
    r->has_kept = true; /* the journal does not learn of this */
}

static void read_items(struct reading *r, const char *path)
{
    struct server *server = r->server;
    int64_t began = clock_ticks_ms(), away_ms;
    instant items_now = clock_items();
    struct saved_head now;
    const char *why;
    /* If the values need more than half of the memory, packing must begin before it is full. */
    bool packs =
        server->options.pack == PACK_WHEN_FULL && r->head.bytes > server_memory_limit(&server->options) / 2;

    saved_look_at_clock(&now);
    away_ms = saved_away_ms(&r->head, &now);
    r->written = after(items_now, (span){-away_ms});
    if (packs)
        (void)store_set_packing(server->store, PACK_ALWAYS, &why);
    read_all(r);
    if (packs)
        (void)store_set_packing(server->store, PACK_WHEN_FULL, &why);
    take_up_flush(r);
    if (r->items > 0 && store_followed(server->store) != NULL)
        followed_stop_asking(store_followed(server->store)); /* other nodes know nothing about these items */
    log_event(r->items == r->head.items ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING, "items_read",
              "path=%s items=%llu of=%llu away_ms=%lld ms=%lld kept_lost=%llu", path,
              (unsigned long long)r->items, (unsigned long long)r->head.items, (long long)away_ms,
              (long long)(clock_ticks_ms() - began), (unsigned long long)r->kept_lost);
}

static bool read_file(struct server *server, saved_secure *secure, void *arg)
{
    bool ok = true;
    const char *path = server->options.save_file, *why;
    struct stat file;
    struct reading r = {.server = server, .at = sizeof r.head, .lock = PTHREAD_MUTEX_INITIALIZER};

    if ((r.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0) {
        if (errno != ENOENT)
            log_event(LOG_LEVEL_WARNING, "items_not_read", "path=%s reason=\"%s\"", path, strerror(errno));
        return true;
    }
    if (!read_head(r.fd, &r.head, &file)) {
        why = "it is another program's: choose another name";
    } else {
        if ((why = judge(&r, &file)) == NULL)
            read_items(&r, path);
        /* If the process is killed before this, the next one reads the file again. Remove it also if it was
         * not used, because its values would be too old later. */
        if (secure != NULL && !secure(arg, r.has_kept)) {
            ok = false;
        } else if (!remove_file(path)) {
            ok = secure == NULL;
            why = "it cannot be removed, and would be read again after a crash";
            store_flush(server->store);
        }
        if (why == NULL && r.kept != NULL)
            ask_voters(&r);
    }
    if (why != NULL)
        log_event(LOG_LEVEL_WARNING, "items_not_read", "path=%s reason=\"%s\"", path, why);
    free(r.kept);
    close(r.fd);
    return ok;
}

enum saved_journal saved_ask_about_journal(struct server *server, int64_t journal_unix_ms)
{
    const char *path = server->options.save_file;
    enum saved_journal says = SAVED_SAYS_NOTHING;
    struct saved_chunk chunk;
    struct saved_head head;
    struct stat file;
    int fd;

    if (path[0] == '\0' || !saved_claim(server) || (fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0)
        return says;
    if (read_head(fd, &head, &file) && head.hash == saved_head_hash(&head) &&
        head.bytes == (uint64_t)file.st_size) {
        if (read_at(fd, &chunk, sizeof chunk, sizeof head) && chunk.kind == SAVED_JOURNAL)
            says = SAVED_NEEDS_JOURNAL;
        else if (head.unix_ms > journal_unix_ms)
            says = SAVED_REPLACES_JOURNAL;
    }
    close(fd);
    return says;
}

bool saved_read(struct server *server, saved_secure *secure, void *arg)
{
    if (server->options.save_file[0] == '\0')
        return true;
    if (saved_claim(server) && !read_file(server, secure, arg))
        return false;
    saved_open(server);
    return true;
}
