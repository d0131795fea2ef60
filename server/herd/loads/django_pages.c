#include "server/herd/loads/django_pages.h"

#include <string.h>

#include "server/herd/known_key.h"
#include "server/herd/loads/reload.h"
#include "server/push/park.h"

enum { PAUSE_MS = 15 };

static bool is_header_list(const struct key *key)
{
    static const char part[] = "views.decorators.cache.cache_header.";

    return memmem(key->data, key->len, part, sizeof part - 1) != NULL;
}

static bool may_pause(const struct exec *x)
{
    const struct session *s = x->session;

    return !s->waiter.has_paused && s->parked == PARK_NOT && exec_outcome(x) == PARK_WOKEN && !x->scripted &&
           exec_may_park(x) && !reload_was_sent(x);
}

bool django_pages_pause(struct exec *x, const struct key *key)
{
    struct session *s = x->session;
    instant end = after(clock_steady(), (span){PAUSE_MS});
    span max_wait;

    if (!waiters_is_at(&s->waiter, key->hash, key->db) || !is_header_list(key) || !may_pause(x))
        return false;
    max_wait.ms = known_max_wait_ms(x, known_rule(x->server, key->db, key_slice(key)));
    if (!is_before(end, after(s->parked_first, max_wait)))
        return false;
    s->waiter.has_paused = true;
    exec_park_look(x, max_wait, end);
    return s->parked != PARK_NOT;
}
