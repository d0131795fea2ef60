/* joined.c - what joined_away.c and joined_guests.c have in common, and the scripts that need other nodes. */
#include "server/nodes/near/joined_inside.h"

#include <stdlib.h>
#include <sys/random.h>

#include <xxhash.h>

#include "server/base/check.h"

uint64_t joined_new_host(const struct joined *j)
{
    return (XXH3_64bits_withSeed(&j->host.own, sizeof j->host.own, j->process) | 2) & ~UINT64_C(1);
}

struct joined *joined_new(void)
{
    struct joined *j = calloc(1, sizeof *j);

    if (j == NULL)
        return NULL;
    if (getrandom(&j->process, sizeof j->process, 0) != sizeof j->process)
        j->process = (uint64_t)(uintptr_t)j;
    j->process |= 1;
    j->host.own = joined_new_host(j);
    j->number = j->first_number = j->process >> 2; /* so the stays of different homes differ */
    pthread_mutex_init(&j->lock, NULL);
    return j;
}

void joined_free(struct joined **joined)
{
    struct joined *j = *joined;

    *joined = NULL;
    if (j == NULL)
        return;
    while (j->away != NULL)
        joined_drop_away(j, j->away);
    (void)joined_each_lost(j, NULL, NULL);
    while (j->guests != NULL)
        joined_drop_guest(j, j->guests);
    while (j->homes != NULL) {
        struct home *h = j->homes;

        j->homes = h->next;
        free(h);
    }
    pthread_mutex_destroy(&j->lock);
    free(j);
}

/* ---- names ---- */

size_t joined_make_id(uint8_t id[1 + STORE_KEY_MAX], uint8_t db, struct slice name)
{
    CHECK(name.len <= STORE_KEY_MAX);
    id[0] = db;
    if (name.len > 0)
        memcpy(id + 1, name.data, name.len);
    return 1 + name.len;
}

void joined_count(struct joined *j, _Atomic uint32_t *all, const uint8_t *id, size_t len, uint32_t more)
{
    uint32_t in_slot = atomic_fetch_add(&j->in_slot[slot_of_key(joined_name_in(id, len))], more);
    uint32_t before = atomic_fetch_add(all, more);

    CHECK(more == 1 || (in_slot > 0 && before > 0));
    atomic_fetch_add(&j->version, 1);
}

bool joined_in_slot(const struct joined *j, unsigned slot)
{
    return (atomic_load_explicit(&j->away_len, memory_order_acquire) |
            atomic_load_explicit(&j->guests_len, memory_order_acquire)) != 0 &&
           atomic_load_explicit(&j->in_slot[slot], memory_order_acquire) != 0;
}

uint64_t joined_version(const struct joined *j)
{
    return atomic_load_explicit(&j->version, memory_order_acquire);
}

uint64_t joined_process(const struct joined *j)
{
    return j->process;
}

void joined_close(struct joined *j, unsigned granule, instant until)
{
    atomic_store(&j->closed_until_ms[granule], until.ms);
}

bool joined_is_closed(const struct joined *j, unsigned granule, instant now)
{
    return now.ms < atomic_load(&j->closed_until_ms[granule]);
}

void joined_flush_waits(struct joined *j, enum joined_flush where, instant until)
{
    atomic_store(&j->flush_until_ms[where], until.ms);
}

bool joined_is_flushing(const struct joined *j, enum joined_flush where, instant now)
{
    return now.ms < atomic_load(&j->flush_until_ms[where]);
}

void joined_shut(struct joined *j)
{
    LOCKED(&j->lock);

    j->is_shut = true;
}

bool joined_is_shut(struct joined *j)
{
    LOCKED(&j->lock);

    return j->is_shut;
}

/* Never 0, which means an unused place. */
static uint64_t script_mark(struct slice script)
{
    return XXH3_64bits(script.data, script.len) | 1;
}

void joined_note_script(struct joined *j, struct slice script)
{
    uint64_t mark = script_mark(script);

    atomic_store(&j->scripts[mark / 2 % SCRIPTS], mark);
    atomic_store(&j->some_scripts, true);
}

bool joined_knows_script(const struct joined *j, struct slice script)
{
    uint64_t mark;

    if (!atomic_load_explicit(&j->some_scripts, memory_order_relaxed))
        return false;
    mark = script_mark(script);
    return atomic_load(&j->scripts[mark / 2 % SCRIPTS]) == mark;
}

void joined_note_late_script(struct joined *j, struct slice script)
{
    uint64_t mark = script_mark(script);

    atomic_store(&j->late_scripts[mark / 2 % SCRIPTS], mark);
}

bool joined_is_late_script(const struct joined *j, struct slice script)
{
    uint64_t mark;

    if (!atomic_load_explicit(&j->some_scripts, memory_order_relaxed))
        return false;
    mark = script_mark(script);
    return atomic_load(&j->late_scripts[mark / 2 % SCRIPTS]) == mark;
}

struct joined_sizes joined_sizes(const struct joined *j)
{
    return (struct joined_sizes){atomic_load(&j->away_len), atomic_load(&j->guests_len)};
}

bool joined_has_granted(struct joined *j, uint64_t number)
{
    LOCKED(&j->lock);

    return number > j->first_number && number <= j->number;
}
