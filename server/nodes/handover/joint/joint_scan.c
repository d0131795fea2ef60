#include "server/nodes/handover/joint/joint_scan.h"

#include <stdlib.h>

#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/core/state.h"
#include "server/command/scan/key_scan.h"
#include "server/command/run.h"
#include "server/net/conn.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"
#include "server/push/park.h"

enum {
    AT_ONCE = 128, /* number of keys whose type is asked for at the same time */
    AGAIN_MS = 10, /* pause after a question has failed, and between two looks for a key that is on its way */
};

/* The question whether one key exists. */
struct lookup {
    struct joint_scan *scan;
    struct slice name; /* without data: this place is free */
    struct call *call; /* NULL unless the question is under way */
    instant again;     /* do not ask before this time, because an attempt has just failed */
    char type[16];     /* the reply; empty until it has arrived */
};

/* A call of SCAN that waits for the joint node. */
struct joint_scan {
    struct session *session;
    struct key_listing list;
    uint64_t next;     /* the cursor for the reply */
    struct out away;   /* names of keys, see key_names.h */
    struct slice left; /* those that have no lookup yet */
    instant deadline;  /* moves with each reply */
    unsigned under_way;
    struct lookup lookups[AT_ONCE];
};

/* ---- the keys of one call ---- */

static bool is_listed_at_home(struct exec *x, struct slice name)
{
    struct joint_keys *j = x->server->joint_keys;

    return joint_keys_in_slot(j, slot_of_key(name)) && joint_keys_is_listed_at_home(j, x->db, name);
}

struct collecting {
    const struct scan_words *words;
    struct out *names;
};

static void collect(void *arg, uint8_t db, struct slice name)
{
    struct collecting *c = arg;

    if (key_scan_wants_name(c->words, name))
        out_commit(c->names, key_name_put(out_room(c->names, KEY_NAME_HEAD + name.len), db, name));
}

/* Lists the next keys of the store, and collects the keys of the same stretch that are away. A key that
 * leaves meanwhile is in at least one of the lists. Returns the next cursor. */
static uint64_t scan_both(struct exec *x, uint64_t cursor, struct key_listing *list, struct out *away)
{
    struct joint_keys *j = x->server->joint_keys;
    struct collecting c = {list->words, away};
    uint64_t next;

    list->leaves_out = joint_keys_sizes(j).guests > 0 ? is_listed_at_home : NULL;
    next = key_scan(x, cursor, list);
    if (joint_keys_sizes(j).away == 0)
        return next;
    return joint_keys_scan_away(j, x->db, cursor, next, KEY_SCAN_MAX, collect, &c);
}

/* A key that comes back meanwhile may be in neither list. Then the call is repeated while no key can move.
 * Returns false if the request has to wait, or was refused. */
static bool scan_safely(struct exec *x, uint64_t *cursor, struct key_listing *list, struct out *away)
{
    uint64_t returns = joint_keys_returns(x->server->joint_keys), next = scan_both(x, *cursor, list, away);

    if (returns != joint_keys_returns(x->server->joint_keys)) {
        out_clear(&list->keys, SIZE_MAX);
        out_clear(away, SIZE_MAX);
        list->listed = 0;
        if (!command_begin_alone(x))
            return false;
        next = scan_both(x, *cursor, list, away);
        command_end_alone(x);
    }
    *cursor = next;
    return true;
}

/* ---- asking for their types ---- */

static void on_type(void *arg, struct call *call, const struct call_answer *answer)
{
    struct lookup *l = arg;
    struct conn *c = conn_of(l->scan->session);
    struct slice reply = answer->bytes;

    (void)call;
    l->call = NULL;
    if (answer->end == CALL_ANSWERED && reply.len > 3 && reply.len - 3 < sizeof l->type &&
        reply.data[0] == '+')
        memcpy(l->type, reply.data + 1, reply.len - 3);
    else
        l->again = after(c->worker->steady, (span){AGAIN_MS});
    if (--l->scan->under_way == 0)
        conn_wake_later(c, PARK_WOKEN);
}

static void ask(struct exec *x, struct lookup *l, uint16_t node)
{
    struct slice words[] = {slice_of("type"), l->name};
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = PEER_RESP2,
                             .db = (uint8_t)x->session->db,
                             .flags = PEER_NO_TOUCH,
                             .hops = 1,
                             .max_wait_ms = (uint32_t)option_live(x->options, cluster_forward_timeout),
                             .done = on_type,
                             .arg = l};

    l->call = call_begin(x->worker, node, &(struct request){.argv = words, .argc = 2}, &o);
    l->scan->under_way += l->call != NULL;
}

/* Returns the type of the key, or NULL if it is not known yet. The key may have come back by now. */
static const char *type_of(struct exec *x, struct lookup *l)
{
    uint16_t node;

    if (l->type[0] != '\0')
        return l->type;
    /* With the option standby, a key stays away while this node has no lease, and nobody serves it. */
    if (l->call == NULL && routes_holder(x->worker->routes.routes, slot_of_key(l->name)) == ROUTE_NOBODY)
        return "none";
    if (l->call != NULL || is_before(x->steady, l->again))
        return NULL;
    if ((node = keys_holder(x->worker, x->db, l->name)) == ROUTE_HERE) {
        const char *type = key_scan_type(x, l->name);

        if (keys_holder(x->worker, x->db, l->name) == ROUTE_HERE)
            return type;
    } else if (node != ROUTE_NOBODY) {
        ask(x, l, node);
    }
    return NULL;
}

/* Lists the keys whose types have arrived, and asks for more. Returns true when all are known. */
static bool go_on(struct exec *x, struct joint_scan *s)
{
    bool all = true;
    const char *type;
    uint8_t db;

    for (struct lookup *l = s->lookups; l < s->lookups + AT_ONCE; l++) {
        while ((l->name.data != NULL || key_name_cut(&s->left, &db, &l->name)) &&
               (type = type_of(x, l)) != NULL) {
            key_scan_add(&s->list, l->name, type);
            *l = (struct lookup){.scan = s};
            s->deadline = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
        }
        all = all && l->name.data == NULL;
    }
    return all;
}

/* ---- the request ---- */

/* Returns true if the request needs the joint node. Otherwise it was answered, or has to begin again. */
static bool begin(struct exec *x, uint64_t cursor, const struct scan_words *words)
{
    struct key_listing list = {.words = words, .keys.limit = x->out->limit};
    struct out away = {0};
    struct joint_scan *s = NULL;

    if (scan_safely(x, &cursor, &list, &away)) {
        if (away.len == 0 && !away.failed)
            key_scan_reply(x, cursor, &list);
        else if (away.failed || (s = calloc(1, sizeof *s)) == NULL)
            x->out->failed = true;
    }
    if (s == NULL) {
        out_free(&list.keys);
        out_free(&away);
        return false;
    }
    s->session = x->session;
    s->list = list;
    s->next = cursor;
    s->away = away;
    s->left = (struct slice){away.data, away.len};
    s->deadline = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
    for (unsigned i = 0; i < AT_ONCE; i++)
        s->lookups[i].scan = s;
    x->session->scan = s;
    x->session->holding |= HOLDS_SCAN;
    return true;
}

/* A joint node that is only busy gets as much time as for any other request. */
static bool is_over(struct exec *x, const struct joint_scan *s)
{
    uint16_t node = x->worker->routes.routes->holders[0];
    bool works = node == ROUTE_HERE || (node != ROUTE_NOBODY && links_work(x->worker->links, node) &&
                                        !joint_keys_are_stuck(x->server->joint_keys, x->steady));

    return !is_before(x->steady,
                      after(s->deadline, (span){works ? option_live(x->options, cluster_busy_timeout) : 0}));
}

void joint_scan(struct exec *x, uint64_t cursor, const struct scan_words *words)
{
    struct joint_scan *s;

    if (x->session->scan == NULL && !begin(x, cursor, words))
        return;
    s = x->session->scan;
    s->list.words = words; /* the request may be at another address now */
    if (go_on(x, s))
        key_scan_reply(x, s->next, &s->list);
    else if (!is_over(x, s) &&
             exec_park_early(x, (span){0}, after(x->steady, (span){AGAIN_MS}), "another-node"))
        return;
    else
        reply_error(x, "CLUSTERDOWN a node of the cluster does not answer");
    joint_scan_end(x->session);
}

size_t joint_scan_holds(const struct session *session, size_t *blobs)
{
    const struct joint_scan *s = session->scan;

    (void)blobs;
    return sizeof *s + s->list.keys.cap + s->away.cap;
}

void joint_scan_end(struct session *session)
{
    struct joint_scan *s = session->scan;

    for (unsigned i = 0; i < AT_ONCE; i++)
        call_forget(&s->lookups[i].call);
    out_free(&s->list.keys);
    out_free(&s->away);
    free(s);
    session->scan = NULL;
    session->holding &= ~(unsigned)HOLDS_SCAN;
}
