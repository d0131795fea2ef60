#include "server/nodes/remote/news/rule_news.h"

#include <stdlib.h>

#include "server/core/node_question.h"
#include "server/command/operator/key_rules_sync.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"

enum {
    MAX_WAIT_MS = 2000,
    /* A change needs a moment to reach all nodes. A difference is reported when it has lasted for this time.
     */
    DIFFERENCE_MS = 1000,
};

/* What this node knows about one process to which a link has been up. */
struct peer {
    struct node_id id;
    uint64_t boots;
    UT_hash_handle hh;
    bool asking;
    uint64_t told;               /* the generation of this node's rules that it has confirmed; 0: none */
    struct rules_summary theirs; /* generation 0: not known */
};

struct rule_news {
    pthread_mutex_t lock; /* for the peers. No other lock is taken while it is held */
    struct peer *peers;
    instant differs_since[KEY_RULES]; /* only for worker 0; ms 0: all nodes agree */
};

/* A call that is under way. Its peer may be removed meanwhile. */
struct asking {
    struct server *server;
    struct node_id id;
    uint64_t boots;
    uint64_t generation;
};

struct rule_news *rule_news_new(void)
{
    struct rule_news *n = calloc(1, sizeof *n);

    if (n != NULL)
        pthread_mutex_init(&n->lock, NULL);
    return n;
}

/* ---- peers ---- */

static struct peer *find(const struct rule_news *n, const struct node_id *id)
{
    struct peer *p;

    HASH_FIND(hh, n->peers, id, sizeof *id, p);
    return p;
}

/* Returns NULL if the node is unknown, or has another process. */
static struct peer *find_process(const struct rule_news *n, const struct node_id *id, uint64_t boots)
{
    struct peer *p = find(n, id);

    return p != NULL && p->boots == boots ? p : NULL;
}

/* Removes the processes that do not live by this view, or all if it is NULL. */
static void forget_gone(struct rule_news *n, const struct view *view)
{
    struct peer *next;

    for (struct peer *p = n->peers; p != NULL; p = next) {
        uint16_t member = view != NULL ? view_find(view, &p->id) : NOBODY;

        next = p->hh.next;
        if (member != NOBODY && view_lives(view, member) && routes_boots(&view->members[member]) == p->boots)
            continue;
        HASH_DEL(n->peers, p);
        free(p);
    }
}

void rule_news_free(struct rule_news **news)
{
    struct rule_news *n = *news;

    *news = NULL;
    if (n == NULL)
        return;
    forget_gone(n, NULL);
    pthread_mutex_destroy(&n->lock);
    free(n);
}

/* Returns NULL if memory is short. */
static struct peer *add(struct rule_news *n, const struct view_member *m)
{
    struct peer *p = malloc(sizeof *p);

    if (p == NULL)
        return NULL;
    *p = (struct peer){.id = m->id, .boots = routes_boots(m)};
    HASH_ADD(hh, n->peers, id, sizeof p->id, p);
    if (p->hh.tbl != NULL)
        return p;
    free(p);
    return NULL;
}

/* Returns NULL if the link to a new process is not up yet, or if memory is short. */
static struct peer *find_or_add(struct worker *w, struct rule_news *n, uint16_t member)
{
    const struct view_member *m = &w->routes.routes->view->members[member];
    struct peer *p = find(n, &m->id);

    return p == NULL && link_is_up(links_to(w->links, member)) ? add(n, m) : p;
}

/* Messages over different links can overtake each other. */
static void note_rules(struct peer *p, const struct rules_summary *theirs)
{
    if (theirs->generation > p->theirs.generation)
        p->theirs = *theirs;
}

bool rule_news_has_compared(struct server *server, const struct view_member *m)
{
    LOCKED(&server->rule_news->lock);
    const struct peer *p = find_process(server->rule_news, &m->id, routes_boots(m));

    return p != NULL && p->told != 0;
}

enum peer_standby rule_news_standby_of(struct server *server, const struct view_member *m)
{
    LOCKED(&server->rule_news->lock);
    const struct peer *p = find_process(server->rule_news, &m->id, routes_boots(m));

    if (p == NULL || p->theirs.generation == 0)
        return PEER_STANDBY_UNKNOWN;
    return p->theirs.digests[KEY_RULE_STANDBY] != 0 ? PEER_HAS_STANDBY : PEER_LACKS_STANDBY;
}

/* ---- exchanging ---- */

enum peer_status rule_news_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct rule_news *n = w->server->rule_news;
    struct rules_summary theirs;
    struct peer *p;

    if (!key_rules_take(w->server, q->body, &theirs))
        return PEER_OVERLOADED;
    (void)key_rules_put(w->server, out);
    LOCKED(&n->lock);
    if ((p = find(n, q->from)) != NULL)
        note_rules(p, &theirs);
    return PEER_OK;
}

static void note_answer(const struct asking *a, const struct call_answer *answer)
{
    struct rule_news *n = a->server->rule_news;
    struct rules_summary theirs;
    bool has_rules = answer->end == CALL_ANSWERED && key_rules_take(a->server, answer->bytes, &theirs);
    LOCKED(&n->lock);
    struct peer *p = find_process(n, &a->id, a->boots);

    if (p == NULL)
        return;
    p->asking = false;
    if (has_rules) {
        p->told = a->generation;
        note_rules(p, &theirs);
    }
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    (void)call;
    note_answer(arg, answer);
    free(arg);
}

static void ask(struct worker *w, uint16_t member, struct peer *p, struct slice rules, uint64_t generation)
{
    struct asking *a = malloc(sizeof *a);
    struct call_options o = {.kind = PEER_RULES, .max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = a};

    if (a == NULL)
        return;
    *a = (struct asking){w->server, p->id, p->boots, generation};
    p->asking = call_message(w, member, rules, &o) != NULL;
    if (!p->asking)
        free(a);
}

static void ask_all(struct worker *w, const struct routes *r, struct slice rules, uint64_t generation)
{
    struct rule_news *n = w->server->rule_news;
    LOCKED(&n->lock);

    forget_gone(n, r->view);
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        struct peer *p = i != r->self && view_lives(r->view, i) ? find_or_add(w, n, i) : NULL;

        if (p != NULL && !p->asking && p->told != generation)
            ask(w, i, p, rules, generation);
    }
}

/* Returns how many nodes have another value for this rule. Writes the address of one of them. */
static unsigned count_differing(struct rule_news *n, const struct view *view, unsigned rule, uint64_t digest,
                                char address[ADDRESS_TEXT_MAX])
{
    unsigned nodes = 0;
    LOCKED(&n->lock);

    for (const struct peer *p = n->peers; p != NULL; p = p->hh.next) {
        if (p->theirs.generation != 0 && p->theirs.digests[rule] != digest && nodes++ == 0)
            routes_address(&view->members[view_find(view, &p->id)], address); /* see forget_gone() */
    }
    return nodes;
}

static void report_differences(struct worker *w, const struct view *view)
{
    struct rule_news *n = w->server->rule_news;
    struct rules_summary own = key_rules_summary(w->server);

    for (unsigned rule = 0; rule < KEY_RULES; rule++) {
        char address[ADDRESS_TEXT_MAX] = "";
        unsigned nodes = count_differing(n, view, rule, own.digests[rule], address);
        instant *began = &n->differs_since[rule];

        if (began->ms != 0 && (nodes == 0 || since(w->steady, *began).ms >= DIFFERENCE_MS))
            key_rules_differ(w->server, rule, nodes, address);
        if (nodes == 0 || began->ms == 0)
            *began = nodes > 0 ? w->steady : (instant){0};
    }
}

void rule_news_tick(struct worker *w)
{
    struct out rules = {0};
    const struct routes *r;
    uint64_t generation;

    if (w->links == NULL || w->server->control == NULL)
        return;
    generation = key_rules_put(w->server, &rules);
    routes_enter(w->server, &w->routes);
    if ((r = w->routes.routes) != NULL && r->self != NOBODY && !rules.failed) {
        ask_all(w, r, (struct slice){rules.data, rules.len}, generation);
        report_differences(w, r->view);
    }
    routes_leave(&w->routes);
    out_free(&rules);
}

/* ---- CONFIG SET ---- */

/* The client's worker does this at once, so that the client's next request finds the new rules at any node.
 */
void rule_news_tell(struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;
    struct call_options o = {.kind = PEER_RULES, .max_wait_ms = MAX_WAIT_MS};
    struct out rules = {0};

    if (r == NULL)
        return;
    (void)key_rules_put(x->server, &rules);
    for (uint16_t i = 0; i < r->view->member_count && !rules.failed; i++) {
        if (i != r->self && view_lives(r->view, i))
            (void)call_message(x->worker, i, (struct slice){rules.data, rules.len}, &o);
    }
    out_free(&rules);
}
