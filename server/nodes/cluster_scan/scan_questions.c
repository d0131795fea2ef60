#include "server/nodes/cluster_scan/scan_questions.h"

#include "protocol/cut.h"
#include "protocol/resp.h"

enum { ANSWER_HEAD = 43 + GRANULE_BITMAP, ANSWER_PARTS = 5 };

unsigned bitmap_count(const uint8_t bitmap[GRANULE_BITMAP])
{
    unsigned count = 0;

    for (unsigned at = 0; at < GRANULE_BITMAP; at += 8)
        count += (unsigned)__builtin_popcountll(number_get(bitmap + at, 8));
    return count;
}

static uint64_t take(const uint8_t **from, unsigned bytes)
{
    *from += bytes;
    return number_get(*from - bytes, bytes);
}

void scan_question_put(const struct scan_question *q, uint8_t head[QUESTION_HEAD],
                       struct slice words[QUESTION_WORDS])
{
    unsigned any = (q->words.any_name ? QUESTION_ANY_NAME : 0) | (q->words.any_type ? QUESTION_ANY_TYPE : 0);
    uint8_t *to = number_put(number_put(number_put(head, q->topic, 1), q->flags | any, 1), q->pause_ms, 2);

    to = number_put(number_put(to, q->token, 4), q->previous_token, 4);
    to = number_put(number_put(to, q->from, 4), q->to, 4);
    memcpy(to, &q->asker, sizeof q->asker);
    words[0] = slice_of("scan");
    words[1] = slice_of("part");
    words[2] = (struct slice){head, QUESTION_HEAD};
    words[3] = q->words.any_name ? slice_of("") : q->words.pattern;
    words[4] = q->words.any_type ? slice_of("") : q->words.type;
    words[5] = q->list.len > 0 ? q->list : slice_of("");
}

bool scan_question_read(const struct request *rq, struct scan_question *q)
{
    const uint8_t *from;

    if (rq->argc != QUESTION_WORDS || rq->argv[2].len != QUESTION_HEAD)
        return false;
    from = rq->argv[2].data;
    q->topic = (uint8_t)take(&from, 1);
    q->flags = (uint8_t)take(&from, 1);
    q->pause_ms = (uint16_t)take(&from, 2);
    q->token = (uint32_t)take(&from, 4);
    q->previous_token = (uint32_t)take(&from, 4);
    q->from = (uint32_t)take(&from, 4);
    q->to = (uint32_t)take(&from, 4);
    memcpy(&q->asker, from, sizeof q->asker);
    q->words = (struct scan_words){.pattern = rq->argv[3],
                                   .type = rq->argv[4],
                                   .any_name = q->flags & QUESTION_ANY_NAME,
                                   .any_type = q->flags & QUESTION_ANY_TYPE};
    q->list = rq->argv[5];
    return q->topic < TOPICS_END && q->from <= q->to && q->to <= POSITION_END;
}

void scan_answer_put(const struct scan_answer *a, struct out *out)
{
    uint8_t head[ANSWER_HEAD], *to = number_put(number_put(head, a->flags, 1), a->donated, 2);
    const struct slice parts[ANSWER_PARTS] = {{head, sizeof head}, a->sources, a->moves, a->keys, a->unsure};

    to = number_put(number_put(number_put(to, a->count, 8), a->away, 8), a->guests, 8);
    to = number_put(number_put(to, a->process, 8), a->activity, 8);
    memcpy(to, a->served, sizeof a->served);
    out_commit(out, resp_put_array(out_room(out, RESP_HEADER_MAX), ANSWER_PARTS));
    for (const struct slice *part = parts; part < parts + ANSWER_PARTS; part++) {
        out_commit(out, resp_put_bulk_header(out_room(out, RESP_HEADER_MAX), part->len));
        if (part->len > 0)
            out_append(out, part->data, part->len);
        out_append(out, "\r\n", 2);
    }
}

bool scan_answer_read(struct slice reply, struct scan_answer *a)
{
    struct slice head, part, *parts[ANSWER_PARTS] = {&head, &a->sources, &a->moves, &a->keys, &a->unsure};
    const uint8_t *from;
    size_t count;

    if (!cut_array(&reply, &count) || count != ANSWER_PARTS)
        return false;
    for (unsigned i = 0; i < ANSWER_PARTS; i++) {
        if (!cut_reply(&reply, &part) || !cut_bulk(part, parts[i]))
            return false;
    }
    if (head.len != ANSWER_HEAD || a->sources.len % sizeof(struct scan_source) != 0 || a->moves.len % 8 != 0)
        return false;
    from = head.data;
    a->flags = (uint8_t)take(&from, 1);
    a->donated = (uint16_t)take(&from, 2);
    a->count = take(&from, 8);
    a->away = take(&from, 8);
    a->guests = take(&from, 8);
    a->process = take(&from, 8);
    a->activity = take(&from, 8);
    memcpy(a->served, from, sizeof a->served);
    return true;
}

bool scan_source_cut(struct slice *sources, struct scan_source *source)
{
    if (sources->len < sizeof *source)
        return false;
    memcpy(source, sources->data, sizeof *source);
    *sources = (struct slice){sources->data + sizeof *source, sources->len - sizeof *source};
    return true;
}
