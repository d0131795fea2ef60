#include "server/nodes/control/cluster_report.h"

#include <stdio.h>
#include <string.h>

#include "server/base/check.h"
#include "server/core/hooks.h"
#include "server/nodes/control/consistency.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/control/unserved.h"
#include "server/nodes/locations/joint_keys.h"

/* The counters of workers that belong to the cluster report. counters.def says what they count. */
static const char *const prefixes[] = {"link_",   "call_",     "forward_",  "hints_",   "near_",
                                       "gather_", "redirect_", "handover_", "batches_", "joint_",
                                       "joined_", "standby_",  "locks_"};

struct sheet {
    struct cluster_figure *stats;
    size_t len;
};

static void put(struct sheet *sheet, const char *name, uint64_t value)
{
    CHECK(sheet->len < CLUSTER_STATS_MAX);
    sheet->stats[sheet->len++] = (struct cluster_figure){name, value};
}

static unsigned granules_held(const struct routes *r, unsigned *pulling)
{
    unsigned held = 0;

    *pulling = 0;
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->holders[g] != ROUTE_HERE)
            continue;
        held++;
        *pulling += r->source[g] != NOBODY;
    }
    return held;
}

static void put_view(struct sheet *sheet, const struct routes *r)
{
    unsigned pulling, held = granules_held(r, &pulling);

    put(sheet, "epoch", r->view->epoch);
    put(sheet, "view_members", r->view->member_count);
    put(sheet, "granules", r->view->rules.granules);
    put(sheet, "granules_held", held);
    put(sheet, "granules_pulling", pulling);
    put(sheet, "granules_moving", r->view->moving);
}

static void put_status(struct sheet *sheet, const struct control_status *s)
{
    put(sheet, "granules_pulled_from", s->pulled_from);
    put(sheet, "draining", s->draining);
    put(sheet, "health", s->health);
    put(sheet, "members_alive", s->members[MEMBER_ALIVE]);
    put(sheet, "members_suspect", s->members[MEMBER_SUSPECT]);
    put(sheet, "members_dead", s->members[MEMBER_DEAD]);
    put(sheet, "members_left", s->members[MEMBER_LEFT]);
    put(sheet, "placements", s->placements);
    put(sheet, "letters_dropped", s->letters_dropped);
    put(sheet, "learned", s->learned);
    put(sheet, "seats", s->voters.voters);
    put(sheet, "seats_answering", s->voters.answering);
    put(sheet, "seats_vouching", s->voters.vouching);
    put(sheet, "vote_needed", s->voters.needed);
    put(sheet, "disks_bad", s->voters.disks_bad);
    put(sheet, "disks_failing", s->voters.disks_failing);
#define X(name, help) put(sheet, #name, s->cluster.name);
    CLUSTER_COUNTERS(X)
#undef X
#define X(name, help) put(sheet, #name, s->membership.name);
    MEMBERSHIP_COUNTERS(X)
#undef X
#define X(name, help) put(sheet, "transport_" #name, s->transport.name);
    REAL_COUNTERS(X)
#undef X
    put(sheet, "refused_short", s->transport.refused[FRAME_SHORT]);
    put(sheet, "refused_other_version", s->transport.refused[FRAME_OTHER_VERSION]);
    put(sheet, "refused_unknown_key", s->transport.refused[FRAME_UNKNOWN_KEY]);
    put(sheet, "refused_forged", s->transport.refused[FRAME_FORGED]);
    put(sheet, "refused_replayed", s->transport.refused[FRAME_REPLAYED]);
}

static void put_counters(struct sheet *sheet, const struct counters *counters)
{
    for (size_t i = 0; i < counters_count(); i++) {
        for (size_t p = 0; p < sizeof prefixes / sizeof *prefixes; p++) {
            if (strncmp(counters_name(i), prefixes[p], strlen(prefixes[p])) == 0)
                put(sheet, counters_name(i), counters_value(counters, i));
        }
    }
}

/* A suspected node no longer counts as alive, but the routes still have it as a holder and a standby. They
 * also follow a death or a join only after a moment. Until then, it is not known which copies count. And
 * copies are worth nothing unless enough voters vouch for them. */
static unsigned copied_percent(struct server *server, const struct routes *r, const struct control_status *s)
{
    bool known = s->members[MEMBER_SUSPECT] == 0 && s->members[MEMBER_ALIVE] == r->view->member_count;

    return known && !s->voters.fragile ? hooks.copied_percent(server, r) : 0;
}

/* Without a quorum, the routes name other holders for a few more seconds, until these are declared dead. */
static bool is_down(const struct routes *r, const struct cluster_voters *voters)
{
    unsigned pulling, unserved = 0;

    for (unsigned g = 0; g < r->view->rules.granules; g++)
        unserved += r->holders[g] == ROUTE_NOBODY;
    return unserved == r->view->rules.granules || (unserved > 0 && granules_held(r, &pulling) == 0 &&
                                                   voters->binding == CLUSTER_BOUND && !voters->enough);
}

size_t cluster_stats(struct server *server, const struct counters *counters,
                     struct cluster_figure stats[CLUSTER_STATS_MAX])
{
    const struct routes *routes = routes_pin_current(server);
    struct sheet sheet = {stats, 0};
    struct control_status status;

    if (server->control == NULL || routes == NULL) {
        routes_unpin(&routes);
        return 0;
    }
    control_status(server->control, &status);
    put_view(&sheet, routes);
    put(&sheet, "down", is_down(routes, &status.voters));
    put(&sheet, "drain_extends", drain_extends(server));
    put(&sheet, "hints_waiting", atomic_load(&server->hints));
    put(&sheet, "joined_away", joint_keys_sizes(server->joint_keys).away);
    put(&sheet, "joined_guests", joint_keys_sizes(server->joint_keys).guests);
    if (server->standby != NULL)
        put(&sheet, "standby_percent", copied_percent(server, routes, &status));
    put_status(&sheet, &status);
    put_counters(&sheet, counters);
    routes_unpin(&routes);
    return sheet.len;
}

static void member_line(const struct member_list *list, const char *as, size_t i, char *line, size_t len)
{
    char id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX];

    node_id_to_text(&list->all[i].id, id);
    address_print(&list->all[i].address, address);
    snprintf(line, len, "%s%zu:node=%s,addr=%s,state=%s", as, i, id, address,
             member_state_name(list->all[i].state));
}

/* Describes the i-th group of slots that nobody serves. Returns false if there are fewer. */
static bool unserved_line(const struct unserved_slots *by_reason, size_t i, char *line, size_t len)
{
    char text[UNSERVED_TEXT_MAX];

    for (unsigned reason = 0, group = 0; reason < WAIT_REASONS; reason++) {
        if (by_reason[reason].count == 0 || group++ < i)
            continue;
        snprintf(line, len, "unserved%zu:%s", i, unserved_describe(reason, &by_reason[reason], text));
        return true;
    }
    return false;
}

bool cluster_line(struct server *server, size_t i, char *line, size_t len)
{
    struct control_status status;
    size_t first;

    if (server->control == NULL)
        return false;
    control_status(server->control, &status);
    if (i < (first = consistency_lines(&status.voters))) {
        consistency_line(&status.voters, i, line, len);
        return true;
    }
    i -= first;
    if (status.disk_advice[0] != '\0' && i-- == 0) {
        snprintf(line, len, "disk_advice:%s", status.disk_advice);
        return true;
    }
    if (i < status.absent.count) {
        member_line(&status.absent, "absent", i, line, len);
        return true;
    }
    if ((i -= status.absent.count) < status.on_probation.count) {
        member_line(&status.on_probation, "probation", i, line, len);
        return true;
    }
    return unserved_line(status.unserved, i - status.on_probation.count, line, len);
}

bool cluster_is_whole(struct server *server)
{
    const struct routes *routes = routes_pin_current(server);
    /* A node that wakes up still has its old routes for a moment. */
    bool whole = routes != NULL && !serving_is_over(&server->serving, serving_term(&server->serving));

    for (unsigned slot = 0; whole && slot < SLOTS; slot++)
        whole = routes_holder(routes, slot) != ROUTE_NOBODY;
    routes_unpin(&routes);
    return whole;
}

bool cluster_is_down(struct server *server, const struct routes *routes)
{
    struct control_status status;

    if (server->control == NULL || routes == NULL)
        return false;
    control_status(server->control, &status);
    return is_down(routes, &status.voters);
}
