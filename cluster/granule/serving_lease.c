#include "cluster/granule/serving_lease.h"

#include <string.h>

#include "server/base/check.h"

/* Subtracts the drift twice: the clock here may be too slow, and the clock of the voter too fast. */
int64_t serving_lease_span(int64_t lease_us)
{
    return lease_us - 2 * (lease_us / VOTER_DRIFT);
}

static const unsigned lease_next[] = {
#define LEASE SUCCESSORS
#include "cluster/granule/states.def"
};

void serving_lease_enter(struct serving_lease *lease, enum granule_state next)
{
    CHECK(lease_next[lease->state] & TO(next));
    lease->state = next;
    if (!lease_is_takeover(lease))
        lease->copied = (struct data_epoch){0};
}

/* ---- counting --------------------------------------------------------- */

static int64_t until(const struct serving_lease_terms *terms, const struct lease_answer *answer)
{
    return answer->said == SAID_YES ? answer->asked_us + terms->span_us : 0;
}

enum sign { GRANTS, VOUCHES, REVOUCHES };

/* Returns the voters whose grant is still valid, or those of them that also vouch. */
static uint32_t voters_who(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                           enum sign sign, int64_t now)
{
    uint32_t voters = 0;

    for (unsigned v = 0; v < terms->voters; v++) {
        const struct lease_answer *answer = &lease->answers[v];
        bool yes = sign == GRANTS || (sign == VOUCHES ? answer->vouches : answer->revouches);

        voters |= (uint32_t)(yes && now < until(terms, answer)) << v;
    }
    return voters;
}

static bool is_granted(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                       int64_t now)
{
    return voters_are_enough(&terms->sets, voters_who(terms, lease, GRANTS, now));
}

/* While the record is joint, only the old voters know which items are current. */
static bool may_vouch(const struct serving_lease_terms *terms, uint32_t voters)
{
    return voters_are_majority(terms->sets.old != 0 ? terms->sets.old : terms->sets.now, voters);
}

/* Returns true if this node may serve the granule with the items that it has kept. */
static bool is_confirmed(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                         int64_t now)
{
    return is_granted(terms, lease, now) && may_vouch(terms, voters_who(terms, lease, VOUCHES, now));
}

uint32_t serving_lease_vouched(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                               int64_t now)
{
    return voters_who(terms, lease, VOUCHES, now);
}

/* The next record has only the new voters. So they must vouch, too, or the next holder loses the items. */
bool serving_lease_is_vouched(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                              int64_t now)
{
    return may_vouch(terms, voters_who(terms, lease, VOUCHES, now)) &&
           (terms->sets.old == 0 ||
            voters_are_majority(terms->sets.now, voters_who(terms, lease, REVOUCHES, now)));
}

int64_t serving_lease_until(const struct serving_lease_terms *terms, const struct serving_lease *lease)
{
    int64_t latest = lease_runs(lease) ? lease->bridge_us : 0;

    for (unsigned v = 0; lease_runs(lease) && v < terms->voters; v++) {
        int64_t end = until(terms, &lease->answers[v]);
        if (end > latest && is_granted(terms, lease, end - 1))
            latest = end;
    }
    return latest;
}

bool serving_leases_end_alike(const struct serving_lease_terms *terms, const struct serving_lease *a,
                              const struct serving_lease *b)
{
    bool are_alike = a->state == b->state && a->bridge_us == b->bridge_us;

    for (unsigned v = 0; v < terms->voters; v++)
        are_alike &= until(terms, &a->answers[v]) == until(terms, &b->answers[v]);
    return are_alike;
}

/* ---- the data epoch that this node asks for --------------------------- */

static void forget_answers(struct serving_lease *lease)
{
    for (unsigned v = 0; v < VOTERS_MAX; v++)
        lease->answers[v] =
            (struct lease_answer){.mark = lease->answers[v].mark, .asked_us = lease->answers[v].asked_us};
    lease->since_us = lease->bridge_us = lease->undecided_us = 0;
}

static void rise(struct data_epoch *highest, const struct data_epoch *data_epoch)
{
    if (data_epoch_compare(data_epoch, highest) > 0)
        *highest = *data_epoch;
}

/* Nothing that the voters have said counts for the next data epoch. */
void serving_lease_drop(struct serving_lease *lease)
{
    serving_lease_enter(lease, LEASE_IDLE);
    memset(lease->answers, 0, sizeof lease->answers);
    lease->since_us = lease->bridge_us = lease->undecided_us = 0;
    lease->data_epoch = lease->former = (struct data_epoch){0};
    lease->items_id++;
}

static void ask_for(struct serving_lease *lease, enum granule_state state, struct data_epoch data_epoch)
{
    CHECK(!lease_runs(lease));
    serving_lease_drop(lease);
    serving_lease_enter(lease, state);
    lease->data_epoch = data_epoch;
    rise(&lease->highest, &data_epoch);
    if (lease_has_own_items(lease)) /* a failed takeover does not count */
        rise(&lease->had, &data_epoch);
}

void serving_lease_begin(const struct serving_lease_terms *terms, struct serving_lease *lease)
{
    rise(&lease->highest, &(struct data_epoch){.number = terms->lost_epochs});
    ask_for(lease, LEASE_ASKS_EMPTY,
            (struct data_epoch){.number = lease->highest.number + 1, .founder = terms->self});
}

void serving_lease_take_over(const struct serving_lease_terms *terms, struct serving_lease *lease,
                             const struct data_epoch *copied, int64_t now)
{
    rise(&lease->highest, copied);
    ask_for(lease, LEASE_ASKS_WITH_REPLICA,
            (struct data_epoch){.number = lease->highest.number + 1, .founder = terms->self});
    lease->copied = *copied;
    lease->asks_from_us = now;
}

bool serving_lease_receive(struct serving_lease *lease, enum granule_state state,
                           const struct data_epoch *data_epoch, int64_t now)
{
    if (lease_runs(lease) || data_epoch_compare(data_epoch, &lease->had) <= 0)
        return false;
    ask_for(lease, state, *data_epoch);
    lease->asks_from_us = now;
    return true;
}

struct data_epoch serving_lease_give(struct serving_lease *lease)
{
    struct data_epoch given = lease->data_epoch;

    if (lease_has_items(lease))
        given.transfers++;
    else
        given = (struct data_epoch){0};
    serving_lease_drop(lease);
    rise(&lease->highest, &given);
    rise(&lease->had, &given);
    return given;
}

struct data_epoch serving_lease_save(struct serving_lease *lease)
{
    if (lease->former.number > 0)
        lease->data_epoch = lease->former;
    return serving_lease_give(lease);
}

/* The present grants stay valid, so they still keep other nodes out. The request for the new data epoch
 * contains the marks of the old one. So the voters know that the items are the same. */
void serving_lease_raise_epoch(const struct serving_lease_terms *terms, struct serving_lease *lease)
{
    CHECK(lease_runs(lease) || lease_has_own_items(lease));
    lease->since_us = 0;
    if (lease->former.number == 0)
        lease->former = lease->data_epoch;
    lease->data_epoch = (struct data_epoch){.number = lease->highest.number + 1, .founder = terms->self};
    rise(&lease->highest, &lease->data_epoch);
    rise(&lease->had, &lease->data_epoch);
    for (unsigned v = 0; v < terms->voters; v++) {
        lease->answers[v].vouches = lease->answers[v].revouches = false;
        if (lease->answers[v].said == SAID_PASSED)
            lease->answers[v].said = SAID_NOTHING;
    }
}

/* Works like a transfer to this node itself, so a late release or grant cannot affect the new data epoch. */
struct data_epoch serving_lease_release(struct serving_lease *lease)
{
    struct data_epoch released = lease->data_epoch, next = released, former = lease->former;
    uint32_t items_id = lease->items_id;
    struct lease_answer answers[VOTERS_MAX] = {{0}};

    CHECK(released.number > 0);
    /* A voter that has missed the raised data epoch recognizes the items only by its mark. */
    for (unsigned v = 0; v < VOTERS_MAX && former.number > 0; v++)
        answers[v].mark = lease->answers[v].mark;
    next.transfers++;
    ask_for(lease, lease_is_takeover(lease) ? LEASE_ASKS_WITH_ITEMS : lease->state, next);
    memcpy(lease->answers, answers, sizeof answers);
    lease->items_id = items_id;
    lease->former = former;
    return released;
}

/* ---- the lease -------------------------------------------------------- */

void serving_lease_end(struct serving_lease *lease)
{
    CHECK(lease_runs(lease));
    serving_lease_enter(lease, lease_is_takeover(lease) ? LEASE_ASKS_WITH_REPLICA : LEASE_ASKS_WITH_ITEMS);
    forget_answers(lease);
}

bool serving_lease_lapse(const struct serving_lease_terms *terms, struct serving_lease *lease, int64_t now)
{
    if (!lease_runs(lease) || now < lease->bridge_us || is_granted(terms, lease, now))
        return false;
    serving_lease_end(lease);
    return true;
}

void serving_lease_adopt(const struct serving_lease_terms *before, struct serving_lease *lease,
                         const unsigned places[VOTERS_MAX], int64_t now)
{
    struct lease_answer answers[VOTERS_MAX] = {{0}};

    serving_lease_lapse(before, lease, now);
    lease->bridge_us = serving_lease_until(before, lease);
    for (unsigned v = 0; v < VOTERS_MAX; v++)
        if (places[v] < VOTERS_MAX)
            answers[v].mark = lease->answers[places[v]].mark;
    memcpy(lease->answers, answers, sizeof lease->answers);
    lease->since_us = 0;
}

static bool may_begin(const struct serving_lease_terms *terms, struct serving_lease *lease, int64_t now)
{
    if (lease_runs(lease) ||
        !(lease_has_items(lease) ? is_confirmed(terms, lease, now) : is_granted(terms, lease, now)))
        return false;
    serving_lease_enter(lease, lease_is_takeover(lease) ? LEASE_TAKEN_OVER : LEASE_SERVING);
    rise(&lease->had, &lease->data_epoch);
    lease->count++;
    return true;
}

struct grant_request serving_lease_question(const struct serving_lease_terms *terms,
                                            struct serving_lease *lease, unsigned granule, unsigned voter,
                                            int64_t now)
{
    CHECK(lease->state != LEASE_IDLE && voter < terms->voters);
    serving_lease_lapse(terms, lease, now);
    return (struct grant_request){granule, lease->data_epoch,
                                  lease_runs(lease) && is_granted(terms, lease, now),
                                  lease->answers[voter].mark, lease->copied};
}

/* Returns true if the answer must be ignored, because a later question was already answered, or because the
 * grant would have expired by now. */
static bool is_late(const struct serving_lease_terms *terms, const struct lease_answer *answer,
                    int64_t asked_us, int64_t now)
{
    return asked_us < answer->asked_us || asked_us > now || now - asked_us >= terms->span_us ||
           asked_us <= terms->adopted_us;
}

/* The voters vouch for a replica only as long as the holder has not raised the data epoch. */
static bool may_grant_later(const struct serving_lease *lease, const struct grant_reply *reply)
{
    return !lease_is_takeover(lease) || data_epoch_covers(&lease->copied, &reply->data_epoch);
}

/* A request for a raised epoch may overtake an earlier one. The refusal then names one of the raises. */
static bool is_for_other_epoch(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                               const struct grant_reply *reply, int order)
{
    const struct data_epoch *named = &reply->data_epoch;
    bool is_recent = order == 0 || (lease->former.number > 0 && named->number > lease->former.number);

    return reply->granted ? order != 0 : is_recent && named->founder == terms->self && named->transfers == 0;
}

bool serving_lease_answered(const struct serving_lease_terms *terms, struct serving_lease *lease,
                            unsigned voter, int64_t asked_us, const struct grant_reply *reply, int64_t now)
{
    struct lease_answer *answer = &lease->answers[voter];
    int order = data_epoch_compare(&reply->data_epoch, &lease->data_epoch);

    CHECK(voter < terms->voters);
    serving_lease_lapse(terms, lease, now);
    rise(&lease->highest, &reply->data_epoch);
    if (lease->state == LEASE_IDLE || asked_us < lease->asks_from_us ||
        is_late(terms, answer, asked_us, now) || is_for_other_epoch(terms, lease, reply, order))
        return false;
    *answer = (struct lease_answer){
        .asked_us = asked_us, .mark = reply->mark, .vouches = reply->vouches, .revouches = reply->revouches};
    answer->said = reply->granted                               ? SAID_YES
                   : order < 0 && may_grant_later(lease, reply) ? SAID_HELD
                                                                : SAID_PASSED;
    if (answer->said != SAID_HELD && lease->since_us == 0)
        lease->since_us = now;
    if (lease->former.number > 0 && may_vouch(terms, voters_who(terms, lease, VOUCHES, now)))
        lease->former = (struct data_epoch){0};
    serving_lease_lapse(terms, lease, now); /* a voter that refuses does not count any more */
    return may_begin(terms, lease, now);
}

bool serving_lease_renewed(const struct serving_lease_terms *terms, struct serving_lease *lease,
                           unsigned voter, int64_t asked_us, int64_t now)
{
    struct lease_answer *answer = &lease->answers[voter];

    CHECK(voter < terms->voters);
    serving_lease_lapse(terms, lease, now);
    if (serving_lease_mark(terms, lease, voter) == 0 || is_late(terms, answer, asked_us, now))
        return false;
    answer->asked_us = asked_us;
    return may_begin(terms, lease, now);
}

bool serving_lease_is_outbid(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                             int64_t now)
{
    for (unsigned v = 0; v < terms->voters; v++)
        if (lease->answers[v].said == SAID_PASSED)
            return may_vouch(terms, voters_who(terms, lease, VOUCHES, now));
    return false;
}

/* A voter will never vouch if it has granted the granule to another node, or if it has granted it to this
 * node without vouching. Nor will a vacant place. */
bool serving_lease_is_hopeless(const struct serving_lease_terms *terms, const struct serving_lease *lease)
{
    uint32_t vouching = 0;

    for (unsigned v = 0; v < terms->voters; v++)
        vouching |= (uint32_t)(lease->answers[v].said == SAID_NOTHING || lease->answers[v].vouches ||
                               (lease_is_takeover(lease) && lease->answers[v].said == SAID_HELD))
                    << v;
    return !may_vouch(terms, vouching & ~terms->sets.vacant);
}

/* A node with its own items waits even if a rival has some grants. A standby or a node without items does
 * not, because the rival may be the holder. */
bool serving_lease_is_undecided(const struct serving_lease_terms *terms, const struct serving_lease *lease,
                                int64_t now)
{
    bool has_rival = false, is_passed = false;

    CHECK(!lease_runs(lease));
    for (const struct lease_answer *answer = lease->answers; answer < lease->answers + terms->voters;
         answer++) {
        has_rival |= answer->said == SAID_HELD && now - answer->asked_us < terms->span_us / 2;
        is_passed |= answer->said == SAID_PASSED;
    }
    if (!lease_has_items(lease))
        return !has_rival && !is_passed;
    return !serving_lease_is_hopeless(terms, lease) && (!lease_is_takeover(lease) || !has_rival);
}

/* If a voter knows a later data epoch, it will never grant this one. Together with one voter that does not
 * answer, this can be enough to prevent a majority. If this node has no items to lose, it is best to begin
 * with a higher epoch at once. */
enum serving_lease_advice serving_lease_advice(const struct serving_lease_terms *terms,
                                               const struct serving_lease *lease, int64_t now)
{
    int64_t waited = lease->since_us > 0 ? now - lease->since_us : 0;
    unsigned passed = 0, held = 0;

    if (lease->state == LEASE_IDLE || lease_runs(lease))
        return SERVING_LEASE_GO_ON;
    for (unsigned v = 0; v < terms->voters; v++) {
        passed += lease->answers[v].said == SAID_PASSED;
        held += lease->answers[v].said == SAID_HELD;
    }
    if (lease_has_items(lease) ? serving_lease_is_hopeless(terms, lease) : passed > 0)
        return SERVING_LEASE_BEGIN;
    /* The voters that can vouch for a replica wait until the dead holder's lease has expired. One that has
     * just started does not know the holder, so it answers much earlier. */
    if (lease_is_takeover(lease) && held > 0)
        return SERVING_LEASE_GO_ON;
    if (is_granted(terms, lease, now))
        return waited >= terms->span_us / 2 ? SERVING_LEASE_BEGIN : SERVING_LEASE_GO_ON;
    if (passed > 0)
        return waited >= terms->span_us / 4 ? SERVING_LEASE_BEGIN : SERVING_LEASE_GO_ON;
    return waited >= terms->span_us ? SERVING_LEASE_RELEASE : SERVING_LEASE_GO_ON;
}

void serving_lease_check(const struct serving_lease_terms *terms, const struct serving_lease *lease)
{
    uint32_t granted = 0;

    for (unsigned v = 0; v < VOTERS_MAX; v++) {
        const struct lease_answer *answer = &lease->answers[v];
        CHECK(v < terms->voters || (answer->said == SAID_NOTHING && answer->mark == 0));
        CHECK(!answer->vouches || answer->said == SAID_YES);
        CHECK(!answer->revouches || answer->vouches);
        CHECK(answer->said != SAID_YES || answer->mark != 0);
        CHECK(answer->said == SAID_NOTHING || lease->state != LEASE_IDLE);
        granted |= (uint32_t)(answer->said == SAID_YES) << v;
    }
    CHECK(!lease_runs(lease) || lease->bridge_us > 0 || voters_are_enough(&terms->sets, granted));
    CHECK(lease_runs(lease) || lease->bridge_us == 0);
    CHECK((lease->state != LEASE_IDLE) == (lease->data_epoch.number != 0));
    CHECK(lease_is_takeover(lease) == (lease->copied.number != 0));
    CHECK(lease->former.number == 0 ||
          (lease_has_items(lease) && lease->former.number < lease->data_epoch.number));
    CHECK(data_epoch_compare(&lease->data_epoch, &lease->highest) <= 0 &&
          data_epoch_compare(&lease->had, &lease->highest) <= 0);
}
