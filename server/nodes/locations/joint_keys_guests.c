/* joint_keys_guests.c - the keys of other nodes that this node serves, because it is their joint node. */
#include "server/nodes/locations/joint_keys_inside.h"

#include <stdlib.h>

#include <utlist.h>

#include "server/base/check.h"
#include "protocol/key_names.h"
#include "server/core/out.h"

enum {
    STAYS_MS = 20, /* a key stays at the joint node for so long, so that the request can use it */
    AGAIN_MS = 20, /* pause after a lost question for a grant */
    PROBE_MS = 50, /* between two questions that ask whether a home still refuses */
    REFUSAL_GAP_MS = 10 * 1000, /* after such a pause, the home may have recovered in between */
};

static struct guest *find_guest(const struct joint_keys *j, uint8_t db, struct slice name)
{
    uint8_t id[1 + STORE_KEY_MAX];
    size_t len = joint_keys_make_id(id, db, name);
    struct guest *g;

    HASH_FIND(hh, j->guests, id, len, g);
    return g;
}

void joint_keys_drop_guest(struct joint_keys *j, struct guest *g)
{
    CHECK(g->state != GUEST_COMES || j->coming > 0);
    CHECK(g->state != GUEST_HERE || g->has_item);
    j->coming -= g->state == GUEST_COMES;
    if (j->next == g)
        j->next = g->hh.next;
    HASH_DEL(j->guests, g);
    joint_keys_count(j, &j->guests_len, g->id, g->len, (uint32_t)-1);
    free(g);
}

static struct home *home_of(struct joint_keys *j, const struct node_id *id)
{
    struct home *h = j->homes;

    while (h != NULL && !node_id_equals(&h->id, id))
        h = h->next;
    if (h != NULL || (h = calloc(1, sizeof *h)) == NULL)
        return h;
    h->id = *id;
    LL_PREPEND(j->homes, h);
    return h;
}

void joint_keys_open_breaker(struct joint_keys *j, const struct node_id *home, instant until)
{
    struct home *h;
    LOCKED(&j->lock);

    if ((h = home_of(j, home)) != NULL)
        h->breaker_closes = until;
}

bool joint_keys_breaker_is_open(struct joint_keys *j, const struct node_id *home, instant now)
{
    const struct home *h;
    LOCKED(&j->lock);

    return (h = home_of(j, home)) != NULL && is_before(now, h->breaker_closes);
}

void joint_keys_note_refusal(struct joint_keys *j, const struct node_id *home, uint8_t db, struct slice name,
                             instant now)
{
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);
    struct refusal *r = h != NULL ? malloc(sizeof *r + 1 + name.len) : NULL;

    if (r == NULL)
        return;
    if (h->refusal != NULL && since(now, h->refusal->last).ms < REFUSAL_GAP_MS)
        *r = *h->refusal;
    else
        *r = (struct refusal){.began = now};
    r->last = now;
    r->len = joint_keys_make_id(r->id, db, name);
    free(h->refusal);
    h->refusal = r;
}

void joint_keys_end_refusal(struct joint_keys *j, const struct node_id *home)
{
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);

    if (h == NULL)
        return;
    free(h->refusal);
    h->refusal = NULL;
}

bool joint_keys_renew_refusal(struct joint_keys *j, const struct node_id *home, span least, instant now)
{
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);

    if (h == NULL || h->refusal == NULL || since(h->refusal->last, h->refusal->began).ms < least.ms ||
        since(now, h->refusal->last).ms >= least.ms)
        return false;
    h->refusal->renewed = now;
    return true;
}

bool joint_keys_find_refusal(struct joint_keys *j, span within, instant now, struct refused_key *key)
{
    struct refusal *latest = NULL;
    LOCKED(&j->lock);

    for (const struct home *h = j->homes; h != NULL; h = h->next) {
        if (h->refusal != NULL && (latest == NULL || is_before(latest->renewed, h->refusal->renewed)))
            latest = h->refusal;
    }
    if (latest == NULL || since(now, latest->renewed).ms >= within.ms)
        return false;
    if ((key->is_due = since(now, latest->probed).ms >= PROBE_MS))
        latest->probed = now;
    key->db = latest->id[0];
    key->len = latest->len - 1;
    memcpy(key->name, latest->id + 1, key->len);
    return true;
}

static bool is_granted(const struct home *h, const struct clock_sample *now)
{
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        if (now->us[c] >= h->until_us[c])
            return false;
    }
    return true;
}

static enum guest_state state_of(const struct joint_keys *j, const struct guest *g,
                                 const struct node_id *home, const struct clock_sample *now)
{
    if (g == NULL || !node_id_equals(&g->home->id, home))
        return GUEST_NOT;
    return g->state == GUEST_HERE &&
                   (!is_granted(g->home, now) || (g->is_noted && !j->hosts[g->host_granule].serves))
               ? GUEST_LATE
               : g->state;
}

enum guest_state joint_keys_guest(struct joint_keys *j, uint8_t db, struct slice name,
                                  const struct node_id *home, const struct clock_sample *now)
{
    LOCKED(&j->lock);

    return state_of(j, find_guest(j, db, name), home, now);
}

bool joint_keys_is_guest(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    const struct guest *g = find_guest(j, db, name);

    return g != NULL && g->state == GUEST_HERE;
}

bool joint_keys_has_item(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    const struct guest *g = find_guest(j, db, name);

    return g != NULL &&
           (g->state == GUEST_HERE || (g->state == GUEST_COMES && g->is_arriving) || g->is_noted);
}

bool joint_keys_has_only_copy(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    const struct guest *g = find_guest(j, db, name);

    return g != NULL && g->has_item && !g->is_noted;
}

/* A question cannot bring a stay that was asked back before the question was sent. If such questions counted,
 * both nodes could answer "later" to each other for ever. */
static bool may_bring(struct joint_keys *j, const struct guest *g, uint64_t number)
{
    struct recall *r = &j->recalls[number % RECALLS];

    if (g == NULL || g->state != GUEST_COMES)
        return false;
    if (r->number != number)
        *r = (struct recall){number, j->asks};
    return g->ask <= r->asks;
}

bool joint_keys_may_come(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    LOCKED(&j->lock);

    return may_bring(j, find_guest(j, db, name), number);
}

static bool has_just_arrived(const struct guest *g, instant now)
{
    return g != NULL && g->state == GUEST_HERE && is_before(now, after(g->arrived, (span){STAYS_MS}));
}

bool joint_keys_has_just_arrived(struct joint_keys *j, uint8_t db, struct slice name, instant now)
{
    LOCKED(&j->lock);
    return has_just_arrived(find_guest(j, db, name), now);
}

bool joint_keys_is_listed_at_home(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    return find_guest(j, db, name) != NULL;
}

enum guest_state joint_keys_needs(struct joint_keys *j, uint8_t db, struct slice name,
                                  const struct node_id *home, const struct clock_sample *now, instant steady)
{
    enum guest_state state;
    LOCKED(&j->lock);
    struct guest *g = find_guest(j, db, name);

    if ((state = state_of(j, g, home, now)) != GUEST_NOT)
        g->needed = steady;
    return state;
}

bool joint_keys_should_renew(struct joint_keys *j, const struct node_id *home,
                             const struct clock_sample *moment)
{
    int64_t now = moment->us[SERVING_TICKS];
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);
    bool should = h != NULL && now >= h->half_us && now >= h->ask_at_us;

    if (should)
        h->ask_at_us = now + AGAIN_MS * 1000;
    return should;
}

static struct guest *new_guest(struct joint_keys *j, uint8_t db, struct slice name)
{
    struct guest *g = malloc(sizeof *g + 1 + name.len);

    if (g == NULL)
        return NULL;
    *g = (struct guest){.state = GUEST_NOT};
    g->len = joint_keys_make_id(g->id, db, name);
    HASH_ADD_KEYPTR(hh, j->guests, g->id, g->len, g);
    if (g->hh.tbl == NULL) {
        free(g);
        return NULL;
    }
    joint_keys_count(j, &j->guests_len, g->id, g->len, 1);
    return g;
}

/* A guest of another home is left over from before the slot moved, and is replaced. A worker with older
 * routes must not do this. The next worker would then ask the new home a second time, and that home would
 * conclude that the item was lost. */
static bool may_ask(const struct guest *g, const struct home *h, uint64_t routes)
{
    return g == NULL || g->state == GUEST_NOT || (g->home != h && routes > g->routes);
}

void joint_keys_set_home(struct joint_keys *j, const bool *is_home, unsigned granules)
{
    LOCKED(&j->lock);
    memcpy(j->is_home, is_home, granules * sizeof *is_home);
    j->granules = granules;
}

static bool is_own_key(const struct joint_keys *j, struct slice name)
{
    return j->granules > 0 && j->is_home[slot_of_key(name) / (SLOTS / j->granules)];
}

bool joint_keys_asks(struct joint_keys *j, uint8_t db, struct slice name, const struct node_id *home,
                     uint64_t routes)
{
    bool asks = false;
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);
    struct guest *g = find_guest(j, db, name);

    if (h != NULL && !j->is_shut && !is_own_key(j, name) && may_ask(g, h, routes) &&
        (g != NULL || (g = new_guest(j, db, name)) != NULL)) {
        g->home = h;
        g->ask = ++j->asks;
        g->routes = routes;
        j->coming += g->state != GUEST_COMES;
        g->state = GUEST_COMES;
        g->is_arriving = false;
        CHECK(j->coming <= HASH_COUNT(j->guests));
        asks = true;
    }
    return asks;
}

/* The home has given up all keys with a smaller number. Their items must be deleted. */
static void lose_older(struct joint_keys *j, const struct home *h, uint64_t since)
{
    for (struct guest *g = j->guests; g != NULL; g = g->hh.next) {
        if (g->home == h && g->state == GUEST_HERE && g->number < since)
            g->state = GUEST_NOT;
    }
    atomic_fetch_add(&j->version, 1);
}

static void extend(struct home *h, uint32_t ms, const struct clock_sample *sent)
{
    int64_t us = (int64_t)ms * 1000;

    h->half_us = sent->us[SERVING_TICKS] + us / 2;
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        h->until_us[c] = sent->us[c] + us;
}

/* Handles a grant: until it ends, the joint node may serve the keys that it has got from this node. A new
 * `since` means that all earlier keys are lost. */
static bool heard(struct joint_keys *j, struct home *h, const struct joint_keys_grant *grant,
                  const struct clock_sample *sent)
{
    bool is_later = sent->us[SERVING_TICKS] > h->heard_us;

    if (grant->process != h->process) {
        if (!is_later) /* the answer of a process that has ended */
            return false;
        lose_older(j, h, UINT64_MAX);
        memset(h->until_us, 0, sizeof h->until_us);
        h->process = grant->process;
        h->since = grant->since;
    }
    if (grant->since < h->since)
        return false;
    if (grant->since > h->since)
        lose_older(j, h, grant->since);
    h->since = grant->since;
    if (is_later) {
        h->heard_us = sent->us[SERVING_TICKS];
        extend(h, grant->ms, sent);
        h->ask_at_us = 0;
    }
    return true;
}

bool joint_keys_heard(struct joint_keys *j, const struct node_id *home, const struct joint_keys_grant *grant,
                      const struct clock_sample *sent)
{
    LOCKED(&j->lock);
    struct home *h = home_of(j, home);

    return h != NULL && grant != NULL && heard(j, h, grant, sent);
}

static bool is_awaited(const struct guest *g, const struct node_id *home)
{
    return g != NULL && g->state == GUEST_COMES && node_id_equals(&g->home->id, home);
}

bool joint_keys_begin_arrival(struct joint_keys *j, uint8_t db, struct slice name, const struct node_id *home)
{
    LOCKED(&j->lock);
    struct guest *g = find_guest(j, db, name);

    if (!is_awaited(g, home))
        return false;
    g->is_arriving = true;
    return true;
}

bool joint_keys_arrives(struct joint_keys *j, uint8_t db, struct slice name, const struct node_id *home,
                        uint64_t number, bool here, uint64_t host, instant now)
{
    LOCKED(&j->lock);
    struct guest *g = find_guest(j, db, name);
    bool awaited = is_awaited(g, home);

    CHECK(!awaited || j->coming > 0);
    here = here && (host == 0 || host == j->hosts[host_granule(host)].own);
    if (awaited && here) {
        g->state = GUEST_HERE;
        j->coming--;
        g->has_item = true;
        g->is_noted = host != 0;
        g->host_granule = (uint16_t)host_granule(host);
        g->number = number;
        g->arrived = g->needed = now;
        atomic_fetch_add(&j->version, 1);
    } else if (awaited && g->has_item) { /* without the record, nobody would delete the old item */
        g->state = GUEST_NOT;
        j->coming--;
    } else if (awaited) {
        joint_keys_drop_guest(j, g);
    }
    return awaited && here;
}

size_t joint_keys_coming(struct joint_keys *j)
{
    LOCKED(&j->lock);

    return j->coming;
}

instant joint_keys_needed(struct joint_keys *j, uint8_t db, struct slice name)
{
    instant needed = {0};
    const struct guest *g;
    LOCKED(&j->lock);

    if ((g = find_guest(j, db, name)) != NULL)
        needed = g->needed;
    return needed;
}

enum joint_keys_return joint_keys_return(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number,
                                         instant now)
{
    enum joint_keys_return answer = RETURN_NONE;
    const struct guest *g;
    LOCKED(&j->lock);

    if ((g = find_guest(j, db, name)) == NULL || g->state == GUEST_NOT)
        answer = RETURN_NONE;
    else if (g->state == GUEST_COMES)
        answer = may_bring(j, g, number) ? RETURN_LATER : RETURN_NONE;
    else if (g->number == number)
        answer = has_just_arrived(g, now) ? RETURN_LATER : RETURN_NOW;
    return answer;
}

void joint_keys_forget(struct joint_keys *j, uint8_t db, struct slice name)
{
    struct guest *g;
    LOCKED(&j->lock);

    if ((g = find_guest(j, db, name)) != NULL)
        joint_keys_drop_guest(j, g);
}

void joint_keys_item_left(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    struct guest *g = find_guest(j, db, name);

    if (g != NULL && g->state == GUEST_COMES)
        g->has_item = g->is_noted = false;
    else if (g != NULL)
        joint_keys_drop_guest(j, g);
}

void joint_keys_dismiss(struct joint_keys *j, bool (*wanted)(void *arg, struct slice name), void *arg,
                        struct out *names)
{
    LOCKED(&j->lock);
    struct guest *next;

    for (struct guest *g = j->guests; g != NULL; g = next) {
        struct slice name = joint_keys_name_in(g->id, g->len);

        next = g->hh.next;
        if (!wanted(arg, name))
            continue;
        if (!g->has_item) {
            joint_keys_drop_guest(j, g);
            continue;
        }
        j->coming -= g->state == GUEST_COMES;
        g->state = GUEST_NOT;
        if (names != NULL)
            out_commit(names, key_name_put(out_room(names, KEY_NAME_HEAD + name.len), g->id[0], name));
    }
    atomic_fetch_add(&j->version, 1);
}

void joint_keys_look_through(struct joint_keys *j, unsigned most,
                             bool (*visit)(void *arg, uint8_t db, struct slice name,
                                           const struct node_id *home, enum guest_state state,
                                           instant needed),
                             void *arg)
{
    LOCKED(&j->lock);

    if (j->next == NULL)
        j->next = j->guests;
    for (struct guest *g = j->next; g != NULL && most > 0; most--) {
        j->next = g->hh.next;
        if (visit(arg, g->id[0], joint_keys_name_in(g->id, g->len), &g->home->id, g->state, g->needed))
            joint_keys_drop_guest(j, g);
        g = j->next;
    }
}

size_t joint_keys_forget_some(struct joint_keys *j, bool (*lost)(void *arg, struct slice name), void *arg)
{
    struct guest *g, *next;
    size_t n = 0;
    LOCKED(&j->lock);

    for (g = j->guests; g != NULL; g = next) {
        next = g->hh.next;
        if (!lost(arg, joint_keys_name_in(g->id, g->len)))
            continue;
        joint_keys_drop_guest(j, g);
        n++;
    }
    return n;
}

bool joint_keys_has_kept_guest(struct joint_keys *j,
                               bool (*is_kept)(void *arg, uint8_t db, struct slice name), void *arg)
{
    const struct guest *g = j->guests;

    while (g != NULL && (g->is_noted || g->state != GUEST_HERE ||
                         !is_kept(arg, g->id[0], joint_keys_name_in(g->id, g->len))))
        g = g->hh.next;
    return g != NULL;
}
