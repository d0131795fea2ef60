#include "server/command/dump/dump.h"

#include <stdlib.h>

#include "server/command/arguments.h"
#include "server/command/collection/building.h"
#include "server/command/collection/elements.h"
#include "server/command/dump/payload.h"
#include "server/command/dump/rdb.h"
#include "server/command/dump/stream_payload.h"
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/value.h"
#include "server/core/state.h"
#include "server/filter/bloom.h"
#include "server/filter/quotient.h"
#include "server/net/flow/growth.h"
#include "server/store/eviction/moved.h"
#include "server/store/packing/repack.h"

/* ---- DUMP ---- */

static void put_list(struct out *to, const struct reading *r)
{
    struct list_walk walk;
    struct slice element;

    list_walk_begin(&walk, r->image, r->len, list_place_before(r->image, r->len, 0), false);
    while (list_walk_next(&walk, &element))
        rdb_write_text(to, element);
}

/* Returns the earliest expiry time of all fields, because the others are written relative to it. Returns 0 if
 * no field expires. */
static int64_t first_moment(const struct reading *r)
{
    double first = COLLECTION_NEVER;
    struct slice field, value;
    struct members m;

    for (reading_walk(r, &m); r->timed && members_next(&m, &field, &value);)
        first = m.moment < first ? m.moment : first;
    return first == COLLECTION_NEVER ? 0 : clock_to_unix(instant_of_moment(first)).ms;
}

static void put_moment(struct out *to, double moment, int64_t first)
{
    rdb_write_length(to, moment == COLLECTION_NEVER
                             ? 0
                             : (uint64_t)(clock_to_unix(instant_of_moment(moment)).ms - first + 1));
}

static enum payload_type put_members(struct out *to, const struct reading *r)
{
    enum collection_kind kind = r->image[0];
    int64_t first = first_moment(r);
    struct slice member, value;
    struct members m;

    if (first != 0)
        out_append(to, &first, sizeof first);
    rdb_write_length(to, reading_count(r));
    for (reading_walk(r, &m); members_next(&m, &member, &value);) {
        if (first != 0)
            put_moment(to, m.moment, first);
        rdb_write_text(to, member);
        if (kind == COLLECTION_HASH)
            rdb_write_text(to, value);
        else if (kind == COLLECTION_SORTED)
            out_append(to, value.data, value.len); /* the 8 bytes of the score */
    }
    if (kind == COLLECTION_HASH)
        return first != 0 ? PAYLOAD_HASH_TIMED : PAYLOAD_HASH;
    return kind == COLLECTION_SET ? PAYLOAD_SET : PAYLOAD_SORTED;
}

/* The parts of an item for which the format of redis has no place. */
struct extras {
    uint32_t flags;
    struct store_tags tags;
};
enum { TAG_BYTES = 8 };

/* Begins a payload with a placeholder for its type, which is not known yet. Returns where it begins. */
static size_t begin_payload(struct out *to)
{
    size_t mark = out_mark(to);

    out_append(to, "", 1);
    return mark;
}

/* Writes the type over its placeholder, and appends the tail. */
static void finish(struct out *to, size_t mark, enum payload_type type)
{
    uint8_t *room = out_room(to, PAYLOAD_TAIL);

    if (to->failed)
        return;
    to->data[mark] = (uint8_t)type;
    out_commit(to, payload_end(to->data + mark, room, type));
}

static enum payload_type put_collection(struct out *payload, const struct reading *r)
{
    if (r->image[0] == COLLECTION_LIST) {
        rdb_write_length(payload, collection_count(r->image));
        put_list(payload, r);
        return PAYLOAD_LIST;
    }
    if (r->image[0] != COLLECTION_STREAM)
        return put_members(payload, r);
    stream_payload_put(payload, r->image);
    return PAYLOAD_STREAM;
}

bool dump_put(struct exec *x, const struct key *key, struct out *payload)
{
    enum payload_type type = PAYLOAD_STRING;
    struct store_edit edit;
    struct reading r;
    size_t mark = begin_payload(payload);
    uint8_t state;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    state = edit_exists(&edit) ? edit.state : ITEM_NEGATIVE;
    if (state_shows(state)) {
        rdb_write_text(payload, store_edit_value(&edit));
    } else if (state_is_filter(state)) {
        type = PAYLOAD_FILTER;
        out_append(payload, store_edit_value(&edit).data, store_edit_value(&edit).len);
    }
    store_edit_end(&edit);
    if (state_is_collection(state)) {
        if (reading_reopen(x, key, COLLECTION_ANY, &r) != ACCESS_FOUND)
            return false;
        type = put_collection(payload, &r);
        reading_close(&r);
    }
    finish(payload, mark, type);
    return state_exists(state);
}

/* Turns the payload at the end of the output into a reply, so a long payload is not in memory twice. `extras`
 * is NULL for DUMP. */
static void reply_payload(struct exec *x, size_t mark, enum payload_type type, const struct extras *extras)
{
    uint8_t head[2 * RESP_HEADER_MAX], tags[STORE_TAGS_MAX * TAG_BYTES];
    uint8_t *end = extras != NULL ? resp_put_array(head, 3) : head;

    finish(x->out, mark, type);
    if (x->out->failed)
        return;
    end = resp_put_bulk_header(end, x->out->len - mark);
    out_insert(x->out, mark, head, (size_t)(end - head));
    out_append(x->out, "\r\n", 2);
    if (extras == NULL)
        return;
    for (size_t i = 0; i < extras->tags.len; i++)
        number_put(tags + i * TAG_BYTES, extras->tags.tags[i], TAG_BYTES);
    reply_integer(x, extras->flags);
    reply_bulk(x, (struct slice){tags, (size_t)extras->tags.len * TAG_BYTES});
}

/* Replies with null if the key does not hold a collection. It had about `len` bytes a moment ago. */
static void dump_collection(struct exec *x, const struct key *key, size_t len, const struct extras *extras)
{
    enum payload_type type;
    struct reading r;
    size_t mark;

    growth_prepare(x->worker, len);
    if (reading_open(x, key, COLLECTION_ANY, &r) != ACCESS_FOUND) {
        reply_null(x);
        return;
    }
    mark = begin_payload(x->out);
    type = put_collection(x->out, &r);
    reading_close(&r);
    reply_payload(x, mark, type, extras);
}

static void dump_string(struct exec *x, const struct key *key)
{
    struct held_value held;
    size_t mark;

    switch (value_hold(x, key, &held)) {
    case VALUE_MISSING: reply_null(x); return;
    case VALUE_REFUSED: return;
    case VALUE_NO_MEMORY: reply_store_refused(x, STORE_NO_SPACE); return;
    case VALUE_FOUND: break;
    }
    mark = begin_payload(x->out);
    rdb_write_text(x->out, held.value);
    value_release(&held);
    reply_payload(x, mark, PAYLOAD_STRING, NULL);
}

static void refuse_filter(struct exec *x)
{
    reply_error(x, "ERR DUMP has no form for filters; BF.SCANDUMP has");
}

void cmd_dump(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum peek_status status;
    struct store_peek peek;
    uint8_t state;

    do
        status = store_look(x->store, x->local, &key, x->now, false, &peek);
    while (status != PEEK_MISS && !store_peek_ok(&peek));
    state = status == PEEK_MISS ? ITEM_LIVE : peek.state;
    if (state_is_collection(state))
        dump_collection(x, &key, peek.len, NULL);
    else if (state_is_filter(state))
        refuse_filter(x);
    else
        dump_string(x, &key);
}

/* A string is read in the same edit as its flags, because they tell a client how to decode this very value.
 */
void corral_dump(struct exec *x, struct request *rq)
{
    size_t mark = 0;
    struct extras extras = {.flags = 0};
    struct blob *blob = NULL;
    struct store_edit edit;
    struct slice value;
    struct key key;
    uint8_t state;

    if (rq->argv[2].len > STORE_KEY_MAX) {
        reply_null(x);
        return;
    }
    key = exec_key(x, rq, 2);
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    state = edit_exists(&edit) ? edit.state : ITEM_NEGATIVE;
    value = edit_value(&edit);
    if (state_exists(state)) {
        extras.flags = edit.flags;
        store_edit_tags(&edit, &extras.tags);
    }
    if (state_shows(state))
        mark = begin_payload(x->out);
    if (state_shows(state) && (blob = edit.blob) != NULL)
        blob_pin(blob); /* a large value is copied after the shard is unlocked */
    else if (state_shows(state))
        rdb_write_text(x->out, value);
    store_edit_end(&edit);
    if (blob != NULL)
        rdb_write_text(x->out, value);
    blob_unpin(&blob);

    if (state_shows(state))
        reply_payload(x, mark, PAYLOAD_STRING, &extras);
    else if (state_is_collection(state))
        dump_collection(x, &key, value.len, &extras);
    else if (state_is_filter(state))
        refuse_filter(x);
    else
        reply_null(x);
}

/* ---- RESTORE ---- */

struct restore {
    struct exec *x;
    struct key key;
    bool replaces, absolute;
    bool ran_out; /* a field of the value has expired */
    bool has_extras;
    struct extras extras;
    instant expires;
    enum value_kind kind;
    struct store_value value;
    struct slice payload;
    uint8_t *text;            /* the bytes of a string, unless they are a part of the payload */
    enum store_status status; /* the reason why the value could not be built */
    struct writing *w;
    struct building *building; /* for the kinds that have members */
    struct pushing *pushing;   /* for a list */
};

static bool begin(void *arg, enum value_kind kind)
{
    static const enum collection_kind kinds[] = {[VALUE_LIST] = COLLECTION_LIST,
                                                 [VALUE_SET] = COLLECTION_SET,
                                                 [VALUE_SORTED] = COLLECTION_SORTED,
                                                 [VALUE_HASH] = COLLECTION_HASH,
                                                 [VALUE_STREAM] = COLLECTION_STREAM};
    struct restore *r = arg;

    r->kind = kind;
    if (kind == VALUE_STRING)
        return true;
    writing_begin_for(r->x, kinds[kind], &r->key, r->w);
    if (collection_is_kind((uint8_t)r->w->kind))
        building_begin(r->building, r->w);
    else if (kind == VALUE_LIST)
        pushing_begin(r->pushing, r->w);
    return true;
}

static bool put_member(struct restore *r, struct slice member, struct slice value, double moment)
{
    building_add_until(r->building, member, value, moment);
    return r->w->status == STORE_OK && !r->building->has_repeats;
}

static bool copy_string(struct restore *r, struct slice text)
{
    if ((r->text = malloc(text.len + 1)) == NULL) {
        r->status = STORE_NO_SPACE;
        return false;
    }
    memcpy(r->text, text.data, text.len);
    r->value.head = (struct slice){r->text, text.len};
    return true;
}

/* A text that was compressed or a number is only valid during this call. */
static bool put_string(struct restore *r, struct slice text)
{
    if ((uintptr_t)text.data - (uintptr_t)r->payload.data >= r->payload.len)
        return copy_string(r, text);
    r->value.head = text;
    return true;
}

/* Adds a field to a hash. Leaves it out if it has expired in the meantime. */
static bool put_field(struct restore *r, const struct payload_member *m)
{
    double moment = COLLECTION_NEVER;

    if (m->until_ms > INT64_MAX)
        return false;
    if (m->until_ms != 0)
        moment = (double)clock_from_unix((instant){(int64_t)m->until_ms}).ms;
    if (moment <= (double)r->x->now.ms) {
        r->ran_out = true;
        return true;
    }
    return put_member(r, m->name, m->value, moment);
}

/* Adds a member to the value. If a payload contains a member twice, it is broken. */
static bool put(void *arg, const struct payload_member *m)
{
    struct slice score = {(const uint8_t *)&m->score, sizeof m->score};
    struct restore *r = arg;

    switch (r->kind) {
    case VALUE_STRING: return put_string(r, m->name);
    case VALUE_LIST: return pushing_add(r->pushing, m->name);
    case VALUE_SET: return put_member(r, m->name, (struct slice){NULL, 0}, COLLECTION_NEVER);
    case VALUE_SORTED: return put_member(r, m->name, score, COLLECTION_NEVER);
    case VALUE_HASH: return put_field(r, m);
    case VALUE_STREAM: break;
    }
    return false;
}

static bool read_filter(struct restore *r, struct slice payload)
{
    size_t len = payload.len - 1 - PAYLOAD_TAIL;

    r->kind = VALUE_STRING;
    r->value.state = ITEM_FILTER;
    return copy_string(r, (struct slice){payload.data + 1, len}) &&
           (bloom_is_valid(r->text, len) || quotient_is_valid(r->text, len));
}

static bool read_members(struct restore *r)
{
    return payload_read(r->payload, &(struct payload_sink){.arg = r, .begin = begin, .put = put});
}

/* This needs much of the stack, and each page of it is probed. So it is not inlined. */
[[gnu::noinline]] static bool read_collection(struct restore *r)
{
    struct building building;
    struct pushing pushing;
    bool valid;

    r->building = &building;
    r->pushing = &pushing;
    valid = read_members(r) && (r->kind == VALUE_LIST ? pushing_flush(&pushing) : building_end(&building));
    r->building = NULL;
    r->pushing = NULL;
    return valid;
}

static bool read_payload(struct restore *r, struct slice payload)
{
    bool valid;

    r->payload = payload;
    if (r->has_extras && payload_type(payload) == PAYLOAD_FILTER)
        return read_filter(r, payload);
    if (payload_type(payload) == PAYLOAD_STRING)
        return read_members(r);
    if (stream_payload_is(payload)) {
        begin(r, VALUE_STREAM);
        valid = stream_payload_read(payload, r->w);
    } else {
        valid = read_collection(r);
    }
    if (r->status == STORE_OK)
        r->status = r->w->status;
    return valid;
}

/* Returns true if the value can be stored. If all fields of a hash have expired, there is no value, but the
 * result is also true. */
static bool build(struct restore *r, struct slice payload)
{
    if (!payload_is_valid(payload))
        return reply_error(r->x, "ERR DUMP payload version or checksum are wrong");
    if (!read_payload(r, payload)) {
        if (r->status != STORE_OK)
            reply_store_refused(r->x, r->status);
        else
            reply_error(r->x, "ERR Bad data format");
        return false;
    }
    if (r->kind == VALUE_STRING || writing_value(r->w, &r->value) || r->ran_out)
        return true;
    reply_error(r->x, "ERR Bad data format"); /* the collection is empty */
    return false;
}

static void store(struct restore *r)
{
    enum store_status status = STORE_OK;
    struct store_edit edit;
    bool busy;

    r->value.expires = r->expires;
    r->value.sets_expiry = true;
    if (r->has_extras) {
        r->value.flags = r->kind == VALUE_STRING ? r->extras.flags : 0;
        r->value.tags = &r->extras.tags;
    }
    store_edit_begin(r->x->store, r->x->local, &r->key, r->x->now, &edit);
    busy = !r->replaces && edit_exists(&edit);
    if (!busy && r->value.head.data == NULL)
        (void)delete_key(r->x, &edit, DELETE_HARD);
    else if (!busy)
        status = fill_string(r->x, &edit, &r->value, FILL_IF_RULE);
    store_edit_end(&edit);
    if (busy)
        reply_error(r->x, "BUSYKEY Target key name already exists.");
    else if (status == STORE_OK)
        reply_ok(r->x);
    else
        reply_store_refused(r->x, status);
}

/* In redis, IDLETIME and FREQ set the data of the eviction policy. Corral only checks these options, because
 * its policies collect new data. */
static bool read_use(struct exec *x, const char *what, struct slice word, int64_t most)
{
    int64_t number;

    if (!slice_to_i64(word, &number))
        return reply_not_integer(x);
    if (number >= 0 && number <= most)
        return true;
    return reply_error(x, "ERR Invalid %s value, must be >= 0%s", what, most == 255 ? " and <= 255" : "");
}

static bool read_extras(struct exec *x, struct slice flags, struct slice tags, struct restore *r)
{
    int64_t number;

    if (!slice_to_i64(flags, &number) || number < 0 || number > UINT32_MAX || tags.len % TAG_BYTES != 0 ||
        tags.len / TAG_BYTES > STORE_TAGS_MAX)
        return reply_error(x, "ERR ITEM needs the flags and the tags that CORRAL DUMP has returned");
    r->has_extras = true;
    r->extras.flags = (uint32_t)number;
    r->extras.tags.len = (unsigned)(tags.len / TAG_BYTES);
    for (size_t i = 0; i < r->extras.tags.len; i++)
        r->extras.tags.tags[i] = number_get(tags.data + i * TAG_BYTES, TAG_BYTES);
    return true;
}

static bool read_options(struct exec *x, const struct request *rq, struct restore *r)
{
    bool idle = false, frequency = false;

    for (uint32_t i = 4; i < rq->argc; i++) {
        bool has_more = i + 1 < rq->argc;

        if (slice_is(rq->argv[i], "replace")) {
            r->replaces = true;
        } else if (slice_is(rq->argv[i], "absttl")) {
            r->absolute = true;
        } else if (slice_is(rq->argv[i], "idletime") && has_more && !frequency) {
            idle = true;
            if (!read_use(x, "IDLETIME", rq->argv[++i], INT64_MAX))
                return false;
        } else if (slice_is(rq->argv[i], "freq") && has_more && !idle) {
            frequency = true;
            if (!read_use(x, "FREQ", rq->argv[++i], 255))
                return false;
        } else if (slice_is(rq->argv[i], "item") && i + 2 < rq->argc) {
            if (!read_extras(x, rq->argv[i + 1], rq->argv[i + 2], r))
                return false;
            i += 2;
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}

/* Reads the time to live. 0 means that the key never expires. */
static bool read_time(struct exec *x, struct slice word, struct restore *r)
{
    int64_t ms;

    if (!slice_to_i64(word, &ms))
        return reply_not_integer(x);
    if (ms < 0)
        return reply_error(x, "ERR Invalid TTL value, must be >= 0");
    return ms == 0 ||
           read_any_moment(x, "restore", word, (struct moment_form){.absolute = r->absolute}, &r->expires);
}

void cmd_restore(struct exec *x, struct request *rq)
{
    struct writing w;
    struct restore r = {.x = x, .key = exec_key(x, rq, 1), .w = &w};
    struct store_peek found;

    if (!read_options(x, rq, &r))
        return;
    if (!r.replaces && peek_at_key(x, &r.key, false, &found)) {
        reply_error(x, "BUSYKEY Target key name already exists.");
        return;
    }
    if (!read_time(x, rq->argv[2], &r))
        return;
    if (x->worker != NULL && store_has_both_kinds(x->store) &&
        store_train_for_kept(x->store, store_keep_max(x->store)))
        x->worker->has_dictionary = true;
    writing_begin(x, COLLECTION_ANY, r.key.hash, &w);
    if (build(&r, rq->argv[3]))
        store(&r);
    writing_forget(&w);
    free(r.text);
}
