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
    if (r->locked)
        return reading_count(r) > 0;
    r->len = moments_part(r->copy, r->len, r->moments);
    moments_expire(r->copy, &r->len, r->moments, r->now);
    return reading_count(r) > 0;
}

uint32_t reading_count(const struct reading *r)
{
    if (r->image == NULL)
        return 0;
    return collection_count(r->image) - (r->timed && r->locked ? hashed_overdue(r->image, r->now) : 0);
}

bool members_next(struct members *m, struct slice *member, struct slice *value)
{
    while (collection_next(m->image, m->len, &m->at, member, value))
        if (!m->timed || hashed_moment(m->image, m->at) > m->now)
            return true;
    return false;
}

bool reading_next(const struct reading *r, uint32_t *at, struct slice *member, struct slice *value)
{
    struct members m = reading_members(r);
    bool found;

    m.at = *at;
    found = members_next(&m, member, value);
    *at = m.at;
    return found;
}

/* Finds a field in a small hash whose expiry times were moved to `moments`. */
static bool find_in_run(const uint8_t *run, size_t len, const double *moments, struct slice field,
                        struct slice *value, double *moment)
{
    int place = moments_place(run, len, field);

    if (place < 0)
        return false;
    *moment = moments[place];
    return collection_find(run, len, field, value);
}

static bool find_in_image(const uint8_t *image, double now, struct slice field, struct slice *value,
                          double *moment)
{
    struct slice ignored;

    return hashed_find_until(image, field, value != NULL ? value : &ignored, moment) && *moment > now;
}

bool reading_find_until(const struct reading *r, struct slice member, struct slice *value, double *moment)
{
    *moment = HASHED_NEVER;
    if (r->image == NULL)
        return false;
    if (!r->timed)
        return collection_find(r->image, r->len, member, value);
    if (r->locked)
        return find_in_image(r->image, r->now, member, value, moment);
    return find_in_run(r->copy, r->len, r->moments, member, value, moment);
}

/* ---- changing ---- */

static double now_of(const struct writing *w)
{
    return (double)w->x->now.ms;
}

bool writing_part(struct writing *w)
{
    w->timed = true;
    if (w->image != w->run)
        return collection_count(w->image) > hashed_overdue(w->image, now_of(w));
    w->len = moments_part(w->run, w->len, w->moments);
    w->expired = moments_expire(w->run, &w->len, w->moments, now_of(w));
    return collection_count(w->run) > 0;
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
    *moment = HASHED_NEVER;
    if (w->image == NULL)
        return false;
    if (!w->timed)
        return collection_find(w->image, w->len, field, value);
    if (w->image != w->run)
        return find_in_image(w->image, now_of(w), field, value, moment);
    return find_in_run(w->run, w->len, w->moments, field, value, moment);
}

/* Call this before the first field gets an expiry time. */
static void begin_moments(struct writing *w)
{
    for (size_t i = 0; i < PACKED_COUNT_MAX; i++)
        w->moments[i] = HASHED_NEVER;
    w->timed = true;
}

/* Removes a field that has expired, so that it counts as new when it is set again. */
static void remove_overdue(struct writing *w, struct slice field)
{
    struct slice ignored;
    double moment;

    if (hashed_find_until(w->image, field, &ignored, &moment) && moment <= now_of(w))
        hashed_remove(w->image, field);
}

enum writing_set writing_set_until(struct writing *w, struct slice field, struct slice value, double moment)
{
    if (!w->timed && moment == HASHED_NEVER)
        return writing_set(w, field, value);
    STEP(w->steps, member, field, value, moment, w->x->now);
    if (!w->timed)
        begin_moments(w);
    if (w->image == NULL) {
        w->len = packed_make(w->run, w->kind);
        w->image = w->run;
    }
    if (w->image == w->run) {
        int place = moments_place(w->run, w->len, field);

        if (packed_set(w->run, &w->len, field, value) != PACKED_FULL) {
            w->moments[place >= 0 ? place : (int)collection_count(w->run) - 1] = moment;
            w->changed = true;
            return place >= 0 ? WRITING_KNOWN : WRITING_NEW;
        }
        if (!writing_become_hashed(w, field, value))
            return WRITING_REFUSED;
    }
    remove_overdue(w, field);
    return writing_set_hashed(w, field, value, moment);
}

bool writing_set_moment(struct writing *w, struct slice field, double moment)
{
    struct slice value;
    double before;

    if (w->steps != NULL && writing_find_until(w, field, &value, &before))
        step_member(w->steps, field, value, moment, w->x->now);
    if (!w->timed)
        begin_moments(w);
    w->changed = true;
    if (w->image == w->run) {
        w->moments[moments_place(w->run, w->len, field)] = moment;
        return true;
    }
    do { /* repeated, because the value is inside the image, which may have moved */
        CHECK(hashed_find_until(w->image, field, &value, &before));
        if (hashed_set_until(w->image, field, value, moment) != HASHED_FULL)
            return true;
    } while (writing_lengthen(w, hashed_wants(w->image, field, value, moment)));
    return false;
}

bool writing_remove_timed(struct writing *w, struct slice field)
{
    struct slice ignored;
    double moment;
    int place;

    if (w->image != w->run) {
        bool is_there = writing_find_until(w, field, &ignored, &moment);

        w->changed = hashed_remove(w->image, field) || w->changed;
        return is_there;
    }
    if ((place = moments_place(w->run, w->len, field)) < 0)
        return false;
    moments_remove(w->moments, place);
    w->changed = true;
    return packed_remove(w->run, &w->len, field);
}

/* Converts a large hash into a small one after most of its fields were removed. */
static void become_run(struct writing *w)
{
    struct slice member, value;
    uint32_t at = 0;

    for (uint32_t i = 0; hashed_next(w->image, &at, &member, &value); i++)
        w->moments[i] = hashed_moment(w->image, at);
    w->len = packed_from_hashed(w->run, w->image);
    w->image = w->run;
    w->expired += moments_expire(w->run, &w->len, w->moments, now_of(w));
}

void writing_join(struct writing *w)
{
    bool in_place = w->image != w->run && w->made == NULL;
    size_t len;

    if (in_place && w->status == STORE_OK && hashed_is_small(w->image))
        become_run(w);
    if (w->image == w->run) {
        if ((len = moments_join(w->run, w->len, w->moments)) != 0)
            w->len = len;
        else if (!writing_become_hashed(w, (struct slice){NULL, 0}, (struct slice){NULL, 0}))
            return;
    }
    if (w->image == w->run)
        return;
    if (collection_count(w->image) == hashed_overdue(w->image, now_of(w))) {
        w->len = packed_make(w->run, w->kind); /* all fields have expired */
        w->image = w->run;
    } else if (collection_next_due(w->image, w->len) == HASHED_NEVER) {
        racy_store8(&w->image[1], w->image[1] & (uint8_t)~COLLECTION_TIMED);
    }
}

/* ---- memory ---- */

static void take_out_some(struct writing *w)
{
    enum { AT_ONCE = 256 };
    struct slice field;

    for (unsigned i = 0; i < AT_ONCE && hashed_next_due(w->image, &field) <= now_of(w); i++) {
        STEP(w->steps, no_member, field);
        w->changed = hashed_remove(w->image, field);
    }
}

void take_out_overdue(struct exec *x, const struct key *key)
{
    struct writing w;

    x->running = &expiry;
    writing_begin(x, COLLECTION_HASH, key->hash, &w);
    store_edit_begin(x->store, x->local, key, x->now, &w.edit);
    if (w.edit.found && state_is_collection(w.edit.state) &&
        collection_next_due(store_edit_value(&w.edit).data, store_edit_value(&w.edit).len) <= now_of(&w) &&
        writing_own(&w) && writing_take(&w)) {
        if (w.image != w.run)
            take_out_some(&w);
        w.changed = w.changed || w.expired > 0;
        w.expired = 0; /* the event "hexpired" already belongs to this change, so do not send it twice */
    }
    writing_close(&w);
    x->running = NULL;
}
