#include "server/tool/survey/share.h"

#include <math.h>
#include <string.h>

/* While many items arrive, compaction takes a part of the capacity. */
static const double USABLE = 0.85;

struct stop {
    const struct holdings *nodes;
    const struct holding *own;
    double recipients, slots; /* the other nodes that serve keys, and their slots */
    bool for_good;
    FILE *to;
};

static enum stop_cost worse(enum stop_cost a, enum stop_cost b)
{
    return a > b ? a : b;
}

static bool takes(const struct stop *s, const struct holding *h)
{
    return h != s->own && h->member->slots > 0 && strstr(h->member->flags, "fail") == NULL;
}

static void name(const struct holding *h, FILE *to)
{
    fprintf(to, "corral: %s ", h->member->label);
}

/* ---- before the stop ---- */

static enum stop_cost cost_without_recipients(const struct stop *s)
{
    const struct holding *own = s->own;

    if (own->unevictable_keys == 0 || !own->has_options || own->appends || (own->saves && s->recipients == 0))
        return COST_NOTHING;
    name(own, s->to);
    fprintf(s->to, "would lose its %.0f kept keys, because %s\n", own->unevictable_keys,
            s->recipients > 0 ? "its cluster-drain-timeout is 0"
            : own->in_cluster ? "no other node can take them. Add a node first"
                              : "it has no save-file");
    return COST_KEPT;
}

/* Each other node fetches its part with its own cluster-handover-rate. This function assumes that the rate is
 * the same on all nodes. Kept keys move first. */
static enum stop_cost cost_of_time(const struct stop *s)
{
    const struct holding *own = s->own;
    double bytes = own->live * own->unpacked, rate = own->handover_rate * s->recipients, needed;
    char size[VALUE_MAX];

    if (own->drain_extends || rate < 1 || (needed = ceil(bytes / rate)) <= own->drain_timeout_s)
        return COST_NOTHING;
    human(bytes, size);
    name(own, s->to);
    fprintf(
        s->to,
        "has %s to hand over, which takes %.0f s, but cluster-drain-timeout ends it after %.0f s, and all "
        "other keys would be lost. Raise cluster-drain-timeout on this node, or cluster-handover-rate on "
        "all others\n",
        size, needed, own->drain_timeout_s);
    return own->unevictable_keys > 0 && own->unevictable * own->unpacked / rate > own->drain_timeout_s
               ? COST_KEPT
               : COST_TIME;
}

/* Returns which part of the stopping node's keys this node gets. */
static double part_of(const struct stop *s, const struct holding *h)
{
    return h->member->slots / s->slots;
}

static enum stop_cost refuse_kept(const struct stop *s, const struct holding *h, double needed, double room,
                                  const char *why)
{
    char needed_text[VALUE_MAX], room_text[VALUE_MAX];

    human(needed, needed_text);
    human(room, room_text);
    name(h, s->to);
    fprintf(s->to, "would have to hold %s of kept keys, but has room for %s. %s\n", needed_text, room_text,
            why);
    return COST_KEPT;
}

/* A node accepts kept keys beyond keep-memory, and raises this limit for as long as a restart takes. */
static enum stop_cost cost_for_kept(const struct stop *s, const struct holding *h)
{
    double unevictable = h->unevictable + s->own->unevictable * part_of(s, h),
           kept = h->kept + s->own->kept * part_of(s, h);

    if (s->own->unevictable > 0 && unevictable > h->capacity * USABLE)
        return refuse_kept(s, h, unevictable, h->capacity * USABLE, "Add a node first, or raise maxmemory");
    if (s->own->kept > 0 && s->for_good && kept > h->kept_max)
        return refuse_kept(s, h, kept, h->kept_max,
                           "It would refuse new ones. Add a node first, or raise keep-memory");
    return COST_NOTHING;
}

static enum stop_cost cost_of_room(const struct stop *s)
{
    double cache = s->own->live - s->own->unevictable, evicted = 0;
    enum stop_cost cost = COST_NOTHING;
    char size[VALUE_MAX];

    for (const struct holding *h = s->nodes->all; h < s->nodes->all + s->nodes->len; h++) {
        if (!takes(s, h) || h->capacity == 0)
            continue;
        cost = worse(cost, cost_for_kept(s, h));
        cache += h->live - h->unevictable;
        evicted += fmax(0, h->live + s->own->live * part_of(s, h) - h->capacity);
    }
    if (cost != COST_NOTHING || evicted <= cache / 100)
        return cost;
    human(fmin(evicted, cache), size);
    fprintf(
        s->to,
        "corral: the other nodes are full: they will evict %s, %.0f %% of the cache. To avoid this, add a "
        "node first\n",
        size, percent(fmin(evicted, cache), cache));
    return COST_EVICTIONS;
}

double share_extra_seconds(const struct holdings *nodes, const struct listed_member *stopping)
{
    struct stop s = {.own = holding_of(nodes, stopping)};
    double rate = 0, needed;

    for (const struct holding *h = nodes->all; h < nodes->all + nodes->len; h++)
        rate += takes(&s, h) ? s.own->handover_rate : 0;
    needed = s.own->drain_extends && rate >= 1 ? ceil(s.own->live * s.own->unpacked / rate) : 0;
    /* The keys return at the rate of a single node. */
    return needed > s.own->drain_timeout_s ? needed * (double)(nodes->len - 1) : 0;
}

enum stop_cost share_foresee(const struct holdings *nodes, const struct listed_member *stopping,
                             bool for_good, FILE *to)
{
    struct stop s = {.nodes = nodes, .own = holding_of(nodes, stopping), .for_good = for_good, .to = to};
    enum stop_cost cost;

    for (const struct holding *h = nodes->all; h < nodes->all + nodes->len; h++) {
        s.recipients += takes(&s, h);
        s.slots += takes(&s, h) ? h->member->slots : 0;
    }
    if (!s.own->known)
        return COST_NOTHING;
    if (s.recipients == 0 || (s.own->has_options && s.own->drain_timeout_s == 0))
        return cost_without_recipients(&s);
    cost = cost_of_time(&s);
    return worse(cost, cost_of_room(&s));
}

/* ---- after the stop ---- */

struct change {
    double kept_before, kept_after, lost, emptied, expired;
    bool may_be_cut_short; /* some node may not have got all keys of its new slots */
    bool is_countable;     /* all nodes have answered, and none has second copies, which come and go */
};

/* The counters of a node that has started again begin at 0. */
static void add_change(struct change *c, const struct holding *before, const struct holding *after)
{
    static const struct holding fresh;
    const struct holding *base = strcmp(before->run_id, after->run_id) == 0 ? before : &fresh;

    c->kept_before += before->unevictable_keys;
    c->kept_after += after->unevictable_keys;
    c->is_countable &= !before->has_copies && !before->misses_members;
    if (!before->known || !after->known)
        return;
    c->may_be_cut_short |= after->pulls_given_up < 0 || after->pulls_given_up > base->pulls_given_up;
    c->lost += after->lost - base->lost;
    c->emptied += after->emptied - base->emptied;
    c->expired += after->expired - base->expired;
}

/* Clients add and delete keys all the time. So fewer kept keys are only a sign of a loss, and there must be a
 * second one. And new keys can hide a loss, so an incomplete stop counts even if none seem to be missing. The
 * nodes count the keys that were lost on their way, but not whether they were kept. */
bool share_was_lost(const struct holdings *before, const struct holdings *after,
                    const struct listed_member *stopped, double stop_s, FILE *to)
{
    const struct holding *own = holding_of(before, stopped), *back = holding_of(after, stopped);
    struct change c = {.is_countable = true};
    bool has_recipients = false, is_unsaved;
    const char *why = NULL;
    double missing;

    for (size_t i = 0; i < before->len; i++) {
        has_recipients |= takes(&(struct stop){.own = own}, &before->all[i]);
        add_change(&c, &before->all[i], &after->all[i]);
        c.is_countable &= &before->all[i] == own || (before->all[i].known && after->all[i].known);
    }
    missing = c.kept_before - c.kept_after;
    if (c.lost > 0) {
        fprintf(to,
                "corral: %.0f keys were lost on their way%s. The logs of the nodes name some of them "
                "(item_lost)\n",
                c.lost, c.kept_before > 0 ? ", probably kept ones" : "");
        return c.kept_before > 0;
    }
    if (own->unevictable_keys == 0)
        return false;
    if (!has_recipients && !back->known && own->saves) {
        name(own, to);
        fprintf(to,
                "may have lost kept keys, because no other node has taken them. They are in its save-file "
                "only if its log has items_saved\n");
        return true;
    }
    is_unsaved = !has_recipients && (before->len == 1 || missing > 0) &&
                 (back->unevictable_keys == 0 || (own->has_options && !own->saves));
    if (is_unsaved)
        why = "it has not saved them";
    else if (!has_recipients && missing <= 0)
        return false;
    else if (own->in_cluster && own->has_options && stop_s >= own->drain_timeout_s &&
             (!own->drain_extends || c.may_be_cut_short))
        why = "its stop has reached cluster-drain-timeout";
    else if (before->len > 1 && c.emptied > 0)
        why = "it has not handed over all its slots";
    if (why != NULL) {
        name(own, to);
        fprintf(to, "%s lost kept keys, because %s. There were %.0f, and now there are %.0f\n",
                is_unsaved || missing > 0 ? "has" : "may have", why, c.kept_before, c.kept_after);
    } else if (c.is_countable && missing > c.expired + c.kept_before / 100) {
        fprintf(to,
                "corral: there were %.0f kept keys, and now there are %.0f. Unless clients have deleted the "
                "others, they were lost: see the logs\n",
                c.kept_before, c.kept_after);
    }
    return why != NULL;
}
