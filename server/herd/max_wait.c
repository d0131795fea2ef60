#include "server/herd/max_wait.h"

#include <string.h>
#include <xxhash.h>

#include "server/core/batch.h"
#include "server/core/session.h"
#include "server/herd/herd_inside.h"

enum {
    MEMJS_MS = 250, /* after 500 ms */
    MIMIR_MS = 100, /* after 200 ms; gomemcache after 500 ms */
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
