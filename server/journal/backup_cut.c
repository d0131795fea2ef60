#include "server/journal/backup_cut.h"

#include <stdio.h>
#include <unistd.h>

#include <xxhash.h>

#include "server/journal/core/journal.h"
#include "server/journal/core/record.h"
#include "server/nodes/handover/handover.h"
#include "server/store/eviction/keep_watch.h"

static const char name_letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.";

/* ---- at a node ---- */

static uint64_t hash_text(const char *text, uint64_t seed)
{
    return XXH3_64bits_withSeed(text, strlen(text), seed);
}

/* Two nodes of a machine may have the same port, or none. The last four digits tell them apart. */
static void name_node(const struct options *o, char name[BACKUP_NODE_MAX])
{
    uint64_t rest = hash_text(o->bind, hash_text(o->unixsocket, (uint64_t)o->tls_port));
    char host[65] = "";

    (void)gethostname(host, sizeof host - 1);
    snprintf(name, BACKUP_NODE_MAX, "%.*s-%u-%04x", (int)strspn(host, name_letters), host, (unsigned)o->port,
             (unsigned)(rest & 0xffff));
}

static bool is_kept(void *store, uint8_t db, struct slice name)
{
    return store_keeps(store, db, name);
}

static void add_routes(struct server *server, const struct routes *r, struct backup_cut *cut)
{
    struct joint_keys_sums sums = joint_keys_sums(server->joint_keys, is_kept, server->store);

    cut->away = sums.away;
    cut->guests = sums.guests;
    cut->flags |=
        (r->pulls ? CUT_PULLS : 0u) | (sums.has_stale || handover_has_leftovers(server) ? CUT_LEFTOVERS : 0u);
    for (unsigned g = 0; g < r->view->rules.granules; g++)
        cut->losses += r->losses[g];
    for (unsigned slot = 0; slot < SLOTS; slot++)
        cut->slots[slot / 8] |= (uint8_t)((routes_holder(r, slot) == ROUTE_HERE) << slot % 8);
}

struct backup_cut backup_cut_take(struct server *server, struct journal_reader *reader)
{
    uint64_t ended = server->backups.splits_ended, begun = server->backups.splits_begun;
    const struct routes *routes = server->control != NULL ? routes_pin_current(server) : NULL;
    struct backup_cut cut = {.flags = (server->control != NULL ? CUT_IN_CLUSTER : 0u) |
                                      (begun != ended ? CUT_SPLITS : 0u) |
                                      (store_has_moves(server->store) ? CUT_RULES_CHANGE : 0u),
                             .unix_ms = (uint64_t)clock_now().ms,
                             .process = hash_text(server->run_id, 0),
                             .changes = journal_progress(reader).groups + begun};
    struct store_stats stats;

    cut.last_loss_us = last_loss_settle(&server->last_loss, (uint64_t)clock_now_us());
    name_node(&server->options, cut.node);
    store_stats(server->store, &stats);
    cut.keys = stats.kept - stats.kept_hidden;
    if (server->control == NULL)
        memset(cut.slots, 0xff, sizeof cut.slots);
    else if (routes != NULL)
        add_routes(server, routes, &cut);
    routes_unpin(&routes);
    return cut;
}

/* ---- bytes ---- */

void backup_cut_put(const struct backup_cut *cut, struct out *out)
{
    const uint64_t numbers[] = {cut->flags,  cut->unix_ms, cut->keys, cut->process,
                                cut->losses, cut->changes, cut->away, cut->guests};

    record_put_text(out, slice_of(cut->node));
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        record_put_number(out, numbers[i]);
    record_put_text(out, (struct slice){cut->slots, sizeof cut->slots});
    record_put_number(out, cut->last_loss_us);
}

/* The node's name becomes a part of a file name. */
bool backup_cut_read(struct slice bytes, struct backup_cut *cut)
{
    uint64_t *const numbers[] = {&cut->flags,  &cut->unix_ms, &cut->keys, &cut->process,
                                 &cut->losses, &cut->changes, &cut->away, &cut->guests};
    struct record_in in = {.rest = bytes};
    struct slice node = record_text(&in), slots;

    *cut = (struct backup_cut){.flags = 0};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        *numbers[i] = record_number(&in);
    slots = record_text(&in);
    if (in.rest.len > 0)
        cut->last_loss_us = record_number(&in);
    if (in.is_damaged || node.len == 0 || node.len >= sizeof cut->node || slots.len != sizeof cut->slots)
        return false;
    memcpy(cut->node, node.data, node.len);
    memcpy(cut->slots, slots.data, slots.len);
    return strspn(cut->node, name_letters) == node.len;
}

/* ---- several cuts ---- */

bool backup_cuts_agree(const struct backup_cut *a, const struct backup_cut *b)
{
    return a->changes == b->changes && a->flags == b->flags && a->away == b->away && a->guests == b->guests &&
           memcmp(a->slots, b->slots, sizeof a->slots) == 0;
}

void backup_coverage_add(struct backup_coverage *c, const struct backup_cut *cut)
{
    if (c->parts == 0 || cut->last_loss_us == 0 ||
        (c->last_loss_us != 0 && cut->last_loss_us > c->last_loss_us))
        c->last_loss_us = cut->last_loss_us;
    if (c->parts == 0 || cut->unix_ms < c->unix_ms)
        c->unix_ms = cut->unix_ms;
    c->parts++;
    c->flags |= cut->flags;
    c->keys += cut->keys;
    c->history += cut->process + cut->losses;
    c->losses = cut->losses > c->losses ? cut->losses : c->losses;
    c->imbalance += cut->away - cut->guests;
    for (size_t i = 0; i < sizeof c->has_slot; i++) {
        c->has_overlap |= (c->has_slot[i] & cut->slots[i]) != 0;
        c->slots += (unsigned)__builtin_popcount(cut->slots[i] & ~c->has_slot[i]);
        c->has_slot[i] |= cut->slots[i];
    }
}
