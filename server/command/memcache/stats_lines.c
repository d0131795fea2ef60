/* stats_lines.c - `stats` in memcached's text protocol.
 *
 * The subcommands conns, cachedump and detail exist only there. */
#include <inttypes.h>
#include <stdio.h>

#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/core/clients.h"
#include "server/core/state.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/store/visits.h"

enum {
    STAT_LINE_MAX = 512,
    MS = 1000,
    SLAB_CLASS_MAX = 63,      /* the limit of memcached; Corral has only class 1 */
    DUMP_STEP = 512,          /* slots that are visited in each step of a dump */
    DUMP_BYTES_MAX = 2 << 20, /* the largest reply of `stats cachedump`, like in memcached */
    DUMP_STEPS_MAX = 512,     /* The dump ends after this number of steps, however many items it has found. */
};

/* ---- stats conns ---- */

static void stat_of_client(struct exec *x, const struct session *s, const char *name, const char *prefix,
                           const char *value)
{
    char line[STAT_LINE_MAX];

    snprintf(line, sizeof line, "STAT %d:%s %s%s", s->fd, name, prefix, value);
    reply_line(x, line);
}

static void conns(struct exec *x)
{
    char seconds[24];

    clients_lock(x->server->registry);
    for (struct session *s = clients_first(x->server->registry); s != NULL;
         s = clients_next(x->server->registry)) {
        int64_t idle = x->steady.ms - atomic_load_explicit(&s->last_active_ms, memory_order_relaxed);

        if (s->dialect != DIALECT_MEMCACHE)
            continue;
        snprintf(seconds, sizeof seconds, "%" PRId64, idle > 0 ? idle / MS : 0);
        stat_of_client(x, s, "addr", "tcp:", s->address);
        stat_of_client(x, s, "listen_addr", "tcp:", s->local_address);
        stat_of_client(x, s, "state", "", s == x->session ? "conn_parse_cmd" : "conn_read");
        stat_of_client(x, s, "secs_since_last_cmd", "", seconds);
    }
    clients_unlock(x->server->registry);
}

/* ---- stats cachedump ---- */

struct dump {
    struct exec *x;
    uint64_t left; /* number of items that the client still wants */
    size_t bytes;  /* number of bytes written so far */
};

/* Returns true if a key can be part of a line. Keys of redis clients may contain blanks and line ends. */
static bool fits_line(struct slice key)
{
    for (size_t i = 0; i < key.len; i++)
        if (key.data[i] <= ' ')
            return false;
    return key.len <= 250;
}

static void dump_item(void *arg, const struct scan_item *item)
{
    struct dump *dump = arg;
    char line[STAT_LINE_MAX + 64];
    int len;

    if (dump->left == 0 || !fits_line(item->key) || !memcache_shows(item->state))
        return;
    len =
        snprintf(line, sizeof line, "ITEM %.*s [%zu b; %lld s]\r\n", (int)item->key.len,
                 (const char *)item->key.data, item->len, (long long)(clock_to_unix(item->expires).ms / MS));
    if (dump->bytes + (size_t)len > DUMP_BYTES_MAX) {
        dump->left = 0;
        return;
    }
    reply_raw(dump->x, line, (size_t)len);
    dump->bytes += (size_t)len;
    dump->left--;
}

/* stats cachedump <class> <limit>. If the limit is 0, all items are listed. */
static bool cachedump(struct exec *x, const struct request *rq)
{
    uint64_t class, limit;
    struct dump dump = {.x = x};
    uint64_t cursor = 0;

    if (rq->argc < 4) {
        reply_line(x, "CLIENT_ERROR bad command line");
        return false;
    }
    if (!slice_to_u64(rq->argv[2], &class) || !slice_to_u64(rq->argv[3], &limit)) {
        reply_line(x, MEMCACHE_BAD_LINE);
        return false;
    }
    if (class > SLAB_CLASS_MAX) {
        reply_line(x, "CLIENT_ERROR Illegal slab id");
        return false;
    }
    dump.left = class != 1 ? 0 : limit == 0 ? UINT64_MAX : limit;
    for (int steps = 0; dump.left > 0 && steps < DUMP_STEPS_MAX; steps++) {
        VISITS_ARE_FREE();

        cursor = store_scan(x->store, x->db, cursor, DUMP_STEP, x->now, dump_item, &dump);
        if (cursor == 0)
            break;
    }
    return true;
}

/* ---- stats detail ---- */

void memcache_note(struct exec *x, struct slice key, enum prefix_event event)
{
    size_t most = (size_t)option_live(x->options, memcache_detail_prefixes);

    counter_add(x->counters, mc_detail_left_out, !prefixes_count(&x->server->prefixes, key, event, most));
}

static void dump_prefix(void *arg, const struct prefix_counts *c)
{
    char counts[128], prefix[3 * MEMCACHE_KEY_MAX];
    struct exec *x = arg;
    int len = snprintf(counts, sizeof counts,
                       " get %" PRIu64 " hit %" PRIu64 " set %" PRIu64 " del %" PRIu64 "\r\n", c->gets,
                       c->hits, c->sets, c->deletes);

    reply_raw(x, "PREFIX ", 7);
    reply_raw(x, prefix, escape_stats(c->prefix, prefix)); /* keys of binary clients may contain any bytes */
    reply_raw(x, counts, (size_t)len);
}

void memcache_detail_dump(struct exec *x)
{
    prefixes_each(&x->server->prefixes, dump_prefix, x);
    reply_line(x, "END");
}

static void detail(struct exec *x, const struct request *rq)
{
    struct slice what = rq->argc > 2 ? rq->argv[2] : (struct slice){NULL, 0};

    if (what.len == 0 || !(slice_is(what, "on") || slice_is(what, "off") || slice_is(what, "dump"))) {
        reply_line(x, "CLIENT_ERROR usage: stats detail on|off|dump");
    } else if (slice_is(what, "dump")) {
        memcache_detail_dump(x);
    } else {
        prefixes_switch(&x->server->prefixes, slice_is(what, "on"));
        reply_line(x, "OK");
    }
}

/* ---- the command ---- */

/* Executes the parts of `stats` that exist only in the text protocol. Returns false for all others. */
static bool text_only(struct exec *x, const struct request *rq, struct slice what)
{
    if (slice_is(what, "detail")) {
        detail(x, rq);
    } else if (slice_is(what, "cachedump")) {
        if (cachedump(x, rq))
            reply_line(x, "END");
    } else if (slice_is(what, "conns")) {
        conns(x);
        reply_line(x, "END");
    } else if (slice_is(what, "extstore")) {
        reply_line(x, "END");
    } else {
        return false;
    }
    return true;
}

void mc_stats(struct exec *x, struct request *rq)
{
    struct slice what = rq->argc > 1 ? rq->argv[1] : (struct slice){(const uint8_t *)"", 0};
    struct stats_reply reply = {x, NULL};

    if (text_only(x, rq, what))
        return;
    switch (memcache_stats(&reply, what)) {
    case STATS_DONE: reply_line(x, "END"); return;
    case STATS_RESET: reply_line(x, "RESET"); return;
    case STATS_UNKNOWN: reply_line(x, "ERROR"); return;
    }
    CHECK_UNREACHABLE();
}
