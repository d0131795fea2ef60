#include "server/script/undo.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/command/handlers.h"
#include "server/herd/moves/moving_loads.h"
#include "server/herd/protect.h"
#include "server/nodes/handover/move.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/push/held_messages.h"
#include "server/store/eviction/moved.h"

enum {
    FREE_BYTES = 32 * 1024, /* copying them takes about as long as the shortest script */
    BUDGET_BYTES = 8 << 20,
    BUDGET_BYTES_PER_MS = 16 * 1024,
    SEARCHED_MAX = 16, /* a key that was saved before these is saved again */
};

struct saved {
    struct saved *older;
    struct key key;
    bool has_item;
    bool is_invalidated;        /* it is a cache key that a command has deleted */
    size_t loads_at, loads_len; /* its record in undo->loads */
    struct carried item;
    uint8_t name[];
};

struct undo {
    struct saved *newest;
    size_t bytes;
    struct out messages;
    struct out loads; /* of keys that clients are loading, so that the next run's fills are judged alike */
};

struct undo *undo_begin(struct exec *x)
{
    struct undo *u;

    if (x->worker->links == NULL || everywhere_is_all_here(x) ||
        (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS) ||
        (u = calloc(1, sizeof *u)) == NULL)
        return NULL;
    held_messages_begin(&u->messages);
    return u;
}

/* ---- the end ---- */

/* The record seems to be as old as the request, which errs on the safe side. */
static void restore_loads(struct exec *x, const struct undo *u, const struct saved *s)
{
    struct out outdated = {0};

    loads_give(x->worker, &s->key, false, &outdated);
    out_free(&outdated);
    loads_take(x->worker, &s->key, (struct slice){u->loads.data + s->loads_at, s->loads_len}, x->now,
               store_settled_drops(x->store));
}

static void drop(struct exec *x, const struct saved *s)
{
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &s->key, x->now, &edit);
    store_edit_drop_moved(&edit);
    store_edit_end(&edit);
}

static void restore(struct exec *x, const struct undo *u, struct saved *s)
{
    drop(x, s);
    if (s->has_item) {
        wire_item_age(&s->item.wire_item, since(x->worker->now, s->item.wire_item.carried_at));
        (void)move_store_item(x->worker, &s->item.wire_item, 0, NULL); /* reports a loss */
    }
    if (s->loads_len > 0)
        restore_loads(x, u, s);
}

static void release(struct exec *x, struct undo **undo, bool drops_messages)
{
    struct undo *u = *undo;

    *undo = NULL;
    for (struct saved *s; (s = u->newest) != NULL; free(s)) {
        u->newest = s->older;
        if (s->has_item)
            wire_item_release(&s->item);
    }
    held_messages_end(x->worker, drops_messages);
    out_free(&u->loads);
    free(u);
}

/* If a key was saved twice, the older item is restored last. */
void undo_end(struct exec *x, struct undo **undo)
{
    bool waits = x->session->parked != PARK_NOT;

    if (*undo == NULL)
        return;
    for (struct saved *s = (*undo)->newest; waits && s != NULL; s = s->older)
        restore(x, *undo, s);
    release(x, undo, waits);
}

/* A key may have been saved twice, so the deletes come last. */
void undo_fail(struct exec *x, struct undo **undo)
{
    for (struct saved *s = (*undo)->newest; s != NULL; s = s->older) {
        if (!s->is_invalidated)
            restore(x, *undo, s);
    }
    for (struct saved *s = (*undo)->newest; s != NULL; s = s->older) {
        if (s->is_invalidated)
            drop(x, s);
    }
    release(x, undo, true);
}

/* ---- saving ---- */

struct saving {
    struct exec *x;
    struct undo *undo;
    struct undo_budget *budget;
    bool replaces; /* the command changes no value in place */
    bool deletes;
    bool ok;
};

static bool take_from_budget(struct undo_budget *budget, size_t bytes, instant now)
{
    int64_t earned = now.ms * BUDGET_BYTES_PER_MS + BUDGET_BYTES;
    int64_t spent = MAX(budget->spent, earned - BUDGET_BYTES) + (int64_t)bytes;

    if (spent <= earned)
        budget->spent = spent;
    return spent <= earned;
}

static bool may_copy(const struct saving *s, size_t bytes)
{
    size_t total = (s->undo->bytes += bytes) + s->undo->messages.len;

    return total <= FREE_BYTES ||
           (s->budget != NULL && total <= BUDGET_BYTES && take_from_budget(s->budget, bytes, s->x->steady));
}

static struct saved *find_saved(struct saved *s, const struct key *key)
{
    for (unsigned n = 0; s != NULL && n < SEARCHED_MAX; s = s->older, n++) {
        if (s->key.hash == key->hash && s->key.db == key->db &&
            slice_equals(key_slice(&s->key), key_slice(key)))
            return s;
    }
    return NULL;
}

/* A pin is enough for a value that is replaced. If a condition spares it, later writers copy it first, except
 * for those of filters. */
static bool save_item(const struct saving *s, struct store_edit *edit, struct saved *saved)
{
    bool pins = s->replaces && edit->blob != NULL && !edit->packed && !state_is_filter(edit->state);

    return (pins || may_copy(s, store_edit_value(edit).len)) &&
           (saved->has_item = wire_item_carry(edit, (span){0}, &saved->item)) &&
           (pins || edit->blob == NULL || edit->packed || wire_item_unshare(&saved->item));
}

static void save_key(void *arg, struct slice name)
{
    struct saving *s = arg;
    struct exec *x = s->x;
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;
    struct saved *saved = find_saved(s->undo->newest, &key);
    bool is_invalidated = s->deletes && !store_may_be_unevictable(x->store, x->db, name);

    if (saved != NULL)
        saved->is_invalidated |= is_invalidated;
    if (!s->ok || saved != NULL)
        return;
    if (!may_copy(s, sizeof *saved + name.len) || (saved = malloc(sizeof *saved + name.len)) == NULL) {
        s->ok = false;
        return;
    }
    *saved = (struct saved){.older = s->undo->newest,
                            .key = key,
                            .is_invalidated = is_invalidated,
                            .loads_at = s->undo->loads.len};
    if (name.len > 0)
        memcpy(saved->name, name.data, name.len);
    saved->key.data = saved->name;
    s->undo->newest = saved;
    if (protect_may_be_late(x, &key)) {
        loads_copy(x->worker, &key, &s->undo->loads);
        saved->loads_len = s->undo->loads.len - saved->loads_at;
    }
    store_edit_begin(x->store, x->local, &saved->key, x->now, &edit);
    s->ok = !s->undo->loads.failed && (!(edit.found || edit.graced) || save_item(s, &edit, saved));
    store_edit_end(&edit);
}

/* The caller of undo_end() restores the session's database. A script saves before each of its calls. */
static bool changes_nothing(const struct command *c, uint32_t flags)
{
    return (flags & (CMD_READONLY | CMD_PASSABLE)) || command_is_script(c) || c->handler == cmd_time ||
           c->handler == cmd_select || c->handler == cmd_info || everywhere_is_known_here(c);
}

void undo_save(struct exec *x, struct undo **undo, const struct command *c, const struct request *rq,
               struct undo_budget *budget)
{
    struct saving s = {.x = x,
                       .undo = *undo,
                       .budget = budget,
                       .replaces = c->writes != WRITES_OTHER && c->writes != WRITES_TIME};
    uint32_t flags = *undo != NULL ? command_flags(c, rq) : 0;

    if (*undo == NULL || changes_nothing(c, flags))
        return;
    x->db = server_db(x->server, x->session->db);
    s.deletes = request_deletes(c, rq);
    if (c->asks == ASK_ALL_TELL)
        s.ok = s.undo->messages.len + rq->argv[1].len + rq->argv[2].len <= FREE_BYTES;
    else if ((s.ok = (flags & CMD_WRITE) && keys_count(command_keys(c, rq)) > 0 && may_copy(&s, 0)))
        keys_each(x, c, rq, save_key, &s);
    if (!s.ok)
        release(x, undo, false);
}

void undo_save_queued(struct exec *x, struct undo **undo, const struct command *c, const struct request *rq)
{
    undo_save(x, undo, c, rq, NULL);
}
