#include "tests/unit/support/twins.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/reference.h"
#include "tests/unit/support/spawn.h"
#include "tests/unit/support/buffer.h"

/* ---- the two servers ---- */

struct server {
    struct spawned process;
    int fds[2];
    struct buffer replies;
};
unsigned speaker;
static struct server corral, redis;
static char corrald_path[SPAWN_PATH_MAX], redis_path[SPAWN_PATH_MAX];
static char logs[] = "/tmp/corral-random-XXXXXX";

/* Sends the requests, and then a PING with a word that marks the end of the replies. */
static void ask(struct server *s, const struct buffer *requests)
{
    static const char end[] = "$7\r\nthe-end\r\n";
    uint8_t some[65536];

    s->replies.len = 0;
    assert_true(spawn_send(s->fds[speaker], requests->data, requests->len));
    assert_true(spawn_send(s->fds[speaker], "*2\r\n$4\r\nPING\r\n$7\r\nthe-end\r\n", 27));
    while (s->replies.len < sizeof end - 1 ||
           memcmp(s->replies.data + s->replies.len - (sizeof end - 1), end, sizeof end - 1) != 0) {
        ssize_t n = spawn_receive(s->fds[speaker], some, sizeof some);

        assert_true(n > 0);
        buffer_add(&s->replies, some, (size_t)n);
    }
}

/* ---- later versions of Redis ---- */

static struct reference reference;
const char *(*as_in_redis_7_0)(const char *text);

bool redis_is_before(const char *version)
{
    return reference_is_before(&reference, version);
}

void tell_redis(const char *request)
{
    struct buffer bytes = {0};

    buffer_add_string(&bytes, request);
    ask(&redis, &bytes);
    buffer_free(&bytes);
}

/* Adds the line or bulk string at `at` to `out`, and returns the start of the next one. */
static const char *translate_one(const char *at, const char *end, struct buffer *out)
{
    const char *line_end = memmem(at, (size_t)(end - at), "\r\n", 2), *old = NULL;
    bool is_bulk = at[0] == '$' && at[1] != '-';
    const char *body = is_bulk ? line_end + 2 : at + 1;
    size_t len = is_bulk ? strtoul(at + 1, NULL, 10) : (size_t)(line_end - body);
    char plain[64] = "", header[32] = {at[0]};

    if (len < sizeof plain)
        old = as_in_redis_7_0(memcpy(plain, body, len));
    if (old == NULL) {
        buffer_add(out, at, (size_t)(body + len - at));
    } else {
        if (is_bulk)
            snprintf(header, sizeof header, "$%zu\r\n", strlen(old));
        buffer_add_string(out, header);
        buffer_add_string(out, old);
    }
    buffer_add_string(out, "\r\n");
    return body + len + 2;
}

static void translate(struct buffer *replies)
{
    struct buffer old = {0};

    for (const char *at = replies->data, *end = at + replies->len; at < end;)
        at = translate_one(at, end, &old);
    buffer_free(replies);
    *replies = old;
}

/* ---- random numbers ---- */

uint64_t rng;

uint32_t roll(uint32_t n)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (uint32_t)((rng >> 20) % n);
}

bool one_in(uint32_t n)
{
    return roll(n) == 0;
}

/* ---- requests ---- */

static struct buffer batch, words;
static unsigned words_len;

void word(const void *data, size_t len)
{
    char header[32];

    buffer_add(&words, header, (size_t)snprintf(header, sizeof header, "$%zu\r\n", len));
    buffer_add(&words, data, len);
    buffer_add(&words, "\r\n", 2);
    words_len++;
}

void text(const char *s)
{
    word(s, strlen(s));
}

void send_request(void)
{
    char header[32];

    buffer_add(&batch, header, (size_t)snprintf(header, sizeof header, "*%u\r\n", words_len));
    buffer_add(&batch, words.data, words.len);
    words.len = 0;
    words_len = 0;
}

void number(int64_t n)
{
    char digits[32];

    snprintf(digits, sizeof digits, "%lld", (long long)n);
    text(digits);
}

/* ---- comparing ---- */

static void print_some(const char *what, const struct buffer *b, size_t from, size_t most)
{
    fprintf(stderr, "# %s: ", what);
    for (size_t i = from; i < b->len && i < from + most; i++)
        fprintf(stderr, b->data[i] >= ' ' && b->data[i] < 127 ? "%c" : "\\x%02x", (unsigned char)b->data[i]);
    fprintf(stderr, "\n");
}

void compare(unsigned round)
{
    size_t same = 0, from;

    ask(&corral, &batch);
    ask(&redis, &batch);
    if (as_in_redis_7_0 != NULL && !redis_is_before("7.2"))
        translate(&redis.replies);
    if (corral.replies.len == redis.replies.len &&
        memcmp(corral.replies.data, redis.replies.data, redis.replies.len) == 0) {
        batch.len = 0;
        return;
    }
    while (same < corral.replies.len && same < redis.replies.len &&
           corral.replies.data[same] == redis.replies.data[same])
        same++;
    from = same > 300 ? same - 300 : 0;
    print_some("requests", &batch, 0, 6000);
    print_some("corral", &corral.replies, from, 600);
    print_some("redis", &redis.replies, from, 600);
    if (!reference.is_known) {
        print_message("skipped: this version of Redis is unknown, so it may have changed the reply\n");
        skip();
    }
    fail_msg("round %u: the replies differ at byte %zu", round, same);
}

void compare_batches(unsigned round, unsigned batches, unsigned size, void (*make_request)(void))
{
    for (unsigned i = 0; i < batches; i++) {
        for (unsigned n = 0; n < size; n++)
            make_request();
        compare(round);
    }
}

void reset_servers(bool resp3)
{
    batch.len = 0; /* a failed test may have left some */
    text("HELLO");
    text(resp3 ? "3" : "2");
    send_request();
    text("FLUSHALL");
    send_request();
    text("SET");
    text("string");
    text("x");
    send_request();
    ask(&corral, &batch);
    ask(&redis, &batch);
    batch.len = 0;
}

static const char *log_of(const char *name, char path[SPAWN_PATH_MAX])
{
    snprintf(path, SPAWN_PATH_MAX, "%s/%s", logs, name);
    return path;
}

int start_both(void **state)
{
    char log[SPAWN_PATH_MAX];
    char *ours[] = {corrald_path, "--port", NULL, "--memcache-port", "0", "--threads", "2", NULL};
    char *theirs[] = {redis_path, "--port",       NULL, "--bind", "127.0.0.1", "--save",
                      "",         "--appendonly", "no", "--dir",  logs,        NULL};

    (void)state;
    if (!spawn_find_corrald(corrald_path))
        corrald_path[0] = '\0';
    if (!spawn_find(spawn_setting("REDIS_SERVER", "redis-server"), redis_path))
        redis_path[0] = '\0';
    if (corrald_path[0] == '\0' || redis_path[0] == '\0')
        return 0;
    reference = reference_identify(redis_path);
    assert_non_null(mkdtemp(logs));
    spawn_server(&corral.process, ours, 2, log_of("corral", log));
    spawn_server(&redis.process, theirs, 2, log_of("redis", log));
    for (unsigned i = 0; i < 2; i++) {
        corral.fds[i] = spawn_connect(corral.process.port);
        redis.fds[i] = spawn_connect(redis.process.port);
        assert_true(corral.fds[i] >= 0 && redis.fds[i] >= 0);
    }
    return 0;
}

int stop_both(void **state)
{
    char log[SPAWN_PATH_MAX];

    (void)state;
    if (corral.process.pid == 0)
        return 0;
    for (unsigned i = 0; i < 2; i++) {
        close(corral.fds[i]);
        close(redis.fds[i]);
    }
    spawn_stop(&corral.process);
    spawn_stop(&redis.process);
    unlink(log_of("corral", log));
    unlink(log_of("redis", log));
    rmdir(logs);
    buffer_free(&corral.replies);
    buffer_free(&redis.replies);
    buffer_free(&batch);
    buffer_free(&words);
    return 0;
}

void skip_alone(void)
{
    if (corrald_path[0] != '\0' && redis_path[0] != '\0')
        return;
    print_message("skipped: corrald or redis-server is not there\n");
    skip();
}
