/* sentinel_news.c - subscriptions at sentinel-port.
 *
 * These subscriptions are apart from push/pubsub.h, because clients of this port may have no right to hear
 * keyspace events or the messages of programs, and no program may send them to another master. Messages are
 * rare, so each worker simply looks at all its connections. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/resp.h"
#include "server/base/glob.h"
#include "server/net/conn.h"
#include "server/sentinel/sentinel_inside.h"

enum { TOPIC_BYTES = 62 };

struct sentinel_topics {
    unsigned len;
    struct sentinel_topic {
        bool is_pattern;
        uint8_t len, bytes[TOPIC_BYTES];
    } all[SENTINEL_TOPICS_MAX];
};

static struct slice name_of(const struct sentinel_topic *t)
{
    return (struct slice){t->bytes, t->len};
}

/* ---- subscribing ---- */

static bool is_for_patterns(const struct request *rq)
{
    return (rq->argv[0].data[0] | 0x20) == 'p';
}

static void confirm(struct exec *x, const char *word, const struct slice *name)
{
    struct session *s = x->session;
    unsigned count = s->topics != NULL ? s->topics->len : 0;

    s->modes = count > 0 ? s->modes | SESSION_SUBSCRIBED : s->modes & ~(unsigned)SESSION_SUBSCRIBED;
    session_show(s, SHOWN_PUBSUB, count > 0);
    reply_raw(x, s->resp == 2 ? "*3\r\n" : ">3\r\n", 4);
    reply_text(x, word);
    if (name != NULL)
        reply_bulk(x, *name);
    else
        reply_null(x);
    reply_integer(x, count);
}

static struct sentinel_topic *find(struct sentinel_topics *topics, bool is_pattern, const struct slice *name)
{
    for (unsigned i = 0; topics != NULL && i < topics->len; i++) {
        if (topics->all[i].is_pattern == is_pattern &&
            (name == NULL || slice_equals(name_of(&topics->all[i]), *name)))
            return &topics->all[i];
    }
    return NULL;
}

static bool add(struct session *s, bool is_pattern, struct slice name)
{
    struct sentinel_topic *t;

    if (find(s->topics, is_pattern, &name) != NULL)
        return true;
    if ((s->topics == NULL && (s->topics = calloc(1, sizeof *s->topics)) == NULL) ||
        s->topics->len == SENTINEL_TOPICS_MAX || name.len > TOPIC_BYTES)
        return false;
    t = &s->topics->all[s->topics->len++];
    *t = (struct sentinel_topic){.is_pattern = is_pattern, .len = (uint8_t)name.len};
    memcpy(t->bytes, name.data, name.len);
    return true;
}

void sentinel_subscribe(struct exec *x, struct request *rq)
{
    for (uint32_t i = 1; i < rq->argc; i++) {
        if (add(x->session, is_for_patterns(rq), rq->argv[i]))
            confirm(x, is_for_patterns(rq) ? "psubscribe" : "subscribe", &rq->argv[i]);
        else
            reply_error(x, "ERR sentinel-port allows %d subscriptions of %d bytes each", SENTINEL_TOPICS_MAX,
                        TOPIC_BYTES);
    }
}

/* Ends this subscription, or any one of its kind if `name` is NULL. */
static void end_one(struct exec *x, bool is_pattern, const struct slice *name)
{
    struct sentinel_topics *topics = x->session->topics;
    struct sentinel_topic *t = find(topics, is_pattern, name), ended;
    struct slice its;

    if (t != NULL) {
        ended = *t;
        *t = topics->all[--topics->len];
        its = name_of(&ended);
    }
    confirm(x, is_pattern ? "punsubscribe" : "unsubscribe", t != NULL ? &its : name);
}

void sentinel_unsubscribe(struct exec *x, struct request *rq)
{
    for (uint32_t i = 1; i < rq->argc; i++)
        end_one(x, is_for_patterns(rq), &rq->argv[i]);
    if (rq->argc > 1)
        return;
    do
        end_one(x, is_for_patterns(rq), NULL);
    while (find(x->session->topics, is_for_patterns(rq), NULL) != NULL);
}

/* ---- messages ---- */

struct sentinel_news *sentinel_publish(struct sentinel *s, const char *channel, const char *format, ...)
{
    struct sentinel_news *news = &s->news[s->published++ % SENTINEL_NEWS_KEPT];
    va_list args;

    news->channel = channel;
    news->is_after_exit = false;
    va_start(args, format);
    vsnprintf(news->text, sizeof news->text, format, args);
    va_end(args);
    return news;
}

static void put_word(struct out *out, struct slice word)
{
    out_commit(out, resp_put_bulk(out_room(out, RESP_BULK_MAX(word.len)), word));
}

/* ioredis gives up for good if +switch-master arrives while it asks for the master. If it has lost its
 * connection, it asks again and again anyway, and needs no message. */
static bool would_harm(const struct session *s, const struct sentinel_news *news)
{
    return news->is_after_exit && s->lib_name != NULL &&
           (strncmp(s->lib_name, "ioredis", 7) == 0 || strncmp(s->lib_name, "iovalkey", 8) == 0);
}

static void tell(struct conn *c, const struct sentinel_topic *t, const struct sentinel_news *news)
{
    struct slice channel = slice_of(news->channel);
    struct out *out;

    if (!(t->is_pattern ? glob_matches(name_of(t), channel) : slice_equals(name_of(t), channel)) ||
        would_harm(&c->session, news) || (out = conn_push_buffer(c)) == NULL)
        return;
    out_commit(out, resp_put_push(out_room(out, RESP_HEADER_MAX), c->session.resp, t->is_pattern ? 4 : 3));
    put_word(out, slice_of(t->is_pattern ? "pmessage" : "message"));
    if (t->is_pattern)
        put_word(out, name_of(t));
    put_word(out, channel);
    put_word(out, slice_of(news->text));
}

static bool take_news(struct sentinel *s, uint64_t *sent, struct sentinel_news *news)
{
    LOCKED(&s->lock);

    if (*sent == s->published)
        return false;
    if (s->published - *sent > SENTINEL_NEWS_KEPT)
        *sent = s->published - SENTINEL_NEWS_KEPT;
    *news = s->news[(*sent)++ % SENTINEL_NEWS_KEPT];
    return true;
}

void sentinel_deliver(struct worker *w, struct sentinel *s)
{
    struct sentinel_news news;

    while (take_news(s, &s->sent[w->index], &news)) {
        for (struct conn *c = w->conns; c != NULL; c = c->next) {
            for (unsigned i = 0; c->session.topics != NULL && i < c->session.topics->len; i++)
                tell(c, &c->session.topics->all[i], &news);
        }
    }
}
