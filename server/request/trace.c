#include "server/request/trace.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/slot.h"
#include "protocol/cut.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/refuse.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/request/dispatch.h"
#include "server/request/parse.h"

enum {
    LINES_MAX = 64, /* more only arise if the request is woken very often */
    TEXT_MAX = 160,
    NODES_SHOWN = 8,
};

struct trace {
    int64_t began_ns;
    bool inside;
    unsigned len;
    struct trace_line {
        int64_t us;
        const char *what; /* the name of a stage, "waits" or "answered" */
        char text[TEXT_MAX];
    } lines[LINES_MAX];
};

/* ---- lines ---- */

static bool is_same(const struct trace_line *line, const char *what, const char *text)
{
    return strcmp(line->what, what) == 0 && strcmp(line->text, text) == 0;
}

/* Adds a line. After a wait, the request is executed again from its beginning, so it passes through some
 * stages once more. If such a stage has nothing new to say, it gets no second line. */
static void __attribute__((format(printf, 3, 4)))
add(const struct session *s, const char *what, const char *format, ...)
{
    struct trace *t = s->trace;
    struct trace_line *line = &t->lines[t->len];
    va_list args;

    if (t->len == LINES_MAX)
        line = &t->lines[LINES_MAX - 1]; /* so that the last line is always the end */
    va_start(args, format);
    (void)vsnprintf(line->text, sizeof line->text, format, args);
    va_end(args);
    line->what = what;
    line->us = (clock_ticks_ns() - t->began_ns) / 1000;
    for (const struct trace_line *l = t->lines; l < line; l++) {
        if (is_same(l, what, line->text))
            return;
    }
    t->len = (unsigned)(line - t->lines) + 1;
}

bool trace_is_inside(const struct session *s)
{
    return s->trace != NULL && s->trace->inside;
}

/* ---- nodes ---- */

struct text {
    char at[TEXT_MAX];
    size_t len;
};

static void __attribute__((format(printf, 2, 3))) say(struct text *t, const char *format, ...)
{
    size_t room = sizeof t->at - t->len;
    va_list args;
    int n;

    va_start(args, format);
    n = vsnprintf(t->at + t->len, room, format, args);
    va_end(args);
    t->len += n < 0 ? 0 : (size_t)n < room ? (size_t)n : room - 1;
}

/* Writes the address that a redis client of this node would use. */
static void write_node(struct text *t, const struct exec *x, uint16_t holder)
{
    char address[ADDRESS_TEXT_MAX];

    if (holder >= ROUTE_HERE) {
        say(t, holder == ROUTE_HERE ? "this node" : "no node at the moment");
        return;
    }
    routes_address(&x->worker->routes.routes->view->members[holder], address);
    say(t, "%s", address);
}

static uint16_t holder_of(const struct exec *x, const struct entry *e, struct key_words keys, uint32_t number)
{
    return keys_holder(x->worker, x->db, e->request.argv[keys_word(keys, number)]);
}

/* Lists the nodes that serve the keys, each once. */
static void write_holders(struct text *t, const struct exec *x, const struct entry *e, struct key_words keys)
{
    uint16_t seen[NODES_SHOWN];
    unsigned len = 0;

    for (uint32_t i = 0; i < keys_count(keys); i++) {
        uint16_t holder = holder_of(x, e, keys, i);
        unsigned at = 0;

        while (at < len && seen[at] != holder)
            at++;
        if (at < len)
            continue;
        if (len == NODES_SHOWN) {
            say(t, " ...");
            return;
        }
        say(t, len > 0 ? ", " : "");
        write_node(t, x, holder);
        seen[len++] = holder;
    }
}

/* For find_nodes: says where the keys are. */
static void write_place(struct text *t, const struct exec *x, const struct entry *e)
{
    struct key_words keys = command_keys(e->command, &e->request);
    const struct gather *g = x->session->gather;
    uint32_t count = keys_count(keys);

    if (x->gathered != NULL) {
        say(t, "the other nodes have replied");
        return;
    }
    if (count == 1)
        say(t, "slot %u is served by ", slot_of_key(e->request.argv[keys_word(keys, 0)]));
    else if (count > 1)
        say(t, "%u keys are served by ", count);
    else if (g != NULL)
        say(t, "asked %u other node%s", g->parts_len, g->parts_len == 1 ? "" : "s");
    else
        say(t, "the request has no key");
    write_holders(t, x, e, keys);
}

/* ---- stages ---- */

/* For pass_on: describes the request to another node for which the client now waits. */
static void write_call(struct text *t, const struct exec *x, const struct entry *e)
{
    const struct ask *a = queue_first(x->session)->ask;

    say(t, a->state == ASK_SENT ? "asked " : "will ask ");
    if (a->state == ASK_SENT && !a->through && a->version == x->worker->routes.routes->version)
        write_node(t, x, a->node);
    else
        write_holders(t, x, e, command_keys(e->command, &e->request));
    if (a->through)
        say(t, " by way of another node");
}

void trace_stage(struct exec *x, const struct entry *e, const char *stage, const char *passed,
                 enum trace_step step)
{
    const struct session *s = x->session;
    struct text t = {.len = 0};

    if (step == TRACE_RUNS && session_waits_no_more(s))
        say(&t, "the request does not wait any longer");
    else if (step == TRACE_RUNS)
        say(&t, "the other node has not replied, so the key counts as missing");
    else if (step == TRACE_ENDS && s->parked == PARK_NOT)
        say(&t, x->out->len > 0 && x->out->data[0] == '-' ? "refused" : "the reply is here");
    else if (step == TRACE_ENDS && s->parked == PARK_CALL && s->queue != NULL && s->gather == NULL)
        write_call(&t, x, e);
    else if (passed == NULL)
        write_place(&t, x, e);
    else
        say(&t, "%s", step == TRACE_ENDS ? "the request has to wait" : passed);
    add(s, stage, "%s", t.at);
}

void trace_handler(struct exec *x)
{
    add(x->session, "handler", "this node executes the command");
}

/* ---- the reply ---- */

static void add_wait(const struct session *s)
{
    char name[TEXT_MAX];

    snprintf(name, sizeof name, "%s", session_waits_for(s));
    for (char *at = strchr(name, '-'); at != NULL; at = strchr(at, '-'))
        *at = ' ';
    add(s, "waits", "for %s", name);
}

/* Adds the last line of the trace, which says what kind of reply the client would have got. */
static void add_reply(const struct session *s, const struct command *command, const struct out *reply)
{
    const uint8_t *end = reply->len > 0 && !reply->failed ? memchr(reply->data, '\r', reply->len) : NULL;
    const char *line = (const char *)reply->data + 1;
    bool reads = command->flags & CMD_READONLY;
    int len;

    if (end == NULL) {
        add(s, "answered", "the reply is too long");
        return;
    }
    len = (int)(end - reply->data) - 1;
    if (reply->data[0] == '_' || (strchr("$*", reply->data[0]) != NULL && line[0] == '-'))
        add(s, "answered", "no value%s", reads ? ", miss" : "");
    else if (strchr("$=", reply->data[0]) != NULL)
        add(s, "answered", "%.*s byte%s%s", len, line, len == 1 && line[0] == '1' ? "" : "s",
            reads ? ", hit" : "");
    else if (strchr("*%~", reply->data[0]) != NULL)
        add(s, "answered", "%.*s element%s", len, line, len == 1 && line[0] == '1' ? "" : "s");
    else
        add(s, "answered", "%.*s", len, line);
}

static void reply_lines(struct exec *x, const struct trace *t)
{
    reply_array(x, t->len);
    for (unsigned i = 0; i < t->len; i++) {
        const struct trace_line *l = &t->lines[i];
        char line[TEXT_MAX + 64];
        int n = snprintf(line, sizeof line, "%7lld us  %-15s  %s", (long long)l->us, l->what, l->text);

        reply_bulk(x, (struct slice){(const uint8_t *)line, (size_t)n});
    }
}

/* ---- the command ---- */

static bool has_keys(const struct command *command, const struct request *rq)
{
    return command_arity_ok(command->arity, rq->argc) && keys_count(command_keys(command, rq)) > 0;
}

/* Returns why the request cannot be traced, or NULL if it can. Only requests that read or write keys pass
 * through all stages. The others could change the session in the middle of the trace. */
static const char *refusal(const struct exec *x, const struct command *command, const struct request *rq)
{
    if (x->alone || x->scripted)
        return "CORRAL TRACE does not work in transactions and scripts";
    if (command == NULL)
        return "CORRAL TRACE does not know this command";
    if (command_is_script(command))
        return "CORRAL TRACE cannot trace scripts; trace the commands that the script calls";
    if (!(command->flags & (CMD_READONLY | CMD_WRITE)) || (command->flags & (CMD_PUBSUB | CMD_NOT_QUEUED)) ||
        (command->family != NULL && !has_keys(command, rq)))
        return "CORRAL TRACE only traces commands that read or write keys";
    return NULL;
}

static bool begin(struct session *s)
{
    if ((s->trace = malloc(sizeof *s->trace)) == NULL)
        return false;
    s->trace->began_ns = clock_ticks_ns();
    s->trace->inside = false;
    s->trace->len = 0;
    s->modes |= SESSION_TRACED;
    s->holding |= HOLDS_TRACE;
    return true;
}

void trace_end(struct session *s)
{
    free(s->trace);
    s->trace = NULL;
    s->modes &= ~(unsigned)SESSION_TRACED;
    s->holding &= ~(unsigned)HOLDS_TRACE;
}

size_t trace_holds(const struct session *s, size_t *blobs)
{
    (void)blobs;
    return sizeof *s->trace;
}

/* Finds the entry of CORRAL TRACE. The traced request needs its position in the client's input. */
static struct entry *entry_of(const struct worker *w, const struct request *rq)
{
    struct entry *e = w->batch->entries;

    while (e->request.argv != rq->argv)
        e++;
    return e;
}

/* Executes the traced request. Its reply goes to a buffer of its own. The client's output may get messages
 * meanwhile, which must not be removed. */
static void run_inside(struct exec *x, struct entry *e)
{
    struct session *s = x->session;
    struct out reply = {.limit = x->out->limit}, *out = x->out;
    enum reply_mode replies = s->replies;

    x->out = &reply;
    s->trace->inside = true;
    entry_run(x, e);
    if (s->parked == PARK_NOT && s->outcome != PARK_FRESH)
        refuse_turned_away(x, &e->request, 0, 0);
    s->trace->inside = false;
    x->out = out;
    s->replies = replies;    /* the effect of CLIENT REPLY SKIP ends only after CORRAL TRACE itself */
    session_end_producer(s); /* the beginning of a long reply is enough */
    if (s->parked != PARK_NOT)
        add_wait(s);
    else
        add_reply(s, e->command, &reply);
    out_free(&reply);
}

void trace_run(struct exec *x, struct request *rq)
{
    enum { OWN_WORDS = 2 };
    struct session *s = x->session;
    struct entry e = {.request = {.argv = rq->argv + OWN_WORDS, .argc = rq->argc - OWN_WORDS}}, *at, own;
    const char *why;

    if (s->trace == NULL && (why = refusal(x, command_find(e.request.argv[0]), &e.request)) != NULL) {
        reply_error(x, "ERR %s", why);
        return;
    }
    if (s->trace == NULL && !begin(s)) {
        x->out->failed = true;
        return;
    }
    at = entry_of(x->worker, rq);
    own = *at;
    e.begin = own.begin;
    e.end = own.end;
    e.status = PARSE_DONE;
    e.request.argv_max = e.request.argc;
    entry_find(x->worker, s, &e, NULL, false);
    x->first_key = e.key;
    *at = e; /* some stages keep notes about each entry of the batch */
    run_inside(x, at);
    *at = own;
    if (s->parked != PARK_NOT)
        return;
    reply_lines(x, s->trace);
    trace_end(s);
    session_doing(s, "corral|trace"); /* for the statistics of commands */
}
