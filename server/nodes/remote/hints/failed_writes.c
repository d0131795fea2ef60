#include "server/nodes/remote/hints/failed_writes.h"

#include <stdlib.h>

#include <xxhash.h>

#include "server/command/handlers.h"
#include "server/command/string/value_options.h"

enum { MISS_BITS = 12 };

/* ---- what a write does ---- */

static struct failed_write storing(enum write_effect effect, struct slice value)
{
    return (struct failed_write){effect, true, XXH3_64bits(value.data, value.len)};
}

static struct failed_write of_meta_set(const struct request *rq)
{
    enum write_effect effect = WRITE_REPLACES;
    uint8_t mode = 'S';

    for (uint32_t i = 3; i < rq->argc; i++) {
        struct slice flag = rq->argv[i];

        if (flag.len == 2 && flag.data[0] == 'M')
            mode = flag.data[1];
        else if (flag.len > 0 && flag.data[0] == 'C')
            effect = WRITE_CHANGES;
    }
    switch (mode) {
    case 'S': return storing(effect, rq->data);
    case 'R': return storing(WRITE_CHANGES, rq->data);
    case 'A':
    case 'P': return (struct failed_write){.effect = WRITE_CHANGES};
    default: return (struct failed_write){0};
    }
}

/* The rows of the binary protocol have the same names. */
static struct failed_write of_memcached(const struct command *c, const struct request *rq)
{
    static const char *const edits[] = {"append", "prepend", "incr", "decr", "ma"};

    if (strcmp(c->name, "ms") == 0)
        return of_meta_set(rq);
    if (strcmp(c->name, "set") == 0)
        return storing(command_flags(c, rq) & CMD_REPEATS ? WRITE_REPLACES : WRITE_CHANGES, rq->data);
    if (strcmp(c->name, "replace") == 0 || strcmp(c->name, "cas") == 0)
        return storing(WRITE_CHANGES, rq->data);
    for (size_t i = 0; i < sizeof edits / sizeof *edits; i++) {
        if (strcmp(c->name, edits[i]) == 0)
            return (struct failed_write){.effect = WRITE_CHANGES};
    }
    return (struct failed_write){0};
}

/* For SET and MSETEX, whose options begin at the word `first`. */
static enum write_effect effect_of_options(const struct request *rq, uint32_t first)
{
    enum write_effect effect = WRITE_REPLACES;

    for (uint32_t i = first; i < rq->argc && !slice_is(rq->argv[i], "tags"); i++) {
        if (slice_is(rq->argv[i], "nx") || condition_of_word(rq->argv[i]) != IF_ANYTHING)
            return WRITE_OUTDATES_NOTHING;
        if (slice_is(rq->argv[i], "xx") || slice_is(rq->argv[i], "get"))
            effect = WRITE_CHANGES;
    }
    return effect;
}

struct failed_write failed_write_of(const struct command *c, const struct request *rq)
{
    if (!command_arity_ok(c->arity, rq->argc))
        return (struct failed_write){0};
    if (c->flags & CMD_MEMCACHED)
        return of_memcached(c, rq);
    if (c->handler == cmd_set)
        return storing(effect_of_options(rq, 3), rq->argv[2]);
    if (c->handler == cmd_setex || c->handler == cmd_psetex)
        return storing(WRITE_REPLACES, rq->argv[3]);
    if (c->handler == cmd_getset)
        return storing(WRITE_CHANGES, rq->argv[2]);
    if (c->handler == cmd_mset)
        return (struct failed_write){.effect = WRITE_REPLACES};
    if (c->handler == cmd_msetex)
        return (struct failed_write){.effect = effect_of_options(rq, command_keys(c, rq).last + 2)};
    return (struct failed_write){0};
}

/* ---- misses that an outage has caused ---- */

struct outage_miss {
    uint64_t id; /* of the key and the connection */
    instant until;
    bool has_next_request;
};

struct outage_misses {
    instant until;
    struct outage_miss table[1 << MISS_BITS];
};

static uint64_t id_of(const struct exec *x, const struct key *key)
{
    return XXH3_64bits_withSeed(&key->hash, sizeof key->hash, x->session->id);
}

static struct outage_miss *place_of(struct outage_misses *misses, uint64_t id)
{
    return &misses->table[id >> (64 - MISS_BITS)];
}

static struct outage_miss *find(struct outage_misses *misses, const struct exec *x, const struct key *key)
{
    uint64_t id = id_of(x, key);
    struct outage_miss *miss = place_of(misses, id);

    return miss->id == id && is_before(x->steady, miss->until) ? miss : NULL;
}

void outage_misses_add(struct outage_misses **misses, const struct exec *x, const struct key *key)
{
    uint64_t id = id_of(x, key);

    if (*misses == NULL && (*misses = calloc(1, sizeof **misses)) == NULL)
        return;
    (*misses)->until = after(x->steady, (span){option_live(x->options, lease_max_ms)});
    *place_of(*misses, id) = (struct outage_miss){.id = id, .until = (*misses)->until};
}

void outage_misses_note_request(struct outage_misses *misses, const struct exec *x, const struct key *key)
{
    struct outage_miss *miss = find(misses, x, key);

    if (miss != NULL && miss->has_next_request)
        *miss = (struct outage_miss){0};
    else if (miss != NULL)
        miss->has_next_request = true;
}

bool outage_misses_take(struct outage_misses *misses, const struct exec *x, const struct key *key)
{
    struct outage_miss *miss = misses != NULL ? find(misses, x, key) : NULL;

    if (miss != NULL)
        *miss = (struct outage_miss){0};
    return miss != NULL;
}

void outage_misses_expire(struct outage_misses **misses, instant steady)
{
    if (*misses == NULL || is_before(steady, (*misses)->until))
        return;
    free(*misses);
    *misses = NULL;
}
