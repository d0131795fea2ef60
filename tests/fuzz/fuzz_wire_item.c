/* fuzz_wire_item.c - a wire item (an item serialized for another node) is refused, or writing it again gives
 * the same bytes, unless its TTL was cut. */
#include "server/nodes/handover/move.h"
#include "tests/fuzz/target.h"

/* In the answer to a MOVE, one byte precedes each wire item. */
static void check_answer(struct slice rest)
{
    static struct worker worker;
    const uint8_t *end = rest.data + rest.len;
    enum taken_what what;
    struct wire_item item;

    for (const uint8_t *from = rest.data;
         move_cut_item(&worker, &rest, &(struct call_answer){.written = worker.now}, &what, &item);
         from = rest.data) {
        HOLDS(rest.data > from && rest.data + rest.len == end && what <= TAKEN_NO_ROOM);
        HOLDS(what == TAKEN_WIRE_ITEM ? item.key.data > from && item.key.data + item.key.len <= rest.data
                                      : rest.data == from + 1 || item.trip.loads.data > from);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice rest = {in, len};
    struct wire_item item;

    check_answer(rest);
    while (rest.len > 0) {
        const uint8_t *from = rest.data;

        if (!wire_item_take(&rest, &item))
            return 0;
        size_t size = (size_t)(rest.data - from);
        uint8_t *back = malloc(size);
        HOLDS(back != NULL && wire_item_size(&item) == size && wire_item_put(back, &item) == back + size);
        HOLDS(memcmp(back, from, size) == 0 || item.left_ms == TTL_SENT_MAX_MS);
        free(back);
    }
    return 0;
}
