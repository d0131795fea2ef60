/* joint_keys.c - what joint_keys_away.c and joint_keys_guests.c have in common, and the scripts that need
 * other nodes. */
#include "server/nodes/locations/joint_keys_inside.h"

#include <stdlib.h>
#include <sys/random.h>

#include <xxhash.h>

#include "server/base/check.h"
#include "server/nodes/locations/tag_returns.h"

struct joint_keys *joint_keys_new(void)
{
    struct joint_keys *j = calloc(1, sizeof *j);

    if (j == NULL)
        return NULL;
    if (getrandom(&j->process, sizeof j->process, 0) != sizeof j->process)
        j->process = (uint64_t)(uintptr_t)j;
    j->process |= 1;
    j->hosts[0].own = joint_keys_new_host(j, 0);
    j->number = j->first_number = j->process >> 2; /* so the stays of different homes differ */
    pthread_mutex_init(&j->lock, NULL);
    return j;
}

void joint_keys_free(struct joint_keys **joint_keys)
{
    struct joint_keys *j = *joint_keys;

    *joint_keys = NULL;
    if (j == NULL)
        return;
    while (j->away != NULL)
        joint_keys_drop_away(j, j->away);
    (void)joint_keys_each_lost(j, NULL, NULL);
    while (j->guests != NULL)
        joint_keys_drop_guest(j, j->guests);
    while (j->homes != NULL) {
        struct home *h = j->homes;

        j->homes = h->next;
        free(h->refusal);
        free(h);
    }
    pthread_mutex_destroy(&j->lock);
    free(j);
}

/* ---- names ---- */

size_t joint_keys_make_id(uint8_t id[1 + STORE_KEY_MAX], uint8_t db, struct slice name)
{
    CHECK(name.len <= STORE_KEY_MAX);
    id[0] = db;
    if (name.len > 0)
        memcpy(id + 1, name.data, name.len);
    return 1 + name.len;
}

void joint_keys_count(struct joint_keys *j, _Atomic uint32_t *all, const uint8_t *id, size_t len,
                      uint32_t more)
{
    struct slice name = joint_keys_name_in(id, len);
    uint64_t tag = tag_hash_of(name);
    uint32_t in_slot = atomic_fetch_add(&j->in_slot[slot_of_key(name)], more);
    uint32_t before = atomic_fetch_add(all, more);

    CHECK(more == 1 || (in_slot > 0 && before > 0));
    if (tag != 0)
        atomic_fetch_add(&j->with_tag[tag % TAG_CELLS], more);
    atomic_fetch_add(&j->version, 1);
}

bool joint_keys_in_slot(const struct joint_keys *j, unsigned slot)
{
    return (atomic_load_explicit(&j->away_len, memory_order_acquire) |
            atomic_load_explicit(&j->guests_len, memory_order_acquire)) != 0 &&
           atomic_load_explicit(&j->in_slot[slot], memory_order_acquire) != 0;
}

bool joint_keys_tag_is_split(const struct joint_keys *j, struct slice name)
{
    uint64_t tag = tag_hash_of(name);

    return tag != 0 && j->with_tag[tag % TAG_CELLS] != 0 && joint_keys_in_slot(j, slot_of_key(name));
}

uint64_t joint_keys_version(const struct joint_keys *j)
{
    return atomic_load_explicit(&j->version, memory_order_acquire);
}

struct joint_keys_sums joint_keys_sums(struct joint_keys *j,
                                       bool (*counts)(void *arg, uint8_t db, struct slice name), void *arg)
{
    struct joint_keys_sums sums = {0};
    LOCKED(&j->lock);

    for (const struct away *a = j->away; a != NULL; a = a->hh.next) {
        if (counts(arg, a->id[0], joint_keys_name_in(a->id, a->len)))
            sums.away += XXH3_64bits(a->id, a->len);
    }
    for (const struct guest *g = j->guests; g != NULL; g = g->hh.next) {
        if (!g->has_item || !counts(arg, g->id[0], joint_keys_name_in(g->id, g->len)))
            continue;
        if (g->state == GUEST_HERE)
            sums.guests += XXH3_64bits(g->id, g->len);
        else
            sums.has_stale = true;
    }
    return sums;
}

uint64_t joint_keys_process(const struct joint_keys *j)
{
    return j->process;
}

void joint_keys_close(struct joint_keys *j, unsigned granule, instant until)
{
    atomic_store(&j->closed_until_ms[granule], until.ms);
}

bool joint_keys_is_closed(const struct joint_keys *j, unsigned granule, instant now)
{
    return now.ms < atomic_load(&j->closed_until_ms[granule]);
}

void joint_keys_give_priority(struct joint_keys *j, enum joint_keys_waiter waiter, instant until)
{
    atomic_store(&j->priority_until_ms[waiter], until.ms);
}

bool joint_keys_has_priority(const struct joint_keys *j, enum joint_keys_waiter waiter, instant now)
{
    return now.ms < atomic_load(&j->priority_until_ms[waiter]);
}

void joint_keys_shut(struct joint_keys *j)
{
    LOCKED(&j->lock);

    j->is_shut = true;
}

bool joint_keys_is_shut(struct joint_keys *j)
{
    LOCKED(&j->lock);

    return j->is_shut;
}

/* Never 0, which means an unused place. */
static uint64_t script_mark(struct slice script)
{
    return XXH3_64bits(script.data, script.len) | 1;
}

void joint_keys_note_script(struct joint_keys *j, struct slice script)
{
    uint64_t mark = script_mark(script);

    atomic_store(&j->scripts[mark / 2 % SCRIPTS], mark);
    atomic_store(&j->some_scripts, true);
}

bool joint_keys_knows_script(const struct joint_keys *j, struct slice script)
{
    uint64_t mark;

    if (!atomic_load_explicit(&j->some_scripts, memory_order_relaxed))
        return false;
    mark = script_mark(script);
    return atomic_load(&j->scripts[mark / 2 % SCRIPTS]) == mark;
}

void joint_keys_note_late_script(struct joint_keys *j, struct slice script)
{
    uint64_t mark = script_mark(script);

    atomic_store(&j->late_scripts[mark / 2 % SCRIPTS], mark);
}

bool joint_keys_is_late_script(const struct joint_keys *j, struct slice script)
{
    uint64_t mark;

    if (!atomic_load_explicit(&j->some_scripts, memory_order_relaxed))
        return false;
    mark = script_mark(script);
    return atomic_load(&j->late_scripts[mark / 2 % SCRIPTS]) == mark;
}

struct joint_keys_sizes joint_keys_sizes(const struct joint_keys *j)
{
    return (struct joint_keys_sizes){atomic_load(&j->away_len), atomic_load(&j->guests_len)};
}

size_t joint_keys_arrived(struct joint_keys *j)
{
    LOCKED(&j->lock);

    return HASH_COUNT(j->guests) - j->coming;
}

bool joint_keys_has_partner(struct joint_keys *j, bool (*lives)(void *arg, const struct node_id *node),
                            void *arg)
{
    const struct home *gone = NULL;
    LOCKED(&j->lock);

    for (const struct recipient *r = j->recipients; r < j->recipients + RECIPIENTS_MAX; r++) {
        if (r->keys > 0 && lives(arg, &r->id))
            return true;
    }
    for (const struct guest *g = j->guests; g != NULL; g = g->hh.next) {
        if (g->home != gone && lives(arg, &g->home->id))
            return true;
        gone = g->home;
    }
    return false;
}

bool joint_keys_has_granted(struct joint_keys *j, uint64_t number)
{
    LOCKED(&j->lock);

    return number > j->first_number && number <= j->number;
}
