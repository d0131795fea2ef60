#include "cluster/seats/tenure.h"

#include <string.h>

#include "server/base/check.h"

/* The clock here may be too slow, and the clock of the voter too fast. So the time is shorter by both
 * errors. */
int64_t tenure_span(int64_t lease_us)
{
    return lease_us - 2 * (lease_us / SEAT_DRIFT);
}

/* ---- counting --------------------------------------------------------- */

static int64_t until(const struct tenure_terms *terms, const struct tenure_word *word)
{
    return word->said == SAID_YES ? word->asked_us + terms->span_us : 0;
}

enum sign { GRANTS, VOUCHES, VOUCHES_ANEW };

/* Returns the voters whose grant is still valid, or those of them that also vouch. */
static uint32_t voters_who(const struct tenure_terms *terms, const struct tenure *t, enum sign sign,
                           int64_t now)
{
    uint32_t seats = 0;

    for (unsigned s = 0; s < terms->seats; s++) {
        const struct tenure_word *word = &t->words[s];
        bool yes = sign == GRANTS || (sign == VOUCHES ? word->vouches : word->anew);

        seats |= (uint32_t)(yes && now < until(terms, word)) << s;
    }
    return seats;
}

static bool is_granted(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    return voters_are_enough(&terms->sets, voters_who(terms, t, GRANTS, now));
}

/* While the record is joint, only the old voters know which items are current. */
static bool may_vouch(const struct tenure_terms *terms, uint32_t seats)
{
    return voters_are_most(terms->sets.old != 0 ? terms->sets.old : terms->sets.now, seats);
}

/* Returns true if this node may serve the granule with the items that it has kept. */
static bool is_confirmed(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    return is_granted(terms, t, now) && may_vouch(terms, voters_who(terms, t, VOUCHES, now));
}

uint32_t tenure_vouched(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    return voters_who(terms, t, VOUCHES, now);
}

/* The next record has only the new voters. So they must vouch, too, or the next holder would lose the items.
 */
bool tenure_is_vouched(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    return may_vouch(terms, voters_who(terms, t, VOUCHES, now)) &&
           (terms->sets.old == 0 ||
            voters_are_most(terms->sets.now, voters_who(terms, t, VOUCHES_ANEW, now)));
}

int64_t tenure_until(const struct tenure_terms *terms, const struct tenure *t)
{
    int64_t latest = t->serving ? t->bridge_us : 0;

    for (unsigned s = 0; t->serving && s < terms->seats; s++) {
        int64_t end = until(terms, &t->words[s]);
        if (end > latest && is_granted(terms, t, end - 1))
            latest = end;
    }
    return latest;
}

/* ---- the lineage that this node asks for ---------------------------------- */

static void forget_answers(struct tenure *t)
{
    for (unsigned s = 0; s < VOTERS_MAX; s++)
        t->words[s] = (struct tenure_word){.mark = t->words[s].mark, .asked_us = t->words[s].asked_us};
    t->since_us = t->bridge_us = t->undecided_us = 0;
}

static void rise(struct lineage *highest, const struct lineage *lineage)
{
    if (lineage_compare(lineage, highest) > 0)
        *highest = *lineage;
}

/* From now on, asks the voters for this lineage. `keeps` says whether there are items of it. */
static void ask_for(struct tenure *t, struct lineage lineage, bool keeps)
{
    CHECK(!t->serving);
    memset(t->words, 0, sizeof t->words);
    t->since_us = t->bridge_us = t->undecided_us = 0;
    t->lineage = lineage;
    t->copied = t->former = (struct lineage){0};
    t->keeps = keeps;
    t->items++;
    rise(&t->highest, &lineage);
    if (keeps)
        rise(&t->had, &lineage);
}

void tenure_begin(const struct tenure_terms *terms, struct tenure *t)
{
    ask_for(t, (struct lineage){.number = t->highest.number + 1, .founder = terms->self}, false);
}

void tenure_inherit(const struct tenure_terms *terms, struct tenure *t, const struct lineage *copied)
{
    rise(&t->highest, copied);
    tenure_begin(terms, t); /* so a claim in vain does not count for `had` */
    t->keeps = true;
    t->copied = *copied;
}

bool tenure_receive(struct tenure *t, const struct lineage *lineage)
{
    if (t->serving || lineage_compare(lineage, &t->had) <= 0)
        return false;
    ask_for(t, *lineage, true);
    return true;
}

void tenure_drop(struct tenure *t)
{
    t->serving = false;
    ask_for(t, (struct lineage){0}, false);
}

struct lineage tenure_give(struct tenure *t)
{
    struct lineage given = t->lineage;

    if (t->keeps)
        given.gifts++;
    else
        given = (struct lineage){0};
    tenure_drop(t);
    rise(&t->highest, &given);
    rise(&t->had, &given);
    return given;
}

struct lineage tenure_save(struct tenure *t)
{
    if (t->former.number > 0)
        t->lineage = t->former;
    return tenure_give(t);
}

/* The present grants stay valid, so they still keep other nodes out. The question for the new lineage
 * contains the marks of the old one. So the voters know that the items are the same. */
void tenure_rename(const struct tenure_terms *terms, struct tenure *t)
{
    CHECK(t->serving || (t->keeps && t->copied.number == 0));
    t->since_us = 0;
    if (t->former.number == 0)
        t->former = t->lineage;
    t->lineage = (struct lineage){.number = t->highest.number + 1, .founder = terms->self};
    rise(&t->highest, &t->lineage);
    rise(&t->had, &t->lineage);
    for (unsigned s = 0; s < terms->seats; s++) {
        t->words[s].vouches = t->words[s].anew = false;
        if (t->words[s].said == SAID_PASSED)
            t->words[s].said = SAID_NOTHING;
    }
}

/* Works like a gift from this node to itself. So if a release or an answer arrives late, it cannot concern
 * the new lineage. */
struct lineage tenure_release(struct tenure *t)
{
    struct lineage released = t->lineage, next = released, former = t->former;
    uint32_t items = t->items;
    struct tenure_word words[VOTERS_MAX] = {{0}};

    CHECK(released.number > 0);
    /* A voter that has missed the rename recognizes the items only by its mark. */
    for (unsigned s = 0; s < VOTERS_MAX && former.number > 0; s++)
        words[s].mark = t->words[s].mark;
    next.gifts++;
    ask_for(t, next, t->keeps);
    memcpy(t->words, words, sizeof words);
    t->items = items;
    t->former = former;
    return released;
}

/* ---- the tenure ------------------------------------------------------- */

void serving_lease_end(struct tenure *t)
{
    CHECK(t->serving);
    t->serving = false;
    forget_answers(t);
}

bool tenure_lapse(const struct tenure_terms *terms, struct tenure *t, int64_t now)
{
    if (!t->serving || now < t->bridge_us || is_granted(terms, t, now))
        return false;
    serving_lease_end(t);
    return true;
}

void tenure_adopt(const struct tenure_terms *before, struct tenure *t, const unsigned places[VOTERS_MAX],
                  int64_t now)
{
    struct tenure_word words[VOTERS_MAX] = {{0}};

    tenure_lapse(before, t, now);
    t->bridge_us = tenure_until(before, t);
    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        if (places[s] < VOTERS_MAX)
            words[s].mark = t->words[places[s]].mark;
    }
    memcpy(t->words, words, sizeof t->words);
    t->since_us = 0;
}

static bool may_begin(const struct tenure_terms *terms, struct tenure *t, int64_t now)
{
    if (t->serving || !(t->keeps ? is_confirmed(terms, t, now) : is_granted(terms, t, now)))
        return false;
    t->serving = t->keeps = true;
    rise(&t->had, &t->lineage);
    t->count++;
    return true;
}

struct seat_question tenure_question(const struct tenure_terms *terms, struct tenure *t, unsigned granule,
                                     unsigned seat, int64_t now)
{
    CHECK(t->lineage.number > 0 && seat < terms->seats);
    tenure_lapse(terms, t, now);
    return (struct seat_question){granule, t->lineage, t->serving && is_granted(terms, t, now),
                                  t->words[seat].mark, t->copied};
}

/* Returns true if the answer must be ignored, because a later question was already answered, or because the
 * grant would have expired by now. */
static bool is_late(const struct tenure_terms *terms, const struct tenure_word *word, int64_t asked_us,
                    int64_t now)
{
    return asked_us < word->asked_us || asked_us > now || now - asked_us >= terms->span_us ||
           asked_us <= terms->adopted_us;
}

/* The voters vouch for standby copies only as long as the items have the same lineage. */
static bool may_grant_later(const struct tenure *t, const struct seat_answer *answer)
{
    return t->copied.number == 0 || lineage_covers(&t->copied, &answer->lineage);
}

bool tenure_answered(const struct tenure_terms *terms, struct tenure *t, unsigned seat, int64_t asked_us,
                     const struct seat_answer *answer, int64_t now)
{
    struct tenure_word *word = &t->words[seat];
    int order = lineage_compare(&answer->lineage, &t->lineage);

    CHECK(seat < terms->seats);
    tenure_lapse(terms, t, now);
    rise(&t->highest, &answer->lineage);
    if (t->lineage.number == 0 || is_late(terms, word, asked_us, now) || (answer->granted && order != 0))
        return false;
    *word = (struct tenure_word){
        .asked_us = asked_us, .mark = answer->mark, .vouches = answer->vouches, .anew = answer->anew};
    word->said = answer->granted                           ? SAID_YES
                 : order < 0 && may_grant_later(t, answer) ? SAID_HELD
                                                           : SAID_PASSED;
    if (word->said != SAID_HELD && t->since_us == 0)
        t->since_us = now;
    if (t->former.number > 0 && may_vouch(terms, voters_who(terms, t, VOUCHES, now)))
        t->former = (struct lineage){0};
    tenure_lapse(terms, t, now); /* a voter that refuses does not count any more */
    return may_begin(terms, t, now);
}

uint64_t tenure_mark(const struct tenure_terms *terms, const struct tenure *t, unsigned seat)
{
    const struct tenure_word *word = &t->words[seat];

    return word->vouches && (terms->sets.old == 0 || word->anew) ? word->mark : 0;
}

bool tenure_renewed(const struct tenure_terms *terms, struct tenure *t, unsigned seat, int64_t asked_us,
                    int64_t now)
{
    struct tenure_word *word = &t->words[seat];

    CHECK(seat < terms->seats);
    tenure_lapse(terms, t, now);
    if (tenure_mark(terms, t, seat) == 0 || is_late(terms, word, asked_us, now))
        return false;
    word->asked_us = asked_us;
    return may_begin(terms, t, now);
}

bool tenure_is_outbid(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    unsigned s = 0;

    while (s < terms->seats && t->words[s].said != SAID_PASSED)
        s++;
    return s < terms->seats && may_vouch(terms, voters_who(terms, t, VOUCHES, now));
}

/* A voter will never vouch if it has granted the granule to another node, or if it has granted it to this
 * node without vouching. */
bool tenure_is_hopeless(const struct tenure_terms *terms, const struct tenure *t)
{
    uint32_t vouching = 0;

    for (unsigned s = 0; s < terms->seats; s++)
        vouching |= (uint32_t)(t->words[s].said == SAID_NOTHING || t->words[s].vouches ||
                               (t->copied.number > 0 && t->words[s].said == SAID_HELD))
                    << s;
    return !may_vouch(terms, vouching);
}

/* A node with its own items waits even if a rival has some grants. A standby or a node without items does
 * not, because the rival may be the holder. */
bool tenure_is_undecided(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    bool has_rival = false, is_passed = false;

    CHECK(!t->serving);
    for (const struct tenure_word *word = t->words; word < t->words + terms->seats; word++) {
        has_rival |= word->said == SAID_HELD && now - word->asked_us < terms->span_us / 2;
        is_passed |= word->said == SAID_PASSED;
    }
    if (!t->keeps)
        return !has_rival && !is_passed;
    return !tenure_is_hopeless(terms, t) && (t->copied.number == 0 || !has_rival);
}

/* If a voter knows a later lineage, it will never grant this one. Together with one voter that does not
 * answer, this can be enough to prevent a majority. If this node has no items to lose, it is best to begin
 * with a higher lineage at once. */
enum tenure_advice tenure_advice(const struct tenure_terms *terms, const struct tenure *t, int64_t now)
{
    int64_t waited = t->since_us > 0 ? now - t->since_us : 0;
    unsigned passed = 0, held = 0;

    if (t->lineage.number == 0)
        return TENURE_GO_ON;
    for (unsigned s = 0; s < terms->seats; s++) {
        passed += t->words[s].said == SAID_PASSED;
        held += t->words[s].said == SAID_HELD;
    }
    if (t->serving)
        return tenure_is_outbid(terms, t, now) ? TENURE_RENAME : TENURE_GO_ON;
    if (t->keeps ? tenure_is_hopeless(terms, t) : passed > 0)
        return TENURE_BEGIN;
    /* The voters that can vouch for standby copies wait until the dead holder's lease has ended. One that has
     * just started does not know the holder, so it answers much earlier. */
    if (t->copied.number > 0 && held > 0)
        return TENURE_GO_ON;
    if (is_granted(terms, t, now))
        return waited >= terms->span_us / 2 ? TENURE_BEGIN : TENURE_GO_ON;
    if (passed > 0)
        return waited >= terms->span_us / 4 ? TENURE_BEGIN : TENURE_GO_ON;
    return waited >= terms->span_us ? TENURE_RELEASE : TENURE_GO_ON;
}

void tenure_check(const struct tenure_terms *terms, const struct tenure *t)
{
    uint32_t granted = 0;

    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        const struct tenure_word *word = &t->words[s];
        CHECK(s < terms->seats || (word->said == SAID_NOTHING && word->mark == 0));
        CHECK(!word->vouches || word->said == SAID_YES);
        CHECK(!word->anew || word->vouches);
        CHECK(word->said != SAID_YES || word->mark != 0);
        CHECK(word->said == SAID_NOTHING || t->lineage.number > 0);
        granted |= (uint32_t)(word->said == SAID_YES) << s;
    }
    CHECK(!t->serving || (t->keeps && (t->bridge_us > 0 || voters_are_enough(&terms->sets, granted))));
    CHECK(t->serving || t->bridge_us == 0);
    CHECK(!t->keeps || t->lineage.number > 0);
    CHECK(t->former.number == 0 || (t->keeps && t->former.number < t->lineage.number));
    CHECK(lineage_compare(&t->lineage, &t->highest) <= 0 && lineage_compare(&t->had, &t->highest) <= 0);
}
