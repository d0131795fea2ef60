/* mailbox.c - messages from other threads to the control thread, and the statistics that they can read. */
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "server/core/stats/statistics.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"

bool mailbox_open(struct control *c)
{
    pthread_mutex_init(&c->lock, NULL);
    c->eventfd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    return c->eventfd >= 0;
}

void mailbox_close(struct control *c)
{
    if (c->eventfd >= 0)
        close(c->eventfd);
    free(c->known);
    pthread_mutex_destroy(&c->lock);
}

static bool is_evidence(enum notice_kind kind)
{
    return kind == NOTICE_VOUCH || kind == NOTICE_LINK_REFUSED || kind == NOTICE_PING;
}

bool mailbox_put(struct control *c, const struct notice *notice)
{
    size_t room = NOTICES_MAX - (is_evidence(notice->kind) ? NOTICES_KEPT : 0);
    bool fits, may_wait;

    pthread_mutex_lock(&c->lock);
    /* Waking the thread costs more than a forwarded request. It needs to know of replies only when it wakes
     * up for its next probe. */
    may_wait = notice->kind == NOTICE_VOUCH && c->notice_count < NOTICES_MAX / 4;
    if ((fits = c->notice_count < room))
        c->notices[c->notice_count++] = *notice;
    pthread_mutex_unlock(&c->lock);
    if (may_wait)
        atomic_store(&c->has_quiet_notices, true);
    else if (fits)
        eventfd_write(c->eventfd, 1);
    else
        atomic_fetch_add_explicit(&c->letters_dropped, 1, memory_order_relaxed);
    return fits;
}

size_t mailbox_take(struct control *c, struct notice notices[NOTICES_MAX])
{
    eventfd_t ignored;
    size_t count;

    eventfd_read(c->eventfd, &ignored);
    LOCKED(&c->lock);
    count = c->notice_count;
    memcpy(notices, c->notices, count * sizeof *notices);
    c->notice_count = 0;
    return count;
}

/* ---- messages ---- */

static enum control_answer sent(struct control *c, const struct notice *notice)
{
    return mailbox_put(c, notice) ? CONTROL_DONE : CONTROL_BUSY;
}

enum control_answer control_meet(struct control *c, const char *seed)
{
    struct notice notice = {.kind = NOTICE_MEET};

    memcpy(notice.seed, seed, strlen(seed) + 1);
    return sent(c, &notice);
}

enum control_answer control_forget(struct control *c, const struct node_id *id)
{
    struct notice notice = {.kind = NOTICE_FORGET, .id = *id};
    enum control_answer answer = CONTROL_UNKNOWN;

    if (node_id_equals(id, &c->self))
        return CONTROL_SELF;
    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < c->known_count && answer == CONTROL_UNKNOWN; i++) {
        if (node_id_equals(&c->known[i].id, id))
            answer = c->known[i].state <= MEMBER_SUSPECT ? CONTROL_ALIVE : CONTROL_DONE;
    }
    pthread_mutex_unlock(&c->lock);
    return answer == CONTROL_DONE ? sent(c, &notice) : answer;
}

bool control_has_majority(struct control *c)
{
    LOCKED(&c->lock);

    return c->status.voters.binding != CLUSTER_BOUND || c->status.voters.enough;
}

bool control_has_joined(const struct control *c)
{
    return c->has_joined;
}

bool control_has_quorum(const struct control *c)
{
    return c->has_quorum;
}

bool control_has_confirmed_failures(const struct control *c)
{
    return c->unconfirmed_us == 0;
}

enum control_answer control_voters_lost(struct control *c)
{
    return control_has_majority(c) ? CONTROL_SERVED : sent(c, &(struct notice){.kind = NOTICE_VOTERS_LOST});
}

void control_reload(struct control *c)
{
    mailbox_put(c, &(struct notice){.kind = NOTICE_RELOAD});
}

static bool others_are_there(struct control *c)
{
    LOCKED(&c->lock);

    return c->status.members[MEMBER_ALIVE] + c->status.members[MEMBER_SUSPECT] > 1;
}

/* If there is no other node, the last requests should still be answered here. So the node leaves the
 * cluster after that. */
void control_leave(struct control *c)
{
    if (others_are_there(c))
        mailbox_put(c, &(struct notice){.kind = NOTICE_LEAVE});
}

bool control_saw_failure(const struct control *c, int64_t within_ms)
{
    int64_t failed_ms = atomic_load_explicit(&c->failed_ms, memory_order_relaxed);

    return failed_ms != 0 && clock_ticks_ms() - failed_ms < within_ms;
}

bool control_has_new_suspect(const struct control *c, int64_t within_ms)
{
    int64_t since_ms = atomic_load_explicit(&c->suspected_ms, memory_order_relaxed);

    return since_ms != 0 && clock_ticks_ms() - since_ms < within_ms;
}

bool control_may_find_others(const struct control *c)
{
    enum { SOON_MS = 15000 }; /* a node tries to reach each failed member after 10 s at the latest */

    return control_saw_failure(c, SOON_MS);
}

bool control_drain(struct control *c)
{
    bool has_newcomer = clock_ticks_ms() < c->newcomer_until_ms; /* it may not be in the status yet */

    if (option_live(&c->server->options, cluster_drain_timeout) == 0 ||
        (!has_newcomer && !others_are_there(c) && !control_may_find_others(c)) ||
        !mailbox_put(c, &(struct notice){.kind = NOTICE_DRAIN}))
        return false;
    atomic_store_explicit(&c->draining, true, memory_order_relaxed);
    return true;
}

bool control_drains(const struct control *c)
{
    return atomic_load_explicit(&c->draining, memory_order_relaxed);
}

void control_vouch(struct control *c, const struct node_id *id)
{
    mailbox_put(c, &(struct notice){.kind = NOTICE_VOUCH, .id = *id, .replied_ns = clock_ticks_ns()});
}

void control_link_refused(struct control *c, const struct node_id *id, bool is_repeated)
{
    if (!is_repeated)
        mailbox_put(c, &(struct notice){.kind = NOTICE_LINK_REFUSED, .id = *id});
    LOCKED(&c->lock);
    c->refused = *id;
    c->refused_ms = clock_ticks_ms();
}

bool control_saw_refusal(struct control *c, const struct node_id *id, int64_t within_ms)
{
    LOCKED(&c->lock);

    return c->refused_ms != 0 && node_id_equals(&c->refused, id) &&
           clock_ticks_ms() - c->refused_ms < within_ms;
}

/* Only the control thread may call this without the lock. Returns NULL if the node is no member. */
static struct known_member *find_known(const struct control *c, const struct node_id *id)
{
    for (size_t i = 0; i < c->known_count; i++) {
        if (node_id_equals(&c->known[i].id, id))
            return &c->known[i];
    }
    return NULL;
}

bool control_is_alive(struct control *c, const struct node_id *id)
{
    const struct known_member *known;
    LOCKED(&c->lock);

    return (known = find_known(c, id)) != NULL && known->state == MEMBER_ALIVE;
}

int64_t control_suspect_ms(struct control *c, const struct node_id *id)
{
    const struct known_member *known;
    LOCKED(&c->lock);

    if ((known = find_known(c, id)) == NULL || known->suspect_since_ms == 0)
        return 0;
    return clock_steady().ms - known->suspect_since_ms;
}

/* All workers share the pings for a node. */
struct ping_report control_ping(struct control *c, const struct node_id *id)
{
    enum { OUTDATED_MS = 4 * CONTROL_PING_MS };
    int64_t now = clock_steady().ms;
    struct ping_report pings = {0};
    struct known_member *known;
    bool is_due = false;

    pthread_mutex_lock(&c->lock);
    if ((known = find_known(c, id)) != NULL) {
        if ((is_due = now - known->ping_asked_ms >= CONTROL_PING_MS / 2))
            known->ping_asked_ms = now;
        if (now - known->pinged_ms < OUTDATED_MS)
            pings = known->pings;
    }
    pthread_mutex_unlock(&c->lock);
    if (is_due)
        mailbox_put(c, &(struct notice){.kind = NOTICE_PING, .id = *id});
    return pings;
}

void mailbox_ping(struct control *c, const struct node_id *id)
{
    struct ping_report pings = membership_ping(cluster_membership(c->cluster), id);
    struct known_member *known;
    LOCKED(&c->lock);

    if ((known = find_known(c, id)) == NULL)
        return;
    known->pinged_ms = clock_steady().ms;
    known->pings = pings;
}

/* There may be thousands of these messages at once, and none may be lost. So each granule has a bit
 * instead of a message. */
void control_pulled(struct control *c, uint16_t granule)
{
    atomic_fetch_or_explicit(&c->pulled[granule / 64], UINT64_C(1) << granule % 64, memory_order_release);
    eventfd_write(c->eventfd, 1);
}

void control_brought(struct control *c, uint16_t granule)
{
    atomic_fetch_or_explicit(&c->brought[granule / 64], UINT64_C(1) << granule % 64, memory_order_release);
    eventfd_write(c->eventfd, 1);
}

void control_flushed(struct control *c)
{
    c->has_flushed = true;
    eventfd_write(c->eventfd, 1);
}

void control_wake(struct control *c)
{
    eventfd_write(c->eventfd, 1);
}

/* ---- what other threads can read ---- */

struct address control_name_of(const struct record *r)
{
    struct address name = r->address;

    if (r->services.port != 0)
        name.port = r->services.port;
    return name;
}

void control_print_name(const struct control *c, const struct node_id *id, char text[ADDRESS_TEXT_MAX])
{
    const struct record *r =
        c->cluster != NULL && id != NULL ? membership_find(cluster_membership(c->cluster), id, NULL) : NULL;
    struct address name;

    strcpy(text, "-");
    if (r == NULL)
        return;
    name = control_name_of(r);
    address_print(&name, text);
}

/* A seed that this node has never met keeps the address of cluster-seeds as its name. */
static struct address name_at(struct membership *members, struct address at)
{
    uint32_t cursor = 0;
    const struct record *r;

    while (at.port != 0 && (r = membership_next(members, &cursor)) != NULL) {
        if (address_equals(&r->address, &at))
            return control_name_of(r);
    }
    return at;
}

static void name_troubled_voters(struct membership *members, struct cluster_voters *voters)
{
    for (unsigned i = 0; i < voters->voters; i++) {
        if (voters->voter[i].state != VOTER_STATUS_ANSWERS)
            voters->voter[i].name = name_at(members, voters->voter[i].at);
    }
    voters->bad_disk_at = name_at(members, voters->bad_disk_at);
}

static void list_member(struct member_list *list, const struct record *r)
{
    size_t i = list->count;

    if (i == MEMBER_LIST_MAX)
        return;
    list->all[i].id = r->id;
    list->all[i].address = r->address;
    list->all[i].name = control_name_of(r);
    list->all[i].state = (enum member_state)r->state;
    list->count++;
}

static int64_t suspect_since_ms(const struct control *c, const struct record *r)
{
    const struct known_member *old;

    if (r->state != MEMBER_SUSPECT && r->state != MEMBER_DEAD)
        return 0;
    old = find_known(c, &r->id);
    if (old == NULL || old->suspect_since_ms == 0 || old->incarnation != r->incarnation)
        return clock_steady().ms;
    return old->suspect_since_ms;
}

void mailbox_show_members(struct control *c)
{
    struct membership *members = cluster_membership(c->cluster);
    struct control_status seen = {.health = 0};
    uint32_t cursor = 0;
    const struct record *r;
    struct known_member *known;
    size_t count = 0;
    bool has_suspect = false;

    while ((r = membership_next(members, &cursor)) != NULL) {
        seen.members[r->state]++;
        has_suspect |= r->state == MEMBER_SUSPECT && r->probation == 0;
        if (r->state != MEMBER_ALIVE)
            list_member(&seen.absent, r);
        else if (r->probation != 0)
            list_member(&seen.on_probation, r);
        count++;
    }
    if (!has_suspect)
        c->suspected_ms = 0;
    known = calloc(count, sizeof *known);
    cursor = 0;
    for (size_t i = 0; known != NULL && i < count; i++) {
        r = membership_next(members, &cursor);
        known[i] = (struct known_member){.id = r->id,
                                         .incarnation = r->incarnation,
                                         .state = r->state,
                                         .suspect_since_ms = suspect_since_ms(c, r)};
    }
    LOCKED(&c->lock);
    memcpy(c->status.members, seen.members, sizeof seen.members);
    c->status.absent = seen.absent;
    c->status.on_probation = seen.on_probation;
    if (known != NULL) { /* if memory is short, the old list stays */
        free(c->known);
        c->known = known;
        c->known_count = count;
    }
}

static bool has_share(struct control *c)
{
    const struct routes *routes;
    struct counters counters;

    if (c->first_share.is_over || !cluster_learned(c->cluster) || !c->has_joined ||
        (routes = routes_pin_current(c->server)) == NULL)
        return c->first_share.is_over;
    server_counters(c->server, &counters);
    first_share_look(&c->first_share,
                     first_share_progress(routes, cluster_hears_voters(c->cluster), counters.handover_taken),
                     clock_ticks_ms());
    routes_unpin(&routes);
    return c->first_share.is_over;
}

void mailbox_show_stats(struct control *c)
{
    bool share = has_share(c);
    struct membership *members = cluster_membership(c->cluster);
    struct control_status *s = &c->status;
    const uint64_t *refused = real_transport_counters(c->transport)->refused;
    LOCKED(&c->lock);

    s->health = membership_health(members);
    s->pulled_from = cluster_pulled_from(c->cluster);
    s->gone = cluster_gone(c->cluster);
    s->learned = cluster_learned(c->cluster);
    s->is_unconnected = s->learned && !c->has_joined && membership_seeks(members);
    s->has_share = share;
    cluster_unserved(c->cluster, s->unserved);
    cluster_voters(c->cluster, &s->voters);
    name_troubled_voters(members, &s->voters);
    consistency_add_signs(&s->voters, &c->signs,
                          refused[FRAME_FORGED] + refused[FRAME_UNKNOWN_KEY] + refused[FRAME_OTHER_VERSION],
                          membership_counters(members)->conflicts, clock_ticks_ms());
    consistency_disk_advice(&s->voters, c->state_path, &c->written, s->disk_advice, sizeof s->disk_advice);
    s->cluster = *cluster_counters(c->cluster);
    s->membership = *membership_counters(members);
    s->transport = *real_transport_counters(c->transport);
}

void control_status(struct control *c, struct control_status *out)
{
    const struct routes *routes;

    pthread_mutex_lock(&c->lock);
    *out = c->status;
    pthread_mutex_unlock(&c->lock);
    routes = routes_pin_current(c->server);
    out->placements = routes != NULL ? routes->version : 0;
    out->draining = control_drains(c);
    out->letters_dropped = atomic_load_explicit(&c->letters_dropped, memory_order_relaxed);
    routes_unpin(&routes);
}
