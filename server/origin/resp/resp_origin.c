/* resp_origin.c - sends requests to RESP origins: one connection, on which requests are pipelined.
 * The connection is opened when it is first needed. The name is looked up (lookup.h), and its addresses are
 * tried in their order. All of them together may take as long as the rule's timeout. The connection accepts
 * requests when the server has accepted the password and the database. Until then, requests wait here. If the
 * server says that it is no longer a master, the connection ends after its current requests, and the next
 * connection begins with a new lookup.
 * If a request is cancelled, its struct place remains, because the reply may still arrive. If nothing has
 * arrived for as long as a request may take, the connection is dead, and is closed. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>

#include <utlist.h>

#include "server/base/clock.h"
#include "server/origin/backend.h"
#include "server/origin/lookup.h"
#include "server/origin/resp/resp_conn.h"
#include "server/origin/resp/resp_error.h"
#include "server/tls/identity.h"

enum { WORDS_MAX = 5, WHY_MAX = 256, RENEW_MS = 100 /* minimum time between two connections */ };

/* The messages before the first request. Servers older than redis 6 have no users, and the URLs of some
 * providers contain an invented one. So if the user is refused, the password is tried alone. */
enum greeting { GREET_USER, GREET_PASSWORD, GREET_DB };

struct place {
    struct origin_call *call; /* NULL: the request was cancelled */
    bool sent;                /* false: the request is in the list `waiting` */
    struct place *next, *prev;
};

struct resp {
    struct backend backend; /* must be the first member */
    const struct origin_rule *rule;
    struct loop *loop;
    struct timers *timers;
    const struct options *options;
    struct lookup *lookup; /* the running lookup, or the one to which `next` belongs */
    const struct addrinfo *next;
    int64_t connect_by_ms;      /* the deadline for trying all addresses */
    struct resp_conn *conn;     /* NULL: there is none, or the name is being looked up */
    enum greeting greeting;     /* the last message that was sent before the connection was ready */
    char refused[WHY_MAX];      /* error of the server about the password, or of our own certificates */
    bool ready;                 /* accepts requests */
    bool leaves;                /* accepts no more requests */
    int64_t ready_ms, heard_ms; /* when the connection became ready, and when the last reply arrived */
    struct timer max_wait;      /* for an address that does not answer */
    struct place *waiting;      /* the oldest first */
};

static int64_t ticks(void)
{
    return clock_steady().ms;
}

/* ---- waiting requests ---- */

static void fail(struct place *p, const char *why)
{
    struct origin_call *call = p->call;

    free(p);
    if (call != NULL)
        call_fail(call, ANSWER_FAILED, why);
}

/* Fails all requests that are in the list now. New ones may be added in the meantime, and stay. */
static void fail_all(struct place **places, const char *why)
{
    struct place *all = *places;

    *places = NULL;
    while (all != NULL) {
        struct place *p = all;

        DL_DELETE(all, p);
        fail(p, why);
    }
}

/* ---- requests ---- */

static bool ask(struct resp *r, struct place *p)
{
    const struct origin_call *call = p->call;
    const char *words[WORDS_MAX] = {NULL, (const char *)call->key.data, NULL, NULL, NULL};
    size_t lens[WORDS_MAX] = {3, call->key.len, 0, 0, 0};
    char ttl[24];
    int n = 2;

    words[0] = call->kind == CALL_GET ? "GET" : call->kind == CALL_SET ? "SET" : "DEL";
    if (call->kind == CALL_SET) {
        words[n] = call->value.len > 0 ? (const char *)call->value.data : "";
        lens[n++] = call->value.len;
    }
    if (call->kind == CALL_SET && call->ttl_ms > 0) {
        words[n] = "PX";
        lens[n++] = 2;
        words[n] = ttl;
        lens[n++] = (size_t)snprintf(ttl, sizeof ttl, "%lld", (long long)call->ttl_ms);
    }
    p->sent = true;
    return resp_conn_ask(r->conn, p, n, words, lens);
}

static void send_waiting(struct resp *r)
{
    while (r->waiting != NULL && r->ready && !r->leaves) {
        struct place *p = r->waiting;

        DL_DELETE(r->waiting, p);
        if (!ask(r, p))
            fail(p, "no memory");
    }
}

/* ---- replies ---- */

static void read_value(const redisReply *said, struct answer *answer)
{
    switch (said->type) {
    case REDIS_REPLY_STRING:
    case REDIS_REPLY_STATUS:
        answer->kind = ANSWER_VALUE;
        answer->value = (struct slice){(const uint8_t *)said->str, said->len};
        return;
    case REDIS_REPLY_NIL: answer->kind = ANSWER_ABSENT; return;
    }
    answer->kind = ANSWER_REFUSED;
    answer->why = "it answered with something that is no string";
}

static void read_error(enum call_kind kind, const char *error, struct answer *answer, char why[WHY_MAX])
{
    if (resp_error_concerns_all(error))
        answer->kind = ANSWER_FAILED;
    else if (kind == CALL_GET || resp_error_is_final(error))
        answer->kind = ANSWER_REFUSED;
    else
        answer->kind = ANSWER_NOT_NOW;
    answer->only_this = !resp_error_concerns_writes(error);
    snprintf(why, WHY_MAX, "%s: %.160s",
             resp_error_is_elsewhere(error) ? "the key is at another node of its cluster" : "it answered",
             error);
    answer->why = why;
}

static void end(struct place *p, const redisReply *said)
{
    struct origin_call *call = p->call;
    struct answer answer = {.kind = ANSWER_DONE};
    char why[WHY_MAX];

    free(p);
    if (call == NULL)
        return;
    if (said->type == REDIS_REPLY_ERROR)
        read_error(call->kind, said->str, &answer, why);
    else if (call->kind == CALL_GET)
        read_value(said, &answer);
    else
        answer.existed = said->type == REDIS_REPLY_INTEGER && said->integer > 0;
    call_end(call, &answer);
}

/* ---- connecting ---- */

static void connect_next(struct resp *r, const char *why);

/* Closes the connection. Requests that were not answered fail with `why`. */
static void drop_connection(struct resp *r, const char *why)
{
    struct resp_conn *conn = r->conn;
    struct place *unanswered = NULL;
    void *tag;

    r->conn = NULL;
    r->ready = r->leaves = false;
    timers_cancel(r->timers, &r->max_wait);
    while (conn != NULL && resp_conn_take_back(conn, &tag)) {
        struct place *p = tag;

        if (p != NULL) /* NULL: this was not a request, but a message like AUTH */
            DL_APPEND(unanswered, p);
    }
    resp_conn_free(&conn);
    fail_all(&unanswered, why);
}

static void become_ready(struct resp *r)
{
    timers_cancel(r->timers, &r->max_wait);
    lookup_free(&r->lookup);
    r->next = NULL;
    r->ready = true;
    r->ready_ms = r->heard_ms = ticks();
    send_waiting(r);
}

static void greet(struct resp *r, enum greeting greeting)
{
    const struct origin_rule *rule = r->rule;
    char db[16];
    const char *words[3] = {"AUTH", rule->password, NULL};
    size_t lens[3];
    int n = 2;

    r->greeting = greeting;
    if (greeting == GREET_USER) {
        words[1] = rule->user;
        words[n++] = rule->password;
    }
    if (greeting == GREET_DB) {
        snprintf(db, sizeof db, "%d", rule->db);
        words[0] = "SELECT";
        words[1] = db;
    }
    for (int i = 0; i < n; i++)
        lens[i] = strlen(words[i]);
    if (!resp_conn_ask(r->conn, NULL, n, words, lens))
        connect_next(r, "no memory");
}

static void choose_database(struct resp *r)
{
    if (r->rule->db != 0)
        greet(r, GREET_DB);
    else
        become_ready(r);
}

static void on_opened(void *arg)
{
    struct resp *r = arg;

    r->refused[0] = '\0';
    if (r->rule->password == NULL)
        choose_database(r);
    else
        greet(r, r->rule->user != NULL ? GREET_USER : GREET_PASSWORD);
}

static void on_greeted(struct resp *r, const redisReply *said)
{
    if (said->type != REDIS_REPLY_ERROR) {
        if (r->greeting == GREET_DB)
            become_ready(r);
        else
            choose_database(r);
        return;
    }
    if (r->greeting != GREET_PASSWORD || r->refused[0] == '\0')
        snprintf(r->refused, sizeof r->refused, "it answered: %.200s", said->str);
    if (r->greeting == GREET_USER)
        greet(r, GREET_PASSWORD);
    else
        connect_next(r, r->refused);
}

static void connect_if_wanted(struct resp *r);

static void on_replied(void *arg, void *tag, const redisReply *said)
{
    struct resp *r = arg;

    if (tag == NULL) {
        on_greeted(r, said);
        return;
    }
    r->heard_ms = ticks();
    if (said->type == REDIS_REPLY_ERROR && resp_error_wants_new_connection(said->str) &&
        r->heard_ms - r->ready_ms >= RENEW_MS)
        r->leaves = true;
    end(tag, said);
    if (r->leaves && !resp_conn_waits(r->conn)) {
        drop_connection(r, "");
        connect_if_wanted(r);
    }
}

static void on_broken(void *arg, const char *why)
{
    struct resp *r = arg;

    if (!r->ready) {
        connect_next(r, why);
        return;
    }
    drop_connection(r, why);
    connect_if_wanted(r);
}

static void on_impatient(struct timer *timer)
{
    connect_next((struct resp *)((uintptr_t)timer - offsetof(struct resp, max_wait)), "it took too long");
}

/* Reads the certificates for each connection, so that new ones are used automatically. */
static bool encrypt(struct resp *r, const char **why)
{
    struct tls_trust trust = origin_trust(r->options);
    struct tls_identity *identity = tls_trust_new(&trust, r->refused, sizeof r->refused);
    bool good = identity != NULL && resp_conn_encrypt(r->conn, identity, r->rule->host);

    *why = identity == NULL ? r->refused : "no memory";
    tls_identity_drop(&identity);
    return good;
}

/* Connects to one address. If there are more addresses to try, this one gets only its share of the remaining
 * time. */
static bool connect_to(struct resp *r, const struct sockaddr *to, socklen_t len, const char **why)
{
    static const struct resp_events events = {on_opened, on_replied, on_broken};
    int64_t now = ticks(), left = r->connect_by_ms - now, tries = 1;

    for (const struct addrinfo *at = r->next; at != NULL; at = at->ai_next)
        tries++;
    r->conn = resp_conn_new(to, len, r->options->max_item_size, r->loop, &events, r, why);
    if (r->conn != NULL && (!r->rule->encrypted || encrypt(r, why)) &&
        timers_set(r->timers, &r->max_wait, (instant){now + (left > 0 ? left / tries : 0)}))
        return true;
    resp_conn_free(&r->conn);
    return false;
}

/* Tries the next address. `why` says why the last one has failed. */
static void connect_next(struct resp *r, const char *why)
{
    char text[WHY_MAX];

    snprintf(text, sizeof text, "cannot connect: %.200s", why);
    drop_connection(r, text);
    while (r->next != NULL) {
        const struct addrinfo *at = r->next;

        r->next = at->ai_next;
        if (connect_to(r, at->ai_addr, at->ai_addrlen, &why))
            return;
        snprintf(text, sizeof text, "cannot connect: %.200s", why);
    }
    lookup_free(&r->lookup);
    fail_all(&r->waiting, text);
}

static void on_found(void *arg)
{
    struct resp *r = arg;
    const char *why = "";
    char text[WHY_MAX];

    r->next = lookup_found(r->lookup, &why);
    if (r->next == NULL) {
        snprintf(text, sizeof text, "cannot find %.100s: %.100s", r->rule->host, why);
        lookup_free(&r->lookup);
        fail_all(&r->waiting, text);
        return;
    }
    r->connect_by_ms = ticks() + r->rule->timeout_ms;
    connect_next(r, "it has no address");
}

static bool connect_to_socket(struct resp *r, const char **why)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};

    *why = "the path is too long for a socket";
    if (strlen(r->rule->path) >= sizeof to.sun_path)
        return false;
    strcpy(to.sun_path, r->rule->path);
    r->connect_by_ms = ticks() + r->rule->timeout_ms;
    return connect_to(r, (const struct sockaddr *)&to, sizeof to, why);
}

static void connect_if_wanted(struct resp *r)
{
    const char *why = "";
    char text[WHY_MAX];

    if (r->waiting == NULL || r->conn != NULL || r->lookup != NULL)
        return;
    if (r->rule->path == NULL)
        r->lookup = lookup_new(r->rule->host, r->rule->port, r->loop, on_found, r, &why);
    else
        connect_to_socket(r, &why);
    if (r->lookup != NULL || r->conn != NULL)
        return;
    snprintf(text, sizeof text, "cannot connect: %.200s", why);
    fail_all(&r->waiting, text);
}

/* ---- the backend ---- */

static void start(struct backend *backend, struct origin_call *call)
{
    struct resp *r = (struct resp *)backend;
    struct place *p = calloc(1, sizeof *p);

    if (p == NULL) {
        call_fail(call, ANSWER_FAILED, "no memory");
        return;
    }
    p->call = call;
    call->handle = p;
    DL_APPEND(r->waiting, p);
    send_waiting(r);
    connect_if_wanted(r);
}

static void cancel(struct backend *backend, struct origin_call *call)
{
    struct resp *r = (struct resp *)backend;
    struct place *p = call->handle;

    if (!p->sent) {
        DL_DELETE(r->waiting, p);
        free(p);
        return;
    }
    p->call = NULL;
    if (r->ready && ticks() - r->heard_ms >= r->rule->timeout_ms) {
        drop_connection(r, "nothing came for too long");
        connect_if_wanted(r);
    }
}

static void resp_free(struct backend *backend)
{
    struct resp *r = (struct resp *)backend;

    drop_connection(r, "the origin is not used any more");
    lookup_free(&r->lookup);
    fail_all(&r->waiting, "the origin is not used any more");
    free(r);
}

struct backend *backend_resp_new(const struct origin_rule *rule, struct loop *loop, struct timers *timers,
                                 const struct options *options)
{
    static const struct backend_type type = {.start = start, .cancel = cancel, .free = resp_free};
    struct resp *r = calloc(1, sizeof *r);

    if (r == NULL)
        return NULL;
    *r = (struct resp){
        .backend.type = &type, .rule = rule, .loop = loop, .timers = timers, .options = options};
    r->max_wait.fire = on_impatient;
    return &r->backend;
}
