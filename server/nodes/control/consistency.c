#include "server/nodes/control/consistency.h"

#include <stdio.h>
#include <string.h>

#include "server/base/log.h"

/* How long a sign counts. Nodes look for missing members every 10 s, so a node with another key or version
 * is noticed that often. Two nodes with the same id notice each other only about every 40 s. */
enum { STRANGERS_MS = 35 * 1000, DOUBLED_MS = 120 * 1000 };

static bool has_risen(uint64_t *seen, int64_t *since_ms, uint64_t figure, int64_t now_ms, int64_t lately_ms)
{
    if (figure != *seen) {
        *seen = figure;
        *since_ms = now_ms;
    }
    return figure != 0 && now_ms - *since_ms < lately_ms;
}

void consistency_add_signs(struct cluster_voters *voters, struct consistency_signs *signs, uint64_t refused,
                           uint64_t conflicts, int64_t now_ms)
{
    voters->strangers = has_risen(&signs->refused, &signs->refused_ms, refused, now_ms, STRANGERS_MS);
    voters->doubled = has_risen(&signs->conflicts, &signs->conflicts_ms, conflicts, now_ms, DOUBLED_MS);
}

static bool is_served(const struct cluster_voters *voters)
{
    return voters->binding != CLUSTER_BOUND || voters->enough;
}

const char *consistency_promise(const struct cluster_voters *voters)
{
    return voters->binding == CLUSTER_BOUND || voters->binding == CLUSTER_ALONE ? "strict" : "available";
}

/* Returns the first voter in this state, or NULL. */
static const struct cluster_voter *find(const struct cluster_voters *voters, enum voter_status state)
{
    for (unsigned i = 0; i < voters->voters; i++)
        if (voters->voter[i].state == state)
            return &voters->voter[i];
    return NULL;
}

/* Writes "the node at A" or "the nodes at A and B" for the voters that do not answer. Returns how many
 * there are. */
static unsigned name_absent(const struct cluster_voters *voters, char *text, size_t len)
{
    unsigned count = 0, named = 0;
    size_t written;

    for (unsigned i = 0; i < voters->voters; i++)
        count += voters->voter[i].state == VOTER_STATUS_ABSENT;
    written = (size_t)snprintf(text, len, "the node%s at ", count == 1 ? "" : "s");
    for (unsigned i = 0; i < voters->voters && written < len; i++) {
        char at[ADDRESS_TEXT_MAX] = "a name that has no address";

        if (voters->voter[i].state != VOTER_STATUS_ABSENT)
            continue;
        if (voters->voter[i].name.port != 0)
            address_print(&voters->voter[i].name, at);
        named++;
        written += (size_t)snprintf(text + written, len - written, "%s%s",
                                    named == 1       ? ""
                                    : named == count ? " and "
                                                     : ", ",
                                    at);
    }
    return count;
}

static void advise_on_voters(const struct cluster_voters *voters, char *text, size_t len)
{
    const struct cluster_voter *other = find(voters, VOTER_STATUS_OTHER_LIST),
                               *absent = find(voters, VOTER_STATUS_ABSENT);
    const struct cluster_voter *failing = find(voters, VOTER_STATUS_DISK_FAILS);
    char at[ADDRESS_TEXT_MAX] = "", nodes[VOTER_SET_MAX * ADDRESS_TEXT_MAX + 32];
    int written;
    bool one;

    if (other != NULL) {
        address_print(&other->name, at);
        snprintf(text, len,
                 "cluster-seeds or cluster-lease-ms differ between %s and this node: make them the same on "
                 "all nodes",
                 at);
        return;
    }
    if (failing != NULL && absent == NULL) {
        address_print(&failing->name, at);
        snprintf(text, len,
                 "the voter at %s does not answer, and cannot write its cluster-config-file: free or repair "
                 "its disk",
                 at);
        return;
    }
    if (voters->answering == voters->voters || (is_served(voters) && absent == NULL))
        return;
    written = snprintf(text, len, "%u of %u voters answer%s%s: ", voters->answering, voters->voters,
                       voters->answering == 1 ? "s" : "",
                       is_served(voters) ? "" : ", and this node serves nothing");
    if (absent == NULL) {
        snprintf(text + written, len - (size_t)written, "wait for the nodes that have just been started");
        return;
    }
    if (voters->doubled) {
        snprintf(text + written, len - (size_t)written,
                 "another node has the same id as this one: give each node its own cluster-config-file");
        return;
    }
    one = name_absent(voters, nodes, sizeof nodes) == 1;
    written += snprintf(text + written, len - (size_t)written, "start %s; if %s, ", nodes,
                        one ? "it runs" : "they run");
    if (voters->strangers)
        written += snprintf(
            text + written, len - (size_t)written,
            "make cluster-name, secret and version the same on all nodes, because a node that sends to "
            "this one has others");
    else
        written += snprintf(text + written, len - (size_t)written,
                            "check the network between %s and this node", one ? "it" : "them");
    if (!is_served(voters))
        snprintf(text + written, len - (size_t)written,
                 ". If %s stopped for good, type 'corral voters --lost'", one ? "it has" : "they have");
}

/* Returns false if this node does not wait for its seeds, or if there is a more likely reason. */
static bool advise_on_start(const struct cluster_voters *voters, char *text, size_t len)
{
    static const char remedy[] = "If no other node of this cluster runs, 'corral voters --lost' begins with "
                                 "the nodes that answer";
    char nodes[VOTER_SET_MAX * ADDRESS_TEXT_MAX + 32];
    unsigned absent;

    if (voters->start == START_HAS_UNCLEAR_SEEDS) {
        snprintf(text, len,
                 "cluster-seeds do not say which nodes are voters, so the cluster has none until a node "
                 "announces each of their addresses: start all these nodes, or name each node in "
                 "cluster-seeds. %s",
                 remedy);
        return true;
    }
    if (voters->start == START_IS_DONE || voters->enough || voters->strangers || voters->doubled ||
        find(voters, VOTER_STATUS_OTHER_LIST) != NULL ||
        (absent = name_absent(voters, nodes, sizeof nodes)) == 0)
        return false;
    snprintf(text, len,
             "this node has no state of a cluster, so it serves nothing until all first seeds answer: start "
             "%.300s; if %s, check the network and cluster-announce-ip. %s",
             nodes, absent == 1 ? "it runs" : "they run", remedy);
    return true;
}

void consistency_advice(const struct cluster_voters *voters, char text[CONSISTENCY_ADVICE_MAX])
{
    char id[NODE_ID_TEXT + 1] = "";

    text[0] = '\0';
    switch (voters->binding) {
    case CLUSTER_UNASKED:
    case CLUSTER_ALONE: return;
    case CLUSTER_BINDS:
    case CLUSTER_BOUND:
        if (!advise_on_start(voters, text, CONSISTENCY_ADVICE_MAX) && voters->binding == CLUSTER_BOUND)
            advise_on_voters(voters, text, CONSISTENCY_ADVICE_MAX);
        return;
    case CLUSTER_MIXED:
        node_id_to_text(&voters->one, id);
        snprintf(text, CONSISTENCY_ADVICE_MAX,
                 "%u node%s consistency available, for example %s: consistency "
                 "is strict only when all nodes are",
                 voters->without, voters->without == 1 ? " has" : "s have", id);
        return;
    }
}

/* Names a disk that fails before one that is only full, and the disk of this node before others. */
void consistency_disk_advice(const struct cluster_voters *voters, const char *path,
                             const struct state_written *own, char *text, size_t len)
{
    char at[ADDRESS_TEXT_MAX], which[256], more[48] = "";
    bool fails = voters->disks_failing > 0;

    text[0] = '\0';
    if (voters->disks_bad == 0)
        return;
    address_print(&voters->bad_disk_at, at);
    if (own->disk == (fails ? CLUSTER_DISK_FAILS : CLUSTER_DISK_IS_FULL))
        snprintf(which, sizeof which, "this node (%.100s: %.60s)", path, own->why);
    else
        snprintf(which, sizeof which, "the node at %s", at);
    if (voters->disks_bad > 1)
        snprintf(more, sizeof more, ". %u nodes have such trouble", voters->disks_bad);
    snprintf(text, len, "the disk of %.200s is full or broken%s: free or repair it%s", which,
             fails ? ", so the node cannot write its cluster-config-file, nor help to change the voters" : "",
             more);
}

static void advise_on_zone(const struct cluster_voters *voters, char text[CONSISTENCY_ADVICE_MAX])
{
    snprintf(text, CONSISTENCY_ADVICE_MAX,
             "the zone '%s' has %u of %u voters, so the cluster stops if it fails. Begin cluster-seeds with "
             "nodes of different zones on all nodes, and restart them one by one. Then restart each voter "
             "that is not one of these seeds. All nodes need a cluster-config-file",
             voters->crowded_zone, voters->crowded_voters, voters->voters);
}

/* ---- INFO ---- */

static const char *voter_status_name(enum voter_status state)
{
    static const char *const names[] = {"answers", "silent", "absent", "other-seeds", "disk-fails"};

    return names[state];
}

static bool has_advice(const struct cluster_voters *voters)
{
    char text[CONSISTENCY_ADVICE_MAX];

    consistency_advice(voters, text);
    return text[0] != '\0';
}

size_t consistency_lines(const struct cluster_voters *voters)
{
    return 1 + voters->voters + has_advice(voters) + (voters->crowded_voters > 0) + voters->are_too_few;
}

void consistency_line(const struct cluster_voters *voters, size_t i, char *line, size_t len)
{
    char id[NODE_ID_TEXT + 1] = "-", at[ADDRESS_TEXT_MAX] = "-", advice[CONSISTENCY_ADVICE_MAX];

    if (i == 0) {
        snprintf(line, len, "consistency:%s", consistency_promise(voters));
        return;
    }
    if (i > voters->voters + has_advice(voters) + (voters->crowded_voters > 0)) {
        snprintf(
            line, len,
            "seeds_advice:two crashes can stop this cluster. For five voters, name the same five seeds in "
            "cluster-seeds on all nodes, and restart them one by one (with Helm: voters=5). All nodes need a "
            "cluster-config-file");
        return;
    }
    if (i > voters->voters + has_advice(voters)) {
        advise_on_zone(voters, advice);
        snprintf(line, len, "zone_advice:%s", advice);
        return;
    }
    if (i > voters->voters) {
        consistency_advice(voters, advice);
        snprintf(line, len, "advice:%s", advice);
        return;
    }
    if (voters->voter[i - 1].known) {
        node_id_to_text(&voters->voter[i - 1].node, id);
        id[NODE_ID_TEXT] = '\0';
    }
    if (voters->voter[i - 1].at.port != 0)
        address_print(&voters->voter[i - 1].at, at);
    snprintf(line, len, "seat%zu:node=%s,addr=%s,state=%s", i - 1, id, at,
             voter_status_name(voters->voter[i - 1].state));
}

/* ---- the log ---- */

static bool is_same(const struct cluster_voters *a, const struct cluster_voters *b)
{
    return a->binding == b->binding && a->start == b->start && a->answering == b->answering &&
           a->without == b->without && a->strangers == b->strangers && a->doubled == b->doubled;
}

/* Warns once, and only after a while, because votes move during a rolling restart. */
static void log_zone(struct consistency_log *log, const struct cluster_voters *now, int64_t now_ms)
{
    enum { WAIT_MS = 60 * 1000 };
    char advice[CONSISTENCY_ADVICE_MAX];

    if (now->crowded_voters == 0) {
        log->zone_due_ms = 0;
    } else if (log->zone_due_ms == 0) {
        log->zone_due_ms = now_ms + WAIT_MS;
    } else if (now_ms >= log->zone_due_ms) {
        log->zone_due_ms = INT64_MAX;
        advise_on_zone(now, advice);
        log_event(LOG_LEVEL_WARNING, "cluster_voters_in_one_zone", "advice=\"%s\"", advice);
    }
}

void consistency_log(struct consistency_log *log, const struct cluster_voters *now, int64_t now_ms,
                     int64_t max_wait_ms)
{
    char advice[CONSISTENCY_ADVICE_MAX];

    log_zone(log, now, now_ms);
    if (!is_same(now, &log->seen)) {
        log->seen = *now;
        log->since_ms = now_ms;
    }
    if (is_same(now, &log->told) || now_ms - log->since_ms < max_wait_ms)
        return;
    log->told = *now;
    consistency_advice(now, advice);
    log_event(advice[0] != '\0' ? LOG_LEVEL_WARNING : LOG_LEVEL_NOTICE, "cluster_consistency",
              "promised=%s seats=%u answering=%u advice=\"%s\"", consistency_promise(now), now->voters,
              now->answering, advice);
}
