/* joint_question.c - questions between the joint node and the homes of its keys, and the items in their
 * answers. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/nodes/handover/joint_inside.h"
#include "server/store/eviction/overdraft.h"

enum {
    /* The other node has already deleted the items of an answer that is on its way. So the answer may take
     * much longer than any client waits. */
    PATIENCE_MS = 60 * 1000,
};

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

/* Sends the question, which then belongs to the call. Returns false if it could not be sent. */
bool question_send(struct question *q, enum peer_kind kind,
                   void (*done)(void *arg, struct call *call, const struct call_answer *answer))
{
    struct worker *w = q->worker;
    struct call_options o = {.kind = kind, .patience_ms = PATIENCE_MS, .done = done, .arg = q};
    const struct link *l = links_to(w->links, q->member); /* begins to connect if the link is down */

    if (q->failed || l == NULL || l->state != LINK_UP || !link_takes(l, kind))
        return false;
    q->settled = store_settled_drops(w->server->store);
    borrowed_now(&q->sent);
    q->call = call_message(w, q->member, (struct slice){q->body, q->len}, &o);
    return q->call != NULL;
}

/* ---- items ---- */

/* Stores an item that has arrived from another node. An older one with this key may be left from an earlier
 * time, in which this node served its slot. */
void joint_store_item(struct worker *w, const struct key *key, const struct parcel *parcel, uint64_t settled)
{
    struct server *server = w->server;
    struct store_edit edit;
    enum store_status status = STORE_OK;
    /* If the home is above its limit, a key that comes back would not find the room that it has left. */
    enum overdraft overdraft = store_overdraw(w->exec.local, OVERDRAFT_QUARTER);

    store_edit_begin(server->store, w->exec.local, key, w->now, &edit);
    store_edit_drop_moved(&edit);
    store_edit_end(&edit);
    if (parcel != NULL)
        status = parcel_store(server->store, w->exec.local, parcel, w->now, settled, NULL);
    store_overdraw(w->exec.local, overdraft);
    if (status == STORE_OK)
        return;
    counter_add(&w->counters, joined_lost, 1);
    parcel_log_lost(parcel, status, &w->log);
}

/* Reads what another node has sent for one key. Returns false if the answer is malformed. */
bool joint_cut_item(struct worker *w, struct slice *bytes, instant written, const struct key *key,
                    enum taken_what *what, struct parcel *parcel)
{
    uint64_t byte;

    if (!joint_cut_number(bytes, 1, &byte) || byte > TAKEN_LATER)
        return false;
    *what = (enum taken_what)byte;
    if (*what != TAKEN_PARCEL)
        return true;
    if (!parcel_take(bytes, parcel))
        return false;
    parcel_age(parcel, since(w->now, written));
    return parcel->db == key->db && store_key_in(w->server->store, parcel->db, parcel->key).hash == key->hash;
}

/* Closes the gate for these keys, so that no other worker executes a request about them. */
void joint_begin_alone(struct worker *w, const struct key *key)
{
    struct gate_keys keys = {1, {key->hash}};

    gate_close_for(w->server->gate, w->index, &keys);
    worker_look_at_clock(w);
}
