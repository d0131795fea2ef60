#include "server/command/operator/max_age.h"

#include <stdio.h>

#include "server/core/batch.h"
#include "server/command/handlers.h"
#include "server/command/run.h"
#include "server/command/tags.h"
#include "server/options/keep_words.h"

/* Copies the option, with the store's number in each db:<number> behind a name. Returns false if there is no
 * such database. */
static bool translate_databases(struct server *server, char text[2 * OPTION_VALUE_MAX])
{
    const char *copied = server->options.max_age;

    for (const char *at = copied; *at != '\0'; at += strcspn(at, ";"), at += *at == ';') {
        struct slice word;
        unsigned db;
        size_t len;

        list_word(&at);
        word = list_word(&at);
        if (!slice_begins_with(word, slice_of("db:")))
            continue;
        if (keep_word_read(word, &db, &len) != KEEP_DATABASE || server_db_is_hidden(server, db))
            return false;
        text += sprintf(text, "%.*sdb:%u", (int)((const char *)word.data - copied), copied,
                        server_db(server, (int)db));
        copied = at;
    }
    strcpy(text, copied);
    return true;
}

const char *follow_apply(struct server *server)
{
    static thread_local char why[FOLLOWED_ERROR_MAX];
    char text[2 * OPTION_VALUE_MAX];

    if (!translate_databases(server, text))
        return "there is no such database. Write for example: shop db:1 10s product:";
    return store_set_max_age(server->store, text, server_db(server, 0), clock_items(), why) ? NULL : why;
}

/* Reads a position in PostgreSQL's log: two hexadecimal numbers with up to 8 digits, and a slash between
 * them. */
static bool read_position(struct slice word, uint64_t *position)
{
    uint64_t half = 0;
    unsigned digits = 0;
    bool slash = false;

    for (size_t i = 0; i < word.len; i++) {
        uint8_t c = word.data[i];
        uint8_t low = (uint8_t)(c | 0x20);

        if (c == '/' && digits > 0 && !slash) {
            *position = half << 32;
            half = digits = 0;
            slash = true;
        } else if (((c >= '0' && c <= '9') || (low >= 'a' && low <= 'f')) && digits++ < 8) {
            half = half << 4 | (uint64_t)(c <= '9' ? c - '0' : low - 'a' + 10);
        } else {
            return false;
        }
    }
    *position |= half;
    return slash && digits > 0;
}

/* Reads the words after the name. Returns false after an error reply. */
static bool read_report(struct exec *x, const struct request *rq, struct follow_report *report)
{
    bool from = false, to = false;

    if (rq->argc == 3)
        return true;
    if (!slice_to_i64(rq->argv[3], &report->ticket) || report->ticket <= 0)
        return reply_error(x, "ERR a ticket is a positive integer");
    for (uint32_t i = 4; i + 1 < rq->argc; i += 2) {
        struct slice word = rq->argv[i], value = rq->argv[i + 1];

        if (slice_is(word, "from"))
            from = read_position(value, &report->from);
        else if (slice_is(word, "to"))
            to = read_position(value, &report->to);
        else if (slice_is(word, "by"))
            report->by = value;
        else if (slice_is(word, "system"))
            report->system = value;
        else
            return reply_syntax_error(x);
    }
    if (rq->argc % 2 != 0)
        return reply_syntax_error(x);
    if (!from || !to)
        return reply_error(x,
                           "ERR say which part of the log was read, for example: FROM 9/7C1A00 TO 9/7C2B9F");
    return true;
}

/* Each node ends its own drops, so this number only has to differ from those of clients. */
enum { BEGUN_BY_FOLLOWED = 1 };

static bool drop(void *arg, struct group_drop *drop, span open)
{
    struct exec *x = arg;

    if (open.ms > 0) {
        drop->begun_by = BEGUN_BY_FOLLOWED;
        drop->keep = after(x->steady, open);
    }
    return group_drop(x, drop);
}

/* Returns how long items can be on their way from another node, or be taken over from one that has died. */
static span moves(const struct exec *x)
{
    if (!(atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_CLUSTER))
        return (span){0};
    return (span){option_live(x->options, cluster_lease_ms) +
                  3 * option_live(x->options, cluster_forward_timeout)};
}

/* Returns the address without the port. */
static struct slice host_of(const char *address)
{
    const char *port = strrchr(address, ':');
    struct slice host = slice_of(address);

    if (port != NULL)
        host.len = (size_t)(port - address);
    if (host.len > 2 && host.data[0] == '[')
        host = (struct slice){host.data + 1, host.len - 2};
    return host;
}

static void reply_answer(struct exec *x, const struct follow_answer *answer)
{
    char to[32] = "";

    if (answer->knows)
        snprintf(to, sizeof to, "%X/%X", (unsigned)(answer->to >> 32), (unsigned)answer->to);
    reply_array(x, 6);
    reply_text(x, "ticket");
    reply_integer(x, answer->ticket);
    reply_text(x, "to");
    reply_text(x, to);
    reply_text(x, "by");
    reply_text(x, answer->by);
}

/* Another node has just started, and asks what this one knows (handover/watermark.h). */
static bool is_asked(const struct exec *x, const struct request *rq)
{
    return x->asked != NULL && (x->asked->header.flags & PEER_LOCAL) && rq->argc == 4 &&
           slice_is(rq->argv[3], "others");
}

/* What the program has to know about the keys, even if its user must not use CONFIG GET. */
static void reply_options(struct exec *x)
{
    char max_age[OPTION_VALUE_MAX], keep[OPTION_VALUE_MAX];

    pthread_mutex_lock(&x->server->options_lock);
    options_get(&x->server->options, "max-age", max_age);
    options_get(&x->server->options, "keep", keep);
    pthread_mutex_unlock(&x->server->options_lock);
    reply_array(x, 4);
    reply_text(x, "max-age");
    reply_text(x, max_age);
    reply_text(x, "keep");
    reply_text(x, keep);
}

void corral_followed(struct exec *x, struct request *rq)
{
    struct followed *followed = store_followed(x->store);
    char text[FOLLOWED_TEXT_MAX];
    struct follow_report report = {.name = rq->argv[2],
                                   .client = x->session->id,
                                   .address = host_of(x->session->address),
                                   .drop = drop,
                                   .arg = x,
                                   .moves = moves(x)};
    enum followed_status status;
    struct follow_answer answer;
    bool began;

    if (is_asked(x, rq)) {
        if (followed != NULL && followed_tell(followed, report.name, x->now, text))
            reply_raw(x, text, strlen(text));
        else
            reply_null(x);
        return;
    }
    if (rq->argc == 4 && slice_is(rq->argv[3], "options")) {
        reply_options(x);
        return;
    }
    if (!read_report(x, rq, &report) || !command_begin_ordered(x, &began)) /* the report may drop groups */
        return;
    status = followed != NULL ? followed_report(followed, &report, x->now, &answer) : FOLLOWED_UNKNOWN;
    command_end_ordered(x, began);
    switch (status) {
    case FOLLOWED_OK:
        if (answer.settles)
            store_settle_drops(x->store, BEGUN_BY_FOLLOWED);
        reply_answer(x, &answer);
        return;
    case FOLLOWED_UNKNOWN:
        reply_error(x, "ERR no max-age is set for '%.*s'. Set the option: max-age %.*s 10s product: page:",
                    (int)(report.name.len < 40 ? report.name.len : 40), report.name.data,
                    (int)(report.name.len < 40 ? report.name.len : 40), report.name.data);
        return;
    case FOLLOWED_FOREIGN: reply_error(x, "ERR this ticket is not from this process"); return;
    case FOLLOWED_BUSY:
        reply_error(x, "ERR changes are missing, but too many groups were dropped lately; try again");
        return;
    }
}

/* ---- figures ---- */

/* Describes in words how old the copies can be. */
static void describe(const struct followed_stats *f, char *text, size_t size)
{
    double limit = (double)f->max_age.ms / 1000, age = (double)f->age.ms / 1000;

    if (f->hidden)
        snprintf(
            text, size,
            "NO CHANGES for %.0f s, limit %g s. Its keys are hidden, and clients load them again and again. "
            "Is corral follow running?",
            age, limit);
    else
        snprintf(text, size, "all changes until %.1f s ago have arrived, limit %g s, by %s%s%s%s", age, limit,
                 f->from[0] != '\0' ? f->from : "another node", f->next[0] != '\0' ? "; " : "", f->next,
                 f->next[0] != '\0' ? " can take over" : "");
}

static void visit_number(void (*visit)(void *, const char *, const char *), void *arg, const char *name,
                         int64_t value)
{
    char text[32];

    snprintf(text, sizeof text, "%lld", (long long)value);
    visit(arg, name, text);
}

bool follow_stats(struct server *server, unsigned i,
                  void (*visit)(void *arg, const char *name, const char *value), void *arg)
{
    struct followed *followed = store_followed(server->store);
    struct followed_stats all[FOLLOWED_MAX], *f = &all[i];
    char text[300];

    if (followed == NULL || i >= followed_stats(followed, clock_items(), all))
        return false;
    visit(arg, "name", f->name);
    visit_number(visit, arg, "limit_ms", f->max_age.ms);
    visit_number(visit, arg, "age_ms", f->age.ms);
    visit_number(visit, arg, "hidden", f->hidden);
    visit_number(visit, arg, "times_hidden", (int64_t)f->hidings);
    visit_number(visit, arg, "times_dropped", (int64_t)f->drops);
    describe(f, text, sizeof text);
    visit(arg, "state", text);
    return true;
}

bool follow_advice(struct server *server, unsigned i, char text[FOLLOW_ADVICE_MAX])
{
    struct followed *followed = store_followed(server->store);
    struct followed_stats all[FOLLOWED_MAX];
    int len;

    if (followed == NULL || i >= followed_stats(followed, clock_items(), all))
        return false;
    text[0] = '\0';
    if (all[i].hidden) {
        len = snprintf(text, FOLLOW_ADVICE_MAX, "copies of %s: ", all[i].name);
        describe(&all[i], text + len, FOLLOW_ADVICE_MAX - (size_t)len);
    }
    return true;
}
