#include "server/command/collection/timed.h"

#include "server/base/check.h"
#include "server/base/racy.h"
#include "server/core/command.h"
#include "server/core/hooks.h"
#include "server/core/state.h"

/* ---- reading ---- */

bool reading_part(struct reading *r)
{
    r->timed = true;
    return reading_count(r) > 0;
}

uint32_t reading_count(const struct reading *r)
{
    if (r->image == NULL)
        return 0;
    return collection_count(r->image) - (r->timed ? collection_overdue(r->image, r->now) : 0);
}

static bool find_unexpired(const uint8_t *image, double now, struct slice field, struct slice *value,
                           double *moment)
{
    *moment = COLLECTION_NEVER;
    return image != NULL && collection_find_until(image, field, value, moment) && *moment > now;
}

bool reading_find_until(const struct reading *r, struct slice member, struct slice *value, double *moment)
{
    return find_unexpired(r->image, r->now, member, value, moment);
}

/* ---- changing ---- */

static double now_of(const struct writing *w)
{
    return (double)w->x->now.ms;
}

/* A small hash loses its expired fields whenever it is written. */
static void expire_in_run(struct writing *w)
{
    struct slice field;

    for (; collection_next_due(w->run) <= now_of(w); w->expired++) {
        collection_next_due_field(w->run, &field);
        CHECK(dense_remove(w->run, field));
    }
    w->len = dense_length(w->run);
}

bool writing_part(struct writing *w)
{
    w->timed = true;
    if (w->image == w->run)
        expire_in_run(w);
    return !collection_is_spent(w->image, now_of(w));
}

/* The name of the keyspace event for fields that have expired. */
static const struct command expiry = {.name = "hexpired", .group = "hash"};

void writing_drop_expired(struct writing *w)
{
    const struct command *running = w->x->running;

    w->x->running = running != NULL ? &expiry : NULL;
    store_edit_drop(&w->edit);
    w->x->running = running;
    w->image = NULL;
    w->len = 0;
    w->timed = false;
    w->expired = 0;
}

void writing_tell(struct writing *w, const char *event)
{
    const struct command *running = w->x->running, as_event = {.name = event, .group = expiry.group};
    const struct key *key = &w->edit.key;

    if (running == NULL)
        return;
    w->x->running = &as_event;
    hooks.key_event(w->x->server, w->x, key->db, key_slice(key),
                    (struct store_change){.kind = CHANGE_WRITTEN});
    w->x->running = running;
}

bool writing_find_until(const struct writing *w, struct slice field, struct slice *value, double *moment)
{
    return find_unexpired(w->image, now_of(w), field, value, moment);
}

/* Removes a field that has expired, so that it counts as new when it is set again. */
static void remove_overdue(struct writing *w, struct slice field)
{
    double moment;

    if (w->image == NULL || (collection_is_dense(w->image) && collection_next_due(w->image) > now_of(w)))
        return;
    if (collection_find_until(w->image, field, NULL, &moment) && moment <= now_of(w))
        writing_take_out(w, field);
}

enum writing_set writing_set_until(struct writing *w, struct slice field, struct slice value, double moment)
{
    if (!w->timed && moment == COLLECTION_NEVER)
        return writing_set(w, field, value);
    STEP(w->steps, member, field, value, moment, w->x->now);
    w->timed = true;
    remove_overdue(w, field);
    return writing_put(w, field, value, moment);
}

bool writing_set_moment(struct writing *w, struct slice field, double moment)
{
    struct slice value;
    double before;

    if (w->steps != NULL && writing_find_until(w, field, &value, &before))
        step_member(w->steps, field, value, moment, w->x->now);
    w->timed = true;
    return writing_put_moment(w, field, moment);
}

void writing_join(struct writing *w)
{
    bool in_place = w->image != w->run && w->made == NULL;

    if (in_place && w->status == STORE_OK && collection_is_small(w->image)) {
        collection_pack(w->run, w->image);
        w->image = w->run;
        expire_in_run(w);
    }
    if (w->image != w->run && collection_is_spent(w->image, now_of(w))) {
        dense_make(w->run, w->kind, 0);
        w->image = w->run;
    }
    if (collection_is_dense(w->image))
        dense_forget_moments(w->image);
    else if (collection_next_due(w->image) == COLLECTION_NEVER)
        racy_store8(&w->image[1], w->image[1] & (uint8_t)~COLLECTION_TIMED);
    if (w->image == w->run)
        w->len = dense_length(w->run);
}

/* ---- memory ---- */

static void take_out_some(struct writing *w)
{
    enum { AT_ONCE = 256 };
    struct slice field;

    for (unsigned i = 0; i < AT_ONCE && collection_next_due_field(w->image, &field) <= now_of(w); i++) {
        STEP(w->steps, no_member, field);
        CHECK(writing_take_out(w, field));
    }
}

void take_out_overdue(struct exec *x, const struct key *key)
{
    struct writing w;

    x->running = &expiry;
    writing_begin(x, COLLECTION_HASH, key->hash, &w);
    store_edit_begin(x->store, x->local, key, x->now, &w.edit);
    if (w.edit.found && state_is_collection(w.edit.state) &&
        collection_next_due(store_edit_value(&w.edit).data) <= now_of(&w) && writing_own(&w) &&
        writing_take(&w)) {
        if (w.image != w.run)
            take_out_some(&w);
        w.changed = w.changed || w.expired > 0;
        w.expired = 0; /* the event "hexpired" already belongs to this change, so do not send it twice */
    }
    writing_close(&w);
    x->running = NULL;
}
