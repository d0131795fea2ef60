#include "server/tool/follow/primaries.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "server/base/clock.h"
#include "server/base/lock.h"

enum { MAX_WAIT_MS = 5000, POLL_MS = 100, WORD_MAX = 256 };

struct host {
    struct host *next;
    const char *url;
    char name[WORD_MAX], ip[WORD_MAX], port[WORD_MAX], address[2 * WORD_MAX];
    /* The lock protects the rest. */
    uint64_t answered; /* the number of the question */
    bool silent;
    char started[POSTGRES_STARTED_MAX]; /* "": it is no primary server */
};

static struct host *hosts;
static unsigned hosts_len;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t question = PTHREAD_COND_INITIALIZER;
static uint64_t asked, forgotten; /* numbers of questions */

/* ---- the thread of a host ---- */

static _Thread_local int64_t until_ms;

static void wait_or_give_up(int fd, short events)
{
    if (clock_steady().ms > until_ms)
        shutdown(fd, SHUT_RDWR);
    poll(&(struct pollfd){.fd = fd, .events = events}, 1, POLL_MS);
}

static void ask_host(struct host *h, uint64_t number)
{
    struct postgres_error e;
    PGresult *r = NULL;
    PGconn *conn;

    until_ms = clock_steady().ms + MAX_WAIT_MS;
    if ((conn = postgres_connect_host(h->url, h->name, h->ip, h->port, &e)) != NULL) {
        r = postgres_ask(conn, "SELECT CASE WHEN NOT pg_is_in_recovery() THEN " POSTGRES_STARTED " END", 0,
                         NULL, &e);
        pq.finish(conn);
    }
    LOCKED(&lock);
    h->answered = number;
    h->silent = r == NULL;
    if (r == NULL) {
        if (e.is_down) /* after a timeout, the server may still run for others */
            h->started[0] = '\0';
        return;
    }
    if (number > forgotten)
        snprintf(h->started, sizeof h->started, "%s", pq.getvalue(r, 0, 0));
    pq.clear(r);
}

static uint64_t next_question(const struct host *h)
{
    LOCKED(&lock);

    while (h->answered == asked)
        pthread_cond_wait(&question, &lock);
    return asked;
}

static void *serve_host(void *host)
{
    postgres_wait = wait_or_give_up;
    for (;;)
        ask_host(host, next_question(host));
    return NULL;
}

/* ---- the hosts of the URL ---- */

/* Copies the first word of a list with commas. A list with one word has it for all hosts. */
static void take_word(const char **list, char word[WORD_MAX])
{
    size_t len = strcspn(*list, ",");

    snprintf(word, WORD_MAX, "%.*s", (int)len, *list);
    if ((*list)[len] == ',')
        *list += len + 1;
}

static bool is_name(const char *host)
{
    struct in6_addr ip;

    return strchr("/@", host[0]) == NULL && inet_pton(AF_INET, host, &ip) != 1 &&
           inet_pton(AF_INET6, host, &ip) != 1;
}

static void add_host(const char *url, const char **names, const char **ips, const char **ports)
{
    struct host *h = calloc(1, sizeof *h);
    pthread_t thread;

    if (h != NULL) {
        *h = (struct host){.next = hosts, .url = url};
        take_word(names, h->name);
        take_word(ips, h->ip);
        take_word(ports, h->port);
        if (h->port[0] == '\0')
            strcpy(h->port, "5432");
        snprintf(h->address, sizeof h->address, "%s:%s", h->name[0] != '\0' ? h->name : h->ip, h->port);
    }
    if (h == NULL || pthread_create(&thread, NULL, serve_host, h) != 0) {
        fprintf(stderr, "corral: out of memory\n");
        exit(1);
    }
    pthread_detach(thread);
    hosts = h;
    hosts_len++;
}

static const char *option(const PQconninfoOption *options, const char *keyword)
{
    while (options != NULL && options->keyword != NULL && strcmp(options->keyword, keyword) != 0)
        options++;
    return options != NULL && options->val != NULL ? options->val : "";
}

/* The connection also knows the hosts of PGHOST and of a service file. */
static void add_hosts(PGconn *conn, const char *url)
{
    PQconninfoOption *options = pq.conninfo(conn);
    const char *names = option(options, "host"), *ips = option(options, "hostaddr"),
               *ports = option(options, "port");
    unsigned len = 1;

    for (const char *at = ips[0] != '\0' ? ips : names; *at != '\0'; at++)
        len += *at == ',';
    if (len > 1 || (ips[0] == '\0' && is_name(names))) {
        for (unsigned i = 0; i < len; i++)
            add_host(url, &names, &ips, &ports);
    }
    pq.conninfoFree(options);
}

unsigned primaries_watch(PGconn *conn, const char *url)
{
    if (hosts == NULL)
        add_hosts(conn, url);
    LOCKED(&lock);
    forgotten = asked;
    for (struct host *h = hosts; h != NULL; h = h->next) {
        h->started[0] = '\0';
        h->silent = false;
    }
    return hosts_len;
}

/* ---- questions and answers ---- */

void primaries_ask(void)
{
    LOCKED(&lock);

    asked++;
    pthread_cond_broadcast(&question);
}

bool primaries_have_answered(void)
{
    const struct host *h = hosts;
    LOCKED(&lock);

    while (h != NULL && h->answered == asked)
        h = h->next;
    return h == NULL;
}

const char *primaries_other(const char *started)
{
    const struct host *h = hosts;
    LOCKED(&lock);

    while (h != NULL && (h->started[0] == '\0' || strcmp(h->started, started) == 0))
        h = h->next;
    return h != NULL ? h->address : NULL;
}

const char *primaries_silent(void)
{
    const struct host *h = hosts;
    LOCKED(&lock);

    while (h != NULL && !h->silent)
        h = h->next;
    return h != NULL ? h->address : NULL;
}
