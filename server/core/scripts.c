#include "server/core/scripts.h"

#include <stdlib.h>

#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/core/command.h"
#include "server/core/libraries.h"
#include "server/core/state.h"
#include "server/metrics/slowlog.h"

struct known {
    struct script *script; /* pinned */
    bool loaded;
    uint64_t used; /* the value of `age` when a worker last compiled the script */
    UT_hash_handle hh;
};

/* memory that a script needs beside its text, with its part of the hash table */
enum { EACH_BYTES = sizeof(struct known) + sizeof(struct script) + 32 };

/* A worker looks a script up only when it compiles it. So `age` changes several times while new scripts fill
 * the cache, and `used` then shows which ones are still called. */
enum { AGES_PER_FILL = 4, IDLE_AGES = 2 };

struct scripts {
    pthread_mutex_t lock;
    struct known *table; /* by SHA-1 */
    size_t number, bytes;
    size_t passing; /* how many of them were only sent with EVAL */
    size_t added;   /* bytes of such scripts since next_age() */
    _Atomic uint64_t age;
    _Atomic int64_t lua_bytes;
    _Atomic(const struct session *) busy;
    _Atomic bool has_written, killed;
    struct slowlog *request; /* see scripts_busy_request() */
};

struct scripts *scripts_new(void)
{
    struct scripts *s = calloc(1, sizeof *s);

    if (s == NULL || (s->request = slowlog_new()) == NULL) {
        free(s);
        return NULL;
    }
    slowlog_set_max(s->request, 1);
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void script_unpin(struct script **script)
{
    struct script *s = *script;

    *script = NULL;
    if (s != NULL && atomic_fetch_sub_explicit(&s->pins, 1, memory_order_acq_rel) == 1)
        free(s);
}

/* The following functions must be called under the lock. */

static void forget(struct scripts *s, struct known *k)
{
    HASH_DEL(s->table, k);
    s->number--;
    s->passing -= !k->loaded;
    s->bytes -= k->script->text.len;
    script_unpin(&k->script);
    free(k);
}

static void next_age(struct scripts *s)
{
    s->added = 0;
    atomic_fetch_add_explicit(&s->age, 1, memory_order_release);
}

/* Removes the scripts that were only sent with EVAL, and that no worker has compiled in the last `ages`. */
static void forget_idle(struct scripts *s, unsigned ages)
{
    uint64_t age = atomic_load_explicit(&s->age, memory_order_relaxed);
    struct known *k, *next;

    for (k = s->table; k != NULL; k = next) {
        next = k->hh.next;
        if (!k->loaded && age - k->used >= ages)
            forget(s, k);
    }
}

static bool make_room(struct server *server, size_t len, bool loaded)
{
    struct scripts *s = server->scripts;
    size_t limit = option_live(&server->options, script_cache_limit), before = s->number;

    /* Programs that write ids into their scripts send very many short ones. So their structs count, too. */
    for (int ages = IDLE_AGES; ages >= 0 && s->bytes + len + s->passing * EACH_BYTES > limit; ages--)
        forget_idle(s, (unsigned)ages);
    if (s->number < before || s->added >= limit / AGES_PER_FILL)
        next_age(s);
    s->added += loaded ? 0 : len + EACH_BYTES;
    return s->bytes + len <= limit;
}

static struct script *pin(struct scripts *s, struct known *k)
{
    k->used = atomic_load_explicit(&s->age, memory_order_relaxed);
    atomic_fetch_add_explicit(&k->script->pins, 1, memory_order_relaxed);
    return k->script;
}

static struct known *known_new(struct slice text, const char *sha)
{
    struct known *k = calloc(1, sizeof *k);
    struct script *script = malloc(sizeof *script + text.len);

    if (k == NULL || script == NULL) {
        free(k);
        free(script);
        return NULL;
    }
    *script = (struct script){.pins = 1, .text = {(uint8_t *)(script + 1), text.len}};
    memcpy(script->sha, sha, sizeof script->sha);
    memcpy(script + 1, text.data, text.len);
    k->script = script;
    return k;
}

static struct known *add(struct server *server, struct slice text, const char *sha, bool loaded)
{
    struct scripts *s = server->scripts;
    struct known *k;

    if (!make_room(server, text.len, loaded) || (k = known_new(text, sha)) == NULL)
        return NULL;
    HASH_ADD_KEYPTR(hh, s->table, k->script->sha, SHA1_HEX, k);
    if (k->hh.tbl == NULL) {
        script_unpin(&k->script);
        free(k);
        return NULL;
    }
    s->number++;
    s->passing++;
    s->bytes += text.len;
    return k;
}

/* ---- */

void scripts_free(struct scripts **scripts)
{
    struct scripts *s = *scripts;
    struct known *k, *next;

    *scripts = NULL;
    if (s == NULL)
        return;
    for (k = s->table; k != NULL; k = next) {
        next = k->hh.next;
        forget(s, k);
    }
    slowlog_free(&s->request);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

struct script *scripts_find(struct server *server, struct slice sha)
{
    struct scripts *s = server->scripts;
    char name[SHA1_HEX];
    struct script *found = NULL;
    struct known *k;

    if (sha.len != SHA1_HEX)
        return NULL;
    for (unsigned i = 0; i < SHA1_HEX; i++)
        name[i] = (char)(sha.data[i] >= 'A' && sha.data[i] <= 'Z' ? sha.data[i] | 0x20 : sha.data[i]);
    LOCKED(&s->lock);
    HASH_FIND(hh, s->table, name, SHA1_HEX, k);
    if (k != NULL)
        found = pin(s, k);
    return found;
}

struct script *scripts_add(struct server *server, struct slice text, bool loaded)
{
    struct scripts *s = server->scripts;
    struct script *script = NULL;
    char sha[SHA1_HEX + 1];
    struct known *k;

    sha1_hex(text, sha);
    LOCKED(&s->lock);
    HASH_FIND(hh, s->table, sha, SHA1_HEX, k);
    if (k == NULL)
        k = add(server, text, sha, loaded);
    if (k != NULL) {
        s->passing -= loaded && !k->loaded;
        k->loaded |= loaded;
        script = pin(s, k);
    }
    return script;
}

size_t scripts_loaded(struct server *server, struct script ***all)
{
    struct scripts *s = server->scripts;
    size_t n = 0;
    LOCKED(&s->lock);

    *all = s->number > 0 ? malloc(s->number * sizeof **all) : NULL;
    for (struct known *k = *all != NULL ? s->table : NULL; k != NULL; k = k->hh.next) {
        if (k->loaded)
            (*all)[n++] = pin(s, k);
    }
    return n;
}

void scripts_flush(struct server *server)
{
    struct scripts *s = server->scripts;
    struct known *k, *next;
    LOCKED(&s->lock);

    for (k = s->table; k != NULL; k = next) {
        next = k->hh.next;
        forget(s, k);
    }
    atomic_fetch_add_explicit(&s->age, 1, memory_order_release);
}

void scripts_change_age(struct server *server)
{
    atomic_fetch_add_explicit(&server->scripts->age, 1, memory_order_release);
}

uint64_t scripts_age(const struct server *server)
{
    return atomic_load_explicit(&server->scripts->age, memory_order_acquire);
}

struct scripts_stats scripts_stats(struct server *server)
{
    struct scripts *s = server->scripts;
    struct scripts_stats f;

    pthread_mutex_lock(&s->lock);
    f = (struct scripts_stats){.number = s->number, .bytes = s->bytes};
    pthread_mutex_unlock(&s->lock);
    f.lua_bytes = (size_t)atomic_load_explicit(&s->lua_bytes, memory_order_relaxed);
    return f;
}

void scripts_add_lua_bytes(struct server *server, int64_t more)
{
    atomic_fetch_add_explicit(&server->scripts->lua_bytes, more, memory_order_relaxed);
}

/* ---- the flag "no-writes" ---- */

/* The first line is "#!lua flags=no-writes,...". A script in which the flag is at a wrong place is refused
 * later. */
static bool has_no_writes(struct slice text)
{
    const uint8_t *end = slice_begins_with(text, slice_of("#!")) ? memchr(text.data, '\n', text.len) : NULL;

    return end != NULL && memmem(text.data, (size_t)(end - text.data), "no-writes", 9) != NULL;
}

bool scripts_declare_no_writes(struct server *server, const struct command *command, const struct request *rq)
{
    struct script *script;
    bool declared;

    if (strcmp(command->name, "eval") == 0)
        return has_no_writes(rq->argv[1]);
    if (strcmp(command->name, "fcall") == 0)
        return libraries_flags(server, rq->argv[1]) & FUNCTION_NO_WRITES;
    if (strcmp(command->name, "evalsha") != 0 || (script = scripts_find(server, rq->argv[1])) == NULL)
        return false;
    declared = has_no_writes(script->text);
    script_unpin(&script);
    return declared;
}

/* ---- a script that runs for too long ---- */

/* The worker that executes the script calls these functions, while no other worker executes ordinary
 * requests. But SCRIPT KILL may come from any worker. */

void scripts_set_busy(struct server *server, const struct session *session, bool has_written)
{
    struct scripts *s = server->scripts;

    atomic_store_explicit(&s->has_written, has_written, memory_order_relaxed);
    atomic_store_explicit(&s->busy, session, memory_order_release);
    atomic_fetch_or_explicit(&server->modes, SERVER_BUSY, memory_order_relaxed);
}

void scripts_end_busy(struct server *server)
{
    struct scripts *s = server->scripts;

    slowlog_reset(s->request);
    atomic_store_explicit(&s->busy, NULL, memory_order_relaxed);
    atomic_store_explicit(&s->killed, false, memory_order_relaxed);
    atomic_fetch_and_explicit(&server->modes, ~(unsigned)SERVER_BUSY, memory_order_relaxed);
}

struct slowlog *scripts_busy_request(const struct server *server)
{
    return server->scripts->request;
}

bool scripts_is_busy_for(const struct server *server, const struct session *session)
{
    return atomic_load_explicit(&server->scripts->busy, memory_order_relaxed) == session;
}

enum kill_verdict scripts_kill(struct server *server)
{
    struct scripts *s = server->scripts;

    if (atomic_load_explicit(&s->busy, memory_order_acquire) == NULL)
        return KILL_NONE;
    if (atomic_load_explicit(&s->has_written, memory_order_relaxed))
        return KILL_HAS_WRITTEN;
    atomic_store_explicit(&s->killed, true, memory_order_relaxed);
    return KILL_DONE;
}

bool scripts_is_killed(const struct server *server)
{
    return atomic_load_explicit(&server->scripts->killed, memory_order_relaxed);
}
