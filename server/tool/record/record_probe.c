#include "server/tool/record/record_probe.h"

#include <math.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "cluster/slot.h"
#include "server/base/clock.h"
#include "server/base/lock.h"
#include "server/tool/import/must.h"

enum {
    TURN_MS = 50,
    BATCH = RECORD_LOOKUPS_PER_S * TURN_MS / 1000,
    FIGURES_MS = 250, /* at first. The history doubles this whenever it is full */
    SLOTS_MS = 1000,
    FILL_MS = 250, /* a key waits this long, because after a miss, the application's write tells its size */
    QUEUE_MAX = 4 * RECORD_LOOKUPS_PER_S,
    KEY_MAX = 4096,
};

struct lookup {
    int64_t due_ms;
    unsigned db;
    size_t len;
    uint8_t key[];
};

struct record_probe {
    const struct record_setup *setup;
    struct node node;
    pthread_t thread;
    int stream_fd;
    long long client_id;
    unsigned db, turns_behind;
    double own_hits, own_misses; /* servers count PTTL as a read, except for Corral with NO-TOUCH */
    bool is_no_touch;
    struct record_probe_result result;
    atomic_bool is_over, has_failed; /* `failure` is complete before has_failed is set */
    char failure[VALUE_MAX];

    pthread_mutex_t lock; /* for the fields below */
    struct lookup *queue[QUEUE_MAX];
    size_t first, queued;
    uint8_t slots[SLOTS / 8];
};

static void fail(struct record_probe *p, const char *why)
{
    snprintf(p->failure, sizeof p->failure, "%s", why);
    atomic_store(&p->has_failed, true);
    shutdown(p->stream_fd, SHUT_RDWR);
}

const char *record_probe_failure(struct record_probe *p)
{
    return atomic_load(&p->has_failed) ? p->failure : NULL;
}

/* Returns NULL unless the reply is a string. */
static redisReply *ask_for_text(struct record_probe *p, int argc, const char **argv)
{
    char ignored[VALUE_MAX];
    redisReply *reply = try_asking(&p->node, argc, argv, ignored);

    if (reply != NULL && reply->type == REDIS_REPLY_STRING)
        return reply;
    freeReplyObject(reply);
    return NULL;
}

/* ---- the server's buffer ---- */

/* Without CLIENT LIST ID, the largest buffer of all clients has to do. */
static double backlog_bytes(struct record_probe *p)
{
    char id[24];
    redisReply *reply;
    const char *at;
    double bytes = 0;

    snprintf(id, sizeof id, "%lld", p->client_id);
    reply = p->client_id > 0 ? ask_for_text(p, 4, (const char *[]){"CLIENT", "LIST", "ID", id}) : NULL;
    if (reply != NULL && (at = strstr(reply->str, " omem=")) != NULL) {
        bytes = strtod(at + strlen(" omem="), NULL);
    } else if (reply == NULL && (reply = ask_for_text(p, 2, (const char *[]){"INFO", "clients"})) != NULL) {
        p->client_id = 0;
        bytes = figure(reply, "client_recent_max_output_buffer");
    }
    freeReplyObject(reply);
    return bytes;
}

/* One large value may exceed the limit for a moment. */
static void check_backlog(struct record_probe *p)
{
    const double least = 1 << 20, most = 64 << 20, maxmemory = p->result.history.at[0].maxmemory;
    double bytes = backlog_bytes(p), limit = maxmemory > 0 ? fmin(fmax(maxmemory / 20, least), most) : most;
    char why[VALUE_MAX];

    p->result.backlog_max = fmax(p->result.backlog_max, bytes);
    p->turns_behind = bytes > limit ? p->turns_behind + 1 : 0;
    if (p->turns_behind < 2)
        return;
    snprintf(why, sizeof why,
             "the recorder could not keep up, and the server had to buffer %.1f MiB for it. Record from a "
             "machine with a free core, a faster network or a faster disk",
             bytes / (1 << 20));
    fail(p, why);
}

/* ---- lookups ---- */

void record_probe_look_up(struct record_probe *p, unsigned db, struct slice key)
{
    struct lookup *l;
    LOCKED(&p->lock);

    if (!p->setup->looks_up || p->queued == QUEUE_MAX || key.len > KEY_MAX)
        return; /* the next read of the key tries again */
    l = must_have(malloc(sizeof *l + key.len));
    *l = (struct lookup){.due_ms = clock_ticks_ms() + FILL_MS, .db = db, .len = key.len};
    memcpy(l->key, key.data, key.len);
    p->queue[(p->first + p->queued++) % QUEUE_MAX] = l;
    record_file_await(p->setup->file, db, key);
}

/* Takes the next keys that still have no size. */
static size_t take_batch(struct record_probe *p, struct lookup *batch[BATCH])
{
    int64_t now_ms = clock_ticks_ms();
    size_t n = 0;
    LOCKED(&p->lock);

    while (p->queued > 0 && n < BATCH && p->queue[p->first]->due_ms <= now_ms) {
        struct lookup *l = p->queue[p->first];

        p->first = (p->first + 1) % QUEUE_MAX;
        p->queued--;
        if (record_file_awaits(p->setup->file, l->db, (struct slice){l->key, l->len}))
            batch[n++] = l;
        else
            free(l);
    }
    return n;
}

static bool select_db(struct record_probe *p, unsigned db)
{
    char number[16], ignored[VALUE_MAX];
    redisReply *reply;

    if (db == p->db)
        return true;
    snprintf(number, sizeof number, "%u", db);
    reply = try_asking(&p->node, 2, (const char *[]){"SELECT", number}, ignored);
    p->db = reply != NULL ? db : p->db;
    freeReplyObject(reply);
    return p->db == db;
}

enum { NO_KEY = -2, NO_ANSWER = -3 };

/* Reads the reply to MEMORY USAGE or PTTL. */
static long long next_number(struct record_probe *p)
{
    void *next = NULL;
    const redisReply *reply = redisGetReply(p->node.link, &next) == REDIS_OK ? next : NULL;
    long long number = NO_ANSWER;

    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER)
        number = reply->integer;
    else if (reply != NULL && reply->type == REDIS_REPLY_NIL)
        number = NO_KEY;
    else if (reply != NULL && reply->type == REDIS_REPLY_ERROR && strstr(reply->str, "command") != NULL)
        snprintf(p->result.lookups_refused, VALUE_MAX, "%s", reply->str);
    freeReplyObject(next);
    return number;
}

uint64_t record_size_of_usage(enum record_server server, long long usage, size_t key_len)
{
    long long size =
        usage - (server == RECORD_CORRAL ? 17 : 48); /* what it adds to a small string and its key */

    return (uint64_t)fmin(fmax((double)size, (double)key_len + 1), (double)TRAFFIC_SIZE_MAX);
}

static void write_lookup(struct record_probe *p, const struct lookup *l, long long usage, long long ttl_ms)
{
    struct traffic_event event = {.op = TRAFFIC_ABSENT, .db = l->db, .key = {l->key, l->len}};

    if (usage >= 0) {
        event.op = TRAFFIC_FOUND;
        event.size = record_size_of_usage(p->setup->server, usage, l->len);
        event.ttl_ms = (uint64_t)fmin(fmax((double)ttl_ms, 0), (double)TRAFFIC_TTL_MAX_MS);
    }
    record_file_add(p->setup->file, clock_ticks_ms() - p->setup->start_ms, &event);
}

/* Only keys that exist get a PTTL, so that the server counts no misses because of the recorder. */
static void ask_about(struct record_probe *p, struct lookup *const *batch, size_t n)
{
    long long usage[BATCH];

    for (size_t i = 0; i < n; i++)
        redisAppendCommand(p->node.link, "MEMORY USAGE %b", batch[i]->key, batch[i]->len);
    for (size_t i = 0; i < n; i++)
        usage[i] = next_number(p);
    for (size_t i = 0; i < n; i++)
        if (usage[i] >= 0)
            redisAppendCommand(p->node.link, RECORD_OWN_PTTL " %b", batch[i]->key, batch[i]->len);
    for (size_t i = 0; i < n; i++) {
        long long ttl_ms = usage[i] >= 0 ? next_number(p) : NO_ANSWER;

        p->own_hits += ttl_ms > NO_KEY;
        p->own_misses += ttl_ms == NO_KEY;
        if (usage[i] >= NO_KEY)
            write_lookup(p, batch[i], usage[i], ttl_ms == NO_KEY ? 1 : ttl_ms);
    }
    p->result.lookups += n;
}

static int by_database(const void *a, const void *b)
{
    const struct lookup *x = *(struct lookup *const *)a, *y = *(struct lookup *const *)b;

    return (x->db > y->db) - (x->db < y->db);
}

static void look_up(struct record_probe *p)
{
    struct lookup *batch[BATCH];
    size_t n = take_batch(p, batch);

    qsort(batch, n, sizeof *batch, by_database);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && batch[end]->db == batch[first]->db)
            end++;
        if (p->result.lookups_refused[0] == '\0' && select_db(p, batch[first]->db))
            ask_about(p, batch + first, end - first);
    }
    while (n > 0)
        free(batch[--n]);
}

/* ---- slots and figures ---- */

static void ask_slots(struct record_probe *p)
{
    redisReply *nodes = ask_for_text(p, 2, (const char *[]){"CLUSTER", "NODES"});
    char *at = nodes != NULL ? strstr(nodes->str, "myself") : NULL;
    LOCKED(&p->lock);

    if (at != NULL && (at = strstr(strsep(&at, "\n"), "connected")) != NULL)
        memset(p->slots, 0, sizeof p->slots);
    for (const char *range; (range = strsep(&at, " ")) != NULL;) {
        unsigned first = 0, last = 0;
        int numbers = sscanf(range, "%u-%u", &first, &last);

        for (unsigned slot = first; numbers > 0 && slot <= (numbers > 1 ? last : first) && slot < SLOTS;
             slot++)
            p->slots[slot / 8] |= (uint8_t)(1 << slot % 8);
    }
    freeReplyObject(nodes);
}

bool record_probe_serves(struct record_probe *p, struct slice key)
{
    unsigned slot = slot_of_key(key);
    LOCKED(&p->lock);

    return (p->slots[slot / 8] >> slot % 8 & 1) != 0;
}

static bool ask_figures(struct record_probe *p, struct record_figures *f, char why[VALUE_MAX])
{
    if (!record_figures_ask(&p->node, p->setup->server == RECORD_MEMCACHED, f, why))
        return false;
    if (p->setup->server != RECORD_CORRAL || !p->is_no_touch) {
        f->hits -= p->own_hits;
        f->misses -= p->own_misses;
    }
    f->commands -= (double)p->result.lookups + p->own_hits + p->own_misses;
    return true;
}

bool record_probe_figures(struct record_probe *p, struct record_figures *f)
{
    char ignored[VALUE_MAX];

    return ask_figures(p, f, ignored);
}

static void note_figures(struct record_probe *p)
{
    struct record_figures f;

    if (record_probe_figures(p, &f))
        record_history_add(&p->result.history, &f);
}

bool record_probe_packs(struct record_probe *p)
{
    redisReply *reply = try_asking_for_texts(&p->node, 3, (const char *[]){"CONFIG", "GET", "pack"});
    bool is_off = reply != NULL && reply->elements == 2 && strcmp(reply->element[1]->str, "no") == 0;

    freeReplyObject(reply);
    return !is_off;
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct record_probe *p = arg;
    int64_t figures_ms = clock_ticks_ms(), slots_ms = figures_ms;

    while (!atomic_load(&p->is_over) && !atomic_load(&p->has_failed)) {
        if (clock_ticks_ms() - figures_ms >= (int64_t)FIGURES_MS << p->result.history.thinned) {
            note_figures(p);
            figures_ms = clock_ticks_ms();
        }
        if (p->setup->forwards && clock_ticks_ms() - slots_ms >= SLOTS_MS) {
            ask_slots(p);
            slots_ms = clock_ticks_ms();
        }
        if (p->setup->server != RECORD_MEMCACHED) { /* its buffer has a fixed size, and it shows sizes */
            look_up(p);
            check_backlog(p);
        }
        if (p->node.link->err != 0)
            fail(p, p->node.link->errstr);
        poll(NULL, 0, TURN_MS);
    }
    return NULL;
}

struct record_probe *record_probe_new(const struct record_setup *setup, struct node node, char why[VALUE_MAX])
{
    struct record_probe *p = must_have(calloc(1, sizeof *p));
    struct record_figures first;

    pthread_mutex_init(&p->lock, NULL);
    p->setup = setup;
    p->node = node;
    if (!try_link(&p->node)) {
        snprintf(why, VALUE_MAX, "%s", ((redisContext *)must_have(p->node.link))->errstr);
        record_probe_free(&p);
        return NULL;
    }
    if (!ask_figures(p, &first, why)) {
        record_probe_free(&p);
        return NULL;
    }
    record_history_add(&p->result.history, &first);
    if (setup->server != RECORD_MEMCACHED) { /* a lookup is no use of the key. Older servers refuse this */
        redisReply *reply = redisCommand(p->node.link, "CLIENT NO-TOUCH ON");

        p->is_no_touch = reply != NULL && reply->type == REDIS_REPLY_STATUS;
        freeReplyObject(reply);
    }
    if (setup->forwards)
        ask_slots(p);
    return p;
}

void record_probe_start(struct record_probe *p, int stream_fd, long long client_id)
{
    int error;

    p->stream_fd = stream_fd;
    p->client_id = client_id;
    if ((error = pthread_create(&p->thread, NULL, run, p)) != 0) {
        fprintf(stderr, "corral: cannot start a thread: %s\n", strerror(error));
        exit(1);
    }
}

void record_probe_stop(struct record_probe *p)
{
    atomic_store(&p->is_over, true);
    pthread_join(p->thread, NULL);
    note_figures(p);
}

const struct record_probe_result *record_probe_result(const struct record_probe *p)
{
    return &p->result;
}

struct node *record_probe_node(struct record_probe *p)
{
    return &p->node;
}

void record_probe_free(struct record_probe **probe)
{
    struct record_probe *p = *probe;

    if (p == NULL)
        return;
    for (size_t i = 0; i < p->queued; i++)
        free(p->queue[(p->first + i) % QUEUE_MAX]);
    redisFree(p->node.link);
    pthread_mutex_destroy(&p->lock);
    free(p);
    *probe = NULL;
}
