/* fuzz_answers.c - a node gets any answers to its calls, and any invalidations. It stays valid, and its own
 * frames stay well-formed. If the other node has only sent complete replies in RESP, the client gets only
 * complete ones, too.
 *
 * Input: see whole_node.h. If the kind of a step is that of a call, the body answers the oldest open call of
 * this kind, and the argument has the features of the answer. */
#include "protocol/cut.h"
#include "tests/fuzz/whole_node.h"

/* The other kinds of steps, besides PEER_PARKED and PEER_INVALID. The argument chooses the request. */
enum { STEP_TICK = 100, STEP_REDIS, STEP_MEMCACHE, STEP_RECONNECT };
enum { STEPS_MAX = 64, CALLS_MAX = 256 };

static const char *const redis_requests[] = {
    "GET b\r\n",
    "*2\r\n$3\r\nGET\r\n$1\r\nb\r\n*2\r\n$3\r\nGET\r\n$1\r\nc\r\n",
    "MGET a b c\r\n",
    "DEL a b\r\n",
    "MSET a 1 b 2\r\n",
    "DBSIZE\r\n",
    "KEYS *\r\n",
    "RANDOMKEY\r\n",
    "SCAN 0 COUNT 1000000\r\n",
    "PUBSUB CHANNELS\r\n",
    "PUBSUB NUMSUB x y\r\n",
    "NODES\r\n",
    "WATCH b\r\n",
    "MULTI\r\nGET b\r\nEXEC\r\n",
    "MULTI\r\nSET a 1\r\nSET b 2\r\nEXEC\r\n",
    "INVALIDATEGROUP PREFIX p\r\n",
    "FLUSHALL\r\n",
    "BLPOP b 0\r\n",
    "RENAME b a\r\n",
    "GET a\r\n",
    "HELLO 3\r\nCLIENT TRACKING ON\r\n",
    "HELLO 3\r\nCLIENT TRACKING ON BCAST PREFIX b\r\n",
    "SET a 1\r\n",
    "CONFIG SET keep a* notify-keyspace-events KEA\r\n",
    "MULTI\r\nMGET a b c\r\nDEL a b\r\nEXEC\r\n",
    "MULTI\r\nDBSIZE\r\nKEYS *\r\nEXEC\r\n",
    "SCAN 0\r\n",
    "PUBLISH x y\r\n",
};
static const char *const memcache_requests[] = {"get a b c\r\n", "get b\r\nget c\r\n", "lease-get a b\r\n",
                                                "flush_all\r\n"};

#define PICK(table, n) slice_of((table)[(n) % (sizeof(table) / sizeof *(table))])

struct other_node {
    struct channel link;
    struct peer_header calls[CALLS_MAX]; /* the open ones, from the oldest to the newest */
    unsigned calls_len;
    bool has_sent_junk; /* a reply for a client was no RESP */
};

static void receive_calls(struct node *n, struct other_node *o)
{
    struct peer_header h;
    struct slice body;

    channel_receive(&o->link, n);
    while (channel_next_frame(&o->link, &h, &body)) {
        if (h.kind == PEER_FORGET || h.kind == PEER_CONFIRM || h.kind == PEER_UNLOCK ||
            o->calls_len == CALLS_MAX)
            continue;
        for (unsigned i = 0; i < o->calls_len; i++)
            HOLDS(o->calls[i].id != h.id); /* rule 7 of link.h */
        o->calls[o->calls_len++] = h;
    }
}

/* `result` begins with its status. */
static bool is_resp(struct slice result)
{
    struct slice rest = {result.data + 1, result.len - 1}, reply;

    return result.len > 1 && result.data[0] == PEER_OK && cut_reply(&rest, &reply) && rest.len == 0;
}

static bool has_junk(const struct input_step *step)
{
    struct slice rest = {step->body.data + 1, step->body.len - 1}, result;

    if (step->kind != PEER_BUNDLE)
        return (step->kind == PEER_REQUEST || step->kind == PEER_TRANSACTION) && !is_resp(step->body);
    while (peer_next_part(&rest, &result))
        if (!is_resp(result))
            return true;
    return false;
}

static void answer(struct node *n, struct other_node *o, const struct input_step *step)
{
    struct peer_header h = {.kind = PEER_ANSWER, .knows = step->argument};
    unsigned i = 0;

    while (i < o->calls_len && o->calls[i].kind != step->kind)
        i++;
    if (i == o->calls_len || step->body.len == 0)
        return;
    h.id = o->calls[i].id;
    memmove(&o->calls[i], &o->calls[i + 1], (--o->calls_len - i) * sizeof *o->calls);
    o->has_sent_junk |= has_junk(step);
    channel_send_frame(&o->link, n, &h, step->body);
}

static void park_oldest(struct node *n, const struct other_node *o, uint8_t seconds)
{
    struct peer_header h = {.kind = PEER_PARKED, .time_ms = seconds * 1000U};

    if (o->calls_len == 0)
        return;
    h.id = o->calls[0].id;
    channel_send_frame(&o->link, n, &h, slice_of(""));
}

static void check_replies(struct node *n, struct channel *client)
{
    struct slice rest, reply;

    channel_receive(client, n);
    for (rest = channel_rest(client); rest.len > 0;)
        HOLDS(cut_reply(&rest, &reply));
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct input_step step;

    if (len == 0)
        return 0;
    struct slice input = {in + 1, len - 1};
    struct node n = node_start(in[0]);
    struct other_node o = {.link = node_link_out(&n, PEER_FEATURES)};
    struct channel redis = node_connect(&n, DIALECT_RESP), memcache = node_connect(&n, DIALECT_MEMCACHE);

    for (unsigned i = 0; i < STEPS_MAX && !o.link.is_closed && next_step(&input, &step); i++) {
        switch (step.kind) {
        case STEP_TICK: node_tick(&n); break;
        case STEP_REDIS: channel_send(&redis, PICK(redis_requests, step.argument)); break;
        case STEP_MEMCACHE: channel_send(&memcache, PICK(memcache_requests, step.argument)); break;
        case STEP_RECONNECT:
            channel_close(&redis);
            redis = node_connect(&n, DIALECT_RESP);
            break;
        case PEER_PARKED: park_oldest(&n, &o, step.argument); break;
        case PEER_INVALID:
            channel_send_frame(&o.link, &n, &(struct peer_header){.kind = PEER_INVALID}, step.body);
            break;
        default: answer(&n, &o, &step);
        }
        receive_calls(&n, &o);
    }
    if (!o.has_sent_junk)
        check_replies(&n, &redis);
    channel_close(&redis);
    channel_close(&memcache);
    node_run(&n);
    channel_close(&o.link);
    node_stop(&n);
    return 0;
}
