#include "server/nodes/near/heat.h"

enum {
    TICK_MS = 16,
    TICK_BITS = 11,
    TICKS = 1 << TICK_BITS, /* then their numbers begin again */
    HISTORY_TICKS = 32,
    WARM_TICKS = 7, /* of these have a read */
    PERIOD_TICKS = 8,
    HOT_READS = 24, /* in one period */
};

union cell {
    uint64_t word;
    struct {
        uint32_t history; /* bit n: the key was read n ticks before `tick` */
        unsigned tag : 16;
        unsigned tick : TICK_BITS;
        unsigned reads : 5; /* in the period of `tick`, up to HOT_READS */
    };
};

static void advance(union cell *c, uint64_t tick)
{
    uint64_t age = (tick - c->tick) % TICKS;

    if (age > TICKS - PERIOD_TICKS) /* another worker has read the clock later */
        return;
    if ((uint64_t)c->tick % PERIOD_TICKS + age >= PERIOD_TICKS)
        c->reads = 0;
    c->history = age < HISTORY_TICKS ? c->history << age : 0;
    c->tick = tick % TICKS;
}

enum heat heat_count(struct heat_table *table, uint64_t key, int64_t now_ms)
{
    _Atomic uint64_t *at = &table->cells[key / 2 % HEAT_CELLS];
    uint64_t before = atomic_load_explicit(at, memory_order_relaxed);
    uint16_t tag = (uint16_t)(key >> 32);
    union cell c = {.word = before};

    advance(&c, (uint64_t)now_ms / TICK_MS);
    if (c.tag == tag || (c.history == 0 && c.reads == 0)) {
        c.tag = tag;
        c.history |= 1;
        if (c.reads < HOT_READS)
            c.reads++;
    } else { /* this read cancels one of the other key */
        c.history &= c.history - 1;
        if (c.reads > 0)
            c.reads--;
    }
    if (c.word != before) /* so the readers of a very hot key hardly ever write */
        atomic_store_explicit(at, c.word, memory_order_relaxed);
    if (c.tag != tag)
        return HEAT_COLD;
    if (c.reads == HOT_READS)
        return HEAT_HOT;
    return __builtin_popcount(c.history) >= WARM_TICKS ? HEAT_WARM : HEAT_COLD;
}
