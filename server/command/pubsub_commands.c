/* pubsub_commands.c - SUBSCRIBE, PUBLISH, PUBSUB, MONITOR and similar commands. */
#include <stdlib.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/core/batch.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/appearance.h"
#include "server/command/handlers.h"
#include "server/command/walk.h"
#include "server/net/conn.h"
#include "server/push/event_interest.h"
#include "server/push/monitor.h"
#include "server/push/held_messages.h"
#include "server/push/peer_streams.h"
#include "server/push/pubsub.h"
#include "server/push/push.h"

/* ---- subscribing ---- */

static const char *const subscribe_words[] = {"subscribe", "psubscribe", "ssubscribe"};
static const char *const unsubscribe_words[] = {"unsubscribe", "punsubscribe", "sunsubscribe"};

/* Returns the number of subscriptions in a confirmation. Shard channels are counted separately. */
static int64_t count_of(const struct session *s, enum pubsub_kind kind)
{
    const _Atomic uint32_t *n = s->subscriptions;

    if (kind == PUBSUB_SHARD)
        return atomic_load_explicit(&n[PUBSUB_SHARD], memory_order_relaxed);
    return (int64_t)atomic_load_explicit(&n[PUBSUB_CHANNEL], memory_order_relaxed) +
           atomic_load_explicit(&n[PUBSUB_PATTERN], memory_order_relaxed);
}

/* Withholds the reply until the other nodes know the change, so that a later PUBLISH at any of them counts
 * it. */
static void await_other_nodes(struct exec *x)
{
    const struct peer_counts *peers = visible_peer_counts(x);

    if (peers != NULL && peer_counts_confirmed(peers) < peer_counts_version(peers))
        x->session->counts_version = peer_counts_version(peers);
}

/* Confirms a subscription or its end. `name` is NULL if the client had no subscription. A confirmation is a
 * push message, so the client gets it even after CLIENT REPLY OFF. */
static void confirm(struct exec *x, const char *word, enum pubsub_kind kind, const struct slice *name)
{
    struct out *replies = x->out;

    if (x->session->replies != REPLY_ON && (x->out = conn_push_buffer(conn_of(x->session))) == NULL) {
        x->out = replies;
        x->out->failed = true;
        return;
    }
    out_commit(x->out, resp_put_push(out_room(x->out, RESP_HEADER_MAX), x->session->resp, 3));
    reply_text(x, word);
    if (name != NULL)
        reply_bulk(x, *name);
    else
        reply_null(x);
    reply_integer(x, count_of(x->session, kind));
    x->out = replies;
    await_other_nodes(x);
}

/* Delivers the messages that were published before the client unsubscribed. They come before the
 * confirmation, and no message comes after it. But in EXEC, messages cannot be sent between the replies, so
 * they follow later. */
static void hear_the_rest(struct exec *x)
{
    if (!x->alone)
        push_deliver(x->worker);
}

static void subscribe(struct exec *x, const struct request *rq, enum pubsub_kind kind)
{
    struct push *push = push_of(x);

    if (x->server->peer_streams != NULL)
        peer_streams_note_subscribe(x->server);
    for (uint32_t i = 1; push != NULL && i < rq->argc; i++) {
        if (!pubsub_subscribe(x, push, kind, rq->argv[i])) {
            reply_error(x, "ERR too many subscriptions; see pubsub-max-subscriptions and pubsub-max-memory");
            continue;
        }
        if (visible_peer_counts(x) != NULL && pubsub_is_for_events(kind, rq->argv[i]))
            event_interest_wish(x, kind == PUBSUB_PATTERN, rq->argv[i]);
        confirm(x, subscribe_words[kind], kind, &rq->argv[i]);
    }
}

static void unsubscribe_from_all(struct exec *x, struct push *push, enum pubsub_kind kind)
{
    struct out name = {0};

    if (push->subscriptions[kind] == NULL) {
        confirm(x, unsubscribe_words[kind], kind, NULL);
        return;
    }
    while (pubsub_unsubscribe_any(x->server, push, kind, &name)) {
        struct slice left = name.len > 0 ? (struct slice){name.data, name.len} : slice_of("");

        hear_the_rest(x);
        confirm(x, unsubscribe_words[kind], kind, &left);
        x->out->failed |= name.failed;
        out_clear(&name, SIZE_MAX);
    }
    out_free(&name);
}

static void unsubscribe(struct exec *x, const struct request *rq, enum pubsub_kind kind)
{
    struct push *push = push_of(x);

    if (push == NULL)
        return;
    if (rq->argc == 1) {
        unsubscribe_from_all(x, push, kind);
        return;
    }
    for (uint32_t i = 1; i < rq->argc; i++) {
        pubsub_unsubscribe(x->server, push, kind, rq->argv[i]);
        hear_the_rest(x);
        confirm(x, unsubscribe_words[kind], kind, &rq->argv[i]);
    }
}

void cmd_subscribe(struct exec *x, struct request *rq)
{
    subscribe(x, rq, PUBSUB_CHANNEL);
}

void cmd_psubscribe(struct exec *x, struct request *rq)
{
    subscribe(x, rq, PUBSUB_PATTERN);
}

void cmd_ssubscribe(struct exec *x, struct request *rq)
{
    subscribe(x, rq, PUBSUB_SHARD);
}

void cmd_unsubscribe(struct exec *x, struct request *rq)
{
    unsubscribe(x, rq, PUBSUB_CHANNEL);
}

void cmd_punsubscribe(struct exec *x, struct request *rq)
{
    unsubscribe(x, rq, PUBSUB_PATTERN);
}

void cmd_sunsubscribe(struct exec *x, struct request *rq)
{
    unsubscribe(x, rq, PUBSUB_SHARD);
}

/* ---- publishing ---- */

/* If the publisher is also a subscriber, it gets the message after the reply. In EXEC or a script, it gets
 * the message after their reply, like in redis 7.2 and later. */
static void publish(struct exec *x, const struct request *rq, enum pubsub_kind kind)
{
    struct peer_counts *peers = visible_peer_counts(x);
    uint64_t elsewhere = peers != NULL ? peer_counts_receivers(peers, (enum count_kind)kind, rq->argv[1]) : 0;

    if (x->alone && held_messages_add(kind, rq->argv[1], rq->argv[2])) {
        reply_integer(x, (int64_t)(elsewhere + pubsub_receivers(x->server->pubsub, kind, rq->argv[1])));
        return;
    }
    /* Send pending invalidations first. A subscriber may react to the message by reading a key that was
     * written before, and must not use an outdated copy. */
    push_flush(x->worker);
    reply_integer(x, (int64_t)(elsewhere + pubsub_publish(x->server, kind, rq->argv[1], rq->argv[2])));
    /* A node of 0.4.0 sends its message to each node itself. */
    if (x->server->peer_streams != NULL && (x->asked == NULL || !(x->asked->header.flags & PEER_LOCAL)))
        peer_streams_add_message(x->server, kind, rq->argv[1], rq->argv[2]);
}

void cmd_publish(struct exec *x, struct request *rq)
{
    publish(x, rq, PUBSUB_CHANNEL);
}

void cmd_spublish(struct exec *x, struct request *rq)
{
    publish(x, rq, PUBSUB_SHARD);
}

/* ---- PUBSUB: counts the subscribers of all nodes, because a message reaches all of them ---- */

/* A script or transaction uses the replicated counts, because it cannot wait for other nodes. Returns NULL
 * for other requests. These ask each node. */
static struct peer_counts *replicated_counts(const struct exec *x)
{
    return x->alone ? visible_peer_counts(x) : NULL;
}

/* A walk through all names that have subscribers. */
struct names_walk {
    struct walk walk;
    struct pubsub *pubsub;
    struct pubsub_place place;
    struct slice *elsewhere; /* the names that other nodes have sent, sorted and without duplicates */
    size_t elsewhere_len;
    struct out replicated; /* the names of replicated_counts(), in the form of a reply */
    struct slice pattern;
    uint8_t bytes[]; /* the bytes of `pattern` */
};

static void list_name(void *arg, struct slice name)
{
    const struct names_walk *names = arg;

    if (names->elsewhere_len == 0 ||
        bsearch(&name, names->elsewhere, names->elsewhere_len, sizeof name, slice_compare) == NULL)
        walk_list(arg, name);
}

static bool look_on(struct walk *walk)
{
    enum { NAMES = 128 };
    struct names_walk *names = (struct names_walk *)walk;

    return !pubsub_look_on(names->pubsub, &names->place, NAMES, names->pattern, list_name, walk);
}

/* In a transaction, the answers belong to EXEC. */
static void forget_answers(struct exec *x)
{
    if (!x->alone)
        hooks.forget_answers(x);
}

static void answer_names(struct exec *x, struct walk *walk)
{
    const struct names_walk *names = (const struct names_walk *)walk;

    reply_array(x, (size_t)walk->count + names->elsewhere_len);
    walk_reply_listed(x, walk);
    for (size_t i = 0; i < names->elsewhere_len; i++)
        reply_bulk(x, names->elsewhere[i]);
    forget_answers(x);
}

static void answer_number(struct exec *x, struct walk *walk)
{
    reply_integer(x, walk->count + (int64_t)((const struct names_walk *)walk)->elsewhere_len);
    forget_answers(x);
}

static void end_names(struct walk *walk)
{
    struct names_walk *names = (struct names_walk *)walk;

    pubsub_look_end(names->pubsub, &names->place);
    free(names->elsewhere);
    out_free(&names->replicated);
}

static bool names_of_node(const struct exec *x, const struct names_walk *names, uint32_t i,
                          struct slice *answer)
{
    if (!x->alone)
        return hooks.answer_of_node(x, i, answer);
    *answer = (struct slice){names->replicated.data, names->replicated.len};
    return i == 0 && answer->len > 0;
}

/* Reads the names from the replies of other nodes. Returns false if there is no memory. */
static bool read_names(const struct exec *x, struct names_walk *names)
{
    struct slice answer, name, left;
    size_t all = 0, n, len = 0;

    for (uint32_t i = 0; names_of_node(x, names, i, &answer); i++)
        all += cut_array(&answer, &n) ? n : 0;
    if (all == 0)
        return true;
    if ((names->elsewhere = calloc(all, sizeof *names->elsewhere)) == NULL)
        return false;
    for (uint32_t i = 0; names_of_node(x, names, i, &answer); i++) {
        if (!cut_array(&answer, &n))
            continue;
        while (len < all && cut_reply(&answer, &left) && cut_bulk(left, &name))
            names->elsewhere[len++] = name;
    }
    qsort(names->elsewhere, len, sizeof name, slice_compare);
    for (size_t i = 0; i < len; i++) {
        if (i == 0 || !slice_equals(names->elsewhere[i], names->elsewhere[names->elsewhere_len - 1]))
            names->elsewhere[names->elsewhere_len++] = names->elsewhere[i];
    }
    return true;
}

static void walk_names(struct exec *x, enum pubsub_kind kind, struct slice pattern,
                       const struct walk_kind *walk_kind)
{
    struct names_walk *names = walk_new(x, sizeof *names + pattern.len, walk_kind);

    if (names == NULL)
        return;
    if (pattern.len > 0)
        memcpy(names->bytes, pattern.data, pattern.len);
    names->pattern = (struct slice){names->bytes, pattern.len};
    names->pubsub = x->server->pubsub;
    if (replicated_counts(x) != NULL)
        peer_counts_list(replicated_counts(x), (enum count_kind)kind, pattern, &names->replicated);
    names->walk.failed = names->replicated.failed || !read_names(x, names);
    pubsub_look_begin(names->pubsub, kind, &names->place);
    walk_run(x, &names->walk);
}

static void list_names(struct exec *x, const struct request *rq, enum pubsub_kind kind)
{
    static const struct walk_kind walk_kind = {.step = look_on, .answer = answer_names, .end = end_names};

    if (rq->argc > 3)
        reply_error(x, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
                    EXEC_QUOTED(rq->argv[1]));
    else
        walk_names(x, kind, rq->argc == 3 ? rq->argv[2] : slice_of("*"), &walk_kind);
}

/* Adds the counts from another node's reply. It contains the same channels in the same order. */
static void add_counts(struct slice answer, int64_t *counts, uint32_t len)
{
    struct slice name, count;
    int64_t n;
    size_t words;

    if (!cut_array(&answer, &words))
        return;
    for (uint32_t i = 0; i < len && cut_reply(&answer, &name) && cut_reply(&answer, &count); i++)
        counts[i] += cut_integer(count, &n) ? n : 0;
}

static void count_names(struct exec *x, const struct request *rq, enum pubsub_kind kind)
{
    uint32_t len = rq->argc - 2;
    int64_t *counts = calloc(len + 1, sizeof *counts);
    struct slice answer;

    if (counts == NULL) {
        x->out->failed = true;
        return;
    }
    for (uint32_t i = 0; !x->alone && hooks.answer_of_node(x, i, &answer); i++)
        add_counts(answer, counts, len);
    reply_array(x, 2 * (size_t)len);
    for (uint32_t i = 0; i < len; i++) {
        if (replicated_counts(x) != NULL)
            counts[i] =
                (int64_t)peer_counts_sum(replicated_counts(x), (enum count_kind)kind, rq->argv[i + 2]);
        reply_bulk(x, rq->argv[i + 2]);
        reply_integer(x, counts[i] + (int64_t)pubsub_subscribers(x->server->pubsub, kind, rq->argv[i + 2]));
    }
    free(counts);
}

static void pubsub_channels(struct exec *x, struct request *rq)
{
    list_names(x, rq, PUBSUB_CHANNEL);
}

static void pubsub_shardchannels(struct exec *x, struct request *rq)
{
    list_names(x, rq, PUBSUB_SHARD);
}

static void pubsub_numsub(struct exec *x, struct request *rq)
{
    count_names(x, rq, PUBSUB_CHANNEL);
}

static void pubsub_shardnumsub(struct exec *x, struct request *rq)
{
    count_names(x, rq, PUBSUB_SHARD);
}

/* A pattern counts only once, even if several nodes have subscribers for it. So if another node asks, the
 * reply contains the patterns and not their number. */
static void pubsub_numpat(struct exec *x, struct request *rq)
{
    static const struct walk_kind number = {.step = look_on, .answer = answer_number, .end = end_names};
    struct slice answer;

    if (x->asked != NULL && !x->alone)
        list_names(x, rq, PUBSUB_PATTERN);
    else if (replicated_counts(x) != NULL || hooks.answer_of_node(x, 0, &answer))
        walk_names(x, PUBSUB_PATTERN, slice_of("*"), &number);
    else
        reply_integer(x, (int64_t)pubsub_names(x->server->pubsub, PUBSUB_PATTERN));
}

static const struct subcommand pubsub_subcommands[] = {
    {"channels", "pubsub|channels", -2, pubsub_channels},
    {"numpat", "pubsub|numpat", 2, pubsub_numpat},
    {"numsub", "pubsub|numsub", -2, pubsub_numsub},
    {"shardchannels", "pubsub|shardchannels", -2, pubsub_shardchannels},
    {"shardnumsub", "pubsub|shardnumsub", -2, pubsub_shardnumsub},
    {0},
};

static const char *const pubsub_help[] = {
    "CHANNELS [<pattern>]",
    "    Lists the channels with subscribers. With a pattern, only matching ones.",
    "NUMPAT",
    "    Returns the number of patterns with subscribers.",
    "NUMSUB [<channel> ...]",
    "    Returns the number of subscribers of each channel, without those of patterns.",
    "SHARDCHANNELS [<pattern>]",
    "    Lists the shard channels with subscribers. With a pattern, only matching ones.",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Returns the number of subscribers of each shard channel.",
    NULL,
};

const struct command_family pubsub_family = {"PUBSUB", "pubsub|help", pubsub_subcommands, pubsub_help};

/* ---- MONITOR ---- */

void cmd_monitor(struct exec *x, struct request *rq)
{
    (void)rq;
    if (x->alone || (x->session->modes & SESSION_MULTI)) {
        reply_error(x, "ERR MONITOR isn't allowed for DENY BLOCKING client");
        return;
    }
    if (x->session->modes & SESSION_MONITOR)
        return; /* redis does not reply to a second MONITOR either */
    if (push_of(x) != NULL && monitor_start(x->server, x->session))
        reply_ok(x);
    else
        x->out->failed = true;
}
