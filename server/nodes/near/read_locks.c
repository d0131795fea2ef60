#include "server/nodes/near/read_locks.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"
#include "server/filter/change_times.h"

enum { BACKOFF_MAX_MS = 50 };

struct read_lock {
    struct read_lock *next;
    uint64_t token;
    instant taken, until;
    size_t cells_len;
    uint16_t cells[];
};

struct read_locks {
    _Atomic uint32_t len;
    _Atomic int64_t backoff_ms;
    pthread_mutex_t mutex; /* for all changes */
    struct read_lock *first;
    size_t waiters_len;
    struct waiter {
        uint64_t address, hash;
    } waiters[READ_LOCKS_WAITERS_MAX];
    _Atomic uint32_t counts[CHANGE_CELLS];
};

struct read_locks *read_locks_new(void)
{
    struct read_locks *l = pages_reserve_struct(sizeof *l);

    if (l != NULL)
        pthread_mutex_init(&l->mutex, NULL);
    return l;
}

static void back_off(struct read_locks *l, instant now, span held)
{
    l->backoff_ms = MAX(l->backoff_ms, now.ms + MIN(2 * held.ms + 1, BACKOFF_MAX_MS));
}

/* Removes the locks that have expired, and those with this token unless it is NULL. */
static void remove_locks(struct read_locks *l, const uint64_t *token, instant now)
{
    for (struct read_lock **at = &l->first, *lock; (lock = *at) != NULL;) {
        if (is_before(now, lock->until) && (token == NULL || lock->token != *token)) {
            at = &lock->next;
            continue;
        }
        if (token != NULL && lock->token == *token)
            back_off(l, now, since(now, lock->taken));
        for (size_t i = 0; i < lock->cells_len; i++)
            CHECK(atomic_fetch_sub(&l->counts[lock->cells[i]], 1) > 0);
        *at = lock->next;
        l->len--;
        free(lock);
    }
}

void read_locks_free(struct read_locks **locks)
{
    struct read_locks *l = *locks;

    *locks = NULL;
    if (l == NULL)
        return;
    remove_locks(l, NULL, (instant){INT64_MAX});
    CHECK(l->len == 0);
    pthread_mutex_destroy(&l->mutex);
    pages_release(l, sizeof *l);
}

bool read_locks_take(struct read_locks *l, uint64_t token, const uint64_t *hashes, size_t count, instant now,
                     span length)
{
    struct read_lock *lock;
    LOCKED(&l->mutex);

    remove_locks(l, NULL, now);
    if (l->len == READ_LOCKS_MAX || (lock = malloc(sizeof *lock + count * sizeof *lock->cells)) == NULL)
        return false;
    *lock = (struct read_lock){l->first, token, now, after(now, length), count};
    for (size_t i = 0; i < count; i++) {
        lock->cells[i] = change_first_cell(hashes[i]);
        l->counts[lock->cells[i]]++;
    }
    l->first = lock;
    l->len++;
    return true;
}

size_t read_locks_release(struct read_locks *l, uint64_t token, instant now,
                          uint64_t woken[READ_LOCKS_WAITERS_MAX])
{
    size_t woken_len = 0, left = 0;
    LOCKED(&l->mutex);

    remove_locks(l, &token, now);
    for (size_t i = 0; i < l->waiters_len; i++) {
        if (read_locks_cover(l, l->waiters[i].hash))
            l->waiters[left++] = l->waiters[i];
        else
            woken[woken_len++] = l->waiters[i].address;
    }
    l->waiters_len = left;
    return woken_len;
}

instant read_locks_backoff(const struct read_locks *l)
{
    return (instant){l->backoff_ms};
}

bool read_locks_some(const struct read_locks *l)
{
    return l->len > 0;
}

bool read_locks_cover(const struct read_locks *l, uint64_t hash)
{
    return l->len > 0 && (l->counts[change_first_cell(hash)] > 0 || l->counts[change_second_cell(hash)] > 0);
}

bool read_locks_wait(struct read_locks *l, uint64_t hash, uint64_t waiter, instant now)
{
    size_t i = 0;

    if (!read_locks_cover(l, hash))
        return false;
    LOCKED(&l->mutex);
    remove_locks(l, NULL, now);
    if (!read_locks_cover(l, hash))
        return false;
    while (i < l->waiters_len && l->waiters[i].address != waiter)
        i++;
    if (i < READ_LOCKS_WAITERS_MAX) {
        l->waiters[i] = (struct waiter){waiter, hash};
        l->waiters_len += i == l->waiters_len;
    }
    return true;
}
