#include "server/push/event_interest.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/base/encoding.h"
#include "server/base/glob.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/push/events.h"
#include "server/push/peer_streams.h"
#include "server/push/pubsub.h"

enum { WISH_BYTES = 1 + 8 }; /* behind the name of a new wish: the letter for its kind, and its version */

/* The wishes of one node. */
struct wishes_of {
    struct wishes_of *next;
    uint64_t mark; /* of the node */
    uint64_t version;
    struct slice words; /* stored behind this struct: an array in RESP without its first line */
    size_t len;
    uint8_t bytes[];
};

struct event_interest {
    pthread_rwlock_t lock;
    struct wishes_of *nodes;
    _Atomic uint32_t some; /* number of nodes that wish anything */
    /* When a client has set the option for all nodes, in microseconds; 0: never. A later value replaces an
     * earlier one, whichever node has got it. */
    _Atomic uint64_t option_version;
    _Atomic bool told; /* this node has told others what its clients want, or has tried to */
    _Atomic int64_t last_event_ms;
};

struct event_interest *event_interest_new(void)
{
    struct event_interest *w = calloc(1, sizeof *w);

    if (w != NULL)
        pthread_rwlock_init(&w->lock, NULL);
    return w;
}

void event_interest_free(struct event_interest **wishes)
{
    struct event_interest *w = *wishes;

    *wishes = NULL;
    if (w == NULL)
        return;
    while (w->nodes != NULL) {
        struct wishes_of *next = w->nodes->next;

        free(w->nodes);
        w->nodes = next;
    }
    pthread_rwlock_destroy(&w->lock);
    free(w);
}

/* ---- the option ---- */

void event_interest_set_option(struct server *server, uint64_t set_us)
{
    _Atomic uint64_t *version = &server->event_interest->option_version;
    uint64_t before = atomic_load(version);

    while (before < set_us && !atomic_compare_exchange_weak(version, &before, set_us))
        ;
}

/* Takes over the value that another node has got later than this one. */
static void take_option(struct server *server, uint64_t version, int classes)
{
    _Atomic uint64_t *own = &server->event_interest->option_version;
    uint64_t before = atomic_load(own);

    while (version > before) {
        if (!atomic_compare_exchange_weak(own, &before, version))
            continue;
        pthread_mutex_lock(&server->options_lock);
        events_set_classes(server, classes);
        pthread_mutex_unlock(&server->options_lock);
        return;
    }
}

/* ---- events ---- */

/* Returns true if a client of the node has subscribed to this channel, by its name or by a pattern. */
static bool is_wished(const struct wishes_of *node, struct slice channel)
{
    struct slice words = node->words, reply, word;

    while (cut_reply(&words, &reply) && cut_bulk(reply, &word)) {
        struct slice name = {word.data + 1, word.len - 1};

        if (word.data[0] == 'p' ? glob_matches(name, channel) : slice_equals(name, channel))
            return true;
    }
    return false;
}

bool event_interest_some(const struct server *server)
{
    return atomic_load_explicit(&server->event_interest->some, memory_order_relaxed) > 0;
}

void event_interest_note_event(struct server *server)
{
    _Atomic int64_t *last_ms = &server->event_interest->last_event_ms;
    int64_t now_ms = server->peer_streams != NULL ? clock_steady().ms : 0;

    if (atomic_load_explicit(last_ms, memory_order_relaxed) < now_ms)
        *last_ms = now_ms;
}

instant event_interest_last_event(const struct server *server)
{
    return (instant){server->event_interest->last_event_ms};
}

bool event_interest_look(struct server *server, struct slice channel, struct slice message)
{
    struct event_interest *w = server->event_interest;
    bool is_sent = false;

    if (!event_interest_some(server))
        return false;
    pthread_rwlock_rdlock(&w->lock);
    for (const struct wishes_of *node = w->nodes; node != NULL; node = node->next) {
        if (node->len == 0 || !is_wished(node, channel))
            continue;
        peer_streams_add_event(server, node->mark, channel, message);
        is_sent = true;
    }
    pthread_rwlock_unlock(&w->lock);
    return is_sent;
}

/* ---- messages ---- */

/* Other nodes ignore lower versions than those of the previous process, even if the clock was set back. Older
 * releases begin at the Unix time in microseconds, and `boots` is at least that time in seconds. */
static uint64_t wishes_version(uint64_t boots, uint64_t names_version)
{
    return boots * 1000000 + names_version;
}

uint64_t event_interest_version(const struct server *server)
{
    return pubsub_event_names_version(server->pubsub) +
           atomic_load_explicit(&server->event_interest->option_version, memory_order_relaxed);
}

bool event_interest_put(const struct server *server, uint64_t boots, struct out *to)
{
    uint64_t option = atomic_load(&server->event_interest->option_version), version;
    size_t mark = out_mark(to), names;
    uint8_t *head = out_room(to, EVENT_INTEREST_HEAD);

    out_commit(to, head + EVENT_INTEREST_HEAD);
    names = pubsub_event_names(server->pubsub, &version, to);
    if (to->failed)
        return false;
    head = to->data + mark;
    *head = NEWS_WISHES;
    head = number_put(head + 1, wishes_version(boots, version), 8);
    head = number_put(head, option, 8);
    number_put(head, (uint64_t)option_live(&server->options, notify_keyspace_events), 4);
    if (names > 0 || option != 0)
        atomic_store(&server->event_interest->told, true);
    return event_interest_is_told(server);
}

bool event_interest_is_told(const struct server *server)
{
    return atomic_load_explicit(&server->event_interest->told, memory_order_relaxed);
}

/* Removes the wishes of a node, except if they are newer than `version`. Returns false in that case. The list
 * must be locked. */
static bool drop(struct event_interest *w, uint64_t mark, uint64_t version)
{
    struct wishes_of **at = &w->nodes, *old;

    while ((old = *at) != NULL && old->mark != mark)
        at = &old->next;
    if (old == NULL)
        return true;
    if (old->version > version)
        return false;
    *at = old->next;
    atomic_fetch_sub_explicit(&w->some, old->len > 0, memory_order_relaxed);
    free(old);
    return true;
}

void event_interest_forget(struct server *server, uint64_t mark)
{
    struct event_interest *w = server->event_interest;

    pthread_rwlock_wrlock(&w->lock);
    (void)drop(w, mark, UINT64_MAX);
    pthread_rwlock_unlock(&w->lock);
}

/* If there is no memory, the node will send its wishes again. */
static void replace(struct event_interest *w, const struct wishes_of *latest)
{
    struct wishes_of *new = malloc(sizeof *new + latest->words.len);

    if (new == NULL)
        return;
    *new = *latest;
    if (latest->words.len > 0)
        memcpy(new->bytes, latest->words.data, latest->words.len);
    new->words.data = new->bytes;
    pthread_rwlock_wrlock(&w->lock);
    if (drop(w, new->mark, new->version)) { /* messages over different links can overtake each other */
        new->next = w->nodes;
        w->nodes = new;
        atomic_fetch_add_explicit(&w->some, new->len > 0, memory_order_relaxed);
        new = NULL;
    }
    pthread_rwlock_unlock(&w->lock);
    free(new);
}

void event_interest_wish(struct exec *x, bool is_pattern, struct slice name)
{
    uint8_t wish[WISH_BYTES] = {is_pattern ? 'p' : 'c'};

    number_put(wish + 1, pubsub_event_names_version(x->server->pubsub), 8);
    peer_streams_add_wish(x->server, name, (struct slice){wish, sizeof wish});
}

/* Returns a copy of the wishes with one more, or NULL if memory is short. */
static struct wishes_of *with_wish(const struct wishes_of *old, uint8_t letter, struct slice name)
{
    struct wishes_of *new = malloc(sizeof *new + old->words.len + RESP_BULK_MAX(1 + name.len));
    uint8_t *end;

    if (new == NULL)
        return NULL;
    *new = *old;
    memcpy(new->bytes, old->words.data, old->words.len);
    end = new->bytes + old->words.len;
    end += sprintf((char *)end, "$%zu\r\n%c", 1 + name.len, letter);
    memcpy(end, name.data, name.len);
    memcpy(end + name.len, "\r\n", 2);
    new->words = (struct slice){new->bytes, (size_t)(end - new->bytes) + name.len + 2};
    new->len++;
    return new;
}

/* The version keeps an earlier list from replacing the wish. The next list removes duplicates. */
bool event_interest_add(struct server *server, uint64_t mark, uint64_t boots, struct slice name,
                        struct slice wish)
{
    struct event_interest *w = server->event_interest;
    struct wishes_of none = {.mark = mark, .words = slice_of("")}, *old, *new;

    if (wish.len != WISH_BYTES)
        return false;
    pthread_rwlock_wrlock(&w->lock);
    LL_SEARCH_SCALAR(w->nodes, old, mark, mark);
    if ((new = with_wish(old != NULL ? old : &none, wish.data[0], name)) != NULL) {
        new->version = MAX(new->version, wishes_version(boots, number_get(wish.data + 1, 8)));
        (void)drop(w, mark, UINT64_MAX);
        LL_PREPEND(w->nodes, new);
        atomic_fetch_add_explicit(&w->some, 1, memory_order_relaxed);
    }
    pthread_rwlock_unlock(&w->lock);
    return new != NULL;
}

/* Another node says which events its clients want. */
static bool take_wishes(struct worker *worker, const struct node_id *from, struct slice body)
{
    struct wishes_of latest = {.mark = node_id_mark(from)};
    struct slice words, reply, word;
    uint64_t option;
    int classes;

    if (body.len < EVENT_INTEREST_HEAD)
        return false;
    latest.version = number_get(body.data + 1, 8);
    option = number_get(body.data + 9, 8);
    classes = (int)number_get(body.data + 17, 4);
    latest.words = (struct slice){body.data + EVENT_INTEREST_HEAD, body.len - EVENT_INTEREST_HEAD};
    if (!cut_array(&latest.words, &latest.len))
        return false;
    words = latest.words;
    for (size_t i = 0; i < latest.len; i++)
        if (!cut_reply(&words, &reply) || !cut_bulk(reply, &word) || word.len < 1)
            return false;
    if (words.len > 0)
        return false;
    replace(worker->server->event_interest, &latest);
    take_option(worker->server, option, classes);
    return true;
}

/* A node of 0.4.0 has sent events: publishes them to the clients of this node. */
static bool take_events(struct worker *worker, struct slice events)
{
    struct slice reply, channel, message;
    size_t len;

    if (!cut_array(&events, &len) || len % 2 != 0)
        return false;
    for (; len > 0; len -= 2) {
        if (!cut_reply(&events, &reply) || !cut_bulk(reply, &channel) || !cut_reply(&events, &reply) ||
            !cut_bulk(reply, &message))
            return false;
        pubsub_publish_event(worker->server, (struct post_origin){0}, channel, message);
    }
    return events.len == 0;
}

enum peer_status event_interest_take(struct worker *worker, const struct node_question *q, struct out *out)
{
    struct slice body = q->body;
    bool taken;

    (void)out;
    if (body.len > 0 && body.data[0] == NEWS_WISHES)
        taken = take_wishes(worker, q->from, body);
    else
        taken = body.len > 0 && body.data[0] == NEWS_EVENTS &&
                take_events(worker, (struct slice){body.data + 1, body.len - 1});
    return taken ? PEER_OK : PEER_OVERLOADED;
}
