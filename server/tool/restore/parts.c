#include "server/tool/restore/parts.h"

#include <signal.h>
#include <unistd.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/collection/list.h"
#include "server/command/dump/rdb.h"
#include "server/command/dump/stream_payload.h"
#include "server/filter/bloom.h"
#include "server/tool/import/must.h"

enum {
    PART_BYTES = 128 * 1024,      /* well below the lowest maxmemory-clients */
    WORD_BYTES = 16,              /* about what the protocol adds to a word */
    TEMPORARY_TTL_MS = 60 * 1000, /* twice as long as side_receive() waits */
    SUFFIX_MAX = 80,
};
static const int stop_signals[] = {SIGINT, SIGTERM, SIGHUP};

struct parts {
    struct side *side;
    struct item *item;
    struct slice source;          /* the key in the batch */
    struct slice name, temporary; /* at the node */
    uint8_t temporary_bytes[STORE_KEY_MAX];
    struct out words, lens; /* of the request that is being written */
    size_t bytes, requests; /* of the current part */
    bool has_timed_fields;
    uint8_t tail[SUFFIX_MAX]; /* the end of a string, for which the longer temporary name leaves no room */
    size_t tail_len;
};

static bool has_failed(const struct parts *p)
{
    return p->item->why[0] != '\0';
}

static void fail(struct parts *p, const char *why)
{
    if (!has_failed(p))
        snprintf(p->item->why, sizeof p->item->why, "%s", why);
}

/* ---- requests ---- */

static void add_word(struct parts *p, struct slice word)
{
    out_append(&p->words, word.data, word.len);
    out_append(&p->lens, &word.len, sizeof word.len);
    p->bytes += word.len + WORD_BYTES;
}

static void add_text(struct parts *p, const char *text)
{
    add_word(p, slice_of(text));
}

static void add_number(struct parts *p, uint64_t number)
{
    uint8_t digits[ELEMENT_DIGITS];

    add_word(p, (struct slice){digits, u64_to_text(digits, number)});
}

static void add_id(struct parts *p, struct stream_id id)
{
    uint8_t text[STREAM_ID_TEXT];

    add_word(p, (struct slice){text, stream_id_print(text, id)});
}

static void end_request(struct parts *p)
{
    const size_t *lens = (const size_t *)(void *)p->lens.data;
    size_t argc = p->lens.len / sizeof *lens, at = 0;
    const char **argv;

    if (p->words.failed || p->lens.failed)
        must_have(NULL);
    if (argc == 0)
        return;
    argv = must_have(malloc(argc * sizeof *argv));
    for (size_t i = 0; i < argc; at += lens[i++])
        argv[i] = (const char *)p->words.data + at;
    side_send(p->side, (int)argc, argv, lens);
    free(argv);
    out_clear(&p->words, 2 * PART_BYTES);
    out_clear(&p->lens, 2 * PART_BYTES);
    p->requests++;
}

static void begin_command(struct parts *p, const char *command)
{
    end_request(p);
    add_text(p, command);
}

/* Begins a request about the temporary key. */
static void begin_request(struct parts *p, const char *command)
{
    begin_command(p, command);
    add_word(p, p->temporary);
}

static void note_errors(struct parts *p, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR)
        fail(p, reply->str);
    for (size_t i = 0; i < reply->elements; i++)
        note_errors(p, reply->element[i]);
}

/* Sends the requests, and notes their first error. Returns the last reply if it is a number, or the last
 * element of this reply. Returns 0 for a nil, and otherwise -1. */
static long long exchange(struct parts *p)
{
    long long number = -1;

    end_request(p);
    for (p->bytes = 0; p->requests > 0; p->requests--) {
        redisReply *reply = side_receive(p->side), *last = reply;

        if (reply == NULL) {
            fail(p, p->side->why);
            continue;
        }
        note_errors(p, reply);
        if (reply->elements > 0)
            last = reply->element[reply->elements - 1];
        number = last->type == REDIS_REPLY_INTEGER ? last->integer : last->type == REDIS_REPLY_NIL ? 0 : -1;
        freeReplyObject(reply);
    }
    return number;
}

static bool is_interrupted(void)
{
    sigset_t pending;
    bool found = false;

    sigpending(&pending);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        found |= sigismember(&pending, stop_signals[i]) == 1;
    return found;
}

/* See rule 3. */
static void end_part(struct parts *p)
{
    begin_request(p, "PEXPIRE");
    add_number(p, TEMPORARY_TTL_MS);
    add_text(p, "XX");
    if (exchange(p) != 1)
        fail(p, "its first parts were evicted or deleted before the last one was sent");
    if (is_interrupted())
        fail(p, "the restore was interrupted");
}

/* Call this between members. Returns false if the key has failed. */
static bool goes_on(struct parts *p)
{
    if (p->bytes >= PART_BYTES && !has_failed(p))
        end_part(p);
    return !has_failed(p);
}

/* Continues the open request, or begins one. */
static void continue_request(struct parts *p, const char *command)
{
    if (p->lens.len == 0)
        begin_request(p, command);
}

/* ---- the temporary key ---- */

/* Returns the slot of a name without a hash tag, from the CRC of its beginning and the rest. */
static unsigned slot_behind(uint16_t crc, struct slice suffix)
{
    uint8_t bytes[SUFFIX_MAX];

    memcpy(bytes, suffix.data, suffix.len);
    bytes[0] ^= (uint8_t)(crc >> 8);
    bytes[1] ^= (uint8_t)crc;
    return slot_crc16((struct slice){bytes, suffix.len}) % SLOTS;
}

static struct slice write_suffix(struct parts *p, size_t at, uint64_t number)
{
    int len = snprintf((char *)p->temporary_bytes + at, SUFFIX_MAX, ":corral-restore-%d-%llx", (int)getpid(),
                       (unsigned long long)number);

    p->temporary = (struct slice){p->temporary_bytes, at + (size_t)len};
    return (struct slice){p->temporary_bytes + at, (size_t)len};
}

/* The suffix has no braces, so it changes no hash tag. Without a tag, about one number in 16384 fits. */
static void choose_temporary(struct parts *p)
{
    size_t len = p->name.len < STORE_KEY_MAX - SUFFIX_MAX ? p->name.len : STORE_KEY_MAX - SUFFIX_MAX;
    uint16_t crc = slot_crc16((struct slice){p->name.data, len});
    uint64_t number = (uint64_t)clock_now_us();
    unsigned slot = slot_of_key(p->name);

    memcpy(p->temporary_bytes, p->name.data, len);
    (void)write_suffix(p, len, number);
    if (slot_of_key(p->temporary) == slot)
        return;
    while (slot_behind(crc, write_suffix(p, len, ++number)) != slot)
        ;
    CHECK(slot_of_key(p->temporary) == slot);
}

/* Creates the key with RESTORE, because no other command takes flags and the numbers of tags. `payload` has a
 * byte for the type and the value. It is freed. */
static void create(struct parts *p, struct out *payload, enum payload_type type)
{
    struct item first = *p->item;
    uint8_t *end = out_room(payload, PAYLOAD_TAIL);

    if (payload->failed)
        must_have(NULL);
    payload->data[0] = (uint8_t)type;
    out_commit(payload, payload_end(payload->data, end, type));
    first.payload = (struct slice){payload->data, payload->len};
    first.left_ms = TEMPORARY_TTL_MS;
    item_send(p->side, p->temporary, &first, true);
    out_free(payload);
    p->requests++;
    (void)exchange(p);
}

/* A collection cannot be empty, so it begins with a placeholder: the temporary name, which no member has. */
static void create_with_placeholder(struct parts *p, enum payload_type type)
{
    struct out payload = {0};

    out_append(&payload, "", 1);
    rdb_write_length(&payload, 1);
    rdb_write_text(&payload, p->temporary);
    if (type == PAYLOAD_HASH)
        rdb_write_text(&payload, slice_of(""));
    else if (type == PAYLOAD_SORTED)
        out_append(&payload, &(double){0}, sizeof(double));
    create(p, &payload, type);
}

/* ---- strings and filters ---- */

/* Writes the last byte, so that the node allocates the value only once. max-item-size includes the name. So
 * if the node refuses this, the end of the value is kept back until the key has its own name. Returns the
 * length of the rest. */
static size_t allocate_string(struct parts *p, struct slice value)
{
    size_t longer = p->temporary.len > p->name.len ? p->temporary.len - p->name.len : 0;

    if (has_failed(p) || value.len <= longer)
        return value.len;
    begin_request(p, "SETRANGE");
    add_number(p, value.len - 1);
    add_word(p, (struct slice){value.data + value.len - 1, 1});
    (void)exchange(p);
    if (strstr(p->item->why, "exceeds maximum allowed size") == NULL)
        return value.len;
    p->item->why[0] = '\0';
    CHECK(longer <= sizeof p->tail);
    memcpy(p->tail, value.data + value.len - longer, p->tail_len = longer);
    return value.len - longer;
}

static void send_string(struct parts *p, struct slice value)
{
    struct out payload = {0};

    out_append(&payload, "", 1);
    rdb_write_text(&payload, slice_of(""));
    create(p, &payload, PAYLOAD_STRING);
    for (size_t end = allocate_string(p, value), len; end > 0 && goes_on(p); end -= len) {
        len = end < PART_BYTES ? end : PART_BYTES;
        begin_request(p, "SETRANGE");
        add_number(p, end - len);
        add_word(p, (struct slice){value.data + end - len, len});
    }
}

static void send_bloom(struct parts *p, const struct bloom *filter)
{
    uint8_t head[BLOOM_HEAD_MAX];
    struct slice part;

    begin_command(p, "MULTI");
    begin_request(p, "BF.LOADCHUNK");
    add_number(p, 1);
    add_word(p, (struct slice){head, bloom_head(filter, head)});
    begin_request(p, "PEXPIRE");
    add_number(p, TEMPORARY_TTL_MS);
    begin_command(p, "EXEC");
    (void)exchange(p);
    for (uint64_t at = 0; at < bloom_parts(filter) && goes_on(p); at += part.len) {
        part.data = bloom_part(filter, at, PART_BYTES, &part.len);
        begin_request(p, "BF.LOADCHUNK");
        add_number(p, 1 + at + part.len);
        add_word(p, part);
    }
}

/* ---- collections ---- */

static void send_list(struct parts *p, const struct reading *r)
{
    struct list_walk walk;
    struct slice element;

    create_with_placeholder(p, PAYLOAD_LIST);
    list_walk_begin(&walk, r->image, r->len, list_place_before(r->image, r->len, 0), false);
    while (goes_on(p) && list_walk_next(&walk, &element)) {
        continue_request(p, "RPUSH");
        add_word(p, element);
    }
}

static void add_score(struct parts *p, struct slice value)
{
    char text[32];
    double score;

    memcpy(&score, value.data, sizeof score);
    snprintf(text, sizeof text, "%.17g", score);
    add_text(p, text);
}

static void expire_field(struct parts *p, const struct reading *r, struct slice field)
{
    double moment = COLLECTION_NEVER;

    (void)reading_find_until(r, field, NULL, &moment);
    if (moment == COLLECTION_NEVER)
        return;
    begin_request(p, "HPEXPIREAT");
    add_number(p, (uint64_t)clock_to_unix(instant_of_moment(moment)).ms);
    add_text(p, "FIELDS");
    add_text(p, "1");
    add_word(p, field);
    end_request(p);
}

static void send_members(struct parts *p, const struct reading *r, enum payload_type type,
                         const char *command)
{
    struct slice member, value;
    struct members m;

    create_with_placeholder(p, type);
    for (reading_walk(r, &m); goes_on(p) && members_next(&m, &member, &value);) {
        continue_request(p, command);
        if (type == PAYLOAD_SORTED)
            add_score(p, value);
        add_word(p, member);
        if (type == PAYLOAD_HASH)
            add_word(p, value);
        if (r->timed)
            expire_field(p, r, member);
    }
}

/* XCLAIM cannot create a pending entry that was deleted from the stream, or that XNACK has released. */
static bool cannot_be_claimed(const uint8_t *image, const struct stream_group *g,
                              const struct stream_pending *row)
{
    return stream_pending_is_released(image, g, row) || !stream_has(image, stream_id_kept(row->id));
}

static void send_pending(struct parts *p, uint8_t *image, const struct stream_group *g)
{
    const struct stream_pending *row;
    struct stream_rows at = {0, 0};

    while (goes_on(p) && (row = stream_rows_next(image, g, &at)) != NULL) {
        if (cannot_be_claimed(image, g, row))
            continue;
        begin_request(p, "XCLAIM");
        add_word(p, stream_group_name(g));
        add_word(p, stream_consumer_name(stream_consumer_at(image, g, row->consumer)));
        add_text(p, "0");
        add_id(p, stream_id_kept(row->id));
        add_text(p, "TIME");
        add_number(p, halves_join(row->delivered));
        add_text(p, "RETRYCOUNT");
        add_number(p, (uint64_t)stream_pending_times(row));
        add_text(p, "FORCE");
        add_text(p, "JUSTID");
    }
}

static void send_entries(struct parts *p, const uint8_t *image)
{
    struct slice field, value;
    struct stream_walk walk;

    stream_walk_begin(&walk, image, (struct stream_id){0, 0}, false);
    while (goes_on(p) && stream_walk_next(&walk)) {
        begin_request(p, "XADD");
        add_id(p, walk.id);
        while (walk.pairs > 0) {
            stream_walk_pair(&walk, &field, &value);
            add_word(p, field);
            add_word(p, value);
        }
    }
}

static void send_stream(struct parts *p, const uint8_t *image)
{
    const struct stream *stream = stream_look(image);
    const struct stream_group *g = NULL;
    struct out payload = {0};

    out_append(&payload, "", 1);
    stream_payload_put_groups(&payload, image, cannot_be_claimed);
    create(p, &payload, PAYLOAD_STREAM);
    send_entries(p, image);
    while ((g = stream_group_next(image, g)) != NULL)
        send_pending(p, (uint8_t *)(uintptr_t)image, g);
    begin_request(p, "XSETID");
    add_id(p, stream_id_kept(stream->last));
    add_text(p, "ENTRIESADDED");
    add_number(p, stream->added);
    add_text(p, "MAXDELETEDID");
    add_id(p, stream_id_kept(stream->deleted));
}

static void remove_placeholder(struct parts *p, enum collection_kind kind)
{
    static const char *const commands[] = {
        [COLLECTION_HASH] = "HDEL", [COLLECTION_SET] = "SREM", [COLLECTION_SORTED] = "ZREM"};

    begin_request(p, kind == COLLECTION_LIST ? "LPOP" : commands[kind]);
    if (kind != COLLECTION_LIST)
        add_word(p, p->temporary);
    (void)exchange(p);
}

static void send_collection(struct parts *p, struct exec *x, const struct key *key)
{
    enum collection_kind kind;
    struct reading r;

    CHECK(reading_reopen(x, key, COLLECTION_ANY, &r) == ACCESS_FOUND);
    p->has_timed_fields = r.timed;
    switch (kind = r.image[0]) {
    case COLLECTION_HASH: send_members(p, &r, PAYLOAD_HASH, "HSET"); break;
    case COLLECTION_SET: send_members(p, &r, PAYLOAD_SET, "SADD"); break;
    case COLLECTION_SORTED: send_members(p, &r, PAYLOAD_SORTED, "ZADD"); break;
    case COLLECTION_LIST: send_list(p, &r); break;
    case COLLECTION_STREAM: send_stream(p, r.image); break;
    }
    reading_close(&r);
    end_part(p);
    if (kind != COLLECTION_STREAM && !has_failed(p))
        remove_placeholder(p, kind);
}

/* ---- a key ---- */

static void send_value(struct parts *p, struct exec *x)
{
    struct key key = store_key_in(x->store, x->db, p->source);
    struct store_edit edit;
    uint8_t state;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    state = edit.state;
    if (state_is_filter(state))
        send_bloom(p, (const void *)store_edit_value(&edit).data);
    else if (!state_is_collection(state))
        send_string(p, store_edit_value(&edit));
    store_edit_end(&edit);
    if (state_is_collection(state))
        send_collection(p, x, &key);
    else
        end_part(p);
}

/* BF.LOADCHUNK cannot set tags, and quotient filters have no such command. */
static bool has_parts(struct exec *x, struct slice name, const struct item *item)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;
    const void *image;
    uint64_t next;
    bool has;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    image = store_edit_value(&edit).data;
    has = !state_is_filter(edit.state) ||
          (image_kind(image) == IMAGE_BLOOM && item->tags.len == 0 && !bloom_is_loading(image, &next));
    store_edit_end(&edit);
    return has;
}

static bool exists(struct parts *p, struct slice name)
{
    begin_command(p, "EXISTS");
    add_word(p, name);
    return exchange(p) > 0;
}

/* The tail must never be appended to another value. Returns false if the key cannot get its name. */
static bool watch_for_tail(struct parts *p, bool replaces)
{
    begin_request(p, "WATCH");
    if (!replaces)
        add_word(p, p->name);
    if (!exists(p, p->temporary))
        fail(p, "its parts were evicted or deleted");
    if (!has_failed(p) && (replaces || !exists(p, p->name)))
        return true;
    begin_command(p, "UNWATCH");
    return false;
}

/* Ends the transaction of publish(). A key whose tail was refused must not stay. */
static bool publish_tail(struct parts *p, bool replaces)
{
    bool is_done;

    begin_command(p, "APPEND");
    add_word(p, p->name);
    add_word(p, (struct slice){p->tail, p->tail_len});
    begin_command(p, "EXEC");
    is_done = exchange(p) != 0;
    if (!is_done && (replaces || !exists(p, p->name)))
        fail(p, "its parts were evicted or deleted");
    if (is_done && has_failed(p) && !p->side->lost && !exists(p, p->temporary)) {
        begin_command(p, "DEL");
        add_word(p, p->name);
    }
    return is_done && !has_failed(p);
}

/* Gives the key its TTL and its name in one step. Returns false if it could not get the name. */
static bool publish(struct parts *p, int64_t spent_ms, bool replaces)
{
    int64_t left_ms = p->item->left_ms;

    if (p->has_timed_fields && !exists(p, p->temporary))
        return true; /* its last field has just expired */
    if (p->tail_len > 0 && !watch_for_tail(p, replaces))
        return false;
    begin_command(p, "MULTI");
    begin_request(p, left_ms != 0 ? "PEXPIRE" : "PERSIST");
    if (left_ms != 0)
        add_number(p, (uint64_t)(left_ms > spent_ms ? left_ms - spent_ms : 1));
    begin_request(p, replaces ? "RENAME" : "RENAMENX");
    add_word(p, p->name);
    if (p->tail_len > 0)
        return publish_tail(p, replaces);
    begin_command(p, "EXEC");
    return exchange(p) != 0 && !has_failed(p);
}

static void remove_temporary(struct parts *p)
{
    if (p->side->lost)
        side_reconnect(p->side);
    side_aim(p->side, p->name);
    begin_request(p, "DEL");
    (void)exchange(p);
}

static enum parts_result send_key(struct parts *p, struct exec *x, bool replaces)
{
    side_aim(p->side, p->name);
    if (!replaces && exists(p, p->name))
        return PARTS_EXISTS;
    if (has_failed(p))
        return PARTS_REFUSED;
    choose_temporary(p);
    send_value(p, x);
    if (!has_failed(p) && publish(p, since(clock_items(), x->now).ms, replaces) && !has_failed(p))
        return PARTS_STORED;
    remove_temporary(p);
    return has_failed(p) ? PARTS_REFUSED : PARTS_EXISTS;
}

/* A signal ends the program only after the temporary key is removed, so that it leaves room for the next
 * attempt. */
enum parts_result parts_send(struct side *side, struct exec *x, struct slice source, struct slice name,
                             struct item *item, bool replaces)
{
    struct parts p = {.side = side, .item = item, .source = source, .name = name};
    enum parts_result result;
    sigset_t stops, before;

    if (!has_parts(x, source, item))
        return PARTS_UNSUPPORTED;
    sigemptyset(&stops);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++) {
        struct sigaction action;

        if (sigaction(stop_signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&stops, stop_signals[i]);
    }
    sigprocmask(SIG_BLOCK, &stops, &before);
    result = send_key(&p, x, replaces);
    sigprocmask(SIG_SETMASK, &before, NULL);
    out_free(&p.words);
    out_free(&p.lens);
    return result;
}
