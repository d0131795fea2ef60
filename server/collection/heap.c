#include "server/collection/heap.h"

#include <string.h>

#include "server/base/check.h"
#include "server/base/process/spent_pages.h"

enum {
    IN_USE = 1,
    AFTER_HOLE = 2, /* the piece before this one is free, and its size is stored directly before this one */
    FLAGS = 3,
    EXACT = 12, /* number of lists that contain pieces of a single size */
};

static uint32_t *word(uint8_t *image, uint32_t at)
{
    return (uint32_t *)(void *)(image + at);
}
/* The bytes may be untrusted and unaligned. */
static uint32_t look(const uint8_t *image, uint32_t at)
{
    uint32_t word;

    memcpy(&word, image + at, sizeof word);
    return word;
}
static uint32_t size_at(const uint8_t *image, uint32_t piece)
{
    return look(image, piece) & ~(uint32_t)FLAGS;
}

static unsigned list_for(uint32_t size)
{
    uint32_t words = size / 4;

    return words < 16 ? words - 4 : EXACT + (27 - (unsigned)__builtin_clz(words));
}

/* ---- holes ---- */

static void unlink_hole(uint8_t *image, struct heap *h, uint32_t hole, uint32_t size)
{
    uint32_t next = look(image, hole + 4), previous = look(image, hole + 8);
    unsigned list = list_for(size);

    if (next != 0)
        *word(image, next + 8) = previous;
    if (previous != 0)
        *word(image, previous + 4) = next;
    else if ((h->lists[list] = next) == 0)
        h->lists_used &= ~(UINT64_C(1) << list);
    h->free -= size;
}

/* Free pieces never touch each other: the caller has already joined them. */
static void link_hole(uint8_t *image, struct heap *h, uint32_t hole, uint32_t size)
{
    unsigned list = list_for(size);
    uint32_t next = h->lists[list];

    *word(image, hole) = size;
    *word(image, hole + 4) = next;
    *word(image, hole + 8) = 0;
    *word(image, hole + size - 4) = size;
    *word(image, hole + size) |= AFTER_HOLE;
    if (next != 0)
        *word(image, next + 8) = hole;
    h->lists[list] = hole;
    h->lists_used |= UINT64_C(1) << list;
    h->free += size;
}

/* Adds a free piece, after joining it with a free piece behind it. */
static void open_hole(uint8_t *image, struct heap *h, uint32_t hole, uint32_t size)
{
    uint32_t next = hole + size;

    if ((look(image, next) & IN_USE) == 0) {
        uint32_t more = size_at(image, next);

        unlink_hole(image, h, next, more);
        if (h->sweep == next)
            h->sweep = hole;
        size += more;
    }
    link_hole(image, h, hole, size);
}

/* New memory is cleared here and in heap_lengthen(), because images are sent to other nodes with their free
 * space. It could contain the values or passwords of other clients. */
void heap_make(uint8_t *image, struct heap *h, uint32_t first, uint32_t size)
{
    *h = (struct heap){.first = first, .size = size};
    spent_pages_zero(image + first, size - first);
    *word(image, size - HEAP_END) = IN_USE;
    link_hole(image, h, first, size - HEAP_END - first);
}

/* ---- taking and giving ---- */

static uint32_t hole_for(const uint8_t *image, const struct heap *h, uint32_t size)
{
    enum { LOOK_AT = 4 };
    unsigned list = list_for(size);
    uint32_t hole = h->lists[list];
    uint64_t larger;

    if (list < EXACT && hole != 0)
        return hole;
    for (unsigned i = 0; i < LOOK_AT && hole != 0; i++, hole = look(image, hole + 4))
        if (size_at(image, hole) >= size)
            return hole;
    larger = h->lists_used & ~((UINT64_C(2) << list) - 1);
    return larger != 0 ? h->lists[__builtin_ctzll(larger)] : 0;
}

uint32_t heap_take(uint8_t *image, struct heap *h, size_t bytes)
{
    size_t cost = heap_cost(bytes);
    uint32_t size = (uint32_t)cost, hole, has;

    if (cost >= h->size || (hole = hole_for(image, h, size)) == 0)
        return 0;
    has = size_at(image, hole);
    unlink_hole(image, h, hole, has);
    if (has - size >= HEAP_PIECE_MIN) {
        *word(image, hole) = size | IN_USE;
        link_hole(image, h, hole + size, has - size);
    } else {
        *word(image, hole) = has | IN_USE;
        *word(image, hole + has) &= ~(uint32_t)AFTER_HOLE;
    }
    return hole;
}

void heap_give(uint8_t *image, struct heap *h, uint32_t piece)
{
    uint32_t size = size_at(image, piece);

    if (look(image, piece) & AFTER_HOLE) {
        uint32_t more = look(image, piece - 4);

        if (h->sweep == piece)
            h->sweep = piece - more;
        piece -= more;
        unlink_hole(image, h, piece, more);
        size += more;
    }
    open_hole(image, h, piece, size);
}

uint32_t heap_room(const uint8_t *image, uint32_t piece)
{
    return size_at(image, piece) - HEAP_OVERHEAD;
}

bool heap_resize(uint8_t *image, struct heap *h, uint32_t piece, size_t bytes)
{
    uint32_t size = size_at(image, piece), behind = piece + size, flags = look(image, piece) & FLAGS;
    bool hole_behind = (look(image, behind) & IN_USE) == 0;
    size_t cost = heap_cost(bytes), has = size + (hole_behind ? size_at(image, behind) : 0);

    if (cost > has)
        return false;
    if (cost <= size && size - cost < HEAP_PIECE_MIN)
        return true;
    if (hole_behind) {
        unlink_hole(image, h, behind, size_at(image, behind));
        if (h->sweep == behind)
            h->sweep = piece;
    }
    if (has - cost >= HEAP_PIECE_MIN) {
        link_hole(image, h, piece + (uint32_t)cost, (uint32_t)(has - cost));
        has = cost;
    } else {
        *word(image, piece + (uint32_t)has) &= ~(uint32_t)AFTER_HOLE;
    }
    *word(image, piece) = (uint32_t)has | flags;
    return true;
}

/* ---- the end ---- */

uint32_t heap_loose_end(const uint8_t *image, const struct heap *h)
{
    uint32_t end = h->size - HEAP_END;

    return look(image, end) & AFTER_HOLE ? look(image, end - 4) : 0;
}

void heap_lengthen(uint8_t *image, struct heap *h, uint32_t size)
{
    uint32_t end = h->size - HEAP_END;

    memset(image + h->size, 0, size - h->size);
    *word(image, end) = (size - h->size) | IN_USE | (look(image, end) & AFTER_HOLE);
    *word(image, size - HEAP_END) = IN_USE;
    h->size = size;
    heap_give(image, h, end);
}

size_t heap_could_be(const uint8_t *image, const struct heap *h, size_t least)
{
    uint32_t loose = heap_loose_end(image, h), size = h->size, ahead = (size - loose) / 8, cut;

    if (loose < size / 4)
        return 0;
    cut = (loose - (ahead > HEAP_PIECE_MIN ? ahead : HEAP_PIECE_MIN)) & ~(uint32_t)3;
    if (size - cut < least)
        cut = size > least ? size - (uint32_t)least : 0;
    return cut > size / 8 && loose - cut >= HEAP_PIECE_MIN ? size - cut : 0;
}

void heap_shorten(uint8_t *image, struct heap *h, uint32_t bytes)
{
    uint32_t loose = heap_loose_end(image, h), hole = h->size - HEAP_END - loose;

    unlink_hole(image, h, hole, loose);
    h->size -= bytes;
    *word(image, h->size - HEAP_END) = IN_USE;
    if (loose > bytes)
        link_hole(image, h, hole, loose - bytes);
    if (h->sweep >= h->size - HEAP_END)
        h->sweep = 0;
}

/* ---- bringing holes together ---- */

void heap_slide(uint8_t *image, struct heap *h, uint32_t bytes,
                void (*moved)(uint8_t *image, uint32_t from, uint32_t to))
{
    enum { LOOK = 16, /* checking a piece counts like moving this number of bytes */ WORTH = 64 };
    uint32_t end = h->size - HEAP_END, at = h->sweep != 0 ? h->sweep : h->first, done = 0;

    while (done < bytes && at < end) {
        uint32_t head = look(image, at), hole = head & ~(uint32_t)FLAGS, piece = at + hole, size;

        done += LOOK;
        if (head & IN_USE) {
            at = piece;
            continue;
        }
        if (piece >= end)
            break;
        size = size_at(image, piece);
        if (size / WORTH > hole) {
            at = piece + size;
            continue;
        }
        unlink_hole(image, h, at, hole);
        memmove(image + at, image + piece, size);
        *word(image, at) = size | IN_USE;
        h->sweep = 0;
        open_hole(image, h, at + size, hole);
        moved(image, piece, at);
        at += size;
        done += size;
    }
    h->sweep = done < bytes ? 0 : at < end ? at : 0;
}

/* ---- unused bytes ---- */

void heap_scrub_bytes(uint8_t *bytes, size_t len)
{
    if (len > 0 && (bytes[0] != 0 || memcmp(bytes, bytes + 1, len - 1) != 0))
        memset(bytes, 0, len);
}

void heap_scrub_rest(uint8_t *image, uint32_t piece, size_t used)
{
    CHECK(used <= heap_room(image, piece));
    heap_scrub_bytes(image + piece + HEAP_OVERHEAD + used, heap_room(image, piece) - used);
}

void heap_scrub_free(uint8_t *image, const struct heap *h)
{
    enum { SIZE_AND_LINKS = 12 };

    for (unsigned list = 0; list < HEAP_LISTS; list++)
        for (uint32_t hole = h->lists[list]; hole != 0; hole = look(image, hole + 4))
            heap_scrub_bytes(image + hole + SIZE_AND_LINKS, size_at(image, hole) - HEAP_PIECE_MIN);
}

/* ---- all of it ---- */

bool heap_next(const uint8_t *image, const struct heap *h, uint32_t *at)
{
    uint32_t piece = *at != 0 ? *at + size_at(image, *at) : h->first;

    if ((look(image, piece) & IN_USE) == 0)
        piece += size_at(image, piece);
    *at = piece;
    return piece < h->size - HEAP_END;
}

int heap_next_checked(const uint8_t *image, size_t size, uint32_t first, uint32_t *at, uint32_t *bytes)
{
    uint32_t piece = *at != 0 ? *at + size_at(image, *at) : first;

    while (piece < size - HEAP_END) {
        uint32_t has = size_at(image, piece);

        if (has < HEAP_PIECE_MIN || has > size - HEAP_END - piece)
            return -1;
        if (look(image, piece) & IN_USE) {
            *at = piece;
            *bytes = has - HEAP_OVERHEAD;
            return 1;
        }
        piece += has;
    }
    return 0;
}

bool heap_piece_checked(const uint8_t *image, size_t size, uint32_t piece, const uint8_t **bytes,
                        uint32_t *len)
{
    uint32_t has;

    if (size < HEAP_END + HEAP_PIECE_MIN || piece > size - HEAP_END - HEAP_PIECE_MIN)
        return false;
    has = size_at(image, piece);
    if (has < HEAP_PIECE_MIN || has > size - HEAP_END - piece || !(look(image, piece) & IN_USE))
        return false;
    *bytes = image + piece + HEAP_OVERHEAD;
    *len = has - HEAP_OVERHEAD;
    return true;
}

void heap_spend_checked(const uint8_t *image, size_t size, uint32_t piece, struct spent_pages *spent)
{
    const uint8_t *bytes;
    uint32_t len;

    if (spent != NULL && heap_piece_checked(image, size, piece, &bytes, &len))
        spent_pages_add(spent, (struct slice){image + piece, HEAP_OVERHEAD + (size_t)len});
}

void heap_spend_free(const uint8_t *image, size_t size, uint32_t first, struct spent_pages *spent)
{
    for (uint32_t piece = first, has; spent != NULL && piece < size - HEAP_END; piece += has) {
        if ((has = size_at(image, piece)) < HEAP_PIECE_MIN || has > size - HEAP_END - piece)
            return;
        if (!(look(image, piece) & IN_USE))
            spent_pages_add(spent, (struct slice){image + piece, has});
    }
}

void heap_check(const uint8_t *image, const struct heap *h)
{
    uint32_t free = 0, holes = 0, listed = 0, end = h->size - HEAP_END, at = h->first;
    bool after_hole = false, sweep_seen = h->sweep == 0;

    for (; at < end; at += size_at(image, at)) {
        uint32_t head = look(image, at);

        CHECK(size_at(image, at) >= HEAP_PIECE_MIN && size_at(image, at) <= end - at);
        CHECK(((head & AFTER_HOLE) != 0) == after_hole);
        CHECK((head & IN_USE) || !after_hole);
        sweep_seen = sweep_seen || at == h->sweep;
        after_hole = (head & IN_USE) == 0;
        if (after_hole) {
            free += size_at(image, at);
            holes++;
            CHECK(look(image, at + size_at(image, at) - 4) == size_at(image, at));
        }
    }
    CHECK(at == end && (look(image, end) & ~(uint32_t)AFTER_HOLE) == IN_USE);
    CHECK(((look(image, end) & AFTER_HOLE) != 0) == after_hole);
    CHECK(free == h->free && sweep_seen);
    for (unsigned i = 0; i < HEAP_LISTS; i++) {
        CHECK((h->lists[i] != 0) == ((h->lists_used >> i & 1) != 0));
        for (uint32_t hole = h->lists[i], before = 0; hole != 0;
             before = hole, hole = look(image, hole + 4)) {
            CHECK(list_for(size_at(image, hole)) == i && look(image, hole + 8) == before);
            listed++;
        }
    }
    CHECK(listed == holes);
}
