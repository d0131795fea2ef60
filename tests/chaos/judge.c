/* judge.c - see judge.h. history.py defines what is right.
 *
 * The write of a value and its reads are neighbours in every possible order. So two times of each value
 * count: when the first of these operations ended, and when the last of them began. A value is *later* than
 * another one if an operation on it began after one on the other had ended. No order exists exactly if two
 * values are each later than the other. (In the terms of Gibbons and Korach, this includes stays that
 * overlap, and visits within a stay.)
 *
 * A value is *over* if a later one was there before any of the running operations began. Each further read of
 * it would be wrong, so it is forgotten, and a read of a forgotten value is reported as wrong. A write with
 * an unknown outcome may take effect at any time. So it is remembered until a client reads its value.
 *
 * A connection *leaves* a value when its next operation on the key has another one. That other value is then
 * later, even if all of these operations are in one pipeline and overlap in time. */
#include "tests/chaos/judge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

enum {
    IN_TURN = 8 /* number of keys that each call of judge_compare() compares even if they have few values */
};

/* The operation with which a connection has left a value. */
struct departure {
    struct operation by;
    struct departure *next;
};

struct value {
    uint64_t number; /* 0: a delete, whose value no client can read */
    bool seen;       /* one of its operations has ended, so it is in the list of its key */
    bool accused;
    bool over;
    struct operation write;
    struct operation first; /* the operation that ended first */
    struct operation last;  /* the operation that began last */
    struct departure *departures;
    /* If there are departures: of all operations on the values that they led to, the one that ended first. */
    struct operation replaced;
    UT_hash_handle hh;
};

/* The values of a key in the order in which they were first seen. */
struct key {
    struct value **values;
    size_t count;
    size_t room;
    size_t compared; /* how many were left after the last comparison */
};

/* The two values, among some of a key, whose last operations began last. */
struct latest {
    struct value *first;
    struct value *second;
};

/* The value that a client has last written to a key, or read from it. */
struct position {
    uint64_t value; /* 0: it has deleted the key */
    int64_t begin;  /* of that operation */
    uint32_t connection;
};

struct judge {
    struct value *by_number;
    struct key *keys;
    unsigned key_count;
    unsigned turn; /* the next of these keys */
    size_t remembered;
    struct latest *latest;
    size_t latest_room;
    struct position *positions; /* for each client, one for each key */
    unsigned client_count;
    judge_hears *accuse;
    void *context;
};

static void *enough(void *memory, size_t count, size_t size)
{
    if ((memory = reallocarray(memory, count, size)) == NULL) {
        perror("chaos: judge");
        exit(2);
    }
    return memory;
}

struct judge *judge_new(unsigned keys, judge_hears *accuse, void *context)
{
    struct judge *judge = enough(NULL, 1, sizeof *judge);

    *judge = (struct judge){.key_count = keys, .accuse = accuse, .context = context};
    judge->keys = enough(NULL, keys, sizeof *judge->keys);
    for (unsigned i = 0; i < keys; i++)
        judge->keys[i] = (struct key){0};
    return judge;
}

static struct value *remember(struct judge *judge, const struct operation *write)
{
    struct value *value = enough(NULL, 1, sizeof *value);

    *value = (struct value){.number = write->value, .write = *write, .last = *write};
    if (value->number != 0)
        HASH_ADD(hh, judge->by_number, number, sizeof value->number, value);
    judge->remembered++;
    return value;
}

static void forget(struct judge *judge, struct value *value)
{
    if (value->number != 0)
        HASH_DEL(judge->by_number, value);
    judge->remembered--;
    for (struct departure *next; value->departures != NULL; value->departures = next) {
        next = value->departures->next;
        free(value->departures);
    }
    free(value);
}

void judge_free(struct judge **judge)
{
    struct value *value, *next;

    for (unsigned i = 0; i < (*judge)->key_count; i++) {
        for (size_t k = 0; k < (*judge)->keys[i].count; k++)
            forget(*judge, (*judge)->keys[i].values[k]);
        free((*judge)->keys[i].values);
    }
    HASH_ITER(hh, (*judge)->by_number, value, next)
    {
        forget(*judge, value);
    }
    free((*judge)->keys);
    free((*judge)->latest);
    free((*judge)->positions);
    free(*judge);
    *judge = NULL;
}

/* ---- the order of one connection ---- */

static void accuse_order(struct judge *judge, const char *why, struct value *value,
                         const struct operation *one, const struct operation *other)
{
    const struct operation *operations[] = {&value->write, one, other};

    if (!value->accused)
        judge->accuse(judge->context, why, operations, other != NULL ? 3 : 2);
    value->accused = true;
}

static void check_replaced(struct judge *judge, struct value *value)
{
    if (value->departures != NULL && value->last.begin > value->replaced.end)
        accuse_order(judge, "two values in another order than on a connection", value, &value->replaced,
                     &value->last);
}

/* Checks an operation against the earlier ones on its value. */
static void check_order(struct judge *judge, struct value *value, const struct operation *o)
{
    if (o->connection != 0 && o->connection == value->write.connection && o->begin < value->write.begin)
        accuse_order(judge, "a read saw a later write of its connection", value, o, NULL);
    for (const struct departure *d = value->departures; d != NULL; d = d->next) {
        if (d->by.connection == o->connection)
            accuse_order(judge, "a value came back on one connection", value, &d->by, o);
    }
    check_replaced(judge, value);
}

static struct position *position_of(struct judge *judge, const struct operation *o)
{
    size_t keys = judge->key_count;

    for (; judge->client_count <= o->client; judge->client_count++) {
        judge->positions =
            enough(judge->positions, (judge->client_count + 1) * keys, sizeof *judge->positions);
        memset(judge->positions + judge->client_count * keys, 0, keys * sizeof *judge->positions);
    }
    return &judge->positions[o->client * keys + o->key];
}

/* Notes that the connection of the operation is at this value now. */
static void arrive(struct judge *judge, struct value *value, const struct operation *o)
{
    struct position *position = position_of(judge, o);
    struct departure *departure;
    struct value *left = NULL;

    if (o->connection != 0 && position->connection == o->connection && position->value != value->number) {
        HASH_FIND(hh, judge->by_number, &position->value, sizeof position->value, left);
        if (position->value == 0 && value->first.end < position->begin)
            accuse_order(judge, "a value outlived a delete of the same connection", value, o, NULL);
    }
    *position = (struct position){value->number, o->begin, o->connection};
    if (left == NULL)
        return;
    if (left->departures == NULL || value->first.end < left->replaced.end)
        left->replaced = value->first;
    departure = enough(NULL, 1, sizeof *departure);
    *departure = (struct departure){*o, left->departures};
    left->departures = departure;
    check_replaced(judge, left);
}

/* ---- events ---- */

static void see(struct judge *judge, struct value *value, const struct operation *operation)
{
    struct key *key = &judge->keys[operation->key];

    if (!value->seen) {
        if (key->count == key->room) {
            key->room = key->room * 2 + 64;
            key->values = enough(key->values, key->room, sizeof *key->values);
        }
        key->values[key->count++] = value;
        value->seen = true;
        value->first = *operation;
    }
    if (operation->begin >= value->last.begin)
        value->last = *operation;
    check_order(judge, value, operation);
    arrive(judge, value, operation);
}

/* Reports a wrong read, together with the last operations of the key, which may explain it. */
static void accuse_read(struct judge *judge, const char *why, const struct operation *read)
{
    const struct key *key = &judge->keys[read->key];
    const struct value *last = key->count > 0 ? key->values[key->count - 1] : NULL;
    const struct operation *operations[] = {read, last != NULL ? &last->write : NULL,
                                            last != NULL ? &last->last : NULL};

    judge->accuse(judge->context, why, operations, last != NULL ? 3 : 1);
}

static struct value *find(const struct judge *judge, const struct operation *operation)
{
    struct value *value;

    HASH_FIND(hh, judge->by_number, &operation->value, sizeof operation->value, value);
    return value != NULL && value->write.key == operation->key ? value : NULL;
}

void judge_began(struct judge *judge, const struct operation *write)
{
    remember(judge, write);
}

static void written(struct judge *judge, const struct operation *write)
{
    struct value *value = find(judge, write);

    value->write = *write;
    if (write->outcome == OK)
        see(judge, value, write);
    else if (write->outcome == REFUSED && value->seen)
        accuse_read(judge, "a value whose write was refused", &value->first);
    else if (write->outcome == REFUSED)
        forget(judge, value);
}

void judge_ended(struct judge *judge, const struct operation *operation)
{
    struct value *value;

    switch ((enum kind)operation->kind) {
    case SET: written(judge, operation); return;
    case DEL:
        if (operation->outcome == OK)
            see(judge, remember(judge, operation), operation);
        return;
    case GET:
        if (operation->outcome != OK)
            return;
        if ((value = find(judge, operation)) != NULL)
            see(judge, value, operation);
        else
            accuse_read(judge, "a value whose time was over, or that nobody wrote", operation);
        return;
    }
}

/* ---- comparing ---- */

static void find_latest(struct judge *judge, const struct key *key)
{
    struct latest now = {0};

    if (judge->latest_room <= key->count) {
        judge->latest_room = key->count * 2 + 1;
        judge->latest = enough(judge->latest, judge->latest_room, sizeof *judge->latest);
    }
    /* latest[n] describes the first n values. */
    judge->latest[0] = now;
    for (size_t i = 0; i < key->count; i++) {
        struct value *value = key->values[i];

        if (now.first == NULL || value->last.begin > now.first->last.begin)
            now = (struct latest){value, now.first};
        else if (now.second == NULL || value->last.begin > now.second->last.begin)
            now.second = value;
        judge->latest[i + 1] = now;
    }
}

/* Returns a value that is later than this one and was seen before `moment`. */
static struct value *successor(const struct judge *judge, const struct key *key, const struct value *value,
                               int64_t moment)
{
    struct value *other;
    size_t from = 0, to = key->count;

    while (from < to) {
        size_t middle = (from + to) / 2;

        if (key->values[middle]->first.end < moment)
            from = middle + 1;
        else
            to = middle;
    }
    other = judge->latest[from].first != value ? judge->latest[from].first : judge->latest[from].second;
    return other != NULL && other->last.begin > value->first.end ? other : NULL;
}

static void find_contradictions(struct judge *judge, const struct key *key)
{
    for (size_t i = 0; i < key->count; i++) {
        struct value *value = key->values[i], *other = successor(judge, key, value, value->last.begin);

        if (other != NULL && !value->accused) {
            const struct operation *both[] = {&other->write, &other->first, &other->last,
                                              &value->write, &value->first, &value->last};

            judge->accuse(judge->context, "two values in turns", both, 6);
            value->accused = other->accused = true;
        }
    }
}

/* Forgets values that are over. No fault is missed without them: if another value was seen before the last
 * operation on a forgotten one began, it was over by then as well, or the fault has been reported already. */
static void forget_over(struct judge *judge, struct key *key, int64_t oldest)
{
    size_t left = 0;

    for (size_t i = 0; i < key->count; i++) {
        struct value *value = key->values[i];

        if (value->first.end < oldest && value->last.begin < oldest &&
            successor(judge, key, value, oldest) != NULL)
            value->over = true;
    }
    for (size_t i = 0; i < key->count; i++) {
        if (key->values[i]->over)
            forget(judge, key->values[i]);
        else
            key->values[left++] = key->values[i];
    }
    key->count = key->compared = left;
}

static void compare_key(struct judge *judge, struct key *key, int64_t oldest)
{
    find_latest(judge, key);
    find_contradictions(judge, key);
    forget_over(judge, key, oldest);
}

void judge_compare(struct judge *judge, int64_t oldest, size_t least)
{
    for (unsigned i = 0; i < judge->key_count; i++) {
        struct key *key = &judge->keys[i];

        /* Running operations may keep many values, so these are not compared each time. */
        if (key->count >= least && (least == 0 || key->count >= 2 * key->compared))
            compare_key(judge, key, oldest);
    }
    for (unsigned i = 0; i < IN_TURN && least > 0; i++) {
        if (judge->keys[judge->turn].count > 1)
            compare_key(judge, &judge->keys[judge->turn], oldest);
        judge->turn = (judge->turn + 1) % judge->key_count;
    }
}

size_t judge_remembers(const struct judge *judge)
{
    return judge->remembered;
}
