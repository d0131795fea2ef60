#include "server/options/option_names.h"

enum { SLOTS = 2048 };
static_assert(OPTION_NAMES * 3 < SLOTS, "SLOTS is too small for the options");

/* A hash table with the number of each option plus 1, or 0. It is filled before main() runs. */
static uint16_t slots[SLOTS];
static bool is_shadowed[OPTION_NAMES];

/* Returns the slot of the name, or the free one in which it belongs. */
static uint16_t *slot_of(struct slice name)
{
    size_t at = 0;

    for (size_t i = 0; i < name.len; i++)
        at = at * 31 + (name.data[i] | 0x20U);
    while (slots[at % SLOTS] != 0 && !slice_is(name, options_name(slots[at % SLOTS] - 1U)))
        at++;
    return &slots[at % SLOTS];
}

/* The first of two options with the same name stays. */
[[gnu::constructor]] static void fill_slots(void)
{
    for (uint16_t i = 0; i < OPTION_NAMES; i++) {
        uint16_t *slot = slot_of(slice_of(options_name(i)));

        is_shadowed[i] = *slot != 0;
        if (!is_shadowed[i])
            *slot = i + 1;
    }
}

bool options_is_shadowed(size_t i)
{
    return is_shadowed[i];
}

size_t option_number(struct slice word)
{
    uint16_t slot = *slot_of(word);

    return slot != 0 ? slot - 1U : OPTION_NAMES;
}
