/* binary_admin.c - opcodes of memcached's binary protocol for statistics, passwords, flush and others. */
#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/command/databases.h"
#include "server/command/memcache/binary_verbs.h"
#include "server/command/memcache/memcache.h"

static void reply_text_value(struct exec *x, const struct binary_header *h, const char *text)
{
    struct slice value = slice_of(text);
    uint8_t *p = out_room(x->out, BINARY_HEADER + value.len);

    p = binary_put_header(p, h, BINARY_OK, 0, 0, value.len, 0);
    memcpy(p, value.data, value.len);
    out_commit(x->out, p + value.len);
}

void bin_noop(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    (void)rq;
    (void)verb;
    binary_reply_done(x, h, 0);
}

void bin_quit(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    (void)rq;
    if (!(verb->marks & QUIET))
        binary_reply_done(x, h, 0);
    x->session->close_after_reply = true;
}

void bin_version(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    (void)rq;
    (void)verb;
    x->session->asked_version = true;
    reply_text_value(x, h, MEMCACHE_VERSION);
}

void bin_flush(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    uint32_t delay = h->extras_len > 0 ? binary_u32(binary_extras(rq)) : 0;

    counter_add(x->counters, mc_cmd_flush, 1);
    if (!option_live(x->options, memcache_flush_enabled) || (delay > 0 && x->session->db != 0)) {
        binary_reply_error(x, h, BINARY_AUTH_FAILURE);
        return;
    }
    if (!command_flush_at(x, delay > 0 ? memcache_expiry(x->now, delay) : (instant){0}))
        return;
    if (!(verb->marks & QUIET))
        binary_reply_done(x, h, 0);
}

/* ---- stat ---- */

static void end_stats(struct exec *x, const struct binary_header *h)
{
    uint8_t *p = out_room(x->out, BINARY_HEADER);

    out_commit(x->out, binary_put_stat(p, h, (struct slice){0}, (struct slice){0}));
}

/* The dump is the value of a single stat packet. Its length comes before it, so the header is written at the
 * end. */
static void stat_dump(struct exec *x, const struct binary_header *h)
{
    static const char name[] = "detailed";
    size_t mark = out_mark(x->out), head = BINARY_HEADER + strlen(name);
    uint8_t *p = out_room(x->out, head);

    memcpy(p + BINARY_HEADER, name, strlen(name));
    out_commit(x->out, p + head);
    memcache_detail_dump(x);
    if (!x->out->failed)
        binary_put_header(x->out->data + mark, h, BINARY_OK, 0, strlen(name), x->out->len - mark - head, 0);
}

static void stat_detail(struct exec *x, const struct binary_header *h, struct slice what)
{
    if (slice_is(what, " dump")) {
        stat_dump(x, h);
    } else if (slice_is(what, " on") || slice_is(what, " off")) {
        prefixes_switch(&x->server->prefixes, what.len == 3);
    } else {
        binary_reply_error(x, h, BINARY_NOT_FOUND);
        return;
    }
    end_stats(x, h);
}

void bin_stat(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct slice group = rq->argc > 1 ? rq->argv[1] : (struct slice){(const uint8_t *)"", 0};
    struct stats_reply reply = {x, h};

    (void)verb;
    if (group.len >= 6 && memcmp(group.data, "detail", 6) == 0)
        stat_detail(x, h, (struct slice){group.data + 6, group.len - 6});
    else if (memcache_stats(&reply, group) == STATS_UNKNOWN)
        binary_reply_error(x, h, BINARY_NOT_FOUND);
    else
        end_stats(x, h);
}

/* ---- SASL ---- */

/* Refuses SASL if no password is set, because memcached does not know these opcodes then. Returns true if it
 * has refused. */
static bool sasl_off(struct exec *x, const struct binary_header *h)
{
    if (memcache_auth_needed(x->server))
        return false;
    binary_reply_error(x, h, BINARY_UNKNOWN);
    return true;
}

void bin_sasl_list(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    (void)rq;
    (void)verb;
    if (!sasl_off(x, h))
        reply_text_value(x, h, "PLAIN");
}

/* Reads the message of RFC 4616: [authorization identity] NUL user NUL password. The authorization identity
 * is ignored. */
static bool read_plain(struct slice message, struct slice *user, struct slice *password)
{
    const uint8_t *end = message.data + message.len, *from, *to;

    if (message.len == 0 || (from = memchr(message.data, '\0', message.len)) == NULL)
        return false;
    from++;
    if (from == end || (to = memchr(from, '\0', (size_t)(end - from))) == NULL)
        return false;
    *user = (struct slice){from, (size_t)(to - from)};
    *password = (struct slice){to + 1, (size_t)(end - to - 1)};
    return true;
}

void bin_sasl_auth(struct exec *x, struct request *rq, const struct binary_header *h, const struct verb *verb)
{
    struct slice user = {0}, password = {0};

    (void)verb;
    if (sasl_off(x, h))
        return;
    if (h->opcode == BINARY_SASL_AUTH && slice_is(rq->argv[1], "plain") &&
        read_plain(rq->data, &user, &password) && memcache_log_in(x, user, password)) {
        reply_text_value(x, h, "Authenticated");
        return;
    }
    x->session->authenticated = false;
    password_refused(x, user);
    binary_reply_error(x, h, BINARY_AUTH_FAILURE);
}
