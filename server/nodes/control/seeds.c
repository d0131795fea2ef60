/* seeds.c - finds the addresses of other nodes, and which of them are voters (cluster/voters/voter.h). */
#include <stdio.h>
#include <stdlib.h>

#include <xxhash.h>

#include "server/nodes/control/control_inside.h"

enum { LOOK_UP_MS = 30 * 1000 }; /* how often host names are looked up */

void seeds_tell(struct control *c)
{
    struct address all[SEEDS_MAX + MET_MAX + STATE_PEERS_MAX];
    size_t count = c->found_count;

    memcpy(all, c->found, count * sizeof *all);
    memcpy(all + count, c->state.peers, c->state.peer_count * sizeof *all);
    membership_seeds(cluster_membership(c->cluster), all, count + c->state.peer_count, count);
}

/* Looks up the addresses of the first voters. */
static void find_voters(struct control *c)
{
    bool v4 = address_is_v4(&c->place.told);
    struct address at, found;
    uint32_t ambiguous = 0;

    for (unsigned i = 0; i < c->voters; i++) {
        unsigned count =
            address_parse(c->seeds[i], &at) ? 0 : real_transport_seed(c->transport, i, v4, &found);

        if (count == 1)
            cluster_voter_found(c->cluster, i, &found);
        ambiguous |= (uint32_t)(count > 1) << i;
    }
    cluster_set_ambiguous_seeds(c->cluster, ambiguous);
}

static void seeds_found(void *owner, const struct address *addresses, size_t count)
{
    struct control *c = owner;

    c->found_count = count < SEEDS_MAX + MET_MAX ? count : SEEDS_MAX + MET_MAX;
    memcpy(c->found, addresses, c->found_count * sizeof *addresses);
    find_voters(c);
    seeds_tell(c);
}

void seeds_look_up(struct control *c)
{
    const char *names[SEEDS_MAX + MET_MAX];
    size_t count = c->seed_count + c->met_count;

    for (size_t i = 0; i < count; i++)
        names[i] = c->seeds[i];
    if (!real_transport_seeds(c->transport, names, count, LOOK_UP_MS, seeds_found, c))
        log_event(LOG_LEVEL_WARNING, "cluster_seeds_not_looked_up", "reason=\"no memory or thread\"");
}

void seeds_meet(struct control *c, const char *seed)
{
    char(*met)[SEED_TEXT_MAX] = c->seeds + c->seed_count;
    struct address at;

    for (size_t i = 0; i < c->seed_count + c->met_count; i++) {
        if (strcmp(c->seeds[i], seed) == 0)
            return;
    }
    if (c->met_count == MET_MAX)
        memmove(met, met + 1, --c->met_count * sizeof *met);
    memcpy(met[c->met_count++], seed, SEED_TEXT_MAX);
    if (log_limit_allows(&c->log, clock_ticks_ms()))
        log_event(LOG_LEVEL_NOTICE, "cluster_meet", "addr=%s", seed);
    c->seeds_changed = true;
    /* the node there may have other seeds, but it accepts messages from this one */
    if (address_parse(seed, &at))
        membership_meet(cluster_membership(c->cluster), &at);
}

bool seeds_read(struct control *c, const char *words, char *err, size_t err_len)
{
    char *copy = strdup(words), *rest = copy, *word;
    bool ok = copy != NULL;
    const char *wrong;

    while (ok && (word = strsep(&rest, " ,")) != NULL) {
        if (*word == '\0')
            continue;
        if (c->seed_count == SEEDS_MAX) {
            snprintf(err, err_len, "cluster-seeds: there can be at most %d", SEEDS_MAX);
            ok = false;
        } else if ((wrong = announce_seed(word, c->server->options.cluster_port, c->seeds[c->seed_count])) !=
                   NULL) {
            snprintf(err, err_len, "cluster-seeds: %.100s is %s", word, wrong);
            ok = false;
        } else {
            c->seed_count++;
        }
    }
    free(copy);
    return ok;
}

void seeds_drop(struct control *c, const struct address *address)
{
    char(*met)[SEED_TEXT_MAX] = c->seeds + c->seed_count, text[ADDRESS_TEXT_MAX];
    struct state *s = &c->state;
    size_t kept = 0;

    for (size_t i = 0; i < s->peer_count; i++) {
        if (!address_equals(&s->peers[i], address))
            s->peers[kept++] = s->peers[i];
    }
    s->peer_count = kept;
    address_print(address, text);
    kept = 0;
    for (size_t i = 0; i < c->met_count; i++) {
        if (strcmp(met[i], text) != 0)
            memmove(met[kept++], met[i], sizeof *met);
    }
    c->seeds_changed |= kept != c->met_count;
    c->met_count = kept;
}

/* ---- voters ---- */

/* Returns a number that all nodes with the same host names in cluster-seeds have in common. The addresses
 * behind the names are found later, and may change. Returns 0 if there are only addresses. */
static uint64_t hash_of_names(const struct control *c)
{
    uint64_t hash = 0;
    struct address at;
    bool some = false;

    for (unsigned i = 0; i < c->voters; i++) {
        some |= !address_parse(c->seeds[i], &at);
        hash = XXH3_64bits_withSeed(c->seeds[i], strlen(c->seeds[i]), hash);
    }
    return some ? hash | 1 : 0;
}

/* Returns false if the state file names other voters. */
static bool votes_alone(const struct control *c)
{
    const struct voters_record *r = &c->state.voters.record;

    return r->number == 0 || (r->count == 1 && voters_find(r, &c->self) == 0);
}

static unsigned voters_among(size_t seeds)
{
    return seeds >= 5 ? 5 : seeds >= 3 ? 3 : seeds > 0;
}

/* Somebody may have removed cluster-seeds since the cluster began. Then this node would be its own only
 * voter, and could serve keys that the others serve too. So it takes the first voters from its state file. */
static void recall_seeds(struct control *c)
{
    const struct state *s = &c->state;
    size_t more = s->seed_count;

    if (c->seed_count > 1 || more <= 1 || s->voters.record.number > 0)
        return;
    memcpy(c->seeds[more], c->seeds[0], SEED_TEXT_MAX);
    memcpy(c->seeds, s->seeds, more * SEED_TEXT_MAX);
    c->seed_count += more;
}

static void remember_seeds(struct control *c)
{
    struct state *s = &c->state;

    s->seed_count = c->voters;
    memcpy(s->seeds, c->seeds, c->voters * SEED_TEXT_MAX);
    for (unsigned i = 0; i < c->voters; i++)
        if (strlen(s->seeds[i]) > STATE_SEED_MAX)
            s->seed_count = 0;
}

/* The first seeds are the voters of a new cluster. */
void seeds_choose_voters(struct control *c, struct cluster_options *options)
{
    recall_seeds(c);
    c->voters = voters_among(c->seed_count);
    remember_seeds(c);
    options->voter_count = c->voters > 0 ? c->voters : 1;
    options->voter_names = hash_of_names(c);
    options->alone = c->voters == 0 && c->state.peer_count == 0 && votes_alone(c);
    options->voters[0] = c->place.told;
    for (unsigned i = 0; i < c->voters; i++)
        if (!address_parse(c->seeds[i], &options->voters[i]))
            options->voters[i] = (struct address){.port = 0};
}
