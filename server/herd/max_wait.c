#include "server/herd/max_wait.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "server/base/lock.h"
#include "server/core/batch.h"
#include "server/core/session.h"
#include "server/herd/herd_inside.h"

enum {
    MEMJS_MS = 250, /* after 500 ms */
    MIMIR_MS = 100, /* after 200 ms; gomemcache after 500 ms */
    VOTES_SURE = 3,
    VOTES_APART_MS = 50,
    LIMIT_LASTS_MS = 10 * 60 * 1000,
};

/* The numbers are sent to other nodes (PEER_ASKER_LIBRARY). */
enum library { OTHER, GLIDE, REDIS_RS, REDIS_PY };
static const struct {
    const char *name; /* the beginning of what CLIENT SETINFO says */
    uint32_t ms;
} libraries[] = {[OTHER] = {"", MAX_WAIT_USUAL_MS},
                 [GLIDE] = {"Glide", 125},       /* gives up after 250 ms */
                 [REDIS_RS] = {"redis-rs", 250}, /* after 500 ms */
                 [REDIS_PY] = {"redis-py", MAX_WAIT_USUAL_MS}};

void max_wait_learn_library(struct session *s)
{
    s->library = REDIS_PY;
    while (s->library != OTHER && (s->lib_name == NULL || strncmp(s->lib_name, libraries[s->library].name,
                                                                  strlen(libraries[s->library].name)) != 0))
        s->library--;
}

static enum library library_of(const struct exec *x)
{
    return x->asked != NULL ? (enum library)(x->asked->asker >> PEER_ASKER_LIBRARY_SHIFT & 3)
                            : (enum library)x->session->library;
}

/* memjs uses the binary protocol. So does dalli, but it asks for the version when it connects, and waits for
 * a second. */
static bool has_asked_version(const struct exec *x)
{
    return x->asked != NULL ? (x->asked->asker & PEER_ASKER_VERSION) != 0 : x->session->asked_version;
}

uint32_t max_wait_ms(const struct exec *x)
{
    const struct session *s = x->session;

    if (s->dialect == DIALECT_RESP)
        return libraries[library_of(x)].ms;
    if (s->binary)
        return has_asked_version(x) ? MAX_WAIT_USUAL_MS : MEMJS_MS;
    /* Mimir's client and gomemcache always ask for cas numbers (`gets`) */
    return x->wants_cas ? MIMIR_MS : MAX_WAIT_USUAL_MS;
}

static struct hang_ups *hang_ups_of(const struct server *server, const struct session *s)
{
    return &server->herd->hang_ups[s->address_hash][s->dialect == DIALECT_RESP];
}

void max_wait_note_hang_up(struct server *server, const struct session *s)
{
    struct hang_ups *h = hang_ups_of(server, s);
    instant now = clock_steady();
    span waited = since(now, s->parked_first);
    LOCKED(&h->lock);

    if (waited.ms <= MAX_WAIT_HARMLESS_MS || since(now, h->last).ms < VOTES_APART_MS)
        return;
    h->last = now;
    if (h->votes == 0)
        h->timeout = waited;
    if (llabs(waited.ms - h->timeout.ms) > 10 + h->timeout.ms / 20) {
        h->votes--;
    } else if ((h->votes = MIN(h->votes + 1, VOTES_SURE)) == VOTES_SURE) {
        h->limit_ms = MAX(h->timeout.ms / 2, MAX_WAIT_HARMLESS_MS);
        h->limit_ends_ms = now.ms + LIMIT_LASTS_MS;
    }
}

int64_t max_wait_shorten(const struct exec *x, int64_t ms)
{
    const struct hang_ups *h = hang_ups_of(x->server, x->session);

    return x->asked == NULL && x->steady.ms < h->limit_ends_ms ? MIN(ms, h->limit_ms) : ms;
}

_Atomic uint32_t *max_wait_pool(const struct exec *x)
{
    const char *address = x->session->address, *port = address != NULL ? strrchr(address, ':') : NULL;
    uint64_t hash = x->asked != NULL ? x->asked->node : 0;

    if (library_of(x) != REDIS_PY)
        return NULL;
    if (x->asked == NULL && port != NULL)
        hash = XXH3_64bits(address, (size_t)(port - address));
    return &x->server->herd->pool_waits[hash % MAX_WAIT_POOLS];
}
