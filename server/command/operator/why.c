#include "server/command/operator/why.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/core/batch.h"
#include "server/core/post.h"
#include "server/core/state.h"
#include "server/command/operator/history.h"
#include "server/command/value.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/herd/prefix.h"
#include "server/nodes/loss/losses.h"
#include "server/store/history/removal_log.h"
#include "server/store/eviction/moved.h"

enum { TEXT_MAX = 300 };

/* Only the other node knows the address of its client. CLIENT LIST ID shows it. */
static void name_client_elsewhere(const struct exec *x, char *name, size_t len)
{
    const struct routes *r = x->worker->routes.routes;
    char address[ADDRESS_TEXT_MAX] = "another node";

    for (size_t i = 0; r != NULL && i < r->view->member_count; i++)
        if (node_id_mark(&r->view->members[i].id) == x->asked->node)
            routes_address(&r->view->members[i], address);
    if (x->asked->header.flags & PEER_HOPS) /* that node has only relayed the request */
        snprintf(name, len, "a client via %s", address);
    else
        snprintf(name, len, "client %llu of %s", (unsigned long long)address_id(x->asked->asker), address);
}

bool why_name_actor(void *by, struct store_actor *actor, bool whole)
{
    const struct exec *x = by;
    const struct session *s = x != NULL ? x->session : NULL;

    if (s == NULL || s->last_command == NULL)
        return false;
    actor->client = x->asked != NULL ? x->asked->node ^ x->asked->asker : s->id;
    actor->command = session_does(s);
    if (whole)
        why_name_client(x, actor->name, sizeof actor->name);
    return true;
}

void why_name_client(const struct exec *x, char *name, size_t len)
{
    const struct session *s = x->session;

    if (x->asked != NULL)
        name_client_elsewhere(x, name, len);
    else
        snprintf(name, len, s->name != NULL ? "%s (%s)" : "%s", s->address != NULL ? s->address : "a client",
                 s->name);
}

/* Writes "12 s", "3 min" or "5 h". */
static const char *length(span time, char text[32])
{
    long long s = (long long)time.ms / 1000;

    if (time.ms > 0 && s == 0)
        snprintf(text, 32, "%lld ms", (long long)time.ms);
    else if (s < 180)
        snprintf(text, 32, "%lld s", s);
    else if (s < 3 * 3600)
        snprintf(text, 32, "%lld min", s / 60);
    else
        snprintf(text, 32, "%lld h", s / 3600);
    return text;
}

/* Writes " by 10.0.0.4:53122 (worker-3) with DEL", or "" if the client is not known. */
static const char *with_client(const struct store_actor *by, char text[TEXT_MAX])
{
    char command[COMMAND_SPELLED_MAX];

    text[0] = '\0';
    if (by->client != 0) {
        command_spell(by->command, command);
        snprintf(text, TEXT_MAX, " by %s with %s", by->name, command);
    }
    return text;
}

static void explain(const struct store_removal *r, span up, char text[TEXT_MAX])
{
    char ago[32], lived[32], by[TEXT_MAX];

    length(r->ago, ago);
    length(r->lived, lived);
    switch (r->cause) {
    case REMOVAL_UNKNOWN:
        if (r->lived.ms == LIVED_NEVER)
            snprintf(text, TEXT_MAX, "its value was refused %s ago, because it was larger than max-item-size",
                     ago);
        else
            snprintf(text, TEXT_MAX, "never stored, as far as this node remembers. It was started %s ago",
                     length(up, ago));
        return;
    case REMOVAL_EVICTED:
        /* With twice the memory, an item that nobody reads stays for about twice as long. */
        snprintf(text, TEXT_MAX, "evicted %s ago, %s after it was stored or last moved%s", ago, lived,
                 r->ago.ms < r->lived.ms ? "; with twice the memory it would be here" : "");
        return;
    case REMOVAL_EXPIRED:
        if (r->hidden)
            snprintf(text, TEXT_MAX, "hidden by max-age until corral follow reports again");
        else if (r->lived.ms == LIVED_NEVER)
            snprintf(
                text, TEXT_MAX,
                "expired %s ago, because it was stored with an expiry in the past. For memcached clients, "
                "a time to live of more than 30 days is a Unix time",
                ago);
        else
            snprintf(text, TEXT_MAX, "expired %s ago", ago);
        return;
    case REMOVAL_DELETED: snprintf(text, TEXT_MAX, "deleted %s ago%s", ago, with_client(&r->by, by)); return;
    case REMOVAL_DROPPED:
        snprintf(text, TEXT_MAX,
                 r->in_memory ? "dropped with %s" : "dropped with %s; its memory was freed %s ago",
                 r->by.client != 0 ? r->by.name : "its prefix or tag", ago);
        return;
    case REMOVAL_REFUSED:
        snprintf(text, TEXT_MAX,
                 "its value was refused %s ago, because the key had changed while %s loaded it", ago,
                 r->by.client != 0 ? r->by.name : "a client");
        return;
    case REMOVAL_FLUSHED:
        snprintf(text, TEXT_MAX, "never stored since its database was emptied %s ago", ago);
        return;
    case REMOVAL_LOST:
        if (r->by.client != 0)
            snprintf(text, TEXT_MAX, "lost when the node %s failed %s ago, if it was stored before",
                     r->by.name, ago);
        else
            snprintf(text, TEXT_MAX,
                     "lost %s ago at another node or on its way here, if it was stored before", ago);
        return;
    case REMOVAL_CAUSES: break;
    }
    CHECK_UNREACHABLE();
}

static bool is_in_lost_slot(struct exec *x, const struct key *key)
{
    struct losses *losses = control_losses(x->server);

    return losses != NULL && store_may_be_unevictable(x->store, key->db, key_slice(key)) &&
           losses_concern(losses, key_slice(key));
}

static void explain_key(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 2);
    struct store_removal removal;
    char text[TEXT_MAX], ago[32];
    span swapped;

    if (key.db == DATABASE_OF_NOTHING && x->server->options.cluster_enabled) {
        reply_text(x, "its node cannot be reached at the moment, so the key may still exist");
        return;
    }
    if (!store_why(x->store, &key, x->now, &removal)) {
        reply_text(x, "the key exists");
        return;
    }
    if (store_swapped_since(x->store, key.db, &removal, x->now, &swapped))
        snprintf(text, TEXT_MAX, "gone since SWAPDB exchanged its database %s ago, if it was stored before",
                 length(swapped, ago));
    else if (removal.cause == REMOVAL_UNKNOWN && removal.lived.ms != LIVED_NEVER && is_in_lost_slot(x, &key))
        snprintf(text, TEXT_MAX,
                 "lost with the kept keys of its slot, if it was stored before. corral status says whether a "
                 "file has them");
    else
        explain(&removal, since(x->now, x->server->started), text);
    if (removal.cause == REMOVAL_LOST && removal.by.client != 0 && x->server->standby != NULL &&
        store_keeps(x->store, key.db, key_slice(&key)))
        snprintf(text + strlen(text), TEXT_MAX - strlen(text), " and that node had no valid replica");
    reply_text(x, text);
}

/* ---- the latest misses ---- */

/* Misses of similar keys that are gone for the same reason. */
struct reason {
    struct store_removal why;
    uint8_t prefix[32];
    size_t len;
    unsigned misses;
    int64_t lives_ms, lives; /* the sum of the times to live that are known, and their number */
};

struct reasons {
    unsigned len, misses;
    struct reason all[100]; /* misses for further reasons count only in the sum */
};

static void add_miss(void *arg, struct slice name, const struct store_removal *why)
{
    struct reasons *reasons = arg;
    size_t len = prefix_length(name);
    struct reason *r = reasons->all;

    reasons->misses++;
    while (r < reasons->all + reasons->len &&
           !(r->why.cause == why->cause && r->why.by.client == why->by.client &&
             r->why.by.command == why->by.command && strcmp(r->why.by.name, why->by.name) == 0 &&
             (r->why.lived.ms == LIVED_NEVER) == (why->lived.ms == LIVED_NEVER) && r->len == len &&
             memcmp(r->prefix, name.data, len) == 0))
        r++;
    if (r == reasons->all + sizeof reasons->all / sizeof *reasons->all)
        return;
    if (r == reasons->all + reasons->len) {
        reasons->len++;
        *r = (struct reason){.why = *why, .len = len};
        memcpy(r->prefix, name.data, len);
    }
    r->misses++;
    r->lives_ms += why->lived.ms;
    r->lives += why->lived.ms > 0;
}

static int by_misses(const void *a, const void *b)
{
    const struct reason *first = a, *second = b;

    return (first->misses < second->misses) - (first->misses > second->misses);
}

static void say_reason(const struct reason *r, unsigned all, char text[TEXT_MAX])
{
    const struct store_actor *by = &r->why.by;
    char reason[TEXT_MAX] = "", client[TEXT_MAX], life[32];
    bool never_lived = r->why.lived.ms == LIVED_NEVER;

    switch (r->why.cause) {
    case REMOVAL_UNKNOWN:
        snprintf(reason, TEXT_MAX,
                 never_lived ? "had values larger than max-item-size" : "were never stored");
        break;
    case REMOVAL_EVICTED: snprintf(reason, TEXT_MAX, "were evicted"); break;
    case REMOVAL_EXPIRED:
        if (never_lived)
            snprintf(reason, TEXT_MAX, "were stored with an expiry in the past");
        else
            snprintf(reason, TEXT_MAX, r->lives > 0 ? "had expired after %s" : "had expired",
                     length((span){r->lives > 0 ? r->lives_ms / r->lives : 0}, life));
        break;
    case REMOVAL_DELETED: snprintf(reason, TEXT_MAX, "were deleted%s", with_client(by, client)); break;
    case REMOVAL_DROPPED:
        snprintf(reason, TEXT_MAX, "were dropped with %s",
                 by->client != 0 ? by->name : "their prefix or tag");
        break;
    case REMOVAL_REFUSED:
        snprintf(reason, TEXT_MAX, "were refused, because they had changed while %s loaded them",
                 by->client != 0 ? by->name : "a client");
        break;
    case REMOVAL_FLUSHED: snprintf(reason, TEXT_MAX, "were removed with their database"); break;
    case REMOVAL_LOST:
        if (by->client != 0)
            snprintf(reason, TEXT_MAX, "were lost when the node %s failed", by->name);
        else
            snprintf(reason, TEXT_MAX, "were lost at another node or on their way here");
        break;
    case REMOVAL_CAUSES: CHECK_UNREACHABLE();
    }
    snprintf(text, TEXT_MAX, "%u %% of the missed keys %s%s%s%.200s", r->misses * 100 / all,
             r->len > 0 ? "begin with " : "", r->len > 0 ? LOG_TEXT(((struct slice){r->prefix, r->len})) : "",
             r->len > 0 ? " and " : "", reason);
}

static void explain_misses(struct exec *x)
{
    enum { SHOWN = 10 };
    struct reasons *reasons = calloc(1, sizeof *reasons);
    char text[TEXT_MAX];

    if (reasons == NULL) {
        x->out->failed = true;
        return;
    }
    store_each_miss(x->store, x->now, add_miss, reasons);
    qsort(reasons->all, reasons->len, sizeof *reasons->all, by_misses);
    reply_array(x, reasons->len < SHOWN ? reasons->len : SHOWN);
    for (unsigned i = 0; i < reasons->len && i < SHOWN; i++) {
        say_reason(&reasons->all[i], reasons->misses, text);
        reply_text(x, text);
    }
    free(reasons);
}

void corral_why(struct exec *x, struct request *rq)
{
    if (rq->argc == 2)
        explain_misses(x);
    else if (rq->argc == 3)
        explain_key(x, rq);
    else
        reply_syntax_error(x);
}

/* ---- the division of the misses ---- */

static void count_miss(void *arg, struct slice name, const struct store_removal *why)
{
    unsigned *misses = arg;

    (void)name;
    misses[why->cause]++;
}

void why_misses(struct server *server, instant now, unsigned misses[REMOVAL_CAUSES])
{
    memset(misses, 0, REMOVAL_CAUSES * sizeof *misses);
    store_each_miss(server->store, now, count_miss, misses);
}

const char *why_reason(enum removal_cause cause)
{
    static const char *const names[REMOVAL_CAUSES] = {"never_stored", "evicted", "expired", "deleted",
                                                      "dropped",      "refused", "flushed", "lost_with_node"};

    return names[cause];
}

const char *why_advice(struct server *server, instant now)
{
    static const char *const advice[REMOVAL_CAUSES] = {
        "most missed keys were never stored: look whether clients store what they load",
        "most missed keys were evicted: more memory would help",
        "most missed keys had expired: a longer time to live would help more than memory",
        "most missed keys were deleted by clients: CORRAL WHY says by which ones",
        "most missed keys were dropped with their prefix or tag: smaller groups would help",
        ("most missed keys were refused, because they had changed while clients loaded them: load them from "
         "a "
         "database without delay"),
        "most missed keys were removed by FLUSHALL or FLUSHDB: look which program empties the cache",
        "most missed keys were lost when a node failed: `standby yes` gives them a replica"};
    enum { ENOUGH = 50 };
    unsigned misses[REMOVAL_CAUSES], all = 0;

    if (!history_misses_much(server))
        return "";
    why_misses(server, now, misses);
    for (unsigned i = 0; i < REMOVAL_CAUSES; i++)
        all += misses[i];
    for (unsigned i = 0; i < REMOVAL_CAUSES; i++)
        if (all >= ENOUGH && misses[i] * 2 > all)
            return advice[i];
    return "";
}
