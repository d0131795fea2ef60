#include "server/collection/order.h"

#include "server/base/check.h"
#include "server/collection/entry.h"

/* Offsets in a piece. */
enum {
    LEFT = HEAP_OVERHEAD + 4,
    RIGHT = LEFT + 4,
    COUNT = RIGHT + 4,
    ENTRY = HEAP_OVERHEAD + 4 + ORDER_LINKS,
};

static uint32_t *word(uint8_t *image, uint32_t at)
{
    return (uint32_t *)(void *)(image + at);
}
static uint32_t look(const uint8_t *image, uint32_t at)
{
    return *(const uint32_t *)(const void *)(image + at);
}
static uint32_t count_of(const uint8_t *image, uint32_t node)
{
    return node != 0 ? look(image, node + COUNT) : 0;
}
static uint32_t other(uint32_t side)
{
    return LEFT + RIGHT - side;
}

static struct sorted_place place_of(const uint8_t *image, uint32_t piece)
{
    struct slice member, value;

    entry_get(image + piece + ENTRY, &member, &value, true);
    return (struct sorted_place){.by = SORTED_BY_BOTH, .score = score_of(value), .member = member};
}
/* Loads a node from memory, which often is in two cache lines. */
static inline void prefetch(const uint8_t *image, uint32_t node)
{
    enum { MORE = 40 };

    __builtin_prefetch(image + node);
    __builtin_prefetch(image + node + MORE);
}
/* Returns the side of a node on which a place is. Loads both sides, because one of them is needed next. */
static inline uint32_t side_of(const uint8_t *image, uint32_t node, const struct sorted_place *place)
{
    struct slice member, value;

    prefetch(image, look(image, node + LEFT));
    prefetch(image, look(image, node + RIGHT));
    entry_get(image + node + ENTRY, &member, &value, true);
    return sorted_is_before(member, value, place) ? RIGHT : LEFT;
}

/* ---- balance ---- */

static void recount(uint8_t *image, uint32_t node)
{
    *word(image, node + COUNT) =
        1 + count_of(image, look(image, node + LEFT)) + count_of(image, look(image, node + RIGHT));
}

/* Rotates the tree: the child on this side takes the place of the node, and the node becomes its child on the
 * other side. */
static uint32_t raise(uint8_t *image, uint32_t node, uint32_t side)
{
    uint32_t child = look(image, node + side);

    *word(image, node + side) = look(image, child + other(side));
    *word(image, child + other(side)) = node;
    recount(image, node);
    recount(image, child);
    return child;
}

/* Counts one member more (`more` is 1) or less (-1) on this side of the node, and restores the balance.
 * Returns the node that is now at the top. Usually, this does not read the other side, which is probably not
 * in a cache of the processor. The two constants must match each other (Hirai and Yamamoto, "Balancing
 * weight-balanced trees"). */
static uint32_t balanced(uint8_t *image, uint32_t node, uint32_t changed, int more)
{
    enum { SIDES = 3, INNER = 2 };
    uint32_t count = look(image, node + COUNT) + (uint32_t)more;
    uint32_t here = count_of(image, look(image, node + changed)) + 1, there = count + 1 - here;

    *word(image, node + COUNT) = count;
    if (__builtin_expect(here <= SIDES * there && there <= SIDES * here, 1))
        return node;
    for (uint32_t side = LEFT; side <= RIGHT; side += RIGHT - LEFT) {
        uint32_t heavy = look(image, node + side), light = look(image, node + other(side)), inner, outer;

        if (count_of(image, heavy) + 1 <= SIDES * (count_of(image, light) + 1))
            continue;
        inner = look(image, heavy + other(side));
        outer = look(image, heavy + side);
        if (count_of(image, inner) + 1 >= INNER * (count_of(image, outer) + 1))
            *word(image, node + side) = raise(image, heavy, other(side));
        return raise(image, node, side);
    }
    return node;
}

/* ---- changes ---- */

static uint32_t add(uint8_t *image, uint32_t node, uint32_t piece, const struct sorted_place *place)
{
    uint32_t side;

    if (node == 0) {
        *word(image, piece + LEFT) = 0;
        *word(image, piece + RIGHT) = 0;
        *word(image, piece + COUNT) = 1;
        return piece;
    }
    side = side_of(image, node, place);
    *word(image, node + side) = add(image, look(image, node + side), piece, place);
    return balanced(image, node, side, 1);
}

uint32_t order_add(uint8_t *image, uint32_t root, uint32_t piece)
{
    struct sorted_place place = place_of(image, piece);

    return add(image, root, piece, &place);
}

int order_compare_bytes(struct slice a, struct slice b)
{
    return slice_compare(&a, &b);
}

static inline bool comes_first(const struct order_entry *a, const struct order_entry *b, const uint8_t *base,
                               int (*compare_members)(struct slice a, struct slice b))
{
    struct slice one, other;

    if (a->score != b->score)
        return a->score < b->score;
    piece_get(base + a->piece, &one);
    piece_get(base + b->piece, &other);
    return compare_members(one, other) < 0;
}

/* A merge sort. qsort() takes several times as long, because it calls a function for each comparison. */
void order_sort(struct order_entry *entries, uint32_t count, struct order_entry *spare, const uint8_t *base,
                int (*compare_members)(struct slice a, struct slice b))
{
    uint32_t half = count / 2;
    const struct order_entry *left = spare, *right = entries + half, *end = entries + count;

    if (half > 1)
        order_sort(entries, half, spare, base, compare_members);
    if (count > 2)
        order_sort(entries + half, count - half, spare, base, compare_members);
    if (half == 0 || !comes_first(right, right - 1, base, compare_members))
        return;
    memcpy(spare, entries, half * sizeof *entries);
    while (left < spare + half) {
        bool takes_right = right < end && comes_first(right, left, base, compare_members);

        *entries++ = *(takes_right ? right : left);
        right += takes_right;
        left += !takes_right;
    }
}

static uint32_t build(uint8_t *image, const struct order_entry *entries, uint32_t count)
{
    uint32_t half = count / 2, node;

    if (count == 0)
        return 0;
    node = entries[half].piece;
    *word(image, node + LEFT) = build(image, entries, half);
    *word(image, node + RIGHT) = build(image, entries + half + 1, count - half - 1);
    *word(image, node + COUNT) = count;
    return node;
}

uint32_t order_build(uint8_t *image, struct order_entry *entries, uint32_t count)
{
    order_sort(entries, count, entries + count, image + ENTRY, order_compare_bytes);
    return build(image, entries, count);
}

static uint32_t without_first(uint8_t *image, uint32_t node, uint32_t *first)
{
    if (look(image, node + LEFT) == 0) {
        *first = node;
        return look(image, node + RIGHT);
    }
    *word(image, node + LEFT) = without_first(image, look(image, node + LEFT), first);
    return balanced(image, node, LEFT, -1);
}

static uint32_t without(uint8_t *image, uint32_t node, uint32_t piece, const struct sorted_place *place)
{
    uint32_t side, left, right, first;

    if (node != piece) {
        side = side_of(image, node, place);
        *word(image, node + side) = without(image, look(image, node + side), piece, place);
        return balanced(image, node, side, -1);
    }
    left = look(image, node + LEFT);
    right = look(image, node + RIGHT);
    if (left == 0 || right == 0)
        return left + right;
    right = without_first(image, right, &first);
    *word(image, first + LEFT) = left;
    *word(image, first + RIGHT) = right;
    *word(image, first + COUNT) = look(image, node + COUNT);
    return balanced(image, first, RIGHT, -1);
}

uint32_t order_remove(uint8_t *image, uint32_t root, uint32_t piece)
{
    struct sorted_place place = place_of(image, piece);

    return without(image, root, piece, &place);
}

/* Returns true if no member is between an entry and its new place, so that it need not move. Only members
 * below the entry can be there. */
static bool may_stay(const uint8_t *image, uint32_t piece, const struct sorted_place *place)
{
    uint32_t side = side_of(image, piece, place), node = look(image, piece + side), next;

    if (node == 0)
        return true;
    while ((next = look(image, node + other(side))) != 0)
        node = next;
    return side_of(image, node, place) != side;
}

/* Goes to two places at the same time, so that the processor loads the nodes on both ways together. */
static void load_ways(const uint8_t *image, uint32_t node, const struct sorted_place places[2])
{
    uint32_t nodes[2] = {node, node};

    while (nodes[0] != 0 || nodes[1] != 0) {
        for (unsigned i = 0; i < 2; i++)
            if (nodes[i] != 0)
                nodes[i] = look(image, nodes[i] + side_of(image, nodes[i], &places[i]));
    }
}

uint32_t order_move(uint8_t *image, uint32_t root, uint32_t piece, double score)
{
    struct sorted_place places[2] = {place_of(image, piece), place_of(image, piece)};
    uint32_t node = root, at = 0, side;

    places[1].score = score;
    /* nothing changes above the node where the ways to the old and the new place part */
    while (node != piece && (side = side_of(image, node, &places[0])) == side_of(image, node, &places[1])) {
        at = node + side;
        node = look(image, at);
    }
    if (node == piece && may_stay(image, piece, &places[1]))
        return root;
    places[0].behind = true; /* without() replaces the entry by the next one */
    load_ways(image, node, places);
    node = add(image, without(image, node, piece, &places[0]), piece, &places[1]);
    if (at == 0)
        return node;
    *word(image, at) = node;
    return root;
}

uint32_t order_moved(uint8_t *image, uint32_t root, uint32_t from, uint32_t to)
{
    struct sorted_place place = place_of(image, to);
    uint32_t at;

    if (root == from)
        return to;
    for (uint32_t node = root; (at = node + side_of(image, node, &place), look(image, at)) != from;)
        node = look(image, at);
    *word(image, at) = to;
    return root;
}

/* ---- reading ---- */

uint32_t order_before(const uint8_t *image, uint32_t root, const struct sorted_place *place)
{
    uint32_t before = 0;

    for (uint32_t node = root, side; node != 0; node = look(image, node + side)) {
        side = side_of(image, node, place);
        if (side == RIGHT)
            before += 1 + count_of(image, look(image, node + LEFT));
    }
    return before;
}

/* The trail contains the nodes that follow later in the walk: those that come after the subtree into which
 * the search descends. */
void order_walk_begin(struct sorted_walk *walk, uint32_t root, uint32_t rank)
{
    const uint8_t *image = walk->image;

    for (uint32_t node = root, left; node != 0;) {
        prefetch(image, look(image, node + RIGHT));
        left = count_of(image, look(image, node + LEFT));
        if (rank == left || (rank < left) != walk->back)
            walk->trail[walk->ahead++] = node;
        if (rank == left)
            return;
        node = look(image, node + (rank < left ? LEFT : RIGHT));
        rank -= rank < left ? 0 : left + 1;
    }
}

bool order_walk_next(struct sorted_walk *walk, struct slice *member, struct slice *value)
{
    uint32_t onward = walk->back ? LEFT : RIGHT, node;

    if (walk->ahead == 0)
        return false;
    node = walk->trail[--walk->ahead];
    entry_get(walk->image + node + ENTRY, member, value, true);
    for (node = look(walk->image, node + onward); node != 0; node = look(walk->image, node + other(onward))) {
        walk->trail[walk->ahead++] = node;
        prefetch(walk->image, look(walk->image, node + onward));
    }
    return true;
}

/* ---- all of it ---- */

static void check_balance(const uint8_t *image, uint32_t node)
{
    uint32_t left = look(image, node + LEFT), right = look(image, node + RIGHT);
    uint32_t l = count_of(image, left) + 1, r = count_of(image, right) + 1;

    CHECK(look(image, node + COUNT) == l + r - 1 && l <= 3 * r && r <= 3 * l);
    if (left != 0)
        check_balance(image, left);
    if (right != 0)
        check_balance(image, right);
}

uint32_t order_check(const uint8_t *image, uint32_t root)
{
    struct sorted_walk walk = {.image = image};
    struct sorted_place last = {.by = SORTED_BY_NOTHING, .behind = true};
    struct slice member, value;
    uint32_t count = 0;

    if (root == 0)
        return 0;
    check_balance(image, root);
    for (order_walk_begin(&walk, root, 0); order_walk_next(&walk, &member, &value); count++) {
        CHECK(count == 0 || !sorted_is_before(member, value, &last));
        last = (struct sorted_place){
            .by = SORTED_BY_BOTH, .behind = true, .score = score_of(value), .member = member};
    }
    CHECK(count == count_of(image, root));
    return count;
}
