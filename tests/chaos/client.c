/* client.c - see client.h. */
#include "tests/chaos/client.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define MS INT64_C(1000000)

enum { AT_ONCE_MAX = 20, CONNECT_MS = 500, REST_MS = 50, READ_SIZE = 65536 };

const struct behaviour ordinary = {"ordinary", 0, 8, 0, {6, 3, 1}, 4, 1, 30, 60, 4, 4, false};
/* Eager clients read the same keys again and again, so that other nodes keep copies of them. Authors change
 * these keys from time to time. */
const struct behaviour eager = {"eager", 8, 2, 1, {1, 0, 0}, 1, 1, 0, 40 * 60, 1, 0, false};
const struct behaviour author = {"author", 8, 2, 0, {7, 12, 1}, 1, 1, 400, 60, 8, 4, false};
/* Busy clients send as many requests as possible. */
const struct behaviour busy = {"busy", 10, 80, 0, {6, 3, 1}, 16, AT_ONCE_MAX, 0, 8000, 4000, 50, false};
/* Readers read many keys at once. Each key changes only every few seconds, so most keys have a standby copy
 * when their node dies. */
const struct behaviour reader = {"reader",    FIRST_PAGE,  FIRST_REPEATED - FIRST_PAGE,
                                 0,           {50, 15, 1}, KEYS_AT_ONCE,
                                 AT_ONCE_MAX, 0,           8000,
                                 400,         0,           false};
/* Repeaters send pipelines that write and read the same few keys several times. */
const struct behaviour repeater = {
    "repeating", FIRST_REPEATED, KEY_COUNT - FIRST_REPEATED, 3, {8, 11, 1}, 1, AT_ONCE_MAX, 10, 1000, 50, 40,
    true};

struct client {
    struct scene *scene;
    const struct behaviour *behaviour;
    enum dialect dialect;
    unsigned number;
    uint64_t rng;
    uint64_t requests;

    int fd; /* -1: not connected */
    uint32_t watched;
    bool is_connected;
    bool has_asked; /* on this connection */
    uint32_t connection;
    unsigned node;
    int64_t max_wait;
    int64_t wake; /* when the client gives up, or sends its next request */
    unsigned favourite;
    unsigned left; /* requests left for this node */

    struct request asked[AT_ONCE_MAX];
    int64_t begins[AT_ONCE_MAX];
    unsigned asked_count;
    unsigned answered;
    unsigned large;   /* of four values in this pipeline, so many are large */
    unsigned unusual; /* of four commands, so many are unusual */
    struct text out;
    size_t sent;
    struct text in;
};

int64_t moment(void)
{
    static int64_t last;
    struct timespec t;
    int64_t now;

    clock_gettime(CLOCK_MONOTONIC, &t);
    now = t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
    return last = now > last ? now : last + 1;
}

/* splitmix64 */
static unsigned below(struct client *c, unsigned n)
{
    uint64_t z = c->rng += UINT64_C(0x9e3779b97f4a7c15);

    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return (unsigned)((z ^ z >> 31) % n);
}

static void wake_at(struct client *c, int64_t when)
{
    c->wake = when;
    if (when < c->scene->next_wake)
        c->scene->next_wake = when;
}

struct client *client_new(struct scene *scene, const struct behaviour *behaviour, uint64_t seed,
                          unsigned number)
{
    struct client *c = calloc(1, sizeof *c);

    if (c == NULL) {
        perror("chaos: clients");
        exit(2);
    }
    *c = (struct client){.scene = scene,
                         .behaviour = behaviour,
                         .dialect = behaviour->varies ? number % DIALECTS
                                    : number % 2 == 0 ? RESP
                                                      : MEMCACHED,
                         .number = number,
                         .rng = seed * 1000003 + number,
                         .fd = -1};
    wake_at(c, 0);
    return c;
}

/* ---- replies ---- */

/* Returns the operation of the nth request on its first key, without the reply. */
static struct operation operation_of(const struct client *c, unsigned nth)
{
    return (struct operation){.begin = c->begins[nth],
                              .value = c->asked[nth].value,
                              .connection = c->connection,
                              .key = c->asked[nth].keys[0],
                              .client = (uint16_t)c->number,
                              .dialect = (uint8_t)c->dialect,
                              .node = (uint8_t)c->node,
                              .kind = (uint8_t)c->asked[nth].kind,
                              .outcome = UNKNOWN};
}

/* Ends the oldest unanswered request. */
static void told(struct client *c, const struct answer *answer)
{
    const struct request *r = &c->asked[c->answered];
    struct operation o = operation_of(c, c->answered++);

    o.end = moment();
    for (unsigned i = 0; i < r->count; i++) {
        o.key = r->keys[i];
        o.value = r->kind == SET ? r->value : answer->values[i];
        o.outcome =
            (uint8_t)(r->kind == GET && answer->outcome == OK && o.value == 0 ? MISS : answer->outcome);
        c->scene->note(&o);
        judge_ended(c->scene->judge, &o);
    }
    c->requests++;
}

static void go_away(struct client *c)
{
    static const struct answer none = {.outcome = UNKNOWN};

    while (c->answered < c->asked_count)
        told(c, &none);
    close(c->fd);
    c->fd = -1;
    wake_at(c, moment() + REST_MS * MS);
}

void client_free(struct client **client)
{
    if ((*client)->fd >= 0)
        go_away(*client);
    free((*client)->out.bytes);
    free((*client)->in.bytes);
    free(*client);
    *client = NULL;
}

/* ---- requests ---- */

static unsigned choose_key(struct client *c)
{
    const struct behaviour *b = c->behaviour;

    return b->first_key + (c->favourite + below(c, b->favourites > 0 ? b->favourites : b->keys)) % b->keys;
}

static void choose(struct client *c, struct request *r)
{
    static uint64_t written;
    const unsigned *weights = c->behaviour->weights;
    unsigned chance = below(c, weights[GET] + weights[SET] + weights[DEL]);

    *r = (struct request){.kind = chance < weights[GET]                  ? GET
                                  : chance < weights[GET] + weights[SET] ? SET
                                                                         : DEL,
                          .count = 1,
                          .keys = {(uint16_t)choose_key(c)},
                          .is_unusual = below(c, 4) < c->unusual,
                          .is_first = !c->has_asked};
    c->has_asked = true;
    if (r->kind == SET) {
        r->value = 2 * ++written + (below(c, 4) < c->large); /* see key_name() */
    } else if (r->kind == DEL && is_resp(c->dialect)) {
        if (below(c, c->behaviour->removals_for_group) == 0 && !c->scene->is_quiet)
            request_widen(r, below(c, 2) ? BY_PREFIX : BY_TAG);
        else
            r->removal = below(c, 2) ? BY_KEY : BY_INVALIDATE;
    } else if (r->kind == GET && c->behaviour->reads_at_once > 1 && below(c, 2) == 0) {
        /* Some keys are neighbours, too. */
        unsigned last = c->behaviour->first_key + c->behaviour->keys;

        for (unsigned more = below(c, c->behaviour->reads_at_once);
             more > 0 && r->keys[r->count - 1] + 1u < last; more--, r->count++)
            r->keys[r->count] = (uint16_t)(r->keys[r->count - 1] + 1);
    }
    if (is_resp(c->dialect) && c->behaviour->joint > 0 && request_may_join(r) &&
        below(c, c->behaviour->joint) == 0)
        r->together = below(c, 2) ? IN_SCRIPT : IN_TRANSACTION;
}

static void watch(struct client *c, int operation, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = c};

    if (operation == EPOLL_CTL_MOD && events == c->watched)
        return;
    c->watched = events;
    if (epoll_ctl(c->scene->poll, operation, c->fd, &event) != 0) {
        perror("chaos: epoll_ctl");
        exit(2);
    }
}

static void send_more(struct client *c)
{
    ssize_t n = send(c->fd, c->out.bytes + c->sent, c->out.length - c->sent, MSG_NOSIGNAL);

    if (n < 0 && errno != EAGAIN) {
        go_away(c);
        return;
    }
    c->sent += n > 0 ? (size_t)n : 0;
    watch(c, EPOLL_CTL_MOD, c->sent < c->out.length ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static void ask(struct client *c)
{
    unsigned most = c->behaviour->at_once;

    if (c->left == 0 || c->scene->is_ending) {
        go_away(c);
        return;
    }
    /* Sometimes it sends only one request, because short operations allow fewer explanations for a wrong
     * value. */
    c->asked_count = most == 1 || below(c, 8) == 0 ? 1 : 2 + below(c, most - 1);
    c->asked_count = c->asked_count < c->left ? c->asked_count : c->left;
    c->left -= c->asked_count;
    c->answered = 0;
    c->out.length = c->sent = 0;
    if (c->behaviour->varies) {
        c->large = 2 * below(c, 3);
        c->unusual = 2 * below(c, 3);
    }
    for (unsigned i = 0; i < c->asked_count; i++) {
        struct operation o;

        c->begins[i] = moment();
        choose(c, &c->asked[i]);
        o = operation_of(c, i);
        if (o.kind == SET)
            judge_began(c->scene->judge, &o);
        request_write(&c->asked[i], c->dialect, &c->out);
    }
    wake_at(c, c->begins[0] + c->max_wait);
    send_more(c);
}

static void think(struct client *c)
{
    if (c->behaviour->think_ms > 0)
        wake_at(c, moment() + (int64_t)below(c, c->behaviour->think_ms * 1000) * (MS / 1000));
    else
        ask(c);
}

/* ---- connections ---- */

static void connect_somewhere(struct client *c)
{
    /* Impatient clients leave requests behind. A node that was frozen finds these later. */
    static const int max_wait_ms[] = {300, 1000, 5000};
    static uint32_t connections;
    struct sockaddr_in address = {.sin_family = AF_INET};
    int on = 1;

    c->node = 1 + below(c, c->scene->nodes);
    c->max_wait = max_wait_ms[below(c, 3)] * MS;
    c->favourite = below(c, c->behaviour->keys);
    c->left = 1 + below(c, 2 * c->behaviour->stay);
    c->asked_count = c->answered = 0;
    c->in.length = 0;
    c->is_connected = c->has_asked = false;
    c->connection = ++connections;
    address.sin_port =
        htons((uint16_t)(is_resp(c->dialect) ? c->scene->resp_port : c->scene->memcached_port));
    address.sin_addr.s_addr = htonl(0x0a090000 + c->node);
    if ((c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) < 0) {
        perror("chaos: socket");
        exit(2);
    }
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    watch(c, EPOLL_CTL_ADD, EPOLLOUT);
    if (connect(c->fd, (struct sockaddr *)&address, sizeof address) != 0 && errno != EINPROGRESS)
        go_away(c);
    else
        wake_at(c, moment() + CONNECT_MS * MS);
}

void client_wake(struct client *c)
{
    if (c->fd < 0 && !c->scene->is_ending)
        connect_somewhere(c);
    else if (c->fd >= 0 && c->is_connected && !client_waits(c))
        ask(c);
    else if (c->fd >= 0)
        go_away(c);
    else
        wake_at(c, INT64_MAX);
}

static void listen_to(struct client *c)
{
    size_t taken = 0;
    ssize_t n;

    text_reserve(&c->in, READ_SIZE);
    n = recv(c->fd, c->in.bytes + c->in.length, c->in.room - c->in.length, 0);
    if (n <= 0) {
        if (n == 0 || errno != EAGAIN)
            go_away(c);
        return;
    }
    c->in.length += (size_t)n;
    while (c->answered < c->asked_count) {
        struct answer answer;
        const struct request *r = &c->asked[c->answered];
        long used = answer_read(r, c->dialect, c->in.bytes + taken, c->in.length - taken, &answer);

        if (used < 0) {
            c->scene->complain("an answer to something else");
            go_away(c);
            return;
        }
        if (used == 0)
            break;
        if (answer.outcome != OK)
            c->scene->complain(answer.complaint);
        told(c, &answer);
        taken += (size_t)used;
    }
    c->in.length -= taken;
    memmove(c->in.bytes, c->in.bytes + taken, c->in.length);
    if (c->answered < c->asked_count)
        return;
    if (c->in.length > 0) {
        c->scene->complain("more answers than requests");
        go_away(c);
        return;
    }
    think(c);
}

void client_ready(struct client *c, uint32_t events)
{
    if (!c->is_connected) {
        int error = 0;
        socklen_t size = sizeof error;

        getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size);
        if (error != 0) {
            go_away(c);
            return;
        }
        c->is_connected = true;
        watch(c, EPOLL_CTL_MOD, EPOLLIN);
        think(c);
        return;
    }
    if (events & (EPOLLIN | EPOLLHUP | EPOLLERR))
        listen_to(c);
    else if (events & EPOLLOUT)
        send_more(c);
}

/* ---- for the loop of all clients ---- */

bool client_waits(const struct client *c)
{
    return c->answered < c->asked_count;
}

int64_t client_oldest(const struct client *c)
{
    return client_waits(c) ? c->begins[0] : INT64_MAX;
}

int64_t client_wakes(const struct client *c)
{
    return c->wake;
}

uint64_t client_requests(const struct client *c)
{
    return c->requests;
}

const struct behaviour *client_behaviour(const struct client *c)
{
    return c->behaviour;
}
