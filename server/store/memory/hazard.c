#include "server/store/memory/hazard.h"

#include <sched.h>
#include <stdatomic.h>
#include <stddef.h>

#include "server/base/spin.h"

enum {
    THREADS_MAX = 512,
    SPINS = 256, /* if a reader needs longer, it has lost its core */
};

static struct {
    alignas(64) _Atomic(const void *) object;
} hazards[THREADS_MAX];
static _Atomic unsigned threads;
static thread_local unsigned own_number; /* its index + 1, or 0 before its first use */

/* Makes this thread's earlier writes visible before its later reads. ThreadSanitizer has no fences. */
static void fence(void)
{
#if defined(__SANITIZE_THREAD__)
    static thread_local _Atomic unsigned word;

    atomic_fetch_add(&word, 1);
#else
    atomic_thread_fence(memory_order_seq_cst);
#endif
}

bool hazard_begin(const void *object)
{
    if (own_number == 0)
        own_number = atomic_fetch_add(&threads, 1) + 1;
    if (own_number > THREADS_MAX)
        return false;
    atomic_store_explicit(&hazards[own_number - 1].object, object, memory_order_release);
    fence(); /* pairs with that in hazard_wait() */
    return true;
}

void hazard_end(void)
{
    atomic_store_explicit(&hazards[own_number - 1].object, NULL, memory_order_release);
}

void hazard_wait(const void *object)
{
    fence();
    for (unsigned i = 0, len = atomic_load(&threads); i < len && i < THREADS_MAX; i++) {
        for (unsigned spins = 0; atomic_load(&hazards[i].object) == object; spins++) {
            if (spins < SPINS)
                spin_pause();
            else
                sched_yield();
        }
    }
}
