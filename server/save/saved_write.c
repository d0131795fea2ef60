/* saved_write.c - writes the items of a node that has stopped to the save-file. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/statvfs.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cluster/slot.h"
#include "server/aof/aof.h"
#include "server/base/disk/compress.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/supervisor.h"
#include "server/collection/portable.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/watermark.h"
#include "server/nodes/handover/wire_item.h"
#include "server/save/saved.h"
#include "server/store/eviction/keep_watch.h"
#include "server/store/eviction/moved.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/history/write_times.h"

enum {
    CHUNK_BYTES = 1 << 20, /* a single large item may make a chunk longer */
    LOOK = 4096,           /* number of items between two checks for signals */
    SYNC_BYTES = 256 << 20,
    /* The cache leaves so much of the disk, or this part of its room, to the other files of the node. */
    SPARED_BYTES = 16 << 20,
    SPARED_PART = 16,
};

void saved_look_at_clock(struct saved_head *head)
{
    struct timespec up;

    memset(head->boot, 0, sizeof head->boot);
    machine_boot_id(head->boot);
    clock_gettime(CLOCK_BOOTTIME, &up);
    head->up_ms = (int64_t)up.tv_sec * 1000 + up.tv_nsec / 1000000;
    head->unix_ms = clock_now().ms;
}

/* ---- chunks ---- */

struct pile {
    uint8_t *data; /* NULL, or CHUNK_BYTES for the items and as many for their ages (saved.h) */
    size_t len, ages_len;
    uint32_t items;
    struct slice value; /* of a large item, which is the only one. It belongs at `value_at` in `data` */
    size_t value_at;
};
enum { PILE_PARTS = 3 };

/* Which items a scan of the store writes. */
enum pass { PASS_KEPT, PASS_CACHE, PASS_USED_CACHE, PASS_UNUSED_CACHE };

struct writing {
    struct server *server;
    int fd;
    const char *why; /* why writing has failed, or NULL */
    struct pile piles[2];
    struct saved_head head;
    struct cluster_kept *kept; /* NULL: there are no other nodes */
    bool has_journal;          /* the journal's file has the kept keys and the libraries */
    instant now, steady;
    struct compressor *compressor; /* NULL: the chunks are plain */
    enum pass pass;
    bool is_tight, is_full; /* the disk may be too small, or has turned out to be */
    uint64_t cache_end;     /* the cache does not make the file longer than this */
    uint64_t synced;
    struct saved_summary summary;
    uint64_t summary_at;
    uint64_t left_out; /* number of items for which there was no room */
    const char *why_left_out, *why_not_synced;
    /* For each database of the store: the number by which clients know it; -1: clients do not use it. */
    int16_t database[STORE_DATABASES_MAX];
};

/* Returns false on failure, with the reason in errno. */
static bool write_at(const struct writing *w, const void *data, size_t len, uint64_t at)
{
    const uint8_t *next = data;

    while (len > 0) {
        ssize_t wrote = pwrite(w->fd, next, len, (off_t)at);

        if (wrote < 0 && errno != EINTR)
            return false;
        if (wrote > 0) {
            next += wrote;
            len -= (size_t)wrote;
            at += (uint64_t)wrote;
        }
    }
    return true;
}

static bool put_out(struct writing *w, const void *data, size_t len)
{
    if (w->why == NULL && !write_at(w, data, len, w->head.bytes))
        w->why = strerror(errno);
    w->head.bytes += len;
    return w->why == NULL;
}

static void parts_of(const struct pile *h, struct iovec parts[PILE_PARTS])
{
    parts[0] = (struct iovec){h->data, h->value_at};
    parts[1] = (struct iovec){h->value.len > 0 ? (void *)(uintptr_t)h->value.data : h->data, h->value.len};
    parts[2] = (struct iovec){h->data + h->value_at, h->len - h->value_at};
}

/* These two write the contents of a chunk, and fill in its size and hash. */
static bool write_plain(const struct writing *w, const struct pile *h, struct saved_chunk *chunk)
{
    struct iovec parts[PILE_PARTS];
    XXH3_state_t hash;

    parts_of(h, parts);
    XXH3_64bits_reset(&hash);
    for (const struct iovec *part = parts; part < parts + PILE_PARTS; part++) {
        if (!write_at(w, part->iov_base, part->iov_len, w->head.bytes + sizeof *chunk + chunk->bytes))
            return false;
        XXH3_64bits_update(&hash, part->iov_base, part->iov_len);
        chunk->bytes += part->iov_len;
    }
    chunk->hash = XXH3_64bits_digest(&hash);
    return true;
}

static bool write_compressed(const struct writing *w, const struct pile *h, struct saved_chunk *chunk)
{
    struct iovec parts[PILE_PARTS];
    struct compressor_input input = {.parts = parts, .parts_len = PILE_PARTS};
    struct slice piece;
    XXH3_state_t hash;

    parts_of(h, parts);
    XXH3_64bits_reset(&hash);
    compressor_restart(w->compressor);
    for (; !input.is_done; chunk->bytes += piece.len) {
        if (!compressor_next(w->compressor, &input, &piece) ||
            !write_at(w, piece.data, piece.len, w->head.bytes + sizeof *chunk + chunk->bytes))
            return false;
        XXH3_64bits_update(&hash, piece.data, piece.len);
    }
    chunk->hash = XXH3_64bits_digest(&hash);
    chunk->kind |= SAVED_COMPRESSED;
    return true;
}

/* Returns false on failure, with the reason in errno. */
static bool write_chunk(struct writing *w, const struct pile *h, enum saved_kind kind)
{
    struct saved_chunk chunk = {.items = h->items, .kind = kind};

    if (!(w->compressor != NULL ? write_compressed : write_plain)(w, h, &chunk) ||
        !write_at(w, &chunk, sizeof chunk, w->head.bytes))
        return false;
    errno = ENOSPC;
    if (w->pass != PASS_KEPT && w->head.bytes + sizeof chunk + chunk.bytes > w->cache_end)
        return false;
    w->head.bytes += sizeof chunk + chunk.bytes;
    return true;
}

/* After a failure, further kept keys are still tried, because a smaller chunk may fit. */
static void put_chunk(struct writing *w, enum saved_kind kind)
{
    struct pile *h = &w->piles[kind];

    if (h->len == 0 || w->why != NULL)
        return;
    if (h->ages_len > 0)
        memcpy(h->data + h->len, h->data + CHUNK_BYTES, h->ages_len);
    h->len += h->ages_len;
    if (write_chunk(w, h, kind)) {
        w->head.items += h->items;
        w->summary.plain_bytes += h->len + h->value.len;
    } else {
        w->why_left_out = strerror(errno);
        w->left_out += h->items;
        w->is_full = true;
        if (ftruncate(w->fd, (off_t)w->head.bytes) != 0)
            w->why = strerror(errno);
    }
    *h = (struct pile){.data = h->data};
    /* One sync at the end could take longer than a supervisor waits without a message. */
    if (w->head.bytes - w->synced >= SYNC_BYTES) {
        w->synced = w->head.bytes;
        if (fdatasync(w->fd) != 0)
            w->why_not_synced = strerror(errno);
    }
}

static struct wire_item wire_item_of_item(const struct writing *w, const struct scan_item *item)
{
    struct wire_item p = {.key = item->key,
                          .value = scan_value(item),
                          .db = (uint8_t)w->database[item->db],
                          .state = item->state,
                          .key_binary = item->key_binary,
                          .brief = item->brief,
                          .timed = item->expires.ms != 0,
                          .leased = item->herd.token != 0,
                          .flags = item->flags,
                          .grace_ms = item->herd.grace_ms,
                          .fill_ms = item->herd.fill_ms,
                          .cas = item->cas};

    p.tags.len = item->tags_len;
    memcpy(p.tags.tags, item->tags, item->tags_len * sizeof p.tags.tags[0]);
    if (p.timed)
        p.left_ms = since(item->expires, w->now).ms;
    if (state_is_collection(p.state) && collection_next_due(p.value.data) != COLLECTION_NEVER)
        p.clock_ms = w->now.ms;
    if (p.leased) {
        int64_t ago = since(w->steady, item->herd.granted).ms;

        p.token = item->herd.token;
        p.lease_ms = item->herd.length_ms;
        p.granted_ms_ago = ago < 0 ? 0 : ago < STORE_LEASE_MAX_MS ? (uint32_t)ago : STORE_LEASE_MAX_MS;
    }
    return p;
}

/* A node may still have some items of granules that others serve now, or have served in the meantime. */
static bool is_ours(const struct writing *w, uint8_t db, struct slice key)
{
    unsigned g = w->kept != NULL ? slot_of_key(key) / (SLOTS / w->kept->granules) : 0;

    return w->kept == NULL ||
           (w->kept->granule[g].items.number > 0 && !handover_has_old_items(w->server, db, g));
}

/* Just after the option keep has changed, some keys are not there yet. */
static bool is_in_journal(const struct writing *w, const struct scan_item *item)
{
    const struct store *store = w->server->store;

    return w->has_journal && !store_has_moves(store) && store_keeps(store, item->db, item->key);
}

static bool is_in_pass(const struct writing *w, const struct scan_item *item)
{
    if (store_is_unevictable(w->server->store, item->db, item->key, item->expires.ms != 0))
        return w->pass == PASS_KEPT;
    return w->pass == PASS_CACHE || w->pass == (item->fetched ? PASS_USED_CACHE : PASS_UNUSED_CACHE);
}

/* No client can use the hash any more, so a large one is changed in place. A copy might not fit into memory.
 */
static struct slice without_expired(struct slice image, instant now)
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)image.data;

    if (collection_next_due(image.data) > (double)now.ms)
        return image;
    return (struct slice){bytes, collection_drop_expired(bytes, image.len, (double)now.ms)};
}

static void leave_out_for_memory(struct writing *w)
{
    w->why_left_out = strerror(ENOMEM);
    w->left_out++;
}

static void put_item(struct writing *w, const struct scan_item *item, struct wire_item p)
{
    enum saved_kind kind = item->fetched ? SAVED_USED : SAVED_UNUSED;
    struct pile *h = &w->piles[kind];
    struct wire_item age;
    size_t size, age_size;

    size = wire_item_size(&p);
    age =
        (struct wire_item){.key = p.key, .db = p.db, .age_ms = wire_item_age_at(scan_created(item), w->now)};
    age_size = age.age_ms != 0 && w->kept != NULL ? wire_item_size(&age) : 0;
    if (h->len + size + h->ages_len + age_size > CHUNK_BYTES)
        put_chunk(w, kind);
    if (w->why != NULL)
        return;
    if (h->data == NULL && (h->data = malloc(2 * CHUNK_BYTES)) == NULL) {
        leave_out_for_memory(w);
        return;
    }
    h->items++;
    if (age_size > 0)
        wire_item_put(h->data + CHUNK_BYTES + h->ages_len, &age);
    h->ages_len += age_size;
    if (size + age_size <= CHUNK_BYTES) {
        wire_item_put(h->data + h->len, &p);
        h->len += size;
        return;
    }
    h->value = p.value;
    h->value_at = (size_t)(wire_item_put_head(h->data, &p) - h->data);
    h->len = (size_t)(wire_item_put_tail(h->data + h->value_at, &p) - h->data);
    put_chunk(w, kind);
}

static void put_collection(struct writing *w, const struct scan_item *item, struct wire_item p)
{
    struct portable portable;

    if (collection_is_spent(p.value.data, (double)w->now.ms))
        return;
    if (!collection_is_dense(p.value.data)) {
        p.value = collection_scrub(without_expired(p.value, w->now), portable.run);
        put_item(w, item, p);
    } else if (portable_of(&portable, p.value.data, store_key(w->server->store, item->key).hash,
                           (double)w->now.ms)) {
        p.value = portable.bytes;
        put_item(w, item, p);
        portable_free(&portable);
    } else {
        leave_out_for_memory(w);
    }
}

/* Called while a shard is locked. No other thread needs the shard any more. */
static void save_item(void *arg, const struct scan_item *item)
{
    struct writing *w = arg;
    struct wire_item p;

    if (w->why != NULL || w->database[item->db] < 0 || !is_in_pass(w, item) ||
        !is_ours(w, item->db, item->key) || is_in_journal(w, item))
        return;
    if (w->is_full && w->pass != PASS_KEPT) {
        w->left_out++;
        return;
    }
    p = wire_item_of_item(w, item);
    if (p.timed && p.left_ms + (int64_t)p.grace_ms <= 0)
        return;
    (state_is_collection(p.state) ? put_collection : put_item)(w, item, p);
}

/* ---- the whole file ---- */

static bool told_not_to_wait(struct server *server)
{
    struct signalfd_siginfo info;

    while (read(server->signals.fd, &info, sizeof info) == sizeof info) {
        if (info.ssi_signo != SIGHUP &&
            stop_signals_add(&server->signals.stops, clock_ticks_ms()) == STOP_SIGNAL_AGAIN)
            return true;
    }
    return false;
}

static const char told_to_stop[] = "a signal to stop at once";

static void scan(struct writing *w, enum pass pass)
{
    static const instant long_ago = {0}; /* includes expired items, because they may be in their grace */
    uint64_t cursor = 0;

    w->pass = pass;
    do {
        cursor = store_scan(w->server->store, STORE_ALL_DATABASES, cursor, LOOK, long_ago, save_item, w);
        if (told_not_to_wait(w->server))
            w->why = told_to_stop;
        supervisor_ask_for_time();
    } while (cursor != 0 && w->why == NULL);
    put_chunk(w, SAVED_UNUSED);
    put_chunk(w, SAVED_USED);
}

static void save_items(struct writing *w)
{
    const struct store *store = w->server->store;

    if (store_may_be_full(store))
        scan(w, PASS_KEPT);
    w->summary = (struct saved_summary){w->summary.plain_bytes, w->head.bytes, w->head.items, w->left_out};
    if (w->why != NULL || (store_may_be_full(store) && !store_has_both_kinds(store)))
        return;
    scan(w, w->is_tight ? PASS_USED_CACHE : PASS_CACHE);
    if (w->is_tight && w->why == NULL)
        scan(w, PASS_UNUSED_CACHE);
    if (w->why == told_to_stop && w->summary.kept > 0) { /* there is no reason to lose those, too */
        w->why_left_out = told_to_stop;
        w->why = NULL;
    }
}

/* Decides whether the file is compressed. */
static void look_at_disk(struct writing *w)
{
    uint64_t plain, room = UINT64_MAX;
    struct store_stats stats;
    struct statvfs disk;

    store_stats(w->server->store, &stats);
    plain = stats.value_bytes + stats.packed_plain_bytes - stats.packed_bytes;
    if (fstatvfs(w->fd, &disk) == 0 && disk.f_blocks > 0)
        room = (uint64_t)(geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize;
    w->cache_end = room - (room / SPARED_PART < SPARED_BYTES ? room / SPARED_PART : SPARED_BYTES);
    w->is_tight = room / 2 < plain;
    if (w->is_tight || plain > stats.value_bytes + stats.value_bytes / 8)
        w->compressor = compressor_new();
}

static void save_cluster(struct writing *w)
{
    size_t bytes = cluster_kept_bytes(w->kept->granules);
    struct saved_chunk chunk = {XXH3_64bits(w->kept, bytes), bytes, 0, SAVED_CLUSTER};

    if (put_out(w, &chunk, sizeof chunk))
        put_out(w, w->kept, bytes);
}

/* Writes what `put` has to say. */
static void save_text(struct writing *w, enum saved_kind kind, void (*put)(struct server *, struct out *))
{
    struct out out = {0};

    put(w->server, &out);
    if (!out.failed && out.len > 0) {
        struct saved_chunk chunk = {XXH3_64bits(out.data, out.len), out.len, 0, kind};

        if (put_out(w, &chunk, sizeof chunk))
            put_out(w, out.data, out.len);
    }
    out_free(&out);
}

static void begin(struct writing *w)
{
    struct server *server = w->server;
    int64_t flush_at = atomic_load(&server->flush_at_ms);

    memset(w->database, -1, sizeof w->database);
    for (int i = 0; i < server->options.databases; i++)
        w->database[server_db(server, i)] = (int16_t)i;
    look_at_disk(w);
    saved_look_at_clock(&w->head);
    w->now = clock_items();
    w->steady = clock_steady();
    if (flush_at != 0)
        w->head.flush_ms = flush_at > w->steady.ms ? flush_at - w->steady.ms : 1;
}

static void put_last_loss(struct server *server, struct out *out)
{
    uint8_t bytes[8];

    number_put(bytes, server->last_loss.us, sizeof bytes);
    if (server->last_loss.us != 0)
        out_append(out, bytes, sizeof bytes);
}

struct summary_chunk {
    struct saved_chunk chunk;
    struct saved_summary summary;
};

/* Writes the summary and the head, which contain only zeros until all other bytes are written. */
static void end(struct writing *w, const char *beside, const char *path)
{
    struct summary_chunk summary = {
        {XXH3_64bits(&w->summary, sizeof w->summary), sizeof w->summary, 0, SAVED_SUMMARY}, w->summary};

    memcpy(w->head.magic, SAVED_MAGIC, SAVED_MAGIC_OURS);
    w->head.magic[SAVED_MAGIC_OURS] = saved_version(w->kept != NULL, w->compressor != NULL);
    w->head.hash = saved_head_hash(&w->head);
    if (w->why == NULL &&
        (!write_at(w, &summary, sizeof summary, w->summary_at) || !write_at(w, &w->head, sizeof w->head, 0)))
        w->why = strerror(errno);
    if (w->why == NULL && fdatasync(w->fd) != 0)
        w->why_not_synced = strerror(errno);
    if (close(w->fd) != 0 && w->why == NULL)
        w->why = strerror(errno);
    if (w->why == NULL && rename(beside, path) != 0)
        w->why = strerror(errno);
    if (w->why != NULL) {
        unlink(beside);
        return;
    }
    if (!file_sync_folder(path))
        w->why_not_synced = strerror(errno);
}

static bool write_to(struct writing *w, const char *path)
{
    static const struct saved_head none;
    char beside[PATH_MAX];

    if (access(path, F_OK) == 0) {
        w->why = "there is another file of that name";
        return false;
    }
    if ((size_t)snprintf(beside, sizeof beside, "%s.new", path) >= sizeof beside) {
        w->why = strerror(ENAMETOOLONG);
        return false;
    }
    signal(SIGXFSZ, SIG_IGN); /* a file that exceeds ulimit -f is treated like a full disk */
    unlink(beside);
    if ((w->fd = open(beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0) {
        w->why = strerror(errno);
        return false;
    }
    begin(w);
    if (put_out(w, &none, sizeof none)) {
        if (w->kept != NULL)
            save_cluster(w);
        if (w->has_journal)
            put_out(w, &(struct saved_chunk){.kind = SAVED_JOURNAL}, sizeof(struct saved_chunk));
        w->summary_at = w->head.bytes;
        put_out(w, &(struct summary_chunk){0}, sizeof(struct summary_chunk));
        if (!w->has_journal) {
            save_text(w, SAVED_LIBRARIES, saved_put_libraries);
            save_text(w, SAVED_LAST_LOSS, put_last_loss);
        }
        save_text(w, SAVED_REPORTS, watermark_put);
        save_items(w);
    }
    end(w, beside, path);
    compressor_free(&w->compressor);
    free(w->piles[0].data);
    free(w->piles[1].data);
    return w->why == NULL;
}

/* Returns false if items may be lost although the file was written. */
static bool log_saved(const struct writing *w, const char *path, int64_t began_ms)
{
    log_event(w->left_out == 0 ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING, "items_saved",
              "path=%s items=%llu bytes=%llu left_out=%llu ms=%lld kept=%llu kept_left_out=%llu", path,
              (unsigned long long)w->head.items, (unsigned long long)w->head.bytes,
              (unsigned long long)w->left_out, (long long)(clock_ticks_ms() - began_ms),
              (unsigned long long)w->summary.kept, (unsigned long long)w->summary.kept_left_out);
    if (w->why_left_out != NULL)
        log_event(LOG_LEVEL_WARNING, "items_not_saved", "path=%s reason=\"%s\": the file lacks %s", path,
                  w->why_left_out, w->summary.kept_left_out > 0 ? "kept keys" : "a part of the cache");
    if (w->why_not_synced != NULL)
        log_event(LOG_LEVEL_WARNING, "items_not_saved",
                  "path=%s reason=\"%s\": the file may not be on the disk", path, w->why_not_synced);
    return w->why_not_synced == NULL && w->summary.kept_left_out == 0 &&
           (w->why_left_out == NULL || w->why_left_out == told_to_stop);
}

bool saved_write(struct server *server)
{
    const char *path = server->options.save_file;
    int64_t began = clock_ticks_ms();
    struct writing w = {.server = server, .has_journal = aof_has_kept_keys(server->aof)};
    bool has_failed = false;

    if (path[0] == '\0')
        return true;
    if (!saved_claim(server)) {
        log_event(LOG_LEVEL_WARNING, "items_not_saved", "path=%s reason=\"a running node uses it\"", path);
        return false;
    }
    (void)saved_discard(server); /* the file is older than what this node has served */
    if (atomic_load(&server->saves_not))
        w.why = "SHUTDOWN NOSAVE";
    else if (server->control != NULL && !control_is_lone(server->control) &&
             (w.kept = control_keep(server->control)) == NULL)
        w.why = "other nodes may serve the keys meanwhile";
    else
        has_failed = !write_to(&w, path) && w.why != told_to_stop;
    if (w.why != NULL)
        log_event(has_failed ? LOG_LEVEL_WARNING : LOG_LEVEL_NOTICE, "items_not_saved",
                  "path=%s reason=\"%s\"", path, w.why);
    else
        has_failed = !log_saved(&w, path, began);
    if (w.kept != NULL)
        handover_set_unsaved_aside(server, w.kept);
    free(w.kept);
    saved_release(server);
    return !has_failed;
}
