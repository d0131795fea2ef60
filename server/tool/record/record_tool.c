#include "server/tool/record/record_tool.h"

#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/import/must.h"
#include "server/tool/node_list.h"
#include "server/tool/record/record_census.h"
#include "server/tool/sample/server_sample.h"

/* ---- connecting ---- */

static bool complain(const struct recorder *r, const struct record_stream *s, const char *what)
{
    fprintf(stderr, "corral: %s: %s: %s\n", r->count > 1 ? node_label(&s->node) : LOG_STRING(r->name), what,
            LOG_STRING(s->why));
    if (strstr(s->why, "watch commands not allowed") != NULL)
        fprintf(stderr,
                "corral: if this is Corral, name its redis port, which also shows memcached requests\n");
    return false;
}

static bool add_stream(struct recorder *r, struct node node)
{
    struct record_stream *s = &r->streams[r->count++];

    node.link = NULL;
    return record_stream_open(s, &r->setup, node) || complain(r, s, "cannot be recorded");
}

/* Finds out what the server is. Returns the nodes of its cluster, or none. */
static struct listed_members explore(struct recorder *r, struct node *first)
{
    struct listed_members members = {NULL, 0};
    char version[VALUE_MAX];
    redisReply *info;

    open_link(first);
    info = ask_info(first);
    if (info->type == REDIS_REPLY_STRING) {
        field(info, "corral_version", version);
        r->setup.server = version[0] != '\0' ? RECORD_CORRAL : RECORD_REDIS;
        if (info_has_cluster(info))
            members = members_ask(first, 0);
    }
    r->setup.forwards = r->setup.server == RECORD_CORRAL && members.len > 1;
    freeReplyObject(info);
    redisFree(first->link);
    return members;
}

enum { REPLICAS_MAX = 16 }; /* of each master */

/* `line` is like "ip=10.0.0.2,port=6379,state=online". */
static bool add_replica(struct recorder *r, struct node node, const char *line)
{
    struct record_stream *s = &r->streams[r->count];
    char *host = must_have(calloc(1, VALUE_MAX));
    bool ok = sscanf(line, "ip=%255[^,],port=%d", host, &node.port) == 2;

    node.host = host;
    node.path = node.label = NULL;
    node.link = NULL;
    ok = ok && record_stream_open(s, &r->setup, node);
    s->host = host;
    s->is_replica = true;
    r->count += ok;
    if (!ok) {
        fprintf(stderr, "corral: the replica %s cannot be recorded: %s\n", LOG_STRING(node_label(&node)),
                LOG_STRING(s->why));
        record_stream_free(s);
        memset(s, 0, sizeof *s);
    }
    return ok;
}

/* Applications may read at the replicas of Redis. */
static void add_replicas(struct recorder *r, struct node *master)
{
    char line[VALUE_MAX];
    redisReply *info = try_asking(master, 2, (const char *[]){"INFO", "replication"}, line);

    if (info != NULL && info->type == REDIS_REPLY_STRING) {
        r->unrecorded += strstr(info->str, "role:slave") != NULL;
        for (unsigned n = 0; nth_field(info, "slave", n, line); n++)
            r->unrecorded += n >= REPLICAS_MAX || !add_replica(r, *master, line);
    }
    freeReplyObject(info);
}

static bool connect_all(struct recorder *r, struct node first, const struct listed_members *members)
{
    bool ok = true;

    r->streams = must_have(calloc((members->len + 1) * (1 + REPLICAS_MAX), sizeof *r->streams));
    for (size_t i = 0; ok && members->len > 1 && i < members->len; i++) {
        struct node node = member_node(&members->all[i], first.password);

        node.user = first.user;
        node.tls = first.tls;
        if (strstr(members->all[i].flags, "master") != NULL && strstr(members->all[i].flags, "fail") == NULL)
            ok = add_stream(r, node);
    }
    ok = ok && (r->count > 0 || add_stream(r, first));
    for (size_t i = 0; ok && i < r->count; i++) {
        r->streams[i].common_clock = &r->clock;
        if (r->setup.server == RECORD_REDIS && !r->streams[i].is_replica)
            add_replicas(r, &r->streams[i].node);
    }
    return ok;
}

/* ---- recording ---- */

/* Ctrl-Z ends the recording, too, because the server would have to buffer everything for a stopped program.
 */
static int catch_signals(void)
{
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGTSTP);
    sigaddset(&signals, SIGTTOU); /* if this one is blocked, a job in the background can write */
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    sigdelset(&signals, SIGTTOU);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

static double seconds_so_far(const struct recorder *r)
{
    return (double)(clock_ticks_ms() - r->setup.start_ms) / 1000;
}

static void clear_progress(void)
{
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
}

/* Returns false if a stream has ended before its time. After a signal, it still reads what has arrived. */
static bool read_streams(struct recorder *r, int signals)
{
    enum { WAIT_MS = 100 };
    struct pollfd *ready = must_have(calloc(r->count + 1, sizeof *ready));
    double end = r->seconds, next_second = 1;
    struct record_stream *broken = NULL;

    for (size_t i = 0; i <= r->count; i++)
        ready[i] = (struct pollfd){i < r->count ? record_stream_fd(&r->streams[i]) : signals, POLLIN, 0};
    while (broken == NULL && seconds_so_far(r) < end) {
        poll(ready, r->count + 1, WAIT_MS);
        if (ready[r->count].revents != 0) {
            end = seconds_so_far(r) + WAIT_MS / 1000.0;
            ready[r->count].fd = -1;
        }
        for (size_t i = 0; broken == NULL && i < r->count; i++)
            if (ready[i].revents != 0 && !record_stream_read(&r->streams[i]))
                broken = &r->streams[i];
        if (seconds_so_far(r) < next_second)
            continue;
        if (record_file_flush(r->setup.file, NULL) != 0)
            break;
        record_report_progress(r, next_second++);
    }
    free(ready);
    clear_progress();
    return broken == NULL || complain(r, broken, "the recording has ended early");
}

static bool begin(struct recorder *r)
{
    struct recording_facts facts;

    r->packs = r->setup.server != RECORD_CORRAL || record_probe_packs(r->streams[0].probe);
    if ((r->setup.file = record_file_create(r->path, r->sample, r->hashes_keys, r->packs)) == NULL)
        return false;
    facts = record_report_facts(r);
    record_file_flush(r->setup.file, &facts);
    r->setup.start_ms = clock_ticks_ms();
    for (size_t i = 0; i < r->count; i++)
        if (!record_stream_begin(&r->streams[i]))
            return complain(r, &r->streams[i],
                            r->setup.server == RECORD_MEMCACHED ? "it refuses watch" : "it refuses MONITOR");
    for (size_t i = 0; i < r->count; i++)
        record_probe_start(r->streams[i].probe, record_stream_fd(&r->streams[i]), r->streams[i].client_id);
    record_report_start(r);
    return true;
}

/* The sockets are shut down first, because a probe may take seconds to stop if its node is frozen. */
static void end(struct recorder *r)
{
    for (size_t i = 0; i < r->count; i++)
        shutdown(record_stream_fd(&r->streams[i]), SHUT_RDWR);
    for (size_t i = 0; i < r->count; i++) {
        record_probe_stop(r->streams[i].probe);
        record_stream_end(&r->streams[i]);
    }
}

static bool has_requests(const struct recorder *r)
{
    struct record_counts counts = record_file_counts(r->setup.file);

    return counts.reads + counts.writes + counts.deletes > 0;
}

static bool record(struct recorder *r, int signals)
{
    bool is_whole = read_streams(r, signals);
    double seconds = seconds_so_far(r);
    struct recording_facts facts;
    int error;

    end(r);
    facts = record_report_facts(r);
    facts.seconds = seconds;
    if (is_whole && r->setup.looks_up && has_requests(r))
        record_census(r, &facts);
    if ((error = record_file_flush(r->setup.file, &facts)) != 0)
        fprintf(stderr, "corral: %s is incomplete: %s\n", LOG_STRING(r->path), strerror(error));
    else if (!has_requests(r))
        fprintf(stderr, "corral: no key%s was used in %.0f s, so there is no trace\n",
                r->sample < 1 ? " of the sample" : "", seconds);
    else
        record_report_end(r, &facts, seconds);
    return is_whole && error == 0 && has_requests(r);
}

/* The options of `corral` apply, unless the address says something else. */
static struct node with_options(struct node server, const struct node *options)
{
    if (server.password == NULL) {
        server.password = options->password;
        server.user = NULL;
    }
    server.tls = server.tls == TLS_NEVER ? TLS_AS_TOLD : server.tls;
    return server;
}

int do_record(struct node *node, const struct args *args)
{
    static struct side side; /* its texts are used until the program ends */
    struct recorder r = {.setup = {.server = RECORD_MEMCACHED, .looks_up = !args->record_no_lookups.is_set},
                         .path = args->record_out.text,
                         .seconds = (double)args->record_seconds.ms / 1000,
                         .sample = args->record_sample.number,
                         .hashes_keys = args->record_hash.is_set};
    struct listed_members members = {NULL, 0};
    bool is_memcached, ok;
    int signals;

    if (sodium_init() < 0 || !server_read_address(args->words[0], &side, &is_memcached))
        return 1;
    r.name = side.name;
    signals = catch_signals(); /* before TLS starts a thread */
    if (!is_memcached) {
        side.node = with_options(side.node, node);
        r.setup.server = RECORD_REDIS;
        members = explore(&r, &side.node);
    }
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN);
    ok = connect_all(&r, side.node, &members) && begin(&r) && record(&r, signals);
    if (r.setup.file != NULL && !has_requests(&r))
        unlink(r.path);
    record_file_close(&r.setup.file);
    for (size_t i = 0; i < r.count; i++)
        record_stream_free(&r.streams[i]);
    free(r.streams);
    free(members.all);
    return !ok;
}
