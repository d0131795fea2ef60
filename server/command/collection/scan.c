#include "server/command/collection/scan.h"

#include <stdio.h>

#include "protocol/resp.h"
#include "server/base/glob.h"
#include "server/collection/hashed.h"
#include "server/collection/sorted.h"
#include "server/command/collection/access.h"
#include "server/command/collection/score.h"
#include "server/command/fills/hash_fills.h"
#include "server/command/scan/scan_words.h"

struct listing {
    const struct reading *reading;
    const struct scan_words *words;
    enum collection_kind kind;
    struct out words_out;
    size_t seen, listed;
};

static void put(struct out *out, struct slice word)
{
    out_commit(out, resp_put_bulk(out_room(out, RESP_BULK_MAX(word.len)), word));
}

/* Scores have the same format as in other commands, except when redis scans a large set. */
static size_t write_score(const struct reading *r, char text[SCORE_TEXT_MAX], double score)
{
    if (r->image[1] & COLLECTION_LARGE)
        return (size_t)snprintf(text, SCORE_TEXT_MAX, "%.17g", score);
    return score_write(text, score);
}

static void list_member(void *arg, struct slice member, struct slice value)
{
    struct listing *list = arg;
    char text[SCORE_TEXT_MAX];

    double moment;

    if (list->reading->timed && !reading_find_until(list->reading, member, NULL, &moment))
        return; /* the field has expired */
    list->seen++;
    if (!list->words->any_name && !glob_matches(list->words->pattern, member))
        return;
    put(&list->words_out, member);
    list->listed++;
    if (list->words->bare || !collection_has_values(list->kind))
        return;
    if (list->kind == COLLECTION_SORTED)
        value = (struct slice){(uint8_t *)text, write_score(list->reading, text, score_of(value))};
    put(&list->words_out, value);
    list->listed++;
}

/* A collection that would be small in redis is listed completely, whatever the cursor is, because redis does
 * the same. */
static uint64_t list_some(const struct reading *r, uint64_t cursor, struct listing *list)
{
    /* at most this many empty buckets are visited for each member that the client wants */
    enum { EMPTY_BUCKETS = 10, FEW = 128 };

    if (collection_is_dense(r->image)) {
        if (!(r->image[1] & COLLECTION_LARGE) || (r->len <= PACKED_MAX && collection_count(r->image) <= FEW))
            return dense_scan(r->image, 0, SIZE_MAX, list_member, list);
        return dense_scan(r->image, cursor, list->words->count, list_member, list);
    }
    for (size_t buckets = 0;; buckets++) {
        cursor = hashed_scan(r->image, cursor, list_member, list);
        if (cursor == 0 || list->seen >= list->words->count || buckets / EMPTY_BUCKETS >= list->words->count)
            return cursor;
    }
}

static void reply_list(struct exec *x, uint64_t cursor, struct listing *list)
{
    uint8_t text[20];

    reply_array(x, 2);
    reply_bulk(x, (struct slice){text, u64_to_text(text, cursor)});
    reply_array(x, list->listed);
    x->out->over |= list->words_out.over;
    out_move(x->out, &list->words_out);
    out_free(&list->words_out);
}

/* Returns the option that leaves out values or scores. redis 7.4 and Valkey 8 have it. */
static const char *bare_word(enum collection_kind kind)
{
    if (kind == COLLECTION_HASH)
        return "novalues";
    return kind == COLLECTION_SORTED ? "noscores" : NULL;
}

void scan_collection(struct exec *x, struct request *rq, enum collection_kind kind)
{
    struct key key = exec_key(x, rq, 1);
    struct scan_words words;
    struct reading r;
    struct listing list = {.reading = &r, .words = &words, .kind = kind, .words_out.limit = x->out->limit};
    uint64_t cursor;

    if (!read_cursor(rq->argv[2], &cursor)) {
        reply_error(x, "ERR invalid cursor");
        return;
    }
    switch (reading_open(x, &key, kind, &r)) {
    case ACCESS_REFUSED: return;
    /* the options are not checked in this case, like in redis */
    case ACCESS_ABSENT:
        if (kind == COLLECTION_HASH)
            fill_missed_fields(x, &key, (struct field_list){0}, false);
        reply_list(x, 0, &list);
        return;
    case ACCESS_FOUND: break;
    }
    if (!read_scan_words(x, rq, 3, false, bare_word(kind), &words)) {
        reading_close(&r);
        return;
    }
    cursor = list_some(&r, cursor, &list);
    reading_close(&r);
    reply_list(x, cursor, &list);
}
