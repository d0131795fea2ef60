#include "cluster/voters/serving_lease.h"

#include <string.h>

#include "server/base/check.h"

/* The clock here may be too slow, and the clock of the voter too fast. So the time is shorter by both
 * errors. */
int64_t serving_lease_span(int64_t lease_us)
{
    return lease_us - 2 * (lease_us / VOTER_DRIFT);
}

/* ---- counting --------------------------------------------------------- */

static int64_t until(const struct serving_lease_terms *terms, const struct serving_lease_word *word)
{
    return word->said == SAID_YES ? word->asked_us + terms->span_us : 0;
}

enum sign { GRANTS, VOUCHES, VOUCHES_ANEW };

/* Returns the voters whose grant is still valid, or those of them that also vouch. */
static uint32_t voters_who(const struct serving_lease_terms *terms, const struct serving_lease *t,
                           enum sign sign, int64_t now)
{
    uint32_t voters = 0;

    for (unsigned s = 0; s < terms->voters; s++) {
        const struct serving_lease_word *word = &t->words[s];
        bool yes = sign == GRANTS || (sign == VOUCHES ? word->vouches : word->anew);

        voters |= (uint32_t)(yes && now < until(terms, word)) << s;
    }
    return voters;
}

static bool is_granted(const struct serving_lease_terms *terms, const struct serving_lease *t, int64_t now)
{
    return voters_are_enough(&terms->sets, voters_who(terms, t, GRANTS, now));
}

/* While the record is joint, only the old voters know which items are current. */
static bool may_vouch(const struct serving_lease_terms *terms, uint32_t voters)
{
    return voters_are_most(terms->sets.old != 0 ? terms->sets.old : terms->sets.now, voters);
}

/* Returns true if this node may serve the granule with the items that it has kept. */
static bool is_confirmed(const struct serving_lease_terms *terms, const struct serving_lease *t, int64_t now)
{
    return is_granted(terms, t, now) && may_vouch(terms, voters_who(terms, t, VOUCHES, now));
}

uint32_t serving_lease_vouched(const struct serving_lease_terms *terms, const struct serving_lease *t,
                               int64_t now)
{
    return voters_who(terms, t, VOUCHES, now);
}

/* The next record has only the new voters. So they must vouch, too, or the next holder would lose the items.
 */
bool serving_lease_is_vouched(const struct serving_lease_terms *terms, const struct serving_lease *t,
                              int64_t now)
{
    return may_vouch(terms, voters_who(terms, t, VOUCHES, now)) &&
           (terms->sets.old == 0 ||
            voters_are_most(terms->sets.now, voters_who(terms, t, VOUCHES_ANEW, now)));
}

int64_t serving_lease_until(const struct serving_lease_terms *terms, const struct serving_lease *t)
{
    int64_t latest = t->serving ? t->bridge_us : 0;

    for (unsigned s = 0; t->serving && s < terms->voters; s++) {
        int64_t end = until(terms, &t->words[s]);
        if (end > latest && is_granted(terms, t, end - 1))
            latest = end;
    }
    return latest;
}

/* ---- the data epoch that this node asks for --------------------------- */

static void forget_answers(struct serving_lease *t)
{
    for (unsigned s = 0; s < VOTERS_MAX; s++)
        t->words[s] = (struct serving_lease_word){.mark = t->words[s].mark, .asked_us = t->words[s].asked_us};
    t->since_us = t->bridge_us = t->undecided_us = 0;
}

static void rise(struct data_epoch *highest, const struct data_epoch *data_epoch)
{
    if (data_epoch_compare(data_epoch, highest) > 0)
        *highest = *data_epoch;
}

/* From now on, asks the voters for this data epoch. `keeps` says whether there are items of it. */
static void ask_for(struct serving_lease *t, struct data_epoch data_epoch, bool keeps)
{
    CHECK(!t->serving);
    memset(t->words, 0, sizeof t->words);
    t->since_us = t->bridge_us = t->undecided_us = 0;
    t->data_epoch = data_epoch;
    t->copied = t->former = (struct data_epoch){0};
    t->keeps = keeps;
    t->items++;
    rise(&t->highest, &data_epoch);
    if (keeps)
        rise(&t->had, &data_epoch);
}

void serving_lease_begin(const struct serving_lease_terms *terms, struct serving_lease *t)
{
    ask_for(t, (struct data_epoch){.number = t->highest.number + 1, .founder = terms->self}, false);
}

void serving_lease_take_over(const struct serving_lease_terms *terms, struct serving_lease *t,
                             const struct data_epoch *copied)
{
    rise(&t->highest, copied);
    serving_lease_begin(terms, t); /* so a claim in vain does not count for `had` */
    t->keeps = true;
    t->copied = *copied;
}

bool serving_lease_receive(struct serving_lease *t, const struct data_epoch *data_epoch)
{
    if (t->serving || data_epoch_compare(data_epoch, &t->had) <= 0)
        return false;
    ask_for(t, *data_epoch, true);
    return true;
}

void serving_lease_drop(struct serving_lease *t)
{
    t->serving = false;
    ask_for(t, (struct data_epoch){0}, false);
}

struct data_epoch serving_lease_give(struct serving_lease *t)
{
    struct data_epoch given = t->data_epoch;

    if (t->keeps)
        given.transfers++;
    else
        given = (struct data_epoch){0};
    serving_lease_drop(t);
    rise(&t->highest, &given);
    rise(&t->had, &given);
    return given;
}

struct data_epoch serving_lease_save(struct serving_lease *t)
{
    if (t->former.number > 0)
        t->data_epoch = t->former;
    return serving_lease_give(t);
}

/* The present grants stay valid, so they still keep other nodes out. The request for the new data epoch
 * contains the marks of the old one. So the voters know that the items are the same. */
void serving_lease_raise_epoch(const struct serving_lease_terms *terms, struct serving_lease *t)
{
    CHECK(t->serving || (t->keeps && t->copied.number == 0));
    t->since_us = 0;
    if (t->former.number == 0)
        t->former = t->data_epoch;
    t->data_epoch = (struct data_epoch){.number = t->highest.number + 1, .founder = terms->self};
    rise(&t->highest, &t->data_epoch);
    rise(&t->had, &t->data_epoch);
    for (unsigned s = 0; s < terms->voters; s++) {
        t->words[s].vouches = t->words[s].anew = false;
        if (t->words[s].said == SAID_PASSED)
            t->words[s].said = SAID_NOTHING;
    }
}

/* Works like a transfer from this node to itself. So a release or an answer that arrives late cannot affect
 * the new data epoch. */
struct data_epoch serving_lease_release(struct serving_lease *t)
{
    struct data_epoch released = t->data_epoch, next = released, former = t->former;
    uint32_t items = t->items;
    struct serving_lease_word words[VOTERS_MAX] = {{0}};

    CHECK(released.number > 0);
    /* A voter that has missed the raised data epoch recognizes the items only by its mark. */
    for (unsigned s = 0; s < VOTERS_MAX && former.number > 0; s++)
        words[s].mark = t->words[s].mark;
    next.transfers++;
    ask_for(t, next, t->keeps);
    memcpy(t->words, words, sizeof words);
    t->items = items;
    t->former = former;
    return released;
}

/* ---- the lease -------------------------------------------------------- */

void serving_lease_end(struct serving_lease *t)
{
    CHECK(t->serving);
    t->serving = false;
    forget_answers(t);
}

bool serving_lease_lapse(const struct serving_lease_terms *terms, struct serving_lease *t, int64_t now)
{
    if (!t->serving || now < t->bridge_us || is_granted(terms, t, now))
        return false;
    serving_lease_end(t);
    return true;
}

void serving_lease_adopt(const struct serving_lease_terms *before, struct serving_lease *t,
                         const unsigned places[VOTERS_MAX], int64_t now)
{
    struct serving_lease_word words[VOTERS_MAX] = {{0}};

    serving_lease_lapse(before, t, now);
    t->bridge_us = serving_lease_until(before, t);
    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        if (places[s] < VOTERS_MAX)
            words[s].mark = t->words[places[s]].mark;
    }
    memcpy(t->words, words, sizeof t->words);
    t->since_us = 0;
}

static bool may_begin(const struct serving_lease_terms *terms, struct serving_lease *t, int64_t now)
{
    if (t->serving || !(t->keeps ? is_confirmed(terms, t, now) : is_granted(terms, t, now)))
        return false;
    t->serving = t->keeps = true;
    rise(&t->had, &t->data_epoch);
    t->count++;
    return true;
}

struct grant_request serving_lease_question(const struct serving_lease_terms *terms, struct serving_lease *t,
                                            unsigned granule, unsigned voter, int64_t now)
{
    CHECK(t->data_epoch.number > 0 && voter < terms->voters);
    serving_lease_lapse(terms, t, now);
    return (struct grant_request){granule, t->data_epoch, t->serving && is_granted(terms, t, now),
                                  t->words[voter].mark, t->copied};
}

/* Returns true if the answer must be ignored, because a later question was already answered, or because the
 * grant would have expired by now. */
static bool is_late(const struct serving_lease_terms *terms, const struct serving_lease_word *word,
                    int64_t asked_us, int64_t now)
{
    return asked_us < word->asked_us || asked_us > now || now - asked_us >= terms->span_us ||
           asked_us <= terms->adopted_us;
}

/* The voters vouch for a replica only as long as the holder has not raised the data epoch. */
static bool may_grant_later(const struct serving_lease *t, const struct grant_reply *answer)
{
    return t->copied.number == 0 || data_epoch_covers(&t->copied, &answer->data_epoch);
}

bool serving_lease_answered(const struct serving_lease_terms *terms, struct serving_lease *t, unsigned voter,
                            int64_t asked_us, const struct grant_reply *answer, int64_t now)
{
    struct serving_lease_word *word = &t->words[voter];
    int order = data_epoch_compare(&answer->data_epoch, &t->data_epoch);

    CHECK(voter < terms->voters);
    serving_lease_lapse(terms, t, now);
    rise(&t->highest, &answer->data_epoch);
    if (t->data_epoch.number == 0 || is_late(terms, word, asked_us, now) || (answer->granted && order != 0))
        return false;
    *word = (struct serving_lease_word){
        .asked_us = asked_us, .mark = answer->mark, .vouches = answer->vouches, .anew = answer->anew};
    word->said = answer->granted                           ? SAID_YES
                 : order < 0 && may_grant_later(t, answer) ? SAID_HELD
                                                           : SAID_PASSED;
    if (word->said != SAID_HELD && t->since_us == 0)
        t->since_us = now;
    if (t->former.number > 0 && may_vouch(terms, voters_who(terms, t, VOUCHES, now)))
        t->former = (struct data_epoch){0};
    serving_lease_lapse(terms, t, now); /* a voter that refuses does not count any more */
    return may_begin(terms, t, now);
}

uint64_t serving_lease_mark(const struct serving_lease_terms *terms, const struct serving_lease *t,
                            unsigned voter)
{
    const struct serving_lease_word *word = &t->words[voter];

    return word->vouches && (terms->sets.old == 0 || word->anew) ? word->mark : 0;
}

bool serving_lease_renewed(const struct serving_lease_terms *terms, struct serving_lease *t, unsigned voter,
                           int64_t asked_us, int64_t now)
{
    struct serving_lease_word *word = &t->words[voter];

    CHECK(voter < terms->voters);
    serving_lease_lapse(terms, t, now);
    if (serving_lease_mark(terms, t, voter) == 0 || is_late(terms, word, asked_us, now))
        return false;
    word->asked_us = asked_us;
    return may_begin(terms, t, now);
}

bool serving_lease_is_outbid(const struct serving_lease_terms *terms, const struct serving_lease *t,
                             int64_t now)
{
    unsigned s = 0;

    while (s < terms->voters && t->words[s].said != SAID_PASSED)
        s++;
    return s < terms->voters && may_vouch(terms, voters_who(terms, t, VOUCHES, now));
}

/* A voter will never vouch if it has granted the granule to another node, or if it has granted it to this
 * node without vouching. */
bool serving_lease_is_hopeless(const struct serving_lease_terms *terms, const struct serving_lease *t)
{
    uint32_t vouching = 0;

    for (unsigned s = 0; s < terms->voters; s++)
        vouching |= (uint32_t)(t->words[s].said == SAID_NOTHING || t->words[s].vouches ||
                               (t->copied.number > 0 && t->words[s].said == SAID_HELD))
                    << s;
    return !may_vouch(terms, vouching);
}

/* A node with its own items waits even if a rival has some grants. A standby or a node without items does
 * not, because the rival may be the holder. */
bool serving_lease_is_undecided(const struct serving_lease_terms *terms, const struct serving_lease *t,
                                int64_t now)
{
    bool has_rival = false, is_passed = false;

    CHECK(!t->serving);
    for (const struct serving_lease_word *word = t->words; word < t->words + terms->voters; word++) {
        has_rival |= word->said == SAID_HELD && now - word->asked_us < terms->span_us / 2;
        is_passed |= word->said == SAID_PASSED;
    }
    if (!t->keeps)
        return !has_rival && !is_passed;
    return !serving_lease_is_hopeless(terms, t) && (t->copied.number == 0 || !has_rival);
}

/* If a voter knows a later data epoch, it will never grant this one. Together with one voter that does not
 * answer, this can be enough to prevent a majority. If this node has no items to lose, it is best to begin
 * with a higher epoch at once. */
enum serving_lease_advice serving_lease_advice(const struct serving_lease_terms *terms,
                                               const struct serving_lease *t, int64_t now)
{
    int64_t waited = t->since_us > 0 ? now - t->since_us : 0;
    unsigned passed = 0, held = 0;

    if (t->data_epoch.number == 0)
        return SERVING_LEASE_GO_ON;
    for (unsigned s = 0; s < terms->voters; s++) {
        passed += t->words[s].said == SAID_PASSED;
        held += t->words[s].said == SAID_HELD;
    }
    if (t->serving)
        return serving_lease_is_outbid(terms, t, now) ? SERVING_LEASE_RAISE_EPOCH : SERVING_LEASE_GO_ON;
    if (t->keeps ? serving_lease_is_hopeless(terms, t) : passed > 0)
        return SERVING_LEASE_BEGIN;
    /* The voters that can vouch for a replica wait until the dead holder's lease has expired. One that has
     * just started does not know the holder, so it answers much earlier. */
    if (t->copied.number > 0 && held > 0)
        return SERVING_LEASE_GO_ON;
    if (is_granted(terms, t, now))
        return waited >= terms->span_us / 2 ? SERVING_LEASE_BEGIN : SERVING_LEASE_GO_ON;
    if (passed > 0)
        return waited >= terms->span_us / 4 ? SERVING_LEASE_BEGIN : SERVING_LEASE_GO_ON;
    return waited >= terms->span_us ? SERVING_LEASE_RELEASE : SERVING_LEASE_GO_ON;
}

void serving_lease_check(const struct serving_lease_terms *terms, const struct serving_lease *t)
{
    uint32_t granted = 0;

    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        const struct serving_lease_word *word = &t->words[s];
        CHECK(s < terms->voters || (word->said == SAID_NOTHING && word->mark == 0));
        CHECK(!word->vouches || word->said == SAID_YES);
        CHECK(!word->anew || word->vouches);
        CHECK(word->said != SAID_YES || word->mark != 0);
        CHECK(word->said == SAID_NOTHING || t->data_epoch.number > 0);
        granted |= (uint32_t)(word->said == SAID_YES) << s;
    }
    CHECK(!t->serving || (t->keeps && (t->bridge_us > 0 || voters_are_enough(&terms->sets, granted))));
    CHECK(t->serving || t->bridge_us == 0);
    CHECK(!t->keeps || t->data_epoch.number > 0);
    CHECK(t->former.number == 0 || (t->keeps && t->former.number < t->data_epoch.number));
    CHECK(data_epoch_compare(&t->data_epoch, &t->highest) <= 0 &&
          data_epoch_compare(&t->had, &t->highest) <= 0);
}
