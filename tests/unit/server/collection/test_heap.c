/* test_heap.c - allocates, frees and moves pieces at random. They must not overlap or change, and free memory
 * must be found again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/collection/heap.h"

enum { FIRST = sizeof(struct heap), PIECES = 300, ROOM = 1 << 20 };

static uint64_t rng;
static uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

static struct {
    uint32_t at, len;
    uint8_t byte;
} pieces[PIECES];

static struct heap *heap_of(uint8_t *image)
{
    return (struct heap *)(void *)image;
}

static void check_all(uint8_t *image)
{
    unsigned seen = 0, held = 0;
    uint32_t at = 0;

    heap_check(image, heap_of(image));
    for (unsigned i = 0; i < PIECES; i++) {
        held += pieces[i].at != 0;
        for (uint32_t b = 0; pieces[i].at != 0 && b < pieces[i].len; b++)
            assert_int_equal(image[pieces[i].at + HEAP_OVERHEAD + b], pieces[i].byte);
    }
    while (heap_next(image, heap_of(image), &at))
        seen++;
    assert_int_equal(seen, held);
}

static void moved(uint8_t *image, uint32_t from, uint32_t to)
{
    (void)image;
    for (unsigned i = 0; i < PIECES; i++)
        if (pieces[i].at == from) {
            pieces[i].at = to;
            return;
        }
    fail();
}

static void take(uint8_t *image, unsigned i)
{
    uint32_t len = roll(8) == 0 ? roll(3000) : roll(60);
    struct heap *h = heap_of(image);

    while ((pieces[i].at = heap_take(image, h, len)) == 0) {
        size_t size = h->size + heap_cost(len) + 4 * roll(100);

        assert_true(size <= ROOM);
        heap_lengthen(image, h, (uint32_t)size);
        assert_true((pieces[i].at = heap_take(image, h, len)) != 0);
        break;
    }
    assert_true(heap_room(image, pieces[i].at) >= len);
    pieces[i].len = len;
    pieces[i].byte = (uint8_t)roll(256);
    memset(image + pieces[i].at + HEAP_OVERHEAD, pieces[i].byte, len);
}

static void pieces_keep_their_contents(void **state)
{
    uint8_t *image = malloc(ROOM);

    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        rng = seed * 7919;
        memset(pieces, 0, sizeof pieces);
        heap_make(image, heap_of(image), FIRST, FIRST + 64);
        for (unsigned step = 0; step < 3000; step++) {
            unsigned i = roll(PIECES), most = PIECES / 2 + (step / 500 % 2 ? 0 : PIECES / 2);

            if (pieces[i].at != 0) {
                heap_give(image, heap_of(image), pieces[i].at);
                pieces[i].at = 0;
            } else if (i < most) {
                take(image, i);
            }
            if (roll(10) == 0)
                heap_slide(image, heap_of(image), roll(2000), moved);
            uint32_t loose = heap_loose_end(image, heap_of(image));
            if (roll(50) == 0 && loose > HEAP_PIECE_MIN)
                heap_shorten(image, heap_of(image), (loose - HEAP_PIECE_MIN) & ~3u);
            if (step % 50 == 0)
                check_all(image);
        }
        check_all(image);
    }
    free(image);
}

/* In the end, all free pieces are together, and only they are gone. */
static void moving_pieces_joins_the_free_memory(void **state)
{
    uint8_t *image = malloc(ROOM);
    struct heap *h = heap_of(image);

    (void)state;
    rng = 4711;
    memset(pieces, 0, sizeof pieces);
    heap_make(image, h, FIRST, FIRST + 64);
    for (unsigned i = 0; i < PIECES; i++)
        take(image, i);
    for (unsigned i = 0; i < PIECES; i += 2) {
        heap_give(image, h, pieces[i].at);
        pieces[i].at = 0;
    }
    for (unsigned i = 0; i < 10000 && heap_loose_end(image, h) != h->free; i++)
        heap_slide(image, h, 500, moved);
    check_all(image);
    assert_int_equal(heap_loose_end(image, h), h->free);
    free(image);
}

static void free_space_shows_nothing_of_what_the_memory_contained(void **state)
{
    enum { SIZE = 4096 };
    uint8_t *image = malloc(2 * SIZE);

    (void)state;
    memset(image, '*', 2 * SIZE);
    heap_make(image, heap_of(image), FIRST, SIZE);
    assert_null(memmem(image, SIZE, "**", 2));
    heap_lengthen(image, heap_of(image), 2 * SIZE);
    assert_null(memmem(image, 2 * SIZE, "**", 2));
    free(image);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_keep_their_contents), cmocka_unit_test(moving_pieces_joins_the_free_memory),
        cmocka_unit_test(free_space_shows_nothing_of_what_the_memory_contained)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
