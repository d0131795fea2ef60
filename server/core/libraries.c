#include "server/core/libraries.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "server/base/lock.h"
#include "server/core/scripts.h"
#include "server/core/state.h"

const char *const function_flag_names[] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys", NULL};

struct libraries {
    pthread_mutex_t lock;
    struct library **all;
    size_t len, bytes;
};

struct libraries *libraries_new(void)
{
    struct libraries *l = calloc(1, sizeof *l);

    if (l != NULL)
        pthread_mutex_init(&l->lock, NULL);
    return l;
}

/* ---- a single library ---- */

struct library *library_new(struct slice name, struct slice code)
{
    struct library *l = malloc(sizeof *l + code.len);

    if (l == NULL)
        return NULL;
    *l = (struct library){.pins = 1, .name = strndup((const char *)name.data, name.len)};
    l->code = (struct slice){(uint8_t *)(l + 1), code.len};
    memcpy(l + 1, code.data, code.len);
    if (l->name == NULL)
        library_unpin(&l);
    return l;
}

bool library_add(struct library *l, const char *name, const char *description, unsigned flags)
{
    struct library_function *f = calloc(1, sizeof *f), **at = &l->functions;

    if (f == NULL)
        return false;
    while (*at != NULL)
        at = &(*at)->next;
    *at = f;
    f->flags = flags;
    f->name = strdup(name);
    f->description = description != NULL ? strdup(description) : NULL;
    l->functions_len++;
    return f->name != NULL && (description == NULL || f->description != NULL);
}

void library_unpin(struct library **library)
{
    struct library *l = *library;
    struct library_function *next;

    *library = NULL;
    if (l == NULL || atomic_fetch_sub_explicit(&l->pins, 1, memory_order_acq_rel) != 1)
        return;
    for (struct library_function *f = l->functions; f != NULL; f = next) {
        next = f->next;
        free(f->name);
        free(f->description);
        free(f);
    }
    free(l->name);
    free(l);
}

/* ---- the list of libraries; call these functions under the lock ---- */

static size_t find(const struct libraries *l, struct slice name)
{
    size_t i = 0;

    while (i < l->len && !slice_equals(slice_of(l->all[i]->name), name))
        i++;
    return i;
}

static void drop(struct libraries *l, size_t i)
{
    l->bytes -= l->all[i]->code.len;
    library_unpin(&l->all[i]);
    l->all[i] = l->all[--l->len];
}

/* ---- adding libraries ---- */

/* The new list of libraries. No other thread sees it until it is complete. */
struct draft {
    struct library **all;
    size_t len, bytes;
    char *why;
    size_t room;
};

static bool refuse(struct draft *d, const char *form, const char *name)
{
    snprintf(d->why, d->room, form, name);
    return false;
}

static const struct library *named_as(struct library *const *some, size_t n, const struct library *l)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(some[i]->name, l->name) == 0)
            return some[i];
    return NULL;
}

static bool has_function(const struct library *l, const char *name)
{
    for (const struct library_function *f = l->functions; f != NULL; f = f->next)
        if (strcasecmp(f->name, name) == 0)
            return true;
    return false;
}

static void put(struct draft *d, struct library *l)
{
    d->all[d->len++] = l;
    d->bytes += l->code.len;
}

static bool put_new(struct draft *d, struct library *l)
{
    if (named_as(d->all, d->len, l) != NULL)
        return refuse(d, "ERR Library '%s' already exists", l->name);
    for (const struct library_function *f = l->functions; f != NULL; f = f->next)
        for (size_t i = 0; i < d->len; i++)
            if (has_function(d->all[i], f->name))
                return refuse(d, "ERR Function %s already exists", f->name);
    put(d, l);
    return true;
}

static bool fill(struct draft *d, const struct libraries *l, struct library *const *added, size_t n,
                 enum libraries_how how)
{
    for (size_t i = 0; i < l->len && how != LIBRARIES_FLUSH; i++)
        if (how != LIBRARIES_REPLACE || named_as(added, n, l->all[i]) == NULL)
            put(d, l->all[i]);
    for (size_t i = 0; i < n; i++)
        if (!put_new(d, added[i]))
            return false;
    return true;
}

static void exchange(struct libraries *l, struct draft *d)
{
    struct libraries old = *l;

    for (size_t i = 0; i < d->len; i++)
        atomic_fetch_add_explicit(&d->all[i]->pins, 1, memory_order_relaxed);
    l->all = d->all;
    l->len = d->len;
    l->bytes = d->bytes;
    d->all = NULL;
    for (size_t i = 0; i < old.len; i++)
        library_unpin(&old.all[i]);
    free(old.all);
}

bool libraries_add(struct server *server, struct library *const *added, size_t n, enum libraries_how how,
                   char *why, size_t room)
{
    struct draft d = {.why = why, .room = room};
    struct libraries *l = server->libraries;
    bool done;

    pthread_mutex_lock(&l->lock);
    d.all = malloc((l->len + n + 1) * sizeof *d.all);
    done = d.all != NULL ? fill(&d, l, added, n, how) : refuse(&d, "ERR out of %s", "memory");
    if (done && n > 0 && d.bytes > option_live(&server->options, script_cache_limit))
        done = refuse(&d, "ERR there is no room for another library (%s)", "script-cache-limit");
    if (done)
        exchange(l, &d);
    pthread_mutex_unlock(&l->lock);
    free(d.all);
    if (done)
        scripts_change_age(server);
    return done;
}

/* ---- */

unsigned libraries_flags(struct server *server, struct slice function)
{
    struct libraries *l = server->libraries;
    unsigned flags = 0;
    LOCKED(&l->lock);

    for (size_t i = 0; i < l->len; i++) {
        for (const struct library_function *f = l->all[i]->functions; f != NULL; f = f->next) {
            if (strlen(f->name) == function.len &&
                strncasecmp(f->name, (const char *)function.data, function.len) == 0)
                flags = f->flags;
        }
    }
    return flags;
}

bool libraries_delete(struct server *server, struct slice name)
{
    struct libraries *l = server->libraries;
    bool found;
    size_t i;

    pthread_mutex_lock(&l->lock);
    i = find(l, name);
    if ((found = i < l->len))
        drop(l, i);
    pthread_mutex_unlock(&l->lock);
    if (found)
        scripts_change_age(server);
    return found;
}

static void drop_all(struct libraries *l)
{
    LOCKED(&l->lock);

    while (l->len > 0)
        drop(l, l->len - 1);
}

void libraries_flush(struct server *server)
{
    drop_all(server->libraries);
    scripts_change_age(server);
}

size_t libraries_all(struct server *server, struct library ***all)
{
    struct libraries *l = server->libraries;
    size_t n = 0;
    LOCKED(&l->lock);

    *all = l->len > 0 ? malloc(l->len * sizeof **all) : NULL;
    for (; *all != NULL && n < l->len; n++) {
        atomic_fetch_add_explicit(&l->all[n]->pins, 1, memory_order_relaxed);
        (*all)[n] = l->all[n];
    }
    return n;
}

void libraries_free(struct libraries **libraries)
{
    struct libraries *l = *libraries;

    *libraries = NULL;
    if (l == NULL)
        return;
    drop_all(l);
    free(l->all);
    pthread_mutex_destroy(&l->lock);
    free(l);
}

struct libraries_stats libraries_stats(struct server *server)
{
    struct libraries *l = server->libraries;
    struct libraries_stats f = {0};
    LOCKED(&l->lock);

    f.number = l->len;
    for (size_t i = 0; i < l->len; i++)
        f.functions += l->all[i]->functions_len;
    return f;
}
