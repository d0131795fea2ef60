/* test_blob.c - the memory of large values: how much of it is really used. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/store/blob.h"

enum { MIB = 1 << 20, ROOM = 64 * MIB };

/* If the system uses huge pages for everything, the blobs cannot prevent it. */
static bool huge_pages_are_optional(void)
{
    FILE *f = fopen("/sys/kernel/mm/transparent_hugepage/enabled", "r");
    char text[64] = "";

    if (f == NULL)
        return false;
    if (fgets(text, sizeof text, f) == NULL)
        text[0] = '\0';
    fclose(f);
    return strstr(text, "[madvise]") != NULL;
}

/* Returns how many bytes between these offsets use memory. Both are rounded up to whole pages. */
static size_t used(const struct blob *blob, size_t from, size_t to)
{
    static unsigned char in_use[ROOM / 4096 + 1];
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t first = ((uintptr_t)blob->data + from + page - 1) & ~(page - 1);
    uintptr_t end = ((uintptr_t)blob->data + to + page - 1) & ~(page - 1);
    size_t count = 0;

    assert_int_equal(mincore((void *)first, end - first, in_use), 0);
    for (size_t i = 0; i < (end - first) / page; i++)
        count += in_use[i] & 1;
    return count * page;
}

static void a_blob_uses_no_memory_beyond_its_capacity(void **state)
{
    struct blob *blob = blob_new(MIB), *grown;

    (void)state;
    if (!huge_pages_are_optional())
        skip();
    assert_non_null(blob);
    memset(blob->data, 1, MIB);
    for (size_t capacity = 2 * MIB; capacity < ROOM; capacity += 5 * MIB / 2) {
        size_t before = blob->capacity;

        assert_non_null(grown = blob_grow(blob, capacity, ROOM));
        blob = grown;
        memset(blob->data + before, 1, capacity - before);
        assert_int_equal(used(blob, capacity, ROOM), 0);
    }
    blob_unpin(&blob);
    blob_fade_now(SIZE_MAX);
    assert_int_equal(blob_bytes_total(), 0);
    assert_int_equal(blob_bytes_rounding(), 0);
}

static struct blob *filled(size_t capacity)
{
    struct blob *blob = blob_new(capacity);

    assert_non_null(blob);
    memset(blob->data, 1, capacity);
    return blob;
}

static void a_very_large_blob_is_returned_in_steps(void **state)
{
    struct blob *first = filled(32 * MIB), *second = filled(16 * MIB);
    const struct blob *fading = first;
    unsigned steps = 0;

    (void)state;
    blob_unpin(&first);
    blob_unpin(&second); /* is freed at once, because the first one fades */
    assert_int_equal(blob_bytes_total(), 0);
    for (; steps < 24; steps++)
        assert_true(blob_fade());
    assert_in_range(used(fading, 0, 31 * MIB), 8 * MIB, 9 * MIB);
    while (blob_fade())
        steps++;
    assert_int_equal(steps, 31);
    assert_int_equal(blob_bytes_rounding(), 0);
}

static void a_new_blob_takes_the_place_of_a_fading_one(void **state)
{
    struct blob *old = filled(32 * MIB), *young;
    const struct blob *fading = old;

    (void)state;
    blob_unpin(&old);
    young = filled(4 * MIB);
    assert_in_range(used(fading, 0, 31 * MIB), 27 * MIB, 28 * MIB);
    assert_non_null(young = blob_grow(young, 40 * MIB, 0));
    assert_false(blob_fade());
    blob_unpin(&young);
    blob_fade_now(SIZE_MAX);
    assert_int_equal(blob_bytes_rounding(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_blob_uses_no_memory_beyond_its_capacity),
                                       cmocka_unit_test(a_very_large_blob_is_returned_in_steps),
                                       cmocka_unit_test(a_new_blob_takes_the_place_of_a_fading_one)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
