#include "server/nodes/loss/losses.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/nodes/loss/losses_inside.h"
#include "server/store/eviction/moved.h"

enum { GATHER_MS = 250 }; /* the losses of this time share one line of the log */

/* ---- start and end ---- */

/* The path is absolute, because an operator types it in another directory. */
static void name_directory(struct losses *l, const char *own_file, const char *host, unsigned port)
{
    char base[PATH_MAX / 2] = "";

    if (own_file[0] != '/' && getcwd(base, sizeof base) == NULL)
        snprintf(base, sizeof base, ".");
    if (own_file[0] == '\0')
        snprintf(l->directory, sizeof l->directory, "%s/cluster-%s-%u.aside", base, host, port);
    else
        snprintf(l->directory, sizeof l->directory, "%s%s%s.aside", base, base[0] != '\0' ? "/" : "",
                 own_file);
}

/* Escapes the path for a shell. */
static void name_command(struct losses *l, const char *host, unsigned port)
{
    char *to =
        l->command + snprintf(l->command, sizeof l->command, "corral -h %s -p %u restore ", host, port);

    for (const char *at = l->directory; *at != '\0' && to + 2 < l->command + sizeof l->command; at++) {
        if (*at == ' ' || (ispunct((unsigned char)*at) && strchr("/._-:", *at) == NULL))
            *to++ = '\\';
        *to++ = iscntrl((unsigned char)*at) ? '?' : *at;
    }
    *to = '\0';
}

struct losses *losses_new(struct server *server, const char *own_file, const struct address *node)
{
    struct losses *l = calloc(1, sizeof *l);
    char address[ADDRESS_TEXT_MAX], *host = address;

    if (l == NULL)
        return NULL;
    l->server = server;
    pthread_mutex_init(&l->starting, NULL);
    pthread_mutex_init(&l->lock, NULL);
    pthread_mutex_init(&l->items.lock, NULL);
    address_print(node, l->node);
    address_print(node, address);
    host += address[0] == '[';
    host[strcspn(host, address[0] == '[' ? "]" : ":")] = '\0';
    name_directory(l, own_file, host, node->port);
    name_command(l, host, node->port);
    aside_files_find(l);
    return l;
}

void losses_free(struct losses **losses)
{
    struct losses *l = *losses;

    *losses = NULL;
    if (l == NULL)
        return;
    aside_join_all(l);
    aside_items_end(l, true);
    pthread_mutex_destroy(&l->items.lock);
    pthread_mutex_destroy(&l->starting);
    pthread_mutex_destroy(&l->lock);
    free(l);
}

/* ---- counting ---- */

static void log_soon(struct losses *l)
{
    if (l->log_at_ms == 0)
        l->log_at_ms = clock_ticks_ms() + GATHER_MS;
}

void losses_add_granule(struct losses *l, unsigned granule)
{
    LOCKED(&l->lock);

    l->slots += SLOTS_PER_GRANULE;
    l->unlogged_slots += SLOTS_PER_GRANULE;
    l->report.granules += !l->report.is_counted[granule];
    l->report.is_counted[granule] = l->report.is_concerned[granule] = true;
    log_soon(l);
}

void losses_add_failover(struct losses *l, unsigned granule)
{
    LOCKED(&l->lock);

    if (l->report.has_failed_over[granule])
        return;
    l->slots += SLOTS_PER_GRANULE;
    l->unlogged_failover_slots += SLOTS_PER_GRANULE;
    l->report.failovers++;
    l->report.has_failed_over[granule] = true;
    log_soon(l);
}

void losses_note_granule(struct losses *l, unsigned granule)
{
    LOCKED(&l->lock);

    l->report.is_concerned[granule] = true;
}

void losses_add_item(struct losses *l, unsigned db, struct slice name, bool expires)
{
    if (l == NULL || !store_is_unevictable(l->server->store, db, name, expires))
        return;
    LOCKED(&l->lock);
    server_note_loss(l->server);
    l->keys++;
    l->unlogged_keys++;
    l->report.keys++;
    log_soon(l);
}

void losses_add_key(struct losses *l, unsigned db, struct slice name)
{
    losses_add_item(l, db, name, false);
}

void losses_add_dropped(struct losses *l, const bool *granules, uint64_t keys)
{
    LOCKED(&l->lock);

    if (keys > 0)
        server_note_loss(l->server);
    l->keys += keys;
    l->report.keys += keys;
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++)
        l->report.is_concerned[g] |= granules[g];
}

void losses_add_file(struct losses *l, unsigned number, enum aside_kind kind, uint64_t keys)
{
    LOCKED(&l->lock);

    l->keys_set_aside += keys;
    l->report.keys_set_aside += keys;
    l->report.files += l->report.files < ASIDE_FILES_MAX;
    l->report.has_file[kind] = true;
    if (number > l->last_reported)
        l->last_reported = number;
}

/* ---- reporting ---- */

void losses_log(struct losses *l)
{
    aside_items_tick(l, false);
    LOCKED(&l->lock);

    if (l->log_at_ms == 0 || clock_ticks_ms() < l->log_at_ms)
        return;
    if (l->unlogged_slots > 0)
        log_event(LOG_LEVEL_WARNING, "kept_slots_lost",
                  "slots=%llu percent=%.1f: these slots go on without their kept keys. See corral status",
                  (unsigned long long)l->unlogged_slots, 100.0 * (double)l->unlogged_slots / SLOTS);
    if (l->unlogged_failover_slots > 0)
        log_event(
            LOG_LEVEL_WARNING, "kept_slots_lost",
            "slots=%llu percent=%.1f: these slots go on with the keys that keep names, but may lack others "
            "that maxmemory-policy does not evict. See corral status",
            (unsigned long long)l->unlogged_failover_slots,
            100.0 * (double)l->unlogged_failover_slots / SLOTS);
    if (l->unlogged_keys > 0)
        log_event(LOG_LEVEL_WARNING, "kept_keys_lost", "kept_lost=%llu: they did not reach this node",
                  (unsigned long long)l->unlogged_keys);
    l->unlogged_keys = l->unlogged_slots = l->unlogged_failover_slots = 0;
    l->log_at_ms = 0;
}

bool losses_concern(struct losses *l, struct slice name)
{
    LOCKED(&l->lock);

    return l->report.is_concerned[loss_granule_of(name)];
}

static bool is_reported(const struct loss_report *r)
{
    return r->keys + r->granules + r->failovers + r->files > 0;
}

struct loss_stats losses_stats(struct losses *l)
{
    LOCKED(&l->lock);

    return (struct loss_stats){l->keys, l->slots, l->keys_set_aside, l->report.files,
                               is_reported(&l->report)};
}

static void advise_restore(const struct losses *l, enum aside_kind kind, const char *when,
                           char text[LOSS_ADVICE_MAX])
{
    snprintf(text, LOSS_ADVICE_MAX, "%s, run on the node's machine: %.300s " ASIDE_KIND_OPTION "%s", when,
             l->command, aside_kind_name(kind));
}

bool losses_advice(struct losses *l, unsigned line, char text[LOSS_ADVICE_MAX])
{
    LOCKED(&l->lock);
    const struct loss_report *r = &l->report;

    if (r->granules > 0 && line-- == 0)
        snprintf(text, LOSS_ADVICE_MAX,
                 "The kept keys of %.1f%% of the slots were lost. Node %s took these slots without them",
                 100.0 * r->granules / GRANULES_DEFAULT, l->node);
    else if (r->failovers > 0 && line-- == 0)
        snprintf(text, LOSS_ADVICE_MAX,
                 "Node %s took %.1f%% of the slots from a replica. Keys that maxmemory-policy does not evict "
                 "may be lost, unless the option keep names them",
                 l->node, 100.0 * r->failovers / GRANULES_DEFAULT);
    else if (r->keys > 0 && line-- == 0)
        snprintf(text, LOSS_ADVICE_MAX, "%llu kept keys were lost at %s, and %llu were set aside in files",
                 (unsigned long long)r->keys, l->node, (unsigned long long)r->keys_set_aside);
    else if (r->has_file[ASIDE_OWN] && line-- == 0)
        advise_restore(l, ASIDE_OWN, "To bring lost keys back", text);
    else if (r->has_file[ASIDE_UNCONFIRMED] && line-- == 0)
        snprintf(text, LOSS_ADVICE_MAX,
                 "Node %s has set kept keys aside, but another node may have taken them over. In that case, "
                 "nothing is lost, and a restore would revive deleted keys",
                 l->node);
    else if (r->has_file[ASIDE_UNCONFIRMED] && line-- == 0)
        advise_restore(l, ASIDE_UNCONFIRMED, "Only if these keys are missing", text);
    else if (r->has_file[ASIDE_REPLICA] && line-- == 0)
        advise_restore(l, ASIDE_REPLICA, "After you have restored all nodes' own keys", text);
    else if (is_reported(r) && line == 0)
        snprintf(text, LOSS_ADVICE_MAX, "When you have dealt with the loss, type 'corral losses --clear'");
    else
        return false;
    return true;
}

bool losses_clear(struct losses *l)
{
    LOCKED(&l->lock);
    unsigned before = atomic_exchange(&l->last_cleared, l->last_reported);

    if (l->report.files > 0 && !aside_begin_tidying(l)) {
        l->last_cleared = before;
        return false;
    }
    l->report = (struct loss_report){0};
    return true;
}
