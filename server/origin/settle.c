/* settle.c - stores the result of a fetch, or leaves it for the clients that have waited. */
#include "server/base/gate.h"
#include "server/core/state.h"
#include "server/herd/herd.h"
#include "server/origin/grace.h"
#include "server/origin/origins_inside.h"

static bool leave_outcome(struct fetch *f, struct outcome *outcome)
{
    struct origins *os = f->origins;
    struct slice name = {f->name, f->len};
    LOCKED(&os->lock);

    return outcomes_put(os->outcomes, f->db, name, outcome, origin_ticks_ms());
}

/* Leaves the value only for the clients that have waited, because it must not be stored. */
static void leave_value(struct fetch *f, struct slice value)
{
    struct outcome outcome = {.kind = OUTCOME_VALUE, .value = blob_new(value.len)};

    if (outcome.value == NULL) {
        outcome.kind = OUTCOME_FAILED;
        snprintf(outcome.why, sizeof outcome.why, "out of memory");
    } else if (value.len > 0) {
        memcpy(outcome.value->data, value.data, value.len);
    }
    leave_outcome(f, &outcome);
}

/* Creates the entry which says that the origin does not have the key. Returns false if this must not be
 * stored. The origin can shorten the time that the rule allows, but not extend it. */
static bool shape_absence(const struct origin_rule *rule, const struct answer *answer, instant now,
                          struct store_value *out)
{
    int64_t ttl_s = rule->negative_ttl_s;

    if (answer->has_max_age && answer->max_age_s < ttl_s)
        ttl_s = answer->max_age_s;
    *out = (struct store_value){.head = {(const uint8_t *)"", 0},
                                .state = ITEM_NEGATIVE,
                                .expires = after(now, (span){ttl_s * SECOND_MS})};
    return ttl_s > 0 && !answer->no_store;
}

/* Creates the value for the store. Returns false if it must not be stored. The value may already have
 * expired, as long as its grace period has not ended. */
static bool shape_value(const struct origin_rule *rule, const struct answer *answer, instant now,
                        struct store_value *out)
{
    int64_t ttl_s = answer->has_max_age ? answer->max_age_s : rule->ttl_s;

    *out = (struct store_value){.head = answer->value, .tags = answer->tags};
    if (answer->no_store)
        return false;
    if (!answer->has_max_age && ttl_s == 0)
        return true; /* the value does not expire */
    out->expires = after(now, (span){ttl_s * SECOND_MS});
    /* if the origin allows a grace period, this has priority over the rule */
    out->herd.grace_ms = answer->has_grace ? grace_of_answer(answer->stale_s, answer->stale_error_s)
                                           : grace_of_rule((uint32_t)rule->grace_ms);
    return ttl_s > 0 || (answer->has_grace && ttl_s + answer->stale_error_s > 0);
}

/* Returns true if one of the value's tags was dropped after the request was sent. The value may then be older
 * than the drop, so the clients that wait have to send a new request. */
static bool is_void(const struct fetch *f, const struct store_edit *edit, const struct answer *answer)
{
    return answer->tags != NULL && store_edit_dropped_since(edit, answer->tags, f->dropped);
}

/* Stores a value. In this function and the next two, the step that wakes readers comes last, because they
 * look for the result immediately. */
static void fill(struct fetch *f, struct store_edit *edit, const struct answer *answer)
{
    enum store_status why = STORE_OK;
    struct store_value value;
    uint32_t took;
    bool kept = shape_value(&f->job.origin->rule, answer, edit->now, &value);
    bool fresh = kept && (value.expires.ms == 0 || is_before(edit->now, value.expires));

    if (!fresh)
        leave_value(f, answer->value);
    if (kept && lease_fill(edit, f->token, value, &why, &took) == FILL_STORED)
        return;
    if (fresh)
        leave_value(f, answer->value);
    lease_give_back(edit, f->token);
}

/* The origin does not have the key. Clients that wait always get an outcome, because the store may have no
 * space for this fact. */
static void fill_absent(struct fetch *f, struct store_edit *edit, const struct answer *answer)
{
    enum store_status why = STORE_OK;
    struct store_value value;
    uint32_t took;

    leave_outcome(f, &(struct outcome){.kind = OUTCOME_ABSENT});
    if (shape_absence(&f->job.origin->rule, answer, edit->now, &value) &&
        lease_fill(edit, f->token, value, &why, &took) == FILL_STORED)
        return;
    store_edit_drop(edit); /* an expired value may still be there, but must not be served any more */
}

static void fail(struct fetch *f, struct store_edit *edit, const struct answer *answer)
{
    struct outcome outcome = {.kind = OUTCOME_FAILED};

    snprintf(outcome.why, sizeof outcome.why, "%s", answer->why);
    leave_outcome(f, &outcome);
    lease_give_back(edit, f->token);
}

void origins_settle(struct fetch *f, const struct answer *answer)
{
    struct origin *o = f->job.origin;
    struct server *server = f->origins->server;
    struct slice name = {f->name, f->len};
    struct key key = store_key_in(server->store, f->db, name);
    struct store_edit edit;
    int64_t took;
    bool over;

    gate_visit(server->gate);
    store_edit_begin(server->store, f->origins->local, &key, clock_items(), &edit);
    took = answer->kind == ANSWER_VALUE ? since(store_edit_steady(&edit), edit.herd.granted).ms : 0;
    if (!lease_is_out(&edit) || edit.herd.token != f->token) {
        took = 0;
        origin_count(o, late); /* the client that changed the key has already woken those that waited */
    } else {
        if (answer->kind == ANSWER_VALUE && is_void(f, &edit, answer)) {
            lease_give_back(&edit, f->token);
            origin_count(o, late);
        } else if (answer->kind == ANSWER_VALUE)
            fill(f, &edit, answer);
        else if (answer->kind == ANSWER_ABSENT)
            fill_absent(f, &edit, answer);
        else
            fail(f, &edit, answer);
        herd_changed(server, f->db, name, true);
    }
    over = !lease_is_out(&edit); /* false: another client has changed the key, and it is being loaded again */
    if (over)
        herd_fetched(server, &key, store_edit_steady(&edit), took > 0 ? (uint32_t)took : 0);
    store_edit_end(&edit);
    gate_depart(server->gate);
    if (answer->kind == ANSWER_VALUE)
        origin_count(o, hits);
    if (answer->kind == ANSWER_ABSENT)
        origin_count(o, absent);
}
