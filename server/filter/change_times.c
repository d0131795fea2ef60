#include "server/filter/change_times.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "server/base/pages.h"

struct change_times {
    _Atomic int64_t started_ns, all_ns;
    alignas(64) _Atomic int64_t cells_ns[CHANGE_CELLS];
};

struct change_times *change_times_new(void)
{
    struct change_times *t = pages_reserve_struct(sizeof *t);

    if (t != NULL)
        change_times_stop(t);
    return t;
}

void change_times_free(struct change_times **times)
{
    if (*times != NULL)
        pages_release(*times, sizeof **times);
    *times = NULL;
}

void change_times_start(struct change_times *t, int64_t now_ns)
{
    atomic_store(&t->started_ns, now_ns);
}

void change_times_stop(struct change_times *t)
{
    atomic_store(&t->started_ns, INT64_MAX);
}

/* Another thread may have read the clock later, and stored its time first. */
static void advance(_Atomic int64_t *time_ns, int64_t now_ns)
{
    int64_t was = atomic_load_explicit(time_ns, memory_order_relaxed);

    while (was < now_ns && !atomic_compare_exchange_weak(time_ns, &was, now_ns))
        continue;
}

void change_times_note(struct change_times *t, uint64_t hash, int64_t now_ns)
{
    advance(&t->cells_ns[change_first_cell(hash)], now_ns);
    advance(&t->cells_ns[change_second_cell(hash)], now_ns);
}

void change_times_note_all(struct change_times *t, int64_t now_ns)
{
    advance(&t->all_ns, now_ns);
}

int64_t change_times_last_of_all_ns(const struct change_times *t)
{
    int64_t all = atomic_load(&t->all_ns), started = atomic_load(&t->started_ns);

    return MAX(all, started);
}

int64_t change_times_last_ns(const struct change_times *t, uint64_t hash)
{
    int64_t first = atomic_load(&t->cells_ns[change_first_cell(hash)]);
    int64_t second = atomic_load(&t->cells_ns[change_second_cell(hash)]);
    int64_t all = change_times_last_of_all_ns(t);

    return MAX(MIN(first, second), all);
}
