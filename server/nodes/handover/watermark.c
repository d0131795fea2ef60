#include "server/nodes/handover/watermark.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/call.h"

enum { MAX_WAIT_MS = 1000 };

/* The questions to all other nodes. */
struct survey {
    struct followed *followed;
    instant sent;
    unsigned open;
};

/* A question about one limit. */
struct question {
    struct survey *survey;
    char name[FOLLOWED_NAME_MAX + 1];
};

static void end_one(struct survey *s)
{
    if (--s->open > 0)
        return;
    followed_stop_asking(s->followed);
    free(s);
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct question *q = arg;

    (void)call;
    if (answer->end == CALL_ANSWERED)
        followed_adopt(q->survey->followed, q->name, answer->bytes, q->survey->sent, clock_items());
    end_one(q->survey);
    free(q);
}

static void ask(struct worker *w, uint16_t member, const char name[FOLLOWED_NAME_MAX + 1], struct survey *s)
{
    struct slice words[] = {slice_of("corral"), slice_of("followed"), slice_of(name), slice_of("others")};
    const struct request rq = {.argv = words, .argc = 4};
    struct question *q = malloc(sizeof *q);
    struct call_options options = {.kind = PEER_REQUEST,
                                   .dialect = PEER_RESP2,
                                   .flags = PEER_LOCAL,
                                   .max_wait_ms = MAX_WAIT_MS,
                                   .done = on_answer,
                                   .arg = q};

    if (q == NULL)
        return;
    q->survey = s;
    memcpy(q->name, name, sizeof q->name);
    if (call_begin(w, member, &rq, &options) != NULL)
        s->open++;
    else
        free(q);
}

/* Asks each other node about each limit. */
static void ask_all(struct worker *w, const struct routes *r, struct survey *s)
{
    struct followed_stats limits[FOLLOWED_MAX];
    unsigned len = followed_stats(s->followed, w->now, limits);

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        for (unsigned k = 0; k < len && i != r->self && view_lives(r->view, i); k++)
            ask(w, i, limits[k].name, s);
    }
}

static bool knows_others(const struct routes *r)
{
    uint16_t i = 0;

    while (i < r->view->member_count && (i == r->self || !view_lives(r->view, i)))
        i++;
    return i < r->view->member_count;
}

void watermark_tick(struct worker *w)
{
    struct followed *f = store_followed(w->server->store);
    const struct routes *r;
    struct survey *s;

    if (f == NULL || !followed_wants_to_ask(f))
        return;
    routes_enter(w->server, &w->routes);
    r = w->routes.routes;
    /* If the node serves keys, but knows no other node, there is none. */
    if (r != NULL && (knows_others(r) || routes_have_more(r, NULL)) && (s = malloc(sizeof *s)) != NULL) {
        *s = (struct survey){.followed = f, .sent = w->now, .open = 1};
        followed_begin_asking(f);
        ask_all(w, r, s);
        end_one(s);
    }
    routes_leave(&w->routes);
}

/* ---- the save-file ---- */

/* For each limit a line with its name, and the text with which this node answers others. */
void watermark_put(struct server *server, struct out *out)
{
    struct followed *f = store_followed(server->store);
    struct followed_stats limits[FOLLOWED_MAX];
    unsigned len = f != NULL ? followed_stats(f, clock_items(), limits) : 0;
    char text[FOLLOWED_TEXT_MAX], line[FOLLOWED_TEXT_MAX + FOLLOWED_NAME_MAX + 3];

    for (unsigned i = 0; i < len; i++) {
        if (followed_tell(f, slice_of(limits[i].name), clock_items(), text))
            out_append(out, line, (size_t)snprintf(line, sizeof line, "%s %s\n", limits[i].name, text));
    }
}

void watermark_take(struct server *server, struct slice from, span away)
{
    struct followed *f = store_followed(server->store);
    instant now = clock_items(), then = {now.ms - away.ms};

    while (f != NULL && from.len > 0) {
        const uint8_t *end = memchr(from.data, '\n', from.len), *space = memchr(from.data, ' ', from.len);
        char name[FOLLOWED_NAME_MAX + 1];

        if (end == NULL || space == NULL || space > end || space - from.data > FOLLOWED_NAME_MAX)
            return;
        snprintf(name, sizeof name, "%.*s", (int)(space - from.data), (const char *)from.data);
        followed_adopt(f, name, (struct slice){space, (size_t)(end - space)}, then, now);
        from.len -= (size_t)(end + 1 - from.data);
        from.data = end + 1;
    }
    if (f != NULL) /* the store does not remember which keys were deleted last */
        followed_all_deleted(f, now);
}
