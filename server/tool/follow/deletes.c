#include "server/tool/follow/deletes.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/base/clock.h"
#include "server/base/table.h"

enum {
    NAMES_MAX = 10000,     /* of a set */
    REPEATS_MAX = 200000,  /* keys that wait for their second delete. They arrive in bursts */
    KEYS_AT_ONCE = 1000,   /* requests without a reply */
    GROUPS_AT_ONCE = 100,  /* tags or prefixes in a request */
    TAGS_A_SECOND = 500,   /* a node remembers 4,096 groups for 6 s */
    PREFIX_PAUSE_MS = 100, /* between two requests that drop prefixes */
    RETRY_MS = 100,
    MAX_WAIT_MS = 3000, /* then another node is asked */
};

enum kind { KEY = 'k', TAG = 't', PREFIX = 'p' };

struct name {
    UT_hash_handle hh;
    struct name *next; /* if it was sent, or is in a struct commit */
    bool is_repeat;    /* it waits only for its second delete */
    bool ends_request; /* the request has no more names */
    const struct name_form *form;
    uint64_t mark; /* the number of deletes_mark() calls before its first change. 0: not counted yet */
    uint64_t lsn;  /* of its last change */
    size_t len;
    char id[]; /* the kind, and the text with a zero byte */
};

/* Names that wait to be sent, and those whose reply is missing, in their order. */
struct queue {
    struct name *waiting, *sent, **sent_end;
    size_t sent_len;
    int64_t heard_ms; /* the last reply, or when the first request was sent */
    unsigned opened;  /* wire->opened when the names were sent */
    int64_t pause_ms; /* nothing is sent before this time */
};

static struct queue keys = {.sent_end = &keys.sent}, groups = {.sent_end = &groups.sent};
static struct name *repeated_keys; /* they are sent when no other key waits */
static uint64_t marks = 1;
static size_t left[2];          /* names from before the last mark that are not deleted yet, and later ones */
static char refusal[VALUE_MAX]; /* the last error of a node; "" if the last request has succeeded */
static bool held;

/* A transaction that is committed, but perhaps not visible yet. */
struct commit {
    struct commit *next;
    uint32_t xid;
    int64_t read_ms;
    struct name *names; /* a list */
};

static struct commit *invisible, **invisible_end = &invisible;
static size_t invisible_names;

/* ---- sets ---- */

static void count(const struct name *n, int change)
{
    if (n->mark != 0)
        left[n->mark == marks] += (size_t)change;
}

static void drop(struct name *n)
{
    count(n, -1);
    free(n);
}

static void out_of_memory(void)
{
    fprintf(stderr, "corral: out of memory\n");
    exit(1);
}

static struct name *find(struct name *set, enum kind kind, struct slice text)
{
    char id[256], *at = text.len < sizeof id ? id : malloc(text.len + 1);
    struct name *found;

    if (at == NULL)
        out_of_memory();
    at[0] = (char)kind;
    memcpy(at + 1, text.data, text.len);
    HASH_FIND(hh, set, at, text.len + 1, found);
    if (at != id)
        free(at);
    return found;
}

/* Adds a name to a set, or frees it if it is there already. */
static void put(struct name **set, struct name *n)
{
    struct name *before;

    HASH_FIND(hh, *set, n->id, n->len, before);
    if (before == NULL) {
        HASH_ADD_KEYPTR(hh, *set, n->id, n->len, n);
        if (n->hh.tbl == NULL)
            out_of_memory();
        return;
    }
    before->lsn = n->lsn > before->lsn ? n->lsn : before->lsn;
    before->is_repeat &= n->is_repeat;
    if (n->mark < before->mark) {
        count(before, -1);
        before->mark = n->mark;
        count(before, 1);
    }
    drop(n);
}

static struct name *new_name(enum kind kind, struct slice text, const struct name_form *form,
                             const struct name *like)
{
    struct name *n = malloc(sizeof *n + text.len + 2);

    if (n == NULL)
        out_of_memory();
    *n = (struct name){.form = form, .len = text.len + 1};
    n->id[0] = (char)kind;
    memcpy(n->id + 1, text.data, text.len);
    n->id[n->len] = '\0';
    if (like != NULL) {
        n->mark = like->mark;
        n->lsn = like->lsn;
        count(n, 1);
    }
    return n;
}

static void put_prefixes(struct name **set, const struct name_form *form, const struct name *like)
{
    for (unsigned i = 0; i < form->prefixes_len; i++)
        put(set, new_name(PREFIX, slice_of(form->prefixes[i]), form, like));
}

/* Replaces all keys and tags of `from` by prefixes in `to`, which may be the same set. */
static void shorten(struct name **from, struct name **to)
{
    struct name *n, *next;

    HASH_ITER(hh, *from, n, next)
    {
        if (n->id[0] == PREFIX)
            continue;
        HASH_DEL(*from, n);
        put_prefixes(to, n->form, n);
        drop(n);
    }
}

static bool has_prefixes(struct name *set, const struct name_form *form)
{
    for (unsigned i = 0; i < form->prefixes_len; i++) {
        if (find(set, PREFIX, slice_of(form->prefixes[i])) == NULL)
            return false;
    }
    return true;
}

void names_add(struct name **set, const struct name_form *form, struct slice text)
{
    /* The first name of a set that was shortened is a prefix, and then most others are, too. */
    if (*set != NULL && (*set)->id[0] == PREFIX && has_prefixes(*set, form))
        return;
    put(set, new_name(form->is_tag ? TAG : KEY, text, form, NULL));
    if (HASH_COUNT(*set) > NAMES_MAX)
        shorten(set, set);
}

void names_add_all(struct name **set, const struct name_form *form)
{
    put_prefixes(set, form, NULL);
}

void names_add_table(struct name **set, const struct rule *rule)
{
    for (unsigned i = 0; i < rule->len; i++)
        names_add_all(set, &rule->forms[i]);
}

void names_free(struct name **set)
{
    struct name *n, *next;

    HASH_ITER(hh, *set, n, next)
    {
        HASH_DEL(*set, n);
        drop(n);
    }
}

void deletes_begin(struct name **set, uint64_t lsn)
{
    struct name *n, *next;

    HASH_ITER(hh, *set, n, next)
    {
        HASH_DEL(*set, n);
        n->lsn = lsn;
        n->mark = marks;
        count(n, 1);
        put(n->id[0] == KEY ? &keys.waiting : &groups.waiting, n);
    }
    if (HASH_COUNT(keys.waiting) > NAMES_MAX)
        shorten(&keys.waiting, &groups.waiting);
    if (HASH_COUNT(groups.waiting) > NAMES_MAX)
        shorten(&groups.waiting, &groups.waiting);
}

/* ---- transactions that may be invisible ---- */

static struct slice text_of(const struct name *n)
{
    return (struct slice){(const uint8_t *)n->id + 1, n->len - 1};
}

void deletes_commit(struct name **set, uint64_t lsn, uint32_t xid)
{
    const struct name like = {.mark = marks, .lsn = lsn};
    struct name *n, *next, **end;
    struct commit *c;

    if (*set == NULL)
        return;
    if ((c = malloc(sizeof *c)) == NULL)
        out_of_memory();
    *c = (struct commit){.xid = xid, .read_ms = clock_steady().ms};
    *invisible_end = c;
    invisible_end = &c->next;
    end = &c->names;
    HASH_ITER(hh, *set, n, next)
    {
        *end = new_name((enum kind)n->id[0], text_of(n), n->form, &like);
        end = &(*end)->next;
        invisible_names++;
        if (n->id[0] == PREFIX) {
            HASH_DEL(*set, n);
            drop(n);
        }
    }
    deletes_begin(set, lsn);
}

static void repeat(struct name *n)
{
    n->is_repeat = true;
    if (n->id[0] != KEY)
        put(&groups.waiting, n);
    else /* if its first delete still waits, one is enough */
        put(find(keys.waiting, KEY, text_of(n)) != NULL ? &keys.waiting : &repeated_keys, n);
}

void deletes_repeat(bool (*is_visible)(const void *arg, uint32_t xid), const void *arg)
{
    struct commit *c;

    for (invisible_end = &invisible; (c = *invisible_end) != NULL;) {
        if (!is_visible(arg, c->xid)) {
            invisible_end = &c->next;
            continue;
        }
        for (struct name *n; (n = c->names) != NULL; invisible_names--) {
            c->names = n->next;
            repeat(n);
        }
        *invisible_end = c->next;
        free(c);
    }
    if (HASH_COUNT(repeated_keys) > REPEATS_MAX)
        shorten(&repeated_keys, &groups.waiting);
    if (HASH_COUNT(groups.waiting) > NAMES_MAX)
        shorten(&groups.waiting, &groups.waiting);
}

size_t deletes_invisible(void)
{
    return invisible_names;
}

int64_t deletes_invisible_ms(void)
{
    return invisible != NULL ? clock_steady().ms - invisible->read_ms : 0;
}

/* ---- sending ---- */

static void note_sent(struct queue *q, struct name **set, struct name *n)
{
    if (q->sent == NULL)
        q->heard_ms = clock_steady().ms;
    HASH_DEL(*set, n);
    n->next = NULL;
    n->ends_request = false;
    *q->sent_end = n;
    q->sent_end = &n->next;
    q->sent_len++;
}

/* Ends the oldest request. Without success, its names wait again. */
static void settle(struct queue *q, bool deleted)
{
    bool last = false;

    while (!last) {
        struct name *n = q->sent;

        last = n->ends_request;
        if ((q->sent = n->next) == NULL)
            q->sent_end = &q->sent;
        q->sent_len--;
        if (deleted)
            drop(n);
        else
            put(&q->waiting, n);
    }
}

static void send_keys(struct wire *wire)
{
    while ((keys.waiting != NULL || repeated_keys != NULL) && keys.sent_len < KEYS_AT_ONCE) {
        struct name **set = keys.waiting != NULL ? &keys.waiting : &repeated_keys, *n = *set;

        wire_send(wire, 2, (const char *[]){"DEL", n->id + 1}, (const size_t[]){3, n->len - 1});
        note_sent(&keys, set, n);
        n->ends_request = true;
    }
}

/* `sent` has the first and the second deletes of this second. A second delete usually finds its tag's entry
 * at the nodes, so these have their own limit. It is higher, because they arrive in bursts. */
static bool has_too_many_tags(const unsigned sent[2])
{
    unsigned tags[2] = {sent[0], sent[1]};

    for (const struct name *n = groups.waiting; n != NULL; n = n->hh.next)
        tags[n->is_repeat]++;
    return tags[0] > TAGS_A_SECOND || tags[1] > 2 * TAGS_A_SECOND;
}

/* Sends all tags, or all prefixes, in one request, because a cluster has to agree on each request. */
static void send_groups(struct wire *wire, int64_t now_ms)
{
    static int64_t second;
    static unsigned tags[2];
    const char *words[2 + GROUPS_AT_ONCE] = {"INVALIDATE"};
    size_t lens[2 + GROUPS_AT_ONCE] = {10};
    struct name *n, *next, *last = NULL;
    int len = 2;
    char kind;

    if (groups.waiting == NULL || groups.sent != NULL)
        return;
    if (now_ms / 1000 != second) {
        second = now_ms / 1000;
        tags[0] = tags[1] = 0;
    }
    if (has_too_many_tags(tags))
        shorten(&groups.waiting, &groups.waiting);
    kind = groups.waiting->id[0];
    words[1] = kind == TAG ? "TAG" : "PREFIX";
    lens[1] = strlen(words[1]);
    HASH_ITER(hh, groups.waiting, n, next)
    {
        if (n->id[0] != kind || len == 2 + GROUPS_AT_ONCE)
            continue;
        words[len] = n->id + 1;
        lens[len++] = n->len - 1;
        tags[n->is_repeat] += kind == TAG;
        note_sent(&groups, &groups.waiting, last = n);
    }
    last->ends_request = true;
    wire_send(wire, len, words, lens);
    if (kind == PREFIX)
        groups.pause_ms = now_ms + PREFIX_PAUSE_MS;
}

static bool receive(struct queue *q, struct wire *wire)
{
    bool open = wire_turn(wire);
    redisReply *reply;

    if (!open || q->opened != wire->opened) {
        while (q->sent != NULL)
            settle(q, false);
        q->opened = wire->opened;
    }
    while (open && q->sent != NULL && (reply = wire_receive(wire)) != NULL) {
        bool deleted = reply->type != REDIS_REPLY_ERROR;

        q->heard_ms = clock_steady().ms;
        snprintf(refusal, sizeof refusal, "%s", deleted ? "" : reply->str);
        if (!deleted)
            q->pause_ms = clock_steady().ms + RETRY_MS;
        settle(q, deleted);
        freeReplyObject(reply);
    }
    if (open && q->sent != NULL && clock_steady().ms - q->heard_ms > MAX_WAIT_MS)
        wire_break(wire, "no answer");
    return open && wire->state == WIRE_OPEN;
}

void deletes_turn(struct wire *to_keys, struct wire *to_groups)
{
    int64_t now_ms = clock_steady().ms;

    if (receive(&keys, to_keys) && now_ms >= keys.pause_ms && !held) {
        send_keys(to_keys);
        wire_turn(to_keys);
    }
    if (receive(&groups, to_groups) && now_ms >= groups.pause_ms && !held) {
        send_groups(to_groups, now_ms);
        wire_turn(to_groups);
    }
}

void deletes_hold(bool hold)
{
    held = hold;
}

static void forget(struct name **set, uint64_t until)
{
    struct name *n = NULL, *next = NULL;

    HASH_ITER(hh, *set, n, next)
    {
        if (n->lsn <= until) {
            HASH_DEL(*set, n);
            drop(n);
        }
    }
}

void deletes_forget(uint64_t until)
{
    forget(&keys.waiting, until);
    forget(&repeated_keys, until);
    forget(&groups.waiting, until);
}

void deletes_mark(void)
{
    left[0] += left[1];
    left[1] = 0;
    marks++;
}

bool deletes_done(void)
{
    return left[0] == 0;
}

const char *deletes_refused(void)
{
    return refusal[0] != '\0' && left[0] + left[1] > 0 ? refusal : NULL;
}
