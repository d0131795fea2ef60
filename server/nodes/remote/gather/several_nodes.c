#include "server/nodes/remote/gather/several_nodes.h"

#include "protocol/cut.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/admission/admission.h"
#include "server/command/refuse.h"
#include "server/herd/protect.h"
#include "server/push/park.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/copies/near.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/ask/remote_misses.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/store/eviction/moved.h"

bool several_nodes_knows(const struct command *command)
{
    return command->asks >= ASK_HOLDERS_LIST && command->asks <= ASK_HOLDERS_OK;
}

bool several_nodes_insists(const struct exec *x, const struct entry *e)
{
    for (uint32_t i = 1; (e->command->flags & CMD_ASKS_LATE) && protect_on(x) && i < e->request.argc; i++) {
        if (protect_has_rule(x, e->request.argv[i]))
            return true;
    }
    return false;
}

/* ---- asking ---- */

bool several_nodes_divide(const struct command *command, const struct request *rq)
{
    return several_nodes_knows(command) && !keys_lack_words(command, rq);
}

void several_nodes_write(const struct gather *g, const struct command *command, const struct request *rq,
                         uint32_t first, uint16_t from, struct request *part)
{
    struct key_words keys = command_keys(command, rq);
    bool divided = several_nodes_divide(command, rq);
    uint32_t places = divided ? keys_count(keys) : 0;

    part->argc = 0;
    part->data = rq->data;
    for (uint32_t i = 0; !divided && i < rq->argc && g->from[first] == from; i++)
        part->argv[part->argc++] = rq->argv[i];
    for (uint32_t k = 0; k < places; k++) {
        if (g->from[first + k] != from)
            continue;
        for (uint32_t i = part->argc; i < keys.first; i++)
            part->argv[part->argc++] = rq->argv[i];
        for (uint32_t i = 0; i < keys.step; i++)
            part->argv[part->argc++] = rq->argv[keys_word(keys, k) + i];
    }
}

static bool is_hasty(const struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    uint32_t flags = command_flags(command, rq);

    /* EXISTS and TOUCH reply with an error if a key has no reply */
    if (command->asks != ASK_HOLDERS_LIST && command->asks != ASK_HOLDERS_HITS)
        return false;
    for (uint32_t k = 0; k < keys_count(keys); k++) {
        if (outage_max_wait(x, flags, rq->argv[keys_word(keys, k)]) == MAX_WAIT_FULL)
            return false;
    }
    return true;
}

/* Returns true if the key becomes a miss, because its node is unavailable. The other keys are still asked
 * for, also if they were in the same part. */
static bool is_given_up(const struct exec *x, const struct gather *g, uint16_t from, struct slice key,
                        uint16_t holder)
{
    enum outage outage;

    if (!g->is_hasty || holder == ROUTE_HERE ||
        (outage = outage_of(x, holder, from < g->parts_len ? g->parts[from] : NULL, key)) == OUTAGE_NONE)
        return false;
    if (is_before(x->steady, outage_end(x, outage, outage_max_wait(x, g->writes ? CMD_WRITE : 0, key),
                                        g->outage_deadline)))
        return false;
    return g->failures > 0 || !outage_allows_attempt(x, outage, holder);
}

/* Returns true if another node asks for keys that this one cannot get back from the joint node. */
static bool is_cut_off(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_place place = {0};

    if (x->asked == NULL || !hooks.joint_is_out_of_reach(x->worker))
        return false;
    keys_place(x, command, rq, &place);
    return place.joint_keys;
}

/* Returns true if near copies have answered the part with these words. */
static bool answer_from_copies(struct exec *x, struct ask *p, const struct command *command,
                               const struct request *words)
{
    uint16_t holder = view_find(x->worker->routes.routes->view, &p->to);
    struct slice reply = near_find_part(x, command, words, holder, &p->tickets);

    if (reply.data == NULL || !ask_answer(p, reply))
        return false;
    gather_of(x)->bytes += reply.len;
    return true;
}

static void keep_copies(struct exec *x, struct gather *g, const struct command *command,
                        const struct request *rq)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];

        if (p->tickets == 0 || p->state != ASK_ANSWERED)
            continue;
        several_nodes_write(g, command, rq, 0, (uint16_t)i, &g->words);
        near_part_answered(x, command, &g->words, p->tickets, p->reply);
    }
}

/* Returns true if the request cannot begin again: it may have changed keys, or later ones of its pipeline may
 * have. The part of this node does not count, because it runs last and has changed nothing so far. */
static bool has_begun(const struct session *s)
{
    const struct gather *g = s->gather;

    for (uint32_t i = 0; g != NULL && (g->writes || s->queue != NULL) && i < g->parts_len; i++) {
        if (g->parts[i]->state != ASK_OPEN || g->parts[i]->lost)
            return true;
    }
    return false;
}

/* Returns true if the request has to try to get locks before it goes to more than one node. */
static bool lacks_locks(const struct exec *x)
{
    return x->session->dialect == DIALECT_RESP && x->session->locking == NULL && !exec_has_locks(x) &&
           !(x->server->modes & SERVER_BEHIND) && !has_begun(x->session) &&
           (gather_of(x) == NULL || gather_of(x)->quiet == NULL);
}

static bool has_several_holders(const struct gather *g)
{
    uint32_t k = g->at;

    while (k < g->keys && g->from[k] == g->from[g->at])
        k++;
    return k < g->keys;
}

/* Finds the holder of each key, and sends the parts that were not sent yet. Returns true if some keys have
 * no holder or could not be sent. */
static bool ask(struct exec *x, struct gather *g, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    uint32_t round = g->parts_len;
    bool open = false, is_giving_up = false;

    x->session->forwarded_lease |= command->leases;
    for (uint32_t k = 0; k < g->keys; k++) {
        struct slice key = rq->argv[keys_word(keys, k)];
        uint16_t holder;

        if (gather_is_settled(g, g->from[k]))
            continue;
        if (round > 0)
            hooks.joint_recheck(x, key);
        holder = x->server->modes & SERVER_BEHIND ? ROUTE_NOBODY : keys_holder(x->worker, x->db, key);
        if (is_given_up(x, g, g->from[k], key, holder)) {
            is_giving_up = true;
            if (g->from[k] == FROM_HERE) /* the key has left this node meanwhile */
                g->from[k] = FROM_OPEN;
            continue;
        }
        if (!gather_admits(x, g, g->from[k], holder)) {
            g->from[k] = FROM_NOBODY;
            continue;
        }
        g->from[k] = gather_from(x, g, round, holder);
        if (protect_on(x) && !g->insists)
            g->insists = (g->tally = herd_tally(x->server, exec_meant_db(x, x->db), key)) != NULL;
        g->may_block_itself |= g->insists && remote_misses_may_block_itself(x, key);
        open |= g->from[k] == FROM_OPEN;
    }
    if (is_giving_up && g->quiet != NULL)
        quiet_read_spoil(g->quiet);
    if (has_several_holders(g) && lacks_locks(x) && !is_giving_up) { /* another worker has just moved a key */
        gather_restart(x, g);
        return true;
    }
    for (uint32_t i = round; i < g->parts_len; i++) {
        several_nodes_write(g, command, rq, 0, (uint16_t)i, &g->words);
        if (round > 0 || !answer_from_copies(x, g->parts[i], command, &g->words))
            gather_ask(x, g->parts[i], &g->words, 0);
        open |= g->parts[i]->state == ASK_OPEN;
    }
    return open;
}

/* ---- merging the replies ---- */

/* An error confirms a share, too, if this was repeated while its node still had the locks. The node then
 * refuses it because it has got the first one. */
void several_nodes_decide_own_share(struct exec *x, struct gather *g)
{
    bool is_confirmed = false;

    for (uint32_t i = 0; i < g->parts_len; i++)
        is_confirmed |= g->parts[i]->state == ASK_ANSWERED &&
                        (!ask_has_failed_there(g->parts[i]) || (g->repeats_lost && locking_surely_lasts(x)));
    if (locking_runs_here(x->session, is_confirmed))
        return;
    for (uint32_t k = 0; k < g->keys; k++)
        g->from[k] = g->from[k] == FROM_HERE ? FROM_NOBODY : g->from[k];
}

bool several_nodes_begin(struct gather *g, uint32_t places, bool lists)
{
    bool lost = false;
    size_t count;

    for (uint32_t k = 0; k < places; k++) {
        uint16_t from = g->from[k];

        if (from == FROM_HERE || (from < g->parts_len && g->parts[from]->state == ASK_ANSWERED))
            continue;
        g->from[k] = FROM_NOBODY;
        lost = true;
    }
    g->at = 0;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        g->parts[i]->left = g->parts[i]->reply;
        if (lists)
            (void)cut_array(&g->parts[i]->left, &count);
    }
    return lost;
}

/* Returns true if keys without a reply may be reported as missing. The client will then load them. For
 * herd-protect, this counts as one load, so its limit must allow it. The value may be older than a change
 * that this node does not know about, so the client's next store is treated as late. */
static bool may_be_missing(struct exec *x, struct key_words keys, const struct request *rq,
                           const struct gather *g)
{
    bool has_place = false, may = true;

    for (uint32_t k = 0; g->plain && may && k < g->keys; k++) {
        if (g->from[k] == FROM_NOBODY)
            may = protect_untold(x, rq->argv[keys_word(keys, k)], true, &has_place);
    }
    return may;
}

bool several_nodes_lack_origin_key(struct exec *x, const struct gather *g, struct key_words keys,
                                   const struct request *rq)
{
    for (uint32_t k = g->at; (x->server->modes & SERVER_ORIGINS) && k < g->keys; k++) {
        if (g->from[k] == FROM_NOBODY && hooks.has_origin(x, x->db, rq->argv[keys_word(keys, k - g->at)]))
            return true;
    }
    return false;
}

bool several_nodes_lack_unevictable(const struct exec *x, const struct gather *g, struct key_words keys,
                                    const struct request *rq)
{
    for (uint32_t k = g->at; k < g->keys; k++) {
        if (g->from[k] == FROM_NOBODY &&
            store_may_be_unevictable(x->store, x->db, rq->argv[keys_word(keys, k - g->at)]))
            return true;
    }
    return false;
}

size_t several_nodes_replied(const struct exec *x)
{
    const struct gather *g = x->gathered;
    size_t n = 0;

    for (uint32_t k = g->at; k < g->keys; k++)
        n += g->from[k] != FROM_HERE;
    return n;
}

static void put_value(struct exec *x, struct ask *p, struct slice key)
{
    struct slice reply;

    if (p == NULL || !cut_reply(&p->left, &reply)) {
        reply_null(x);
        return;
    }
    ask_put(p, reply, x->out);
    if (x->gathered->plain && cut_is_miss(reply, false))
        remote_misses_add(x, key, p);
}

/* memcached omits keys that are missing. */
static void put_hit(struct exec *x, struct ask *p, struct slice wanted)
{
    struct slice left, key, hit;

    if (p == NULL)
        return;
    left = p->left;
    if (!cut_value(&left, &key, &hit) || !slice_equals(key, wanted)) {
        if (x->gathered->plain)
            remote_misses_add(x, wanted, p);
        return;
    }
    ask_put(p, hit, x->out);
    p->left = left;
}

/* Appends the replies of other nodes, up to the next key of this node, or to the end. */
static void put_elsewhere(struct exec *x)
{
    struct gather *g = x->gathered;

    for (; g->at < g->keys && g->from[g->at] != FROM_HERE; g->at++) {
        struct ask *p = g->from[g->at] < g->parts_len ? g->parts[g->from[g->at]] : NULL;
        struct slice key = {0}; /* a transaction does not remember misses */

        if (g->whole != NULL)
            key = g->whole->argv[g->first_key + g->at * g->step];
        if (p == NULL && g->plain && key.data != NULL)
            hints_note_outage_miss(x, key);
        if (x->session->dialect == DIALECT_MEMCACHE)
            put_hit(x, p, key);
        else
            put_value(x, p, key);
    }
}

void several_nodes_put_before(struct exec *x)
{
    put_elsewhere(x);
    x->gathered->at++;
}

void several_nodes_put_rest(struct exec *x)
{
    put_elsewhere(x);
    CHECK(x->gathered->at >= x->gathered->keys);
}

void several_nodes_rewind(struct exec *x)
{
    (void)several_nodes_begin(x->gathered, x->gathered->keys, true);
}

/* ---- replies that are a number or OK ---- */

bool several_nodes_next(struct ask *p, struct slice *reply)
{
    if (cut_is_error(p->reply)) {
        *reply = p->reply;
        return true;
    }
    return cut_reply(&p->left, reply);
}

bool several_nodes_has(const struct gather *g, uint16_t from)
{
    uint32_t k = g->at;

    while (k < g->keys && g->from[k] != from)
        k++;
    return k < g->keys;
}

static void hint_part(struct exec *x, struct gather *g, const struct command *command,
                      const struct request *rq, uint32_t first, uint16_t from)
{
    several_nodes_write(g, command, rq, first, from, &g->words);
    if (g->words.argc > 0)
        (void)hints_note(x, command, &g->words);
}

void several_nodes_hint(struct exec *x, struct gather *g, const struct command *command,
                        const struct request *rq, uint32_t first)
{
    if (!request_deletes(command, rq) && command->asks != ASK_HOLDERS_OK)
        return;
    hint_part(x, g, command, rq, first, FROM_NOBODY);
    for (uint16_t i = 0; i < g->parts_len; i++) {
        if (ask_has_failed_there(g->parts[i]))
            hint_part(x, g, command, rq, first, i);
    }
}

void several_nodes_lost(struct exec *x)
{
    const struct gather *g = gather_of(x);

    counter_add(x->counters, gather_lost, 1);
    if (!locking_note_failure(x->session) && !g->is_split && g->parts_len == 0 &&
        !several_nodes_has(g, FROM_HERE)) {
        reply_error(x, "CLUSTERDOWN %s", refuse_undone(x, "no node serves these keys: nothing was done"));
        return;
    }
    if (!g->is_split) {
        reply_error(x, "CLUSTERDOWN a node that holds some of the keys does not answer, so the outcome is "
                       "unknown");
        return;
    }
    reply_error(x,
                "CLUSTERDOWN a node that holds keys of the transaction has not answered: whether it has done "
                "what it was asked to is unknown");
    x->errors = 0; /* this is not an error of EXEC itself */
}

void several_nodes_merge(struct exec *x, struct gather *g, enum command_asks asks)
{
    struct slice here = {x->out->data + g->mark, x->out->len - g->mark}, one, error = {0};
    bool lost = several_nodes_has(g, FROM_NOBODY);
    int64_t sum = 0, more = 0;

    if (x->out->failed)
        return;
    if (here.len > 0 && cut_is_error(here))
        error = here;
    else if (here.len > 0 && asks == ASK_HOLDERS_SUM)
        (void)cut_integer(here, &sum);
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (!several_nodes_has(g, (uint16_t)i) || !several_nodes_next(g->parts[i], &one))
            continue;
        if (slice_begins_with(one, slice_of("-CLUSTERDOWN")) && has_several_holders(g))
            lost = true; /* its error may say that nothing was done */
        else if (cut_is_error(one) && error.len == 0)
            error = one;
        else if (cut_integer(one, &more))
            sum += more;
    }
    if (error.len > 0 && error.data == here.data)
        return;
    out_rollback(x->out, g->mark);
    if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else if (lost)
        several_nodes_lost(x);
    else if (asks == ASK_HOLDERS_SUM)
        reply_integer(x, sum);
    else
        reply_ok(x);
}

/* ---- the whole request ---- */

void several_nodes_end(struct exec *x, const struct command *command)
{
    struct gather *g = x->gathered;

    x->gathered = NULL;
    if (x->session->parked != PARK_NOT)
        return;
    if (command->asks == ASK_HOLDERS_SUM || command->asks == ASK_HOLDERS_OK)
        several_nodes_merge(x, g, command->asks);
    if (command->asks == ASK_HOLDERS_OK)
        remote_misses_forget(x, g->whole, g->first_key, g->step);
    gather_end(x->session);
}

/* Answers a request that has no keys on this node. */
static void answer_without(struct exec *x, const struct command *command)
{
    if (command->asks == ASK_HOLDERS_LIST)
        reply_array(x, x->gathered->keys);
    if (command->asks == ASK_HOLDERS_LIST || command->asks == ASK_HOLDERS_HITS)
        several_nodes_put_rest(x);
    if (command->asks == ASK_HOLDERS_HITS)
        reply_raw(x, MEMCACHE_END, 5);
    several_nodes_end(x, command);
}

/* Answers a read if another node has refused it, or if some keys have no reply and must not be reported as
 * missing. Only the node of the client may report them as missing, because it must treat the client's next
 * store as late. Returns false if the read goes on. */
static bool is_refused(struct exec *x, const struct gather *g, struct key_words keys,
                       const struct request *rq)
{
    struct slice error = gather_error(g);

    counter_add(x->counters, gather_lost, error.len == 0 && g->lost);
    if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else if (g->lost && gather_is_busy(g))
        refuse_request(x, rq, "CLUSTERDOWN",
                       "a node that has some of the keys has been busy for longer than cluster-busy-timeout");
    else if (g->lost && (g->abandoned || server_stops(x->server) ||
                         (x->asked == NULL && several_nodes_lack_origin_key(x, g, keys, rq))))
        refuse_request(x, rq, "CLUSTERDOWN", "not all nodes that have the keys could answer in time");
    else if (g->lost && x->asked != NULL)
        x->asked->status = g->is_cut_off ? PEER_NOT_MINE : PEER_LOST;
    else if (g->lost && several_nodes_lack_unevictable(x, g, keys, rq))
        refuse_kept_read(x, rq);
    else if (g->lost && !may_be_missing(x, keys, rq, g))
        refuse_request(x, rq, "TRYAGAIN", PROTECT_TURNED_AWAY);
    else
        return false;
    return true;
}

/* A repeated MSET could replace a newer value of another client. A repeated DEL only causes a miss, unless
 * the item is unevictable: a frozen node may pass on the first attempt long after the reply. */
static bool must_not_repeat(const struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    bool does_harm = command->asks == ASK_HOLDERS_OK, deletes = command->asks == ASK_HOLDERS_SUM;

    if (forward_repeats(x, command_flags(command, rq)))
        return false;
    for (uint32_t k = 0; deletes && !does_harm && k < keys_count(keys); k++)
        does_harm = store_is_unevictable(x->store, x->db, rq->argv[keys_word(keys, k)], false);
    return does_harm;
}

struct gather *several_nodes_new(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    struct gather *g = gather_new(x, keys_count(keys), rq->argc);

    if (g == NULL)
        return NULL;
    g->plain = command->flags & CMD_ASKS_LATE;
    g->stores = command->asks == ASK_HOLDERS_OK;
    g->first_key = keys.first;
    g->step = keys.step;
    g->is_hasty = is_hasty(x, command, rq);
    g->writes = command_flags(command, rq) & CMD_WRITE;
    g->once = must_not_repeat(x, command, rq);
    counter_add(x->counters, gather_requests, 1);
    return g;
}

/* ---- locks ---- */

/* A loan keeps a key from changing, like a lock. So if near copies have all keys of other nodes, only those
 * of this node are locked. Returns false if that is not so. */
static bool is_answered_by_copies(struct exec *x, const struct entry *e)
{
    const struct request *rq = &e->request;
    uint64_t tickets = near_tickets(x, e->command, rq);
    bool has_all = true;
    struct gather *g;

    if (tickets == 0 || !locking_try_here(x, e))
        return false;
    g = several_nodes_new(x, e->command, rq);
    for (uint32_t k = 0; g != NULL && k < g->keys; k++) {
        g->from[k] = gather_from(x, g, 0, keys_holder(x->worker, x->db, rq->argv[k + 1]));
        has_all &= g->from[k] != FROM_OPEN;
    }
    for (uint32_t i = 0; g != NULL && has_all && i < g->parts_len; i++) {
        several_nodes_write(g, e->command, rq, 0, (uint16_t)i, &g->words);
        has_all = answer_from_copies(x, g->parts[i], e->command, &g->words);
    }
    if (g != NULL && has_all && near_tickets(x, e->command, rq) == tickets)
        return true;
    gather_end(x->session);
    locking_end(x->worker, x->session);
    return false;
}

/* Returns true if the request is a read that begins without locks. */
static bool reads_quietly(struct exec *x, const struct entry *e)
{
    struct quiet_read *quiet;
    struct gather *g;

    if (!(e->command->flags & CMD_READONLY) || exec_outcome(x) != PARK_FRESH || several_nodes_insists(x, e) ||
        (quiet = quiet_read_begin(x)) == NULL)
        return false;
    if ((g = several_nodes_new(x, e->command, &e->request)) == NULL)
        quiet_read_end(&quiet);
    else
        g->quiet = quiet;
    return g != NULL;
}

static void ask_for_ages(struct exec *x, const struct gather *g, const struct request *rq)
{
    for (uint32_t k = 0; k < g->keys; k++) {
        const struct ask *p = g->from[k] != FROM_HERE ? g->parts[g->from[k]] : NULL;

        quiet_read_add(x, g->quiet, rq->argv[k + 1],
                       p != NULL ? view_find(x->worker->routes.routes->view, &p->to) : ROUTE_HERE);
    }
    quiet_read_ask(x, g->quiet);
}

/* Call it after ask(), with its result. A part that was sent again has no AGE behind it. */
static enum quiet_verdict go_on_quietly(struct exec *x, struct gather *g, const struct request *rq, bool open)
{
    enum quiet_verdict verdict = quiet_read_verdict(g->quiet);

    if (open || g->failures > 0 || g->over || (verdict == QUIET_HOLDS && g->under_way > 0))
        quiet_read_spoil(g->quiet);
    if (quiet_read_verdict(g->quiet) == QUIET_UNASKED)
        ask_for_ages(x, g, rq);
    if (quiet_read_verdict(g->quiet) == QUIET_HOLDS)
        (void)quiet_read_check_own(g->quiet);
    if (quiet_read_verdict(g->quiet) == QUIET_PENDING && !gather_waits(x, g, true))
        quiet_read_spoil(g->quiet);
    if ((verdict = quiet_read_verdict(g->quiet)) == QUIET_SILENT)
        quiet_read_charge(x, g->quiet);
    return verdict;
}

/* The request may have stopped waiting for a load, but it has to wait for its locks. */
static void drop_replies(struct exec *x)
{
    gather_end(x->session);
    if (exec_outcome(x) != PARK_FRESH)
        x->session->outcome = PARK_WOKEN;
}

/* Returns true if a node may have ended the locks of the read, because this one was silent. */
static bool has_lost_locks(const struct exec *x)
{
    const struct gather *g = gather_of(x);

    for (uint32_t i = 0; g != NULL && g->failures > 0 && i < g->parts_len; i++) {
        if (g->parts[i]->end == CALL_REFUSED)
            return locking_may_restart(x);
    }
    return false;
}

/* Keys that had one holder may have got several while the request looked for it. Returns false if it waits.
 */
static bool lock_keys(struct exec *x, const struct entry *e)
{
    struct key_place place = {0};

    if (!lacks_locks(x))
        return true;
    keys_place(x, e->command, &e->request, &place);
    if (!place.many_holders)
        return true;
    gather_end(x->session);
    return (!place.joint_keys && (is_answered_by_copies(x, e) || reads_quietly(x, e))) || locking_ready(x, e);
}

bool several_nodes_ready(struct exec *x, const struct entry *e, struct request **rq)
{
    const struct command *command = e->command;
    bool shows = command->asks == ASK_HOLDERS_LIST || command->asks == ASK_HOLDERS_HITS;
    struct key_words keys = command_keys(command, *rq);
    enum quiet_verdict verdict = QUIET_UNASKED;
    struct gather *g;
    bool open;

    if (command->asks == ASK_HOLDERS_OK && admission_is_too_long(x, *rq, keys))
        return reply_store_refused(x, STORE_TOO_BIG);
    if (has_lost_locks(x)) {
        drop_replies(x);
        return locking_again(x) && several_nodes_ready(x, e, rq);
    }
    if (!lock_keys(x, e) || locking_refuses(x, e) ||
        ((g = gather_of(x)) == NULL && (g = several_nodes_new(x, command, *rq)) == NULL))
        return false;
    open = ask(x, g, command, *rq);
    if (g->quiet != NULL && (verdict = go_on_quietly(x, g, *rq, open)) == QUIET_PENDING)
        return false;
    if (verdict == QUIET_SPOILED || verdict == QUIET_SILENT) {
        drop_replies(x);
        return locking_ready(x, e) && several_nodes_ready(x, e, rq);
    }
    g->is_cut_off = open && is_cut_off(x, command, *rq);
    if (gather_waits(x, g, open && !g->is_cut_off) || gather_is_too_long(x, g))
        return false;
    keep_copies(x, g, command, *rq);
    several_nodes_decide_own_share(x, g);
    g->lost = several_nodes_begin(g, g->keys, command->asks == ASK_HOLDERS_LIST);
    if (g->lost && !g->abandoned)
        wait_budget_charge(x, ask_wait_began(x->options, g->outage_deadline));
    if ((shows || !(command->flags & CMD_WRITE)) && is_refused(x, g, keys, *rq))
        return false;
    if (g->lost)
        tracked_unanswered(x, command, *rq);
    /* A wait for another client's value continues those at the other nodes. An origin gets its full time. */
    if (g->insists && g->plain && !(x->server->modes & SERVER_ORIGINS))
        x->waits_since = g->began;
    several_nodes_hint(x, g, command, *rq, 0);
    gather_use(x, g);
    g->whole = *rq;
    several_nodes_write(g, command, *rq, 0, FROM_HERE, &g->words);
    if (g->words.argc == 0) {
        answer_without(x, command);
        return false;
    }
    *rq = &g->words;
    return true;
}
