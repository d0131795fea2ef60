#include "server/nodes/remote/news/flush_news.h"

#include <sys/param.h>

#include <xxhash.h>

#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/call.h"

/* Returns a hash of the living processes and the time of the flush. */
static uint64_t news_of(const struct routes *r, int64_t at_ms)
{
    uint64_t hash = (uint64_t)at_ms;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct view_member *m = &r->view->members[i];

        if (view_lives(r->view, i))
            hash = XXH3_64bits_withSeed(&m->id, sizeof m->id, hash + routes_boots(m));
    }
    return hash | 1;
}

/* A node of 0.4.0 answers with an error, which changes nothing. */
static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct flush_news *news = arg;

    (void)call;
    if (answer->end != CALL_ANSWERED ||
        (answer->bytes.len > 5 && memcmp(answer->bytes.data, "-BUSY", 5) == 0))
        news->telling = 0;
    if (--news->under_way == 0)
        news->told = news->telling;
}

static void tell(struct worker *w, uint16_t member, int64_t at_ms)
{
    struct flush_news *news = &w->server->flush_news;
    /* A flush from a save-file may have been cancelled since, so it must not replace any other one. */
    int64_t asked_ms = news->asked_ms, age_ms = asked_ms != 0 ? w->steady.ms - asked_ms : INT64_MAX / 8;
    uint8_t left[20], age[20];
    struct slice words[] = {slice_of("flushdb"),
                            slice_of("planned"),
                            {left, u64_to_text(left, (uint64_t)MAX(at_ms - w->steady.ms, 0))},
                            {age, u64_to_text(age, (uint64_t)MAX(age_ms, 0))}};
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = PEER_RESP2,
                             .flags = PEER_LOCAL,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .done = on_done,
                             .arg = news};

    if (call_begin(w, member, &(struct request){.argv = words, .argc = 4}, &o) != NULL)
        news->under_way++;
    else
        news->telling = 0;
}

void flush_news_tick(struct worker *w)
{
    struct flush_news *news = &w->server->flush_news;
    const struct routes *r = w->routes.routes;
    int64_t at_ms = w->server->flush_at_ms;

    if (at_ms == 0 || r == NULL || w->links == NULL || news->under_way > 0 || news->told == news_of(r, at_ms))
        return;
    news->telling = news_of(r, at_ms);
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (i != r->self && view_lives(r->view, i))
            tell(w, i, at_ms);
    }
    if (news->under_way == 0)
        news->told = news->telling;
}

bool flush_news_lets_go(const struct server *server)
{
    enum { DUE_SOON_MS = 1000 }; /* the nodes flush within this time of each other */
    int64_t at_ms = server->flush_at_ms;

    /* only the calling thread replaces the routes */
    return at_ms == 0 || (at_ms - clock_steady().ms > DUE_SOON_MS &&
                          server->flush_news.told == news_of(atomic_load(&server->routes), at_ms));
}
