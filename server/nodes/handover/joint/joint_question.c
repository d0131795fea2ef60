/* joint_question.c - questions between the joint node and the homes of its keys, and the items in their
 * answers. */
#include <stdlib.h>
#include <utlist.h>

#include "server/base/gate.h"
#include "server/core/changes.h"
#include "server/herd/moves/moving_loads.h"
#include "server/herd/protect.h"
#include "server/nodes/control/control.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/loss/losses.h"
#include "server/store/eviction/moved.h"
#include "protocol/key_names.h"

enum { SPARED_MAX_WAIT_MS = 10 * 1000 };

/* ---- encoding ---- */

bool joint_cut_number(struct slice *bytes, unsigned len, uint64_t *value)
{
    if (bytes->len < len)
        return false;
    *value = number_get(bytes->data, len);
    bytes->data += len;
    bytes->len -= len;
    return true;
}

/* ---- questions ---- */

void question_free(struct question *q)
{
    free(q->body);
    free(q);
}

uint8_t *question_room(struct question *q, size_t more)
{
    size_t cap = q->cap == 0 ? 128 : q->cap;
    uint8_t *body;

    while (cap < q->len + more)
        cap *= 2;
    if (cap > q->cap) {
        if ((body = realloc(q->body, cap)) == NULL) {
            q->failed = true;
            return NULL;
        }
        q->body = body;
        q->cap = cap;
    }
    q->len += more;
    return q->body + q->len - more;
}

bool question_key(struct question *q, uint8_t db, struct slice name)
{
    uint8_t *p = question_room(q, KEY_NAME_HEAD + name.len);

    if (p != NULL)
        key_name_put(p, db, name);
    return p != NULL;
}

struct question *question_new(struct worker *w, uint16_t member, uint64_t process)
{
    struct question *q = calloc(1, sizeof *q);
    uint8_t *p = q != NULL ? question_room(q, JOINT_PROCESS_BYTES) : NULL;

    if (p == NULL) {
        free(q);
        return NULL;
    }
    number_put(p, process, JOINT_PROCESS_BYTES);
    q->worker = w;
    q->member = member;
    q->to = w->routes.routes->view->members[member].id;
    return q;
}

void question_add(struct question **list, struct worker *w, uint16_t home, uint8_t db, struct slice name)
{
    struct question *q = *list;

    while (q != NULL && q->member != home)
        q = q->next;
    if (q == NULL && (q = question_new(w, home, joint_keys_process(w->server->joint_keys))) != NULL)
        LL_PREPEND(*list, q);
    if (q != NULL)
        question_key(q, db, name);
}

bool question_may_send(const struct question *q)
{
    const struct link *l;

    if (q->member == q->worker->routes.routes->self) /* it has taken over, but has no serving lease yet */
        return false;
    l = links_to(q->worker->links, q->member); /* begins to connect if the link is down */
    return !q->failed && link_is_up(l);
}

uint64_t question_send(struct question *q, struct move_options options)
{
    if (!question_may_send(q))
        return 0;
    options.arg = q;
    options.host = q->host;
    options.bare = q->len == JOINT_PROCESS_BYTES;
    q->settled = store_settled_drops(q->worker->server->store);
    q->brings_loads = true;
    clock_sample_now(&q->sent);
    return move_begin(q->worker, q->member, (struct slice){q->body, q->len}, &options);
}

void question_tell(struct question *q)
{
    struct call_options o = {.kind = PEER_SPARED, .max_wait_ms = SPARED_MAX_WAIT_MS};

    if (q->len > JOINT_PROCESS_BYTES && question_may_send(q))
        (void)call_message(q->worker, q->member, (struct slice){q->body, q->len}, &o);
    question_free(q);
}

/* ---- items ---- */

/* Stores an item that has arrived from another node. An older one with this key may be left from an earlier
 * time, in which this node served its slot. */
void joint_store_item(struct worker *w, const struct key *key, const struct wire_item *wire_item,
                      uint64_t settled)
{
    struct store_edit edit;

    changes_arrived(w->server, key);
    store_edit_begin(w->server->store, w->exec.local, key, w->now, &edit);
    store_edit_drop_moved(&edit);
    store_edit_end(&edit);
    if (wire_item == NULL || joint_keys_is_flushed(w->server->joint_keys, key->db, key_slice(key)))
        return;
    if (!move_store_item(w, wire_item, settled, NULL))
        counter_add(&w->counters, joined_lost, 1);
}

void joint_take_loads(struct worker *w, const struct question *q, const struct key *key,
                      const struct wire_item_trip *trip, instant written)
{
    struct slice record;
    struct key named;

    if (q->brings_loads && protect_key_has_rule(&w->exec, key) &&
        !link_knows(links_find(w->links, q->member), PEER_IS_AFTER_0_4))
        loads_note_unknown(w);
    if (move_open_loads(w, trip, &named, &record) && named.hash == key->hash)
        loads_take(w, key, record, written, q->settled);
    else if (!q->brings_loads) /* without a record, the key may have just been deleted */
        loads_note_delete(w, key, (span){0});
}

void joint_note_lost(struct worker *w, const struct key *key)
{
    counter_add(&w->counters, joined_lost, 1);
    losses_add_key(control_losses(w->server), key->db, key_slice(key));
    store_note_lost_key(w->server->store, key, w->now);
    loads_note_lost(w, key);
}

/* Reads what another node has sent for one key. Returns false if the answer is malformed. */
bool joint_cut_item(struct worker *w, struct slice *bytes, const struct call_answer *answer,
                    const struct key *key, enum taken_what *what, struct wire_item *wire_item)
{
    return move_cut_item(w, bytes, answer, what, wire_item) &&
           (*what != TAKEN_WIRE_ITEM ||
            (wire_item->db == key->db &&
             store_key_in(w->server->store, wire_item->db, wire_item->key).hash == key->hash));
}

/* Closes the gate for these keys, so that no other worker executes a request about them. */
void joint_begin_alone(struct worker *w, const struct key *key)
{
    struct gate_keys keys = {.len = 1, .hashes = {key->hash}};

    gate_close_for(w->server->gate, w->index, &keys);
    worker_look_at_clock(w);
}

bool joint_cut_back(struct slice *keys, uint64_t *number, uint8_t *db, struct slice *name)
{
    return joint_cut_number(keys, 8, number) && key_name_cut(keys, db, name);
}

bool joint_is_busy(const struct worker *w)
{
    return atomic_load_explicit(&w->server->modes, memory_order_relaxed) & SERVER_BUSY;
}
