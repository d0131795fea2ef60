#include "server/net/file_limit.h"

#include <sys/resource.h>

#include "cluster/real/real_transport.h"
#include "server/base/log.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/nodes/control/routes.h"

enum {
    FILES_OF_WORKER = 3, /* epoll, eventfd and io_uring */
    OTHER_FILES = 64,    /* log, journal, backups and others */
    /* Of these, so many are for connections beyond maxclients: at a Unix socket, or for the status page. */
    EXTRA_CLIENTS = 16,
    FILES_OF_CLUSTER = 16, /* feeds, state and vote files, DNS; without the streams of gossip */
    ASSUMED_NODES = 3,
    FILE_HEADROOM_MAX = 1024,
    LAST_FILES = 24,
    STRANGERS_MIN = 2,
};

static struct {
    _Atomic int64_t limit;
    _Atomic uint32_t reserved[FILE_USES];
} files = {.limit = INT32_MAX};

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}
static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}
static int64_t number_of(rlim_t limit)
{
    return limit < INT32_MAX ? (int64_t)limit : INT32_MAX;
}

uint32_t file_limit_reserve(enum file_use use, uint32_t wanted)
{
    static const int64_t parts[FILE_USES] = {
        [FILES_OF_LISTENERS] = 1, [FILES_OF_HTTP] = 8, [FILES_OF_ORIGINS] = 4};
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        wanted = (uint32_t)smaller(wanted, number_of(limit.rlim_max) / parts[use]);
    files.reserved[use] = wanted;
    return wanted;
}

/* ---- what the node needs ---- */

/* Returns the number of files without clients, links and headroom. */
static int64_t own_files(const struct options *o, unsigned workers)
{
    int64_t sum = OTHER_FILES + FILES_OF_WORKER * (int64_t)workers;

    for (unsigned use = 0; use < FILE_USES; use++)
        sum += files.reserved[use];
    return o->cluster_enabled ? sum + FILES_OF_CLUSTER + real_options_usual().streams_max : sum;
}

static int64_t headroom(const struct options *o, int64_t limit)
{
    return o->cluster_enabled ? smaller(limit / 8, FILE_HEADROOM_MAX) : 0;
}

/* Each worker has a link to each other node. */
static int64_t links_to_others(const struct options *o, unsigned workers, size_t nodes)
{
    return o->cluster_enabled ? (int64_t)workers * (larger((int64_t)nodes, ASSUMED_NODES) - 1) : 0;
}

/* Even if the limit is too low for the node itself, operators must be able to connect. */
static int64_t left_for_clients(int64_t limit, int64_t needed)
{
    return larger(limit - needed, limit / 8);
}

/* ---- the limit ---- */

/* Only root may raise the hard limit. Returns the new soft limit. */
static int64_t raise_limit(int64_t needed, int64_t best)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return INT32_MAX;
    if (number_of(limit.rlim_cur) >= best)
        return number_of(limit.rlim_cur);
    if (number_of(limit.rlim_max) < needed)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_cur, (rlim_t)needed});
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = (rlim_t)smaller(number_of(limit.rlim_max), best);
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
    return number_of(limit.rlim_cur);
}

int file_limit_clients(const struct options *o, unsigned workers)
{
    /* Other nodes open about as many links to this one. */
    int64_t own = own_files(o, workers) + 2 * links_to_others(o, workers, ASSUMED_NODES),
            needed = o->maxclients + own + headroom(o, INT32_MAX),
            limit =
                raise_limit(needed, needed + (o->cluster_enabled ? 2 * (int64_t)o->cluster_links_max : 0));

    files.limit = limit;
    return (int)smaller(o->maxclients, left_for_clients(limit, own + headroom(o, limit)));
}

bool file_limit_is_near(int fd)
{
    int64_t left = files.limit - fd;

    return left > 0 && left <= LAST_FILES; /* prlimit may have raised the limit */
}

/* ---- while the node runs ---- */

static int64_t links_of_node(const struct worker *w)
{
    const struct routes *routes = w->routes.routes;

    return links_to_others(w->exec.options, w->server->workers_len,
                           routes != NULL ? routes->view->member_count : 0);
}

uint32_t file_limit_clients_now(const struct worker *w)
{
    const struct options *o = w->exec.options;
    int64_t limit = files.limit, outgoing = links_of_node(w), incoming = larger(w->server->links, outgoing);

    return (uint32_t)left_for_clients(limit, own_files(o, w->server->workers_len) + outgoing + incoming +
                                                 headroom(o, limit));
}

/* Each new link begins as a stranger, and replaces the oldest one. So strangers may use the files of the
 * links that have not arrived yet. */
uint32_t file_limit_strangers(const struct worker *w)
{
    const struct server *server = w->server;
    int64_t limit = files.limit, unused = limit - own_files(w->exec.options, server->workers_len) -
                                          links_of_node(w) - server->links - server->clients -
                                          headroom(w->exec.options, limit) / 2;

    return (uint32_t)larger(unused / server->workers_len, STRANGERS_MIN);
}

/* Subscribers and blocked clients are idle on purpose, so they are the last choice. */
static struct conn *longest_idle(const struct worker *w)
{
    struct conn *found = NULL;
    int64_t least = INT64_MAX;

    for (struct conn *c = w->conns; c != NULL; c = c->next) {
        int64_t rank = atomic_load_explicit(&c->session.last_active_ms, memory_order_relaxed) +
                       (conn_may_idle(c) ? w->steady.ms : 0);

        if (!conn_is_link(c) && c->session.standing != STANDING_ITSELF && rank < least) {
            found = c;
            least = rank;
        }
    }
    return found;
}

void file_limit_tick(struct worker *w)
{
    enum { AT_ONCE = 64 };
    int64_t most = file_limit_clients_now(w) + headroom(w->exec.options, files.limit) / 2 + EXTRA_CLIENTS,
            share = smaller((w->server->clients - most) / w->server->workers_len + 1, AT_ONCE);
    struct conn *c;

    for (; share > 0 && w->server->clients > most && (c = longest_idle(w)) != NULL; share--) {
        if (worker_may_log(w))
            log_event(LOG_LEVEL_WARNING, "client_closed_for_files",
                      "addr=%s: new links or origins need its file descriptor. Raise the limit of open files",
                      c->session.address);
        conn_close(c);
    }
}
