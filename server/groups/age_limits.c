/* age_limits.c - see age_limits.h. */
#include "server/groups/age_limits.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/groups/age_limits_option.h"

enum {
    /* Places for the times of the latest deletes. If two keys share one, a value may live too briefly. */
    TIMES = 1 << 18,
};

struct limit {
    char name[FOLLOWED_NAME_MAX + 1];
    _Atomic int64_t max_age_ms;
    _Atomic int64_t until_ms; /* the keys are visible until then */
    _Atomic bool hidden;
    /* The lock protects the rest. */
    const char *prefixes; /* as they were written. NULL: the limit is not in use */
    uint8_t db;
    bool names_db;   /* the option has the word db:<number> for it */
    int64_t seen_ms; /* all changes until then have arrived; 0: there was no ticket yet */
    bool knows;      /* the position is known */
    uint64_t to;
    int64_t to_ms; /* when it was reported */
    char by[FOLLOWED_NAME_MAX + 1], system[FOLLOWED_NAME_MAX + 1];
    uint64_t hidings, drops;
    int64_t set_ms; /* since when no changes of all these keys are known, if there was no ticket yet */
    bool silent;    /* an operator has to know that these keys are hidden */
    struct program {
        uint64_t client; /* the connection */
        int64_t ms;      /* its last message; 0: there is none */
        char address[FOLLOWED_NAME_MAX + 1];
    } reporter, next; /* the second one only asks, because it takes over if the first one fails */
};

/* A node that has just started asks the others what they know. */
enum asks { ASKS_NOBODY, WANTS_TO_ASK, ASKS };

struct followed {
    _Atomic int64_t due_ms; /* when the next keys must be hidden */
    _Atomic int asks;       /* enum asks */
    _Atomic(struct rules *) rules;
    /* Lengths of prefixes that were dropped: one bit for each. */
    _Atomic uint64_t lengths;
    uint64_t seed;
    int64_t began_ms, first_ticket; /* the ticket of the time began_ms */
    void (*hide)(void *arg, bool some);
    void *arg;
    pthread_mutex_t lock;
    int64_t settles_ms; /* see struct follow_answer; 0: nothing was dropped since the last time */
    int64_t settled_ms; /* when this was the case last, or will be */
    struct limit limits[FOLLOWED_MAX];
    _Atomic uint32_t
        times[TIMES]; /* the lowest bits of each time, by the hash of what was deleted. 0: never */
};

#define LOAD(at)     atomic_load_explicit(&(at), memory_order_relaxed)
#define STORE(at, v) atomic_store_explicit(&(at), (v), memory_order_relaxed)

struct followed *followed_new(uint64_t seed, instant now, void (*hide)(void *arg, bool some), void *arg)
{
    struct followed *f = calloc(1, sizeof *f);

    if (f == NULL)
        return NULL;
    f->seed = seed;
    f->began_ms = now.ms;
    f->hide = hide;
    f->arg = arg;
    /* Below 2^53, so that every language can represent it */
    f->first_ticket = (int64_t)(XXH3_64bits_withSeed("ticket", 6, seed) >> 12) + 1;
    STORE(f->due_ms, INT64_MAX);
    pthread_mutex_init(&f->lock, NULL);
    return f;
}

void followed_free(struct followed **followed)
{
    struct followed *f = *followed;
    struct rules *rules;

    *followed = NULL;
    if (f == NULL)
        return;
    rules = LOAD(f->rules);
    while (rules != NULL) {
        struct rules *older = rules->older;

        free(rules);
        rules = older;
    }
    pthread_mutex_destroy(&f->lock);
    free(f);
}

/* ---- keys ---- */

static bool has_bit(const uint64_t bits[4], uint8_t bit)
{
    return bits[bit / 64] >> (bit % 64) & 1;
}

/* Returns the next rule for this key, or NULL. Begin with i == 0. */
static const struct rule *next_rule(const struct rules *r, uint8_t db, struct slice key, unsigned *i)
{
    if (r == NULL || !has_bit(r->dbs, db) || key.len == 0 || !has_bit(r->first, key.data[0]))
        return NULL;
    while (*i < r->len) {
        const struct rule *rule = &r->rules[(*i)++];

        if (rule->db == db && slice_begins_with(key, rule->prefix))
            return rule;
    }
    return NULL;
}

static const struct rules *rules_now(const struct followed *f)
{
    return atomic_load_explicit(&f->rules, memory_order_acquire);
}

bool followed_has(const struct followed *f, uint8_t db, struct slice key)
{
    return next_rule(rules_now(f), db, key, &(unsigned){0}) != NULL;
}

bool followed_hides(const struct followed *f, uint8_t db, struct slice key)
{
    const struct rules *rules = rules_now(f);
    const struct rule *rule;
    unsigned i = 0;

    while ((rule = next_rule(rules, db, key, &i)) != NULL) {
        if (LOAD(rule->limit->hidden))
            return true;
    }
    return false;
}

instant followed_visible_until(const struct followed *f, uint8_t db, struct slice key)
{
    const struct rules *rules = rules_now(f);
    int64_t least = INT64_MAX, until;
    const struct rule *rule;
    unsigned i = 0;

    while ((rule = next_rule(rules, db, key, &i)) != NULL) {
        until = LOAD(rule->limit->until_ms);
        least = until < least ? until : least;
    }
    return (instant){least};
}

static void note(struct followed *f, uint64_t hash, instant now)
{
    STORE(f->times[hash % TIMES], (uint32_t)now.ms | 1);
}

static uint64_t hash_of_prefix(const struct followed *f, struct slice prefix)
{
    return XXH3_64bits_withSeed(prefix.data, prefix.len, f->seed);
}

static uint64_t hash_of_tag(const struct followed *f, uint64_t tag)
{
    return (tag ^ f->seed) * UINT64_C(0x9e3779b97f4a7c15) >> 20;
}

void followed_deleted(struct followed *f, uint8_t db, struct slice key, uint64_t hash, instant now)
{
    if (followed_has(f, db, key))
        note(f, hash, now);
}

void followed_dropped(struct followed *f, const struct group_drop *drop)
{
    const struct rules *rules = rules_now(f);

    for (unsigned i = 0; rules != NULL && has_bit(rules->dbs, drop->db) && i < drop->len; i++) {
        struct slice name = drop->names[i];

        if (drop->kind == GROUP_TAG) {
            note(f, hash_of_tag(f, group_tag(name)), drop->now);
            continue;
        }
        if (name.len > PREFIX_MAX)
            name.len = PREFIX_MAX; /* this concerns more keys */
        note(f, hash_of_prefix(f, name), drop->now);
        atomic_fetch_or_explicit(&f->lengths, UINT64_C(1) << name.len, memory_order_release);
    }
}

void followed_all_deleted(struct followed *f, instant now)
{
    note(f, hash_of_prefix(f, (struct slice){(const uint8_t *)"", 0}), now);
    atomic_fetch_or_explicit(&f->lengths, 1, memory_order_release);
}

/* Returns how long ago this was deleted. The threads do not read their clocks at the same moment, so a delete
 * can seem to come from the future. */
static int64_t age_of(const struct followed *f, uint64_t hash, instant now)
{
    enum { TOGETHER_MS = 1000 };
    uint32_t time = LOAD(f->times[hash % TIMES]);
    int32_t age = (int32_t)(((uint32_t)now.ms | 1) - time);

    if (time == 0 || age < -TOGETHER_MS)
        return INT64_MAX;
    return age > 0 ? age : 0;
}

/* Returns how long ago the key, one of its tags or its prefix was deleted. */
static int64_t deleted_ago(const struct followed *f, const struct grouped *item, uint64_t hash, instant now)
{
    uint64_t lengths = atomic_load_explicit(&f->lengths, memory_order_acquire), tag;
    int64_t least = age_of(f, hash, now), age;

    for (; lengths != 0; lengths &= lengths - 1) {
        struct slice prefix = {item->key.data, (size_t)__builtin_ctzll(lengths)};

        if (prefix.len > item->key.len)
            break;
        age = age_of(f, hash_of_prefix(f, prefix), now);
        least = age < least ? age : least;
    }
    for (unsigned i = 0; i < item->tags_len; i++) {
        memcpy(&tag, item->tags + i * sizeof tag, sizeof tag);
        age = age_of(f, hash_of_tag(f, tag), now);
        least = age < least ? age : least;
    }
    return least;
}

instant followed_until(const struct followed *f, const struct grouped *item, uint64_t hash, instant now)
{
    const struct rules *rules = rules_now(f);
    const struct rule *rule;
    int64_t ago = -1, until = 0;
    unsigned i = 0;

    while ((rule = next_rule(rules, item->db, item->key, &i)) != NULL) {
        int64_t half = LOAD(rule->limit->max_age_ms) / 2;

        if (ago < 0)
            ago = deleted_ago(f, item, hash, now);
        if ((ago < half || LOAD(rule->limit->hidden)) && (until == 0 || now.ms + half < until))
            until = now.ms + half;
    }
    return (instant){until};
}

bool followed_was_deleted(const struct followed *f, uint8_t db, struct slice key, uint64_t hash, instant now,
                          span *ago)
{
    const struct rules *rules = rules_now(f);
    const struct rule *rule;
    unsigned i = 0;

    while ((rule = next_rule(rules, db, key, &i)) != NULL) {
        ago->ms = deleted_ago(f, &(struct grouped){.db = db, .key = key}, hash, now);
        if (ago->ms < LOAD(rule->limit->max_age_ms) / 2)
            return true;
    }
    return false;
}

/* Another key may share the place, and its later delete must stay. */
void followed_deleted_earlier(struct followed *f, uint8_t db, struct slice key, uint64_t hash, span ago,
                              instant now)
{
    uint32_t seen = LOAD(f->times[hash % TIMES]);

    while (followed_has(f, db, key) && ago.ms < age_of(f, hash, now) &&
           !atomic_compare_exchange_weak(&f->times[hash % TIMES], &seen, (uint32_t)(now.ms - ago.ms) | 1))
        ;
}

/* ---- the time; under the lock ---- */

/* Returns how long ago the last change can have arrived. */
static span age_at(const struct limit *l, instant now)
{
    return (span){now.ms - (l->seen_ms != 0 ? l->seen_ms : l->set_ms)};
}

/* Logs that no changes arrive, or that they arrive again. It is normal that keys are hidden for a moment
 * after the start. */
static void tell(struct limit *l, bool hidden, instant now, const char *why)
{
    int64_t age_ms = age_at(l, now).ms;
    bool silent = hidden && age_ms >= LOAD(l->max_age_ms);

    if (silent && !l->silent)
        log_event(
            LOG_LEVEL_WARNING, "follow_hidden",
            "name=%s age_ms=%lld limit_ms=%lld reason=\"%s\": these keys are misses until corral follow "
            "reports again",
            l->name, (long long)age_ms, (long long)LOAD(l->max_age_ms),
            l->seen_ms != 0 ? "no changes arrive any more" : "no changes have arrived yet");
    else if (!hidden && l->silent)
        log_event(LOG_LEVEL_NOTICE, "follow_visible", "name=%s by=%s reason=\"%s\"", l->name, l->by, why);
    l->hidings += silent && !l->silent;
    l->silent = silent;
}

/* Hides the limits whose last ticket is too old, and shows the others. `why` says what has changed. */
static void update(struct followed *f, instant now, const char *why)
{
    int64_t due = INT64_MAX;
    bool some = false;

    for (unsigned i = 0; i < FOLLOWED_MAX; i++) {
        struct limit *l = &f->limits[i];
        int64_t until = l->seen_ms != 0 ? l->seen_ms + LOAD(l->max_age_ms) : 0, next = until;
        bool hidden = l->prefixes != NULL && until <= now.ms;

        STORE(l->until_ms, until);
        STORE(l->hidden, hidden);
        some |= hidden;
        tell(l, hidden, now, why);
        if (hidden && !l->silent)
            next = l->set_ms + LOAD(l->max_age_ms);
        if (l->prefixes != NULL && !l->silent && next < due)
            due = next;
    }
    f->hide(f->arg, some);
    /* A thread that sees this also sees which keys are hidden. */
    atomic_store_explicit(&f->due_ms, due, memory_order_release);
}

void followed_look(struct followed *f, instant now)
{
    if (__builtin_expect(now.ms < atomic_load_explicit(&f->due_ms, memory_order_acquire), 1))
        return;
    LOCKED(&f->lock);
    update(f, now, "");
}

/* ---- applying the option ---- */

static struct limit *find_limit(struct followed *f, struct slice name)
{
    for (unsigned i = 0; i < FOLLOWED_MAX; i++) {
        if (f->limits[i].prefixes != NULL && slice_equals(slice_of(f->limits[i].name), name))
            return &f->limits[i];
    }
    return NULL;
}

static bool same_prefixes(const char *a, const char *b)
{
    struct slice of_a, of_b;

    do {
        of_a = list_word(&a);
        of_b = list_word(&b);
    } while (slice_equals(of_a, of_b) && of_a.len > 0);
    return of_a.len == 0 && of_b.len == 0;
}

/* Finds the limits of all wishes. Those that are not wished any more become free first. */
static void assign_limits(struct followed *f, struct wish wishes[FOLLOWED_MAX], unsigned len, instant now)
{
    bool stays[FOLLOWED_MAX] = {false};

    for (unsigned i = 0; i < len; i++) {
        if ((wishes[i].limit = find_limit(f, slice_of(wishes[i].name))) != NULL)
            stays[wishes[i].limit - f->limits] = true;
    }
    for (unsigned i = 0; i < FOLLOWED_MAX; i++) {
        if (!stays[i])
            f->limits[i].prefixes = NULL;
    }
    for (unsigned i = 0; i < len; i++) {
        struct limit *l = wishes[i].limit;
        bool is_new = l == NULL;

        for (unsigned k = 0; l == NULL; k++)
            l = f->limits[k].prefixes == NULL ? &f->limits[k] : NULL;
        /* If the limit gets new prefixes, earlier changes of their keys may not have been reported. */
        if (is_new || l->db != wishes[i].db || !same_prefixes(l->prefixes, wishes[i].prefixes)) {
            l->seen_ms = 0;
            l->set_ms = now.ms;
            l->knows = false;
            l->by[0] = '\0';
        }
        if (is_new)
            l->hidings = l->drops = 0;
        memcpy(l->name, wishes[i].name, sizeof l->name);
        l->prefixes = wishes[i].prefixes;
        l->db = wishes[i].db;
        l->names_db = wishes[i].names_db;
        STORE(l->max_age_ms, wishes[i].max_age_ms);
        wishes[i].limit = l;
    }
}

bool followed_set(struct followed *f, const char *text, uint8_t db, instant now, char why[FOLLOWED_ERROR_MAX])
{
    struct wish wishes[FOLLOWED_MAX];
    unsigned len;
    struct rules *r = age_limits_parse(text, db, wishes, &len, why);

    if (r == NULL)
        return false;
    LOCKED(&f->lock);
    r->older = LOAD(f->rules);
    assign_limits(f, wishes, len, now);
    for (unsigned i = 0; i < r->len; i++)
        r->rules[i].limit = wishes[(uintptr_t)r->rules[i].limit].limit;
    atomic_store_explicit(&f->rules, r, memory_order_release);
    update(f, now, "the option max-age has changed");
    return true;
}

/* ---- reports ---- */

static int64_t ticket_at(const struct followed *f, instant now)
{
    return f->first_ticket + (now.ms - f->began_ms) * 1000;
}

/* Drops all keys of the limit. Each other node does this when it gets its own report, or hides its keys by
 * the end of the limit. Until then, it may still send outdated items to this one. */
static bool drop_all(struct followed *f, struct limit *l, const struct follow_report *report, instant now)
{
    const struct rules *r = rules_now(f);
    struct slice prefixes[64];
    struct group_drop drop = {.kind = GROUP_PREFIX, .db = l->db, .names = prefixes, .now = now};
    span open = {report->moves.ms > 0 ? LOAD(l->max_age_ms) + report->moves.ms : 0};
    bool done = true;

    for (unsigned i = 0; i < r->len && done; i++) {
        if (r->rules[i].limit != l)
            continue;
        prefixes[drop.len++] = r->rules[i].prefix;
        if (drop.len < sizeof prefixes / sizeof *prefixes)
            continue;
        done = report->drop(report->arg, &drop, open);
        drop.len = 0;
    }
    done = done && (drop.len == 0 || report->drop(report->arg, &drop, open));
    l->drops += done;
    if (open.ms > 0 && f->settles_ms < now.ms + open.ms)
        f->settles_ms = f->settled_ms = now.ms + open.ms;
    return done;
}

/* Returns why copies may differ from their rows although this report has arrived, or NULL. */
static const char *find_gap(const struct limit *l, const struct follow_report *r, const char *system,
                            int64_t ticket_ms)
{
    if (!l->knows)
        return "it is unknown which changes have arrived before";
    if (strcmp(l->system, system) != 0)
        return "the changes come from another database server, or the database has restarted, or the rules "
               "differ";
    /* The program has read the log to its end after it got the ticket. */
    if (r->to < l->to && ticket_ms > l->to_ms)
        return "the database was set back to an earlier state";
    return r->from > l->to ? "changes are missing" : NULL;
}

static enum followed_status take_ticket(struct followed *f, struct limit *l, const struct follow_report *r,
                                        instant now)
{
    int64_t time = f->began_ms + (r->ticket - f->first_ticket) / 1000;
    char system[FOLLOWED_NAME_MAX + 1];
    const char *gap;

    if (r->ticket < f->first_ticket || time > now.ms)
        return FOLLOWED_FOREIGN;
    if (!l->knows && LOAD(f->asks) != ASKS_NOBODY)
        return FOLLOWED_OK; /* perhaps another node knows more */
    if (!copy_word(system, r->system))
        system[0] = '\0';
    if ((gap = find_gap(l, r, system, time)) != NULL) {
        if (!drop_all(f, l, r, now))
            return FOLLOWED_BUSY;
        log_event(LOG_LEVEL_NOTICE, "follow_dropped", "name=%s reason=\"%s\"", l->name, gap);
    }
    if (gap != NULL || r->to > l->to) {
        l->to = r->to;
        l->to_ms = now.ms;
    }
    l->knows = true;
    memcpy(l->system, system, sizeof system);
    if (!copy_word(l->by, r->by))
        l->by[0] = '\0';
    l->seen_ms = time > l->seen_ms ? time : l->seen_ms;
    update(f, now, "changes arrive again");
    return FOLLOWED_OK;
}

/* Remembers which program reports, and which one only asks. */
static void note_program(struct limit *l, const struct follow_report *r, instant now)
{
    struct program *p = r->ticket != 0 ? &l->reporter : &l->next;

    if (r->ticket != 0 && r->client == l->next.client)
        l->next.ms = 0;
    else if (r->ticket == 0 && r->client == l->reporter.client)
        return;
    p->client = r->client;
    p->ms = now.ms;
    if (!copy_word(p->address, r->address))
        p->address[0] = '\0';
}

enum followed_status followed_report(struct followed *f, const struct follow_report *r, instant now,
                                     struct follow_answer *answer)
{
    enum followed_status status = FOLLOWED_OK;
    struct limit *l;
    LOCKED(&f->lock);

    if ((l = find_limit(f, r->name)) == NULL)
        status = FOLLOWED_UNKNOWN;
    else if (r->ticket != 0)
        status = take_ticket(f, l, r, now);
    if (status == FOLLOWED_OK) {
        note_program(l, r, now);
        *answer = (struct follow_answer){.ticket = ticket_at(f, now), .knows = l->knows, .to = l->to};
        memcpy(answer->by, l->by, sizeof l->by);
        if (f->settles_ms != 0 && f->settles_ms <= now.ms) {
            answer->settles = true;
            f->settles_ms = 0;
        }
    }
    return status;
}

/* ---- a node that has just started ---- */

void followed_ask_others(struct followed *f)
{
    STORE(f->asks, WANTS_TO_ASK);
}

bool followed_wants_to_ask(const struct followed *f)
{
    return LOAD(f->asks) == WANTS_TO_ASK;
}

void followed_begin_asking(struct followed *f)
{
    STORE(f->asks, ASKS);
}

void followed_stop_asking(struct followed *f)
{
    STORE(f->asks, ASKS_NOBODY);
}

/* Returns a number that is the same on two nodes if the limit has the same keys there. */
static uint64_t hash_of_prefixes(const struct limit *l)
{
    const char *text = l->prefixes;
    uint64_t hash = l->names_db ? l->db + 1U : 0;
    struct slice word;

    while ((word = list_word(&text)).len > 0)
        hash = XXH3_64bits_withSeed(word.data, word.len, hash);
    return hash;
}

static const char NOTHING[] = "-";

bool followed_tell(struct followed *f, struct slice name, instant now, char text[FOLLOWED_TEXT_MAX])
{
    bool knows;
    LOCKED(&f->lock);
    const struct limit *l = find_limit(f, name);

    if ((knows = l != NULL && l->knows))
        snprintf(text, FOLLOWED_TEXT_MAX, "%lld %lld %llx %llx %s %s", (long long)(now.ms - l->seen_ms),
                 (long long)(now.ms - f->settled_ms), (unsigned long long)hash_of_prefixes(l),
                 (unsigned long long)l->to, l->system[0] != '\0' ? l->system : NOTHING,
                 l->by[0] != '\0' ? l->by : NOTHING);
    return knows;
}

/* Returns true if the answer says that no node can have had outdated items since this one has started. */
static bool read_answer(const struct followed *f, const struct limit *l, struct slice text, instant sent,
                        instant now, struct limit *out, int64_t *settled_ms)
{
    char copy[FOLLOWED_TEXT_MAX];
    unsigned long long prefixes, to;
    long long age, settled_for;

    if (text.len >= sizeof copy)
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    if (sscanf(copy, "%lld %lld %llx %llx %40s %40s", &age, &settled_for, &prefixes, &to, out->system,
               out->by) != 6 ||
        age < 0 || settled_for < 0)
        return false;
    out->seen_ms = sent.ms - age;
    out->to = to;
    *settled_ms = now.ms - settled_for;
    return out->seen_ms > 0 && *settled_ms < f->began_ms && prefixes == hash_of_prefixes(l);
}

bool followed_adopt(struct followed *f, const char *name, struct slice text, instant sent, instant now)
{
    struct limit *l, other;
    int64_t settled_ms;
    bool adopts;
    LOCKED(&f->lock);

    l = find_limit(f, slice_of(name));
    if ((adopts = l != NULL && !l->knows && read_answer(f, l, text, sent, now, &other, &settled_ms))) {
        l->knows = true;
        l->to = other.to;
        l->to_ms = now.ms;
        l->seen_ms = other.seen_ms;
        f->settled_ms = settled_ms > f->settled_ms ? settled_ms : f->settled_ms;
        snprintf(l->system, sizeof l->system, "%s", strcmp(other.system, NOTHING) != 0 ? other.system : "");
        snprintf(l->by, sizeof l->by, "%s", strcmp(other.by, NOTHING) != 0 ? other.by : "");
        update(f, now, "another node knows which changes have arrived");
    }
    return adopts;
}

/* ---- figures ---- */

unsigned followed_stats(struct followed *f, instant now, struct followed_stats to[FOLLOWED_MAX])
{
    unsigned len = 0;
    LOCKED(&f->lock);

    for (unsigned i = 0; i < FOLLOWED_MAX; i++) {
        const struct limit *l = &f->limits[i];

        if (l->prefixes == NULL)
            continue;
        to[len] = (struct followed_stats){.max_age = {LOAD(l->max_age_ms)},
                                          .age = age_at(l, now),
                                          .hidden = LOAD(l->hidden),
                                          .to = l->to,
                                          .hidings = l->hidings,
                                          .drops = l->drops};
        if (l->next.ms != 0 && now.ms - l->next.ms < LOAD(l->max_age_ms))
            memcpy(to[len].next, l->next.address, sizeof l->next.address);
        memcpy(to[len].name, l->name, sizeof l->name);
        memcpy(to[len++].from, l->reporter.address, sizeof l->reporter.address);
    }
    return len;
}
