#include "server/nodes/remote/news/count_news.h"

#include <stdlib.h>

#include "server/core/node_question.h"
#include "server/nodes/locations/peer_counts.h"
#include "server/nodes/remote/link/link.h"
#include "server/push/pubsub.h"

struct sending {
    struct worker *worker;
    struct counts_call call;
    enum counts_end on_success;
};

/* Replies may wait for the version that was confirmed (net/withheld.h). */
static void wake_if_confirmed(struct server *server, uint64_t before)
{
    if (peer_counts_confirmed(server->peer_counts) == before)
        return;
    for (unsigned i = 0; i < server->workers_len; i++) {
        if (atomic_load(&server->workers[i]->inbox.holds))
            worker_wake(server->workers[i]);
    }
}

static void end_call(struct worker *w, const struct counts_call *call, enum counts_end end,
                     struct slice answer)
{
    uint64_t before = peer_counts_confirmed(w->server->peer_counts);

    peer_counts_end(w->server->peer_counts, call, end, answer);
    if (w->links == NULL) /* the workers are being freed */
        return;
    wake_if_confirmed(w->server, before);
    if (peer_counts_are_due(w->server->peer_counts))
        worker_wake(w); /* a call may end after count_news_turn() */
}

static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct sending *s = arg;

    (void)call;
    end_call(s->worker, &s->call, answer->end == CALL_ANSWERED ? s->on_success : COUNTS_FAILED,
             answer->bytes);
    free(s);
}

/* Returns false if on_done() will not be called. Only a link that is up shows whether the other node knows
 * the message. */
static bool begin_call(struct sending *s)
{
    struct worker *w = s->worker;
    struct call_options o = {.kind = PEER_COUNTS,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .overfills = true,
                             .done = on_done,
                             .arg = s};
    uint16_t member = view_find(w->routes.routes->view, &s->call.to);
    const struct link *l = view_lives(w->routes.routes->view, member) ? links_to(w->links, member) : NULL;
    struct out message = {0};
    bool is_sent;

    if (!link_is_up(l)) {
        s->on_success = COUNTS_POSTPONED;
        return l != NULL && call_connect(w, member, &o) != NULL;
    }
    is_sent = peer_counts_put(w->server->peer_counts, &s->call, &message) &&
              call_message(w, member, (struct slice){message.data, message.len}, &o) != NULL;
    out_free(&message);
    return is_sent;
}

void count_news_turn(struct worker *w)
{
    const struct routes *r = w->routes.routes;
    struct counts_call call;

    if (r == NULL)
        return;
    peer_counts_follow(w->server->peer_counts, r->view, r->self, r->version);
    while (peer_counts_next(w->server->peer_counts, w->steady, &call)) {
        struct sending *s = w->finishing ? NULL : malloc(sizeof *s);

        if (s != NULL)
            *s = (struct sending){w, call, COUNTS_ANSWERED};
        if (s == NULL || !begin_call(s)) {
            end_call(w, &call, COUNTS_FAILED, (struct slice){0});
            free(s);
        }
    }
}

/* All tools show database 0 anyway. Without it, most clusters need no messages at all. */
static void count_databases(struct server *server)
{
    bool is_used[UINT8_MAX + 1] = {0};

    store_used_dbs(server->store, is_used);
    for (int db = 1; db < server->options.databases; db++) {
        bool has_keys = is_used[server_db(server, db)];

        if (has_keys || peer_counts_version(server->peer_counts) > 0)
            peer_counts_set(server->peer_counts, COUNT_DATABASE, (struct slice){&(uint8_t){(uint8_t)db}, 1},
                            has_keys);
    }
}

void count_news_tick(struct worker *w)
{
    uint64_t before;

    if (w->links == NULL)
        return;
    before = peer_counts_confirmed(w->server->peer_counts);
    count_databases(w->server);
    peer_counts_tick(w->server->peer_counts, w->steady);
    wake_if_confirmed(w->server, before);
    count_news_turn(w);
}

enum peer_status count_news_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct server *server = w->server;
    struct counts_taken taken =
        peer_counts_take(server->peer_counts, q->from, q->body, pubsub_bytes_max(server), out);

    counter_add(&w->counters, subscriptions_uncounted, taken.dropped);
    for (int db = 0; taken.wants_sizes && db < server->options.databases; db++) {
        struct store_db_count size = store_key_count(server->store, server_db(server, db));

        if (size.items > 0)
            peer_counts_put_size(out, (uint8_t)db, size);
    }
    return taken.is_valid ? PEER_OK : PEER_OVERLOADED;
}
