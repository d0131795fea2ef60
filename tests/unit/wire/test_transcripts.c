/* test_transcripts.c - plays tests/wire/(name).resp.txt against Corral and redis-server.
 *
 * Each transcript gets a new node and a new redis-server. Both servers get each request, must send the reply
 * in the transcript, and must send the same bytes, unless the transcript says otherwise. tests/wire/README.md
 * describes the format.
 *
 * The clock of both servers is stopped. Time passes only where the transcript says so.
 *
 * Without redis-server, the test only checks the replies of Corral. Without corrald, it only checks those of
 * redis-server, which is useful for a new transcript.
 *
 * CORRAL_BIN          directory of corrald              bin
 * CORRAL_TRANSCRIPTS  a glob instead of all of them     tests/wire/(any).resp.txt
 * REDIS_SERVER        the program to compare with       redis-server */
#include <glob.h>
#include <regex.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/manual_clock.h"
#include "tests/unit/support/reference.h"
#include "tests/unit/support/spawn.h"
#include "tests/unit/support/buffer.h"

enum {
    CLIENTS_MAX = 3,
    TOKENS_MAX = 64,
    EVENTUALLY_MS = 60000,
    SCAN_CALLS_MAX = 1000000,
    SHOWN_MAX = 200, /* how many bytes of a line are printed after a failure */
};

/* ---- lists of lines ---- */

struct lines {
    char **text;
    size_t n, cap;
};

/* Adds a line, and becomes the owner of its bytes. */
static void lines_take(struct lines *l, struct buffer *line)
{
    buffer_add(line, "", 0);
    if (l->n == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 8;
        l->text = realloc(l->text, l->cap * sizeof *l->text);
        assert_non_null(l->text);
    }
    l->text[l->n++] = line->data;
    *line = (struct buffer){0};
}

static void lines_clear(struct lines *l)
{
    for (size_t i = 0; i < l->n; i++)
        free(l->text[i]);
    free(l->text);
    *l = (struct lines){0};
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void lines_sort(struct lines *l)
{
    if (l->n > 1)
        qsort(l->text, l->n, sizeof *l->text, by_text);
}

static void lines_drop_repeats(struct lines *l)
{
    size_t kept = 0;

    for (size_t i = 0; i < l->n; i++) {
        if (kept > 0 && strcmp(l->text[kept - 1], l->text[i]) == 0)
            free(l->text[i]);
        else
            l->text[kept++] = l->text[i];
    }
    l->n = kept;
}

/* ---- replies ---- */

/* Adds a payload in the form that transcripts use. Different payloads give different lines. */
static void lines_add_payload(struct lines *l, const char *data, size_t len)
{
    struct buffer line = {0};
    char hex[8];

    if (len == 0)
        buffer_add_string(&line, "\"\"");
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)data[i];
        bool edge = i == 0 || i == len - 1;

        if (c == '\r') {
            buffer_add_string(&line, "\\r");
        } else if (c == '\n') {
            buffer_add_string(&line, "\\n");
        } else if (c == '"' || c == '\\') {
            buffer_add_string(&line, "\\");
            buffer_add(&line, &c, 1);
        } else if (c < ' ' || c > '~' || (c == ' ' && edge)) {
            snprintf(hex, sizeof hex, "\\x%02x", c);
            buffer_add_string(&line, hex);
        } else {
            buffer_add(&line, &c, 1);
        }
    }
    lines_take(l, &line);
}

/* Returns the length of the first complete reply in buf, or 0 if it is not complete yet. If `lines` is not
 * NULL, also adds its headers and payloads. */
static size_t reply_walk(const struct buffer *buf, struct lines *lines)
{
    size_t at = 0;
    long left = 1;

    while (left-- > 0) {
        const char *head = buf->data + at;
        const char *end = at < buf->len ? memmem(head, buf->len - at, "\r\n", 2) : NULL;
        long n;

        if (end == NULL)
            return 0;
        if (lines != NULL)
            lines_add_payload(lines, head, (size_t)(end - head));
        at += (size_t)(end - head) + 2;
        n = strtol(head + 1, NULL, 10);
        switch (head[0]) {
        case '*':
        case '~':
        case '>': left += n > 0 ? n : 0; break;
        case '%': left += 2 * n; break;
        case '|': left += 2 * n + 1; break;
        case '$':
        case '=':
        case '!':
            if (n < 0)
                break;
            if (buf->len - at < (size_t)n + 2)
                return 0;
            if (lines != NULL)
                lines_add_payload(lines, buf->data + at, (size_t)n);
            at += (size_t)n + 2;
            break;
        }
    }
    return at;
}

/* ---- a server under test ---- */

struct peer {
    const char *name;
    bool present;
    struct spawned process;
    int fd[CLIENTS_MAX];          /* -1: not connected */
    long long tokens[TOKENS_MAX]; /* of leases, in the order in which the server has returned them */
    size_t tokens_len;
    long long ids[CLIENTS_MAX]; /* as CLIENT ID has returned them */
    struct buffer in[CLIENTS_MAX];
    /* the reply to the last step */
    struct buffer raw;
    struct lines lines;
};

static void sleep_ms(long ms)
{
    struct timespec t = {ms / 1000, ms % 1000 * 1000000};

    nanosleep(&t, NULL);
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void peer_hang_up(struct peer *p, int client)
{
    if (p->fd[client] >= 0)
        close(p->fd[client]);
    p->fd[client] = -1;
    buffer_free(&p->in[client]);
}

/* Closes the sending side of a connection. Replies can still arrive. */
static void peer_end(struct peer *p, int client)
{
    if (p->fd[client] >= 0)
        shutdown(p->fd[client], SHUT_WR);
}

static void peer_disconnect(struct peer *p)
{
    for (int c = 0; c < CLIENTS_MAX; c++)
        peer_hang_up(p, c);
}

/* Returns the same as spawn_stop(). */
static int peer_stop(struct peer *p)
{
    peer_disconnect(p);
    buffer_free(&p->raw);
    lines_clear(&p->lines);
    return spawn_stop(&p->process);
}

static int peer_client(struct peer *p, int client)
{
    if (p->fd[client] < 0)
        p->fd[client] = spawn_connect(p->process.port);
    return p->fd[client];
}

/* Reads more bytes. Returns false if the connection is closed or broken, or if nothing arrives in time. */
static bool peer_read(struct peer *p, int client)
{
    static char chunk[1 << 16];
    ssize_t n = spawn_receive(p->fd[client], chunk, sizeof chunk);

    if (n <= 0)
        return false;
    buffer_add(&p->in[client], chunk, (size_t)n);
    return true;
}

/* Returns true if the other side has closed the connection and everything was read. */
static bool peer_is_closed(struct peer *p, int client)
{
    char byte;
    bool closed = p->in[client].len == 0 && spawn_receive(p->fd[client], &byte, 1) == 0;

    close(p->fd[client]);
    p->fd[client] = -1;
    p->in[client].len = 0;
    return closed;
}

static bool peer_send(struct peer *p, int client, const struct buffer *request)
{
    int fd = peer_client(p, client);

    return fd >= 0 && spawn_send(fd, request->data, request->len);
}

/* Moves this number of replies into p->raw and p->lines. */
static bool peer_receive(struct peer *p, int client, int replies)
{
    p->raw.len = 0;
    lines_clear(&p->lines);
    while (replies-- > 0) {
        size_t len;

        while ((len = reply_walk(&p->in[client], NULL)) == 0) {
            if (!peer_read(p, client))
                return false;
        }
        reply_walk(&p->in[client], &p->lines);
        buffer_add(&p->raw, p->in[client].data, len);
        buffer_cut_front(&p->in[client], len);
    }
    return true;
}

/* ---- transcripts ---- */

enum how { AS_WORDS, AS_INLINE, AS_RAW };

/* One request, and the expected reply. */
struct step {
    size_t line_number;
    const char *text; /* the request as it is written in the transcript */
    enum how how;
    int client;
    int replies;
    bool unordered, scan, corral_only, differs, closes, eventually, waits;
    struct lines expected;
};

/* Reads the next word of a request line, split as by redis-cli. Returns false if there is none. */
static bool read_word(const char **at, struct buffer *word)
{
    char quote = '\0';
    bool any = false;

    word->len = 0;
    buffer_add(word, "", 0);
    while (**at == ' ')
        (*at)++;
    while (**at != '\0' && (quote != '\0' || **at != ' ')) {
        size_t repeat = quote == '\0' ? buffer_add_repeat(word, *at) : 0;
        char c;

        any = true;
        if (repeat > 0) {
            *at += repeat;
            continue;
        }
        c = *(*at)++;
        if (quote == '\0' && (c == '"' || c == '\'')) {
            quote = c;
        } else if (c == quote && quote != '\0') {
            quote = '\0';
        } else {
            if (c == '\\' && quote == '"')
                c = buffer_escape(at);
            buffer_add(word, &c, 1);
        }
    }
    return any;
}

/* Adds a number in place of a word: {token3} is the third lease token that this server has returned, and
 * {id2} the id of connection 2. */
static void put_number(struct buffer *word, const struct peer *p)
{
    const char *text = word->data;
    long long number;
    char digits[32];
    size_t index;
    int used = 0;

    if (sscanf(text, "{token%zu}%n", &index, &used) == 1 && (size_t)used == word->len) {
        assert_true(index >= 1 && index <= p->tokens_len);
        number = p->tokens[index - 1];
    } else if (sscanf(text, "{id%zu}%n", &index, &used) == 1 && (size_t)used == word->len) {
        assert_true(index >= 1 && index <= CLIENTS_MAX);
        number = p->ids[index - 1];
    } else {
        return;
    }
    snprintf(digits, sizeof digits, "%lld", number);
    word->len = 0;
    buffer_add_string(word, digits);
}

static void note_tokens(struct peer *p)
{
    for (size_t i = 0; i + 1 < p->lines.n; i++) {
        long long token;

        if (strcmp(p->lines.text[i], "token") != 0 || sscanf(p->lines.text[i + 1], ":%lld", &token) != 1 ||
            token == 0)
            continue;
        assert_true(p->tokens_len < TOKENS_MAX);
        p->tokens[p->tokens_len++] = token;
    }
}

/* Writes the bytes to send. In a @scan, the word "CURSOR" stands for `cursor`. */
static void step_encode(const struct peer *p, const struct step *s, const char *cursor, struct buffer *out)
{
    /* Some words have 64 MB. It takes the kernel longer to provide new pages than it takes to fill them. So
     * the memory is kept for the next request. */
    static struct buffer word, body;
    const char *at = s->text;
    char head[32];
    size_t words = 0;

    out->len = body.len = 0;
    buffer_add(out, "", 0);
    if (s->how == AS_INLINE) {
        buffer_add_string(out, s->text);
        buffer_add_string(out, "\r\n");
        return;
    }
    for (; read_word(&at, &word); words++) {
        if (s->how == AS_RAW) {
            buffer_add(out, word.data, word.len);
            continue;
        }
        if (s->scan && strcmp(word.data, "CURSOR") == 0) {
            word.len = 0;
            buffer_add_string(&word, cursor);
        }
        put_number(&word, p);
        snprintf(head, sizeof head, "$%zu\r\n", word.len);
        buffer_add_string(&body, head);
        buffer_add(&body, word.data, word.len);
        buffer_add_string(&body, "\r\n");
    }
    if (s->how == AS_WORDS) {
        snprintf(head, sizeof head, "*%zu\r\n", words);
        buffer_add_string(out, head);
        buffer_add(out, body.data, body.len);
    }
}

/* Repeats the request until the cursor is 0 again. Then p->lines contains all elements, sorted and without
 * repetition, because SCAN promises no more than that. */
static bool run_scan(struct peer *p, const struct step *s)
{
    struct buffer request = {0};
    struct lines all = {0};
    char cursor[32] = "0";
    bool ok = false;

    for (int calls = 0; calls < SCAN_CALLS_MAX; calls++) {
        step_encode(p, s, cursor, &request);
        if (!peer_send(p, s->client, &request) || !peer_receive(p, s->client, 1) || p->lines.n < 4)
            break;
        snprintf(cursor, sizeof cursor, "%s", p->lines.text[2]); /* *2, $n, cursor, *m, ... */
        for (size_t i = 5; i < p->lines.n; i += 2) {
            struct buffer copy = {0};

            buffer_add_string(&copy, p->lines.text[i]);
            lines_take(&all, &copy);
        }
        if (strcmp(cursor, "0") == 0) {
            ok = true;
            break;
        }
    }
    buffer_free(&request);
    lines_clear(&p->lines);
    lines_sort(&all);
    lines_drop_repeats(&all);
    p->lines = all;
    return ok;
}

static bool run_step(struct peer *p, const struct step *s)
{
    static struct buffer request;
    bool ok;

    if (s->scan)
        return run_scan(p, s);
    step_encode(p, s, "", &request);
    ok = peer_send(p, s->client, &request) && peer_receive(p, s->client, s->replies);
    note_tokens(p);
    if (strcmp(s->text, "CLIENT ID") == 0 && p->lines.n > 0)
        p->ids[s->client] = atoll(p->lines.text[0] + 1);
    if (s->closes)
        ok = peer_is_closed(p, s->client) && ok;
    return ok;
}

/* ---- comparing ---- */

static bool is_pattern(const char *expected)
{
    return expected[0] == '~' && expected[1] == ' ';
}

static bool line_fits(const char *expected, const char *got)
{
    struct buffer whole = {0};
    regex_t regex;
    bool fits;

    if (!is_pattern(expected)) {
        size_t repeat = buffer_add_repeat(&whole, expected);

        buffer_add_string(&whole, expected + repeat);
        fits = strcmp(whole.data, got) == 0;
        buffer_free(&whole);
        return fits;
    }
    buffer_add_string(&whole, "^(");
    buffer_add_string(&whole, expected + 2);
    buffer_add_string(&whole, ")$");
    assert_int_equal(regcomp(&regex, whole.data, REG_EXTENDED | REG_NOSUB), 0);
    fits = regexec(&regex, got, 0, NULL, 0) == 0;
    regfree(&regex);
    buffer_free(&whole);
    return fits;
}

static bool is_ellipsis(const char *expected)
{
    return strcmp(expected, "...") == 0;
}

static bool lines_fit(const struct lines *expected, const struct lines *got)
{
    size_t n = expected->n;

    if (n > 0 && is_ellipsis(expected->text[n - 1]) && got->n >= --n)
        ; /* the rest of the reply does not matter */
    else if (expected->n != got->n)
        return false;
    for (size_t i = 0; i < n; i++) {
        if (!line_fits(expected->text[i], got->text[i]))
            return false;
    }
    return true;
}

static void show(const char *whose, const struct lines *l)
{
    print_error("    %s\n", whose);
    for (size_t i = 0; i < l->n; i++)
        print_error("        %.*s\n", SHOWN_MAX, l->text[i]);
}

static bool has_patterns(const struct lines *l)
{
    for (size_t i = 0; i < l->n; i++) {
        if (is_pattern(l->text[i]) || is_ellipsis(l->text[i]))
            return true;
    }
    return false;
}

/* Sends one step to the servers that are running. Returns false after it has printed what was wrong. */
static bool play_step(const char *file, struct step *s, struct peer *corral, struct peer *redis)
{
    struct peer *peers[] = {corral, redis};
    bool answered[2] = {false, false};
    bool fine = true;

    if (s->unordered)
        lines_sort(&s->expected);
    for (int i = 0; i < 2; i++) {
        struct peer *p = peers[i];
        bool judged = p == corral || !s->differs;

        if (!p->present || (p == redis && s->corral_only))
            continue;
        answered[i] = run_step(p, s);
        for (int64_t end = now_ms() + EVENTUALLY_MS;
             s->eventually && answered[i] && !lines_fit(&s->expected, &p->lines) && now_ms() < end;) {
            sleep_ms(1);
            answered[i] = run_step(p, s);
        }
        if (s->unordered)
            lines_sort(&p->lines);
        if (judged && !(answered[i] && lines_fit(&s->expected, &p->lines))) {
            print_error("%s:%zu: > %.*s\n", file, s->line_number, SHOWN_MAX, s->text);
            if (!answered[i])
                print_error("    %s: connection closed, or no answer in time. Does the step need @waits?\n",
                            p->name);
            show("expected", &s->expected);
            show(p->name, &p->lines);
            fine = false;
        }
    }
    if (fine && answered[0] && answered[1] && !s->differs && !s->unordered && !s->scan &&
        !has_patterns(&s->expected) &&
        (corral->raw.len != redis->raw.len ||
         memcmp(corral->raw.data, redis->raw.data, corral->raw.len) != 0)) {
        print_error("%s:%zu: > %.*s\n    the same text, but not the same bytes\n", file, s->line_number,
                    SHOWN_MAX, s->text);
        fine = false;
    }
    return fine;
}

/* ---- reading a transcript ---- */

struct play {
    const char *file;
    struct peer corral, redis;
    struct step step; /* the step that is being read; text == NULL: none */
    struct step next; /* the directives for the next step */
    unsigned failures, steps;
};

static void play_flush(struct play *play)
{
    struct step *s = &play->step;

    if (s->text != NULL) {
        play->steps++;
        if (s->waits)
            manual_clock_run();
        if (!(s->corral_only && !play->corral.present) &&
            !play_step(play->file, s, &play->corral, &play->redis))
            play->failures++;
        manual_clock_stop();
    }
    lines_clear(&s->expected);
    *s = (struct step){0};
}

static bool starts(const char *line, const char *prefix, const char **rest)
{
    size_t n = strlen(prefix);

    if (strncmp(line, prefix, n) != 0 || (line[n] != '\0' && line[n] != ' '))
        return false;
    *rest = line[n] == ' ' ? line + n + 1 : line + n;
    return true;
}

static void expect_closed(struct play *play, int client, size_t number)
{
    struct peer *peers[] = {&play->corral, &play->redis};

    for (int i = 0; i < 2; i++) {
        if (!peers[i]->present || (peers[i]->fd[client] >= 0 && peer_is_closed(peers[i], client)))
            continue;
        print_error("%s:%zu: %s has not closed connection %d\n", play->file, number, peers[i]->name,
                    client + 1);
        play->failures++;
    }
}

static struct reference reference;

static void read_directive(struct play *play, const char *line, size_t number)
{
    struct step *next = &play->next;
    const char *rest;

    if (starts(line, "@unordered", &rest)) {
        next->unordered = true;
    } else if (starts(line, "@scan", &rest)) {
        next->scan = true;
    } else if (starts(line, "@corral", &rest)) {
        next->corral_only = true;
    } else if (starts(line, "@since", &rest)) {
        next->corral_only |= reference_is_before(&reference, rest);
    } else if (starts(line, "@before", &rest)) {
        next->corral_only |= !reference_is_before(&reference, rest);
    } else if (starts(line, "@changed", &rest)) {
        next->differs |= !reference_is_before(&reference, rest);
    } else if (starts(line, "@differs", &rest)) {
        next->differs = true;
    } else if (starts(line, "@replies", &rest)) {
        next->replies = atoi(rest);
    } else if (starts(line, "@closes", &rest)) {
        next->closes = true;
    } else if (starts(line, "@eventually", &rest)) {
        next->eventually = true;
    } else if (starts(line, "@closed", &rest) && rest[0] >= '1' && rest[0] <= '0' + CLIENTS_MAX) {
        expect_closed(play, rest[0] - '1', number);
    } else if (starts(line, "@hangup", &rest) && rest[0] >= '1' && rest[0] <= '0' + CLIENTS_MAX) {
        peer_hang_up(&play->corral, rest[0] - '1');
        peer_hang_up(&play->redis, rest[0] - '1');
    } else if (starts(line, "@ends", &rest) && rest[0] >= '1' && rest[0] <= '0' + CLIENTS_MAX) {
        peer_end(&play->corral, rest[0] - '1');
        peer_end(&play->redis, rest[0] - '1');
    } else if (starts(line, "@sleep", &rest)) {
        manual_clock_advance(atol(rest));
    } else if (starts(line, "@waits", &rest)) {
        next->waits = true;
    } else if (starts(line, "@reconnect", &rest)) {
        peer_disconnect(&play->corral);
        peer_disconnect(&play->redis);
    } else {
        fail_msg("%s:%zu: no such directive: %s", play->file, number, line);
    }
}

static bool read_request(struct play *play, const char *line, size_t number)
{
    struct step s = play->next;
    const char *rest;

    if (starts(line, ">", &rest)) {
        s.how = AS_WORDS;
    } else if (line[0] >= '2' && line[0] <= '0' + CLIENTS_MAX && starts(line + 1, ">", &rest)) {
        s.how = AS_WORDS;
        s.client = line[0] - '1';
    } else if (line[0] >= '1' && line[0] <= '0' + CLIENTS_MAX && starts(line + 1, "<", &rest)) {
        s.how = AS_RAW; /* without any bytes */
        s.client = line[0] - '1';
    } else if (starts(line, "inline>", &rest)) {
        s.how = AS_INLINE;
    } else if (starts(line, "raw>", &rest)) {
        s.how = AS_RAW;
    } else {
        return false;
    }
    s.text = rest;
    s.line_number = number;
    play->step = s;
    play->next = (struct step){.replies = 1};
    return true;
}

/* Directives take effect when they are read, so the step before them must have ended. */
static void play_line(struct play *play, const char *line, size_t number)
{
    struct buffer copy = {0};

    if (line[0] == '\0' || line[0] == '#') {
        play_flush(play);
    } else if (line[0] == '@') {
        play_flush(play);
        read_directive(play, line, number);
    } else {
        struct step before = play->step;

        play->step = (struct step){0};
        if (read_request(play, line, number)) {
            struct step now = play->step;

            play->step = before;
            play_flush(play);
            play->step = now;
            return;
        }
        play->step = before;
        if (play->step.text == NULL)
            fail_msg("%s:%zu: an answer without a request: %s", play->file, number, line);
        buffer_add_string(&copy, line);
        lines_take(&play->step.expected, &copy);
    }
}

/* ---- the servers ---- */

static const char *path_in(char out[SPAWN_PATH_MAX], const char *dir, const char *name)
{
    assert_true(snprintf(out, SPAWN_PATH_MAX, "%s/%s", dir, name) < SPAWN_PATH_MAX);
    return out;
}

static void peer_init(struct peer *p, const char *name, bool present)
{
    *p = (struct peer){.name = name, .present = present};
    for (int c = 0; c < CLIENTS_MAX; c++)
        p->fd[c] = -1;
}

static char corrald_path[SPAWN_PATH_MAX];
static char redis_path[SPAWN_PATH_MAX];

/* After a transaction, requests have to declare their keys for a while. self-check then stops the node if a
 * command uses any others. */
static void begin_declarations(int port)
{
    static const char request[] = "MULTI\r\nEXEC\r\nCONFIG RESETSTAT\r\nQUIT\r\n";
    int fd = spawn_connect(port);
    char reply[64];

    assert_true(fd >= 0 && spawn_send(fd, request, strlen(request)));
    while (spawn_receive(fd, reply, sizeof reply) > 0)
        ;
    close(fd);
}

static void start_both(struct play *play, const char *dir)
{
    char log[SPAWN_PATH_MAX];

    peer_init(&play->corral, "corral", corrald_path[0] != '\0');
    peer_init(&play->redis, "redis", redis_path[0] != '\0');
    /* On a busy machine, any command may be slow. It must not get into the slow log by chance. */
    char slow[] = "--slowlog-log-slower-than", never[] = "1000000000";

    if (play->corral.present) {
        char *argv[] = {corrald_path, "--port",    NULL,  "--memcache-port",
                        "0",          "--threads", "2",   "--self-check",
                        "yes",        slow,        never, NULL};

        spawn_server(&play->corral.process, argv, 2, path_in(log, dir, "corral.log"));
        begin_declarations(play->corral.process.port);
    }
    if (play->redis.present) {
        char *argv[] = {redis_path,     "--port", NULL,    "--bind", "127.0.0.1", "--save", "",
                        "--appendonly", "no",     "--dir", NULL,     slow,        never,    NULL};

        argv[10] = (char *)(uintptr_t)dir;
        spawn_server(&play->redis.process, argv, 2, path_in(log, dir, "redis.log"));
    }
}

static void remove_dir(const char *dir)
{
    static const char *const names[] = {"corral", "redis", "corral.log", "redis.log"};
    char path[SPAWN_PATH_MAX];

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        path_in(path, dir, names[i]);
        unlink(path);
    }
    rmdir(dir);
}

/* Returns true if all replies were right. */
static bool play_file(const char *file)
{
    struct play play = {.file = file, .next.replies = 1};
    char dir[] = "/tmp/corral-wire-XXXXXX";
    struct lines text = {0};
    char *line = NULL;
    size_t size = 0;
    ssize_t len;
    int status;
    FILE *f;

    assert_non_null(mkdtemp(dir));
    assert_non_null(f = fopen(play.file, "r"));
    while ((len = getline(&line, &size, f)) >= 0) {
        struct buffer copy = {0};

        if (len > 0 && line[len - 1] == '\n')
            len--;
        buffer_add(&copy, line, (size_t)len);
        lines_take(&text, &copy);
    }
    free(line);
    fclose(f);

    start_both(&play, dir);
    manual_clock_stop();
    for (size_t i = 0; i < text.n; i++)
        play_line(&play, text.text[i], i + 1);
    play_flush(&play);
    status = peer_stop(&play.corral);
    if (!(WIFEXITED(status) && WEXITSTATUS(status) == 0)) {
        print_error("%s: corrald did not stop cleanly (status %d)\n", play.file, status);
        play.failures++;
    }
    peer_stop(&play.redis);
    if (play.failures == 0)
        remove_dir(dir);
    lines_clear(&text);
    if (play.failures > 0)
        print_error("%s: %u of %u answers are wrong; logs in %s\n", file, play.failures, play.steps, dir);
    return play.failures == 0;
}

static void play_transcript(void **state)
{
    if (corrald_path[0] == '\0' && redis_path[0] == '\0')
        skip();
#ifdef __SANITIZE_THREAD__
    if (strstr(*state, "script_abuse") != NULL) /* the thread sanitizer ends a node with so deep calls */
        skip();
#endif
    assert_true(play_file(*state));
}

/* ---- all of them ---- */

int main(void)
{
    const char *pattern = spawn_setting("CORRAL_TRANSCRIPTS", "tests/wire/*.resp.txt");
    struct CMUnitTest *tests;
    glob_t found;
    int failed;

    if (glob(pattern, 0, NULL, &found) != 0) {
        fprintf(stderr, "no transcripts: %s\n", pattern);
        return 1;
    }
    if (!spawn_find_corrald(corrald_path)) {
        corrald_path[0] = '\0';
        print_message("corrald is not built: transcripts are not played at Corral\n");
    }
    if (!spawn_find(spawn_setting("REDIS_SERVER", "redis-server"), redis_path)) {
        redis_path[0] = '\0';
        print_message("redis-server is not installed: nothing to compare with\n");
    } else if (!(reference = reference_identify(redis_path)).is_known) {
        redis_path[0] = '\0';
        print_message("the transcripts do not know this version of Redis, so they only check Corral\n");
    }
    manual_clock_install();

    assert_non_null(tests = calloc(found.gl_pathc, sizeof *tests));
    for (size_t i = 0; i < found.gl_pathc; i++)
        tests[i] = (struct CMUnitTest){found.gl_pathv[i], play_transcript, NULL, NULL, found.gl_pathv[i]};
    failed = _cmocka_run_group_tests("transcripts", tests, found.gl_pathc, NULL, NULL);
    free(tests);
    globfree(&found);
    return failed;
}
