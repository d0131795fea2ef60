/* test_links.c - connects to cluster-link-port as other nodes do: with the key of the cluster, with a key
 * that is removed later, and without a key.
 *
 * CORRAL_BIN  directory of corrald  bin */
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/nodes/remote/link/handshake.h"
#include "tests/unit/support/spawn.h"

enum { ANSWER_MAX = 4096, STRANGERS = 40, STRANGERS_MAX = 4 };

static struct spawned node;
static int port, link_port, cluster_port;
static char folder[64], secret[96], program[SPAWN_PATH_MAX];
static struct node_id node_id;

/* ---- the node ---- */

/* Writes a file with keys. A key consists of equal bytes, and `names` has a letter for each key. */
static void write_keys(const char *path, const char *names)
{
    FILE *file = fopen(path, "w");
    uint8_t key[KEY_BYTES];
    char text[KEY_TEXT_MAX];

    assert_non_null(file);
    for (; *names != '\0'; names++) {
        memset(key, *names, sizeof key);
        key_print(key, text);
        fprintf(file, "%s\n", text);
    }
    fclose(file);
}

/* Sends an inline command, and returns one line of the reply without its end. */
static void ask(const char *line, char answer[ANSWER_MAX])
{
    int fd = spawn_connect(port);
    size_t len = 0;
    ssize_t n;

    assert_true(fd >= 0 && spawn_send(fd, line, strlen(line)) && spawn_send(fd, "\r\nQUIT\r\n", 8));
    while (len < ANSWER_MAX - 1 && (n = spawn_receive(fd, answer + len, ANSWER_MAX - 1 - len)) > 0)
        len += (size_t)n;
    answer[len] = '\0';
    close(fd);
}

static void learn_id(void)
{
    char answer[ANSWER_MAX];
    const char *at;

    do /* the node accepts clients a moment before it serves its keys */
        ask("CLUSTER INFO", answer);
    while (strstr(answer, "cluster_state:ok") == NULL);
    ask("CLUSTER MYID", answer);
    at = strstr(answer, "\r\n");
    assert_non_null(at);
    for (size_t i = 0; i < NODE_ID_BYTES; i++) {
        unsigned byte;

        assert_int_equal(sscanf(at + 2 + 2 * i, "%2x", &byte), 1);
        node_id.bytes[i] = (uint8_t)byte;
    }
}

static int start_node(void **state)
{
    char log[96], ports[4][8], opens[32];
    char *argv[] = {program,  "--port",
                    ports[0], "--memcache-port",
                    "0",      "--threads",
                    "1",      "--cluster-enabled",
                    "yes",    "--cluster-port",
                    ports[1], "--cluster-link-port",
                    ports[2], "--cluster-client-port",
                    ports[3], "--cluster-secret-file",
                    secret,   "--cluster-strangers-max",
                    "4",      "--requirepass",
                    "",       "--cluster-lease-ms",
                    "20000",  "--cluster-opens",
                    opens,    NULL};

    (void)state;
    umask(077);
    snprintf(folder, sizeof folder, "/tmp/corral_test_links.XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(secret, sizeof secret, "%s/secret", folder);
    snprintf(log, sizeof log, "%s/log", folder);
    assert_true(spawn_find_corrald(program));
    write_keys(secret, "a");
    port = spawn_free_port();
    cluster_port = spawn_free_port();
    link_port = spawn_free_port();
    snprintf(ports[0], 8, "%d", port);
    snprintf(ports[1], 8, "%d", cluster_port);
    snprintf(ports[2], 8, "%d", link_port);
    snprintf(ports[3], 8, "%d", spawn_free_port());
    /* Without this, or if it starts later, the node waits for the leases of an older cluster. */
    snprintf(opens, sizeof opens, "%.3f", (double)clock_now_us() / 1e6 + 1);
    assert_true(spawn_start(&node, argv, port, log));
    learn_id();
    return 0;
}

static int stop_node(void **state)
{
    char path[96];

    (void)state;
    assert_int_equal(spawn_stop(&node), 0);
    snprintf(path, sizeof path, "%s/log", folder);
    unlink(path);
    unlink(secret);
    return rmdir(folder);
}

/* ---- a connection to it ---- */

struct peer {
    int fd;
    uint32_t calls;
    uint8_t in[ANSWER_MAX];
    size_t in_len;
    size_t taken; /* bytes of the last frame */
};

/* Returns false if the node has closed the connection. */
static bool next_frame(struct peer *p, struct peer_header *header, struct slice *body)
{
    ssize_t n;

    memmove(p->in, p->in + p->taken, p->in_len - p->taken);
    p->in_len -= p->taken;
    p->taken = 0;
    while (peer_cut(p->in, p->in_len, header, body) == PEER_MORE) {
        if ((n = spawn_receive(p->fd, p->in + p->in_len, sizeof p->in - p->in_len)) <= 0)
            return false;
        p->in_len += (size_t)n;
    }
    p->taken = PEER_LENGTH + header->length;
    return true;
}

static struct peer link_by_key(char name)
{
    struct peer p = {.fd = spawn_connect(link_port)};
    struct cluster_identity cluster = secrets_identity("corral");
    struct handshake_self self = {.secrets = secrets_new()};
    struct handshake handshake = {.other = node_id};
    uint8_t frame[PEER_GREETING_MAX], *end = frame;
    char path[96], err[160];
    struct peer_header header;
    struct slice body;

    snprintf(path, sizeof path, "%s/ours", folder);
    write_keys(path, (char[]){name, '\0'});
    assert_true(secrets_load(self.secrets, path, err, sizeof err));
    unlink(path);
    memcpy(self.cluster, cluster.id, sizeof self.cluster);
    memset(self.id.bytes, 'x', sizeof self.id.bytes);

    handshake_begin(&handshake, &self, &end);
    assert_true(p.fd >= 0 && spawn_send(p.fd, frame, (size_t)(end - frame)));
    assert_true(next_frame(&p, &header, &body));
    end = frame;
    assert_int_equal(handshake_challenged(&handshake, &self, &header, body, &end), HANDSHAKE_OK);
    assert_true(spawn_send(p.fd, frame, (size_t)(end - frame)));
    secrets_free(&self.secrets);
    return p;
}

static size_t words_of(const char *line, struct slice *words)
{
    size_t n = 0;

    while (*line != '\0') {
        size_t len = strcspn(line, " ");

        words[n++] = (struct slice){(const uint8_t *)line, len};
        line += len + (line[len] != '\0');
    }
    return n;
}

static size_t put_words(uint8_t *to, const char *line)
{
    struct slice words[8];
    struct request rq = {.argv = words, .argc = (uint32_t)words_of(line, words), .argv_max = 8};

    return (size_t)(peer_put_request(to, &rq, 1) - to);
}

/* Returns the reply as text. If the status is not OK, the text begins with it. */
static const char *told(struct peer *p)
{
    static char text[ANSWER_MAX];
    struct peer_header header;
    struct slice body;

    if (!next_frame(p, &header, &body))
        return "hung up";
    assert_int_equal(header.kind, PEER_ANSWER);
    assert_int_equal(header.id, p->calls);
    if (body.data[0] != PEER_OK)
        snprintf(text, sizeof text, "status %d", body.data[0]);
    else
        snprintf(text, sizeof text, "%.*s", (int)body.len - 1, (const char *)body.data + 1);
    return text;
}

static const char *call(struct peer *p, enum peer_kind kind, enum peer_dialect dialect, const uint8_t *body,
                        size_t len)
{
    struct peer_header h = {.kind = (uint8_t)kind,
                            .dialect = (uint8_t)dialect,
                            .flags = PEER_LOCAL,
                            .id = ++p->calls,
                            .time_ms = 5000};
    uint8_t head[PEER_HEADER];

    peer_put_header(head, &h, len);
    if (!spawn_send(p->fd, head, sizeof head) || !spawn_send(p->fd, body, len))
        return "hung up";
    return told(p);
}

static const char *request(struct peer *p, enum peer_dialect dialect, const char *line)
{
    uint8_t body[512];

    return call(p, PEER_REQUEST, dialect, body, put_words(body, line));
}

static const char *transaction(struct peer *p, const char *first, const char *second)
{
    const char *lines[] = {first, second};
    uint8_t body[1024];
    size_t at = 0;

    for (int i = 0; i < 2; i++) {
        size_t len = put_words(body + at + PEER_LENGTH, lines[i]);

        for (unsigned b = 0; b < PEER_LENGTH; b++)
            body[at + b] = (uint8_t)(len >> 8 * b);
        at += PEER_LENGTH + len;
    }
    return call(p, PEER_TRANSACTION, PEER_RESP2, body, at);
}

/* ---- tests ---- */

static void refused(const char *answer)
{
    if (strstr(answer, "other nodes may not ask for this") == NULL && strstr(answer, "EXECABORT") == NULL)
        fail_msg("not refused: %s", answer);
}

static void links_accept_only_commands_on_keys(void **state)
{
    struct peer p = link_by_key('a');
    char answer[ANSWER_MAX];

    (void)state;
    assert_string_equal(request(&p, PEER_RESP2, "SET k v"), "+OK\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "MGET k nothing"), "*2\r\n$1\r\nv\r\n$-1\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "DBSIZE"), ":1\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "OBJECT ENCODING k"), "$6\r\nembstr\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "PUBLISH c m"), ":0\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "CLIENT KILL ID 1"), ":0\r\n");
    assert_string_equal(request(&p, PEER_TEXT, "get k none"), "VALUE k 0 1\r\nv\r\nEND\r\n");
    assert_string_equal(transaction(&p, "GET k", "PING"), "*2\r\n$1\r\nv\r\n+PONG\r\n");
    assert_string_equal(request(&p, PEER_RESP2, "GET"),
                        "-ERR wrong number of arguments for 'get' command\r\n");

    refused(request(&p, PEER_RESP2, "CONFIG GET requirepass"));
    refused(request(&p, PEER_RESP3, "config set maxmemory 1mb"));
    refused(request(&p, PEER_RESP2, "SHUTDOWN NOW"));
    refused(request(&p, PEER_RESP2, "DEBUG SLEEP 0"));
    refused(request(&p, PEER_RESP2, "CLUSTER DRAIN"));
    refused(request(&p, PEER_RESP2, "CLIENT REPLY OFF"));
    refused(request(&p, PEER_RESP2, "MONITOR"));
    refused(request(&p, PEER_RESP2, "SUBSCRIBE c"));
    refused(request(&p, PEER_TEXT, "cache_memlimit 8"));
    refused(request(&p, PEER_TEXT, "stats"));
    refused(transaction(&p, "GET k", "CONFIG GET requirepass"));
    assert_int_equal(request(&p, PEER_TEXT, "flush_all")[0], '+'); /* a receipt: flush_receipt.h */
    assert_string_equal(request(&p, PEER_RESP2, "DBSIZE"), ":0\r\n");
    close(p.fd);
    ask("INFO cluster", answer);
    assert_non_null(strstr(answer, "cluster_forward_forbidden:10\r\n"));
}

/* Sends a transaction of a node that has only a hash of the value, as nodes of older versions do. The hash
 * says that the key was missing when the client watched it. */
static const char *get_if_missing(struct peer *p, const char *key)
{
    static const uint8_t no_value[16];
    struct slice watched[] = {slice_of("watched"), slice_of(key), {no_value, sizeof no_value}};
    struct slice get[] = {slice_of("get"), slice_of(key)};
    struct request parts[] = {{.argv = watched, .argc = 3}, {.argv = get, .argc = 2}};
    uint8_t body[256], *end = peer_put_part(peer_put_part(body, &parts[0], 0), &parts[1], 1);

    return call(p, PEER_TRANSACTION, PEER_RESP2, body, (size_t)(end - body));
}

static void nodes_watch_keys_for_their_clients(void **state)
{
    static const char hash_and_number[] = "*2\r\n$16\r\n";
    struct peer p = link_by_key('a');

    (void)state;
    assert_string_equal(request(&p, PEER_RESP2, "SET k v"), "+OK\r\n");
    assert_memory_equal(request(&p, PEER_RESP2, "WATCH k"), hash_and_number, sizeof hash_and_number - 1);
    assert_memory_equal(request(&p, PEER_RESP2, "WATCH none"), hash_and_number, sizeof hash_and_number - 1);
    assert_string_equal(request(&p, PEER_RESP2, "EXISTS none"), ":0\r\n");
    assert_string_equal(request(&p, PEER_TEXT, "get none"), "END\r\n");
    assert_string_equal(request(&p, PEER_TEXT, "mg none v"), "EN\r\n");
    assert_string_equal(get_if_missing(&p, "none"), "*1\r\n$-1\r\n");
    assert_string_equal(get_if_missing(&p, "k"), "*-1\r\n");
    assert_int_equal(request(&p, PEER_TEXT, "flush_all")[0], '+'); /* a receipt: flush_receipt.h */
    close(p.fd);
}

/* Node 'x' is no member of the cluster, so only messages without `in_batch` are answered. */
static void nodes_send_messages(void **state)
{
    static const uint8_t ticket[8] = {1};
    struct peer p = link_by_key('a');

    (void)state;
    assert_string_equal(call(&p, PEER_CALL_IN, PEER_RESP2, ticket, sizeof ticket), "");
    assert_string_equal(call(&p, PEER_CALL_IN, PEER_RESP2, ticket, 1), "status 1");   /* PEER_NOT_MINE */
    assert_string_equal(call(&p, PEER_STREAM, PEER_RESP2, ticket, 8), "status 2");    /* too short */
    assert_string_equal(call(&p, PEER_DELIVERED, PEER_RESP2, ticket, 0), "status 1"); /* no member */
    assert_string_equal(call(&p, (enum peer_kind)255, PEER_RESP2, ticket, sizeof ticket), "hung up");
    close(p.fd);
}

/* The other connections have two seconds to log in. This one does not have to wait for that. */
static void unknown_connections_are_replaced(void **state)
{
    int fds[STRANGERS];
    struct peer p;

    (void)state;
    for (int i = 0; i < STRANGERS; i++) {
        fds[i] = spawn_connect(link_port);
        assert_true(fds[i] >= 0);
    }
    p = link_by_key('a');
    assert_string_equal(request(&p, PEER_RESP2, "PING"), "+PONG\r\n");
    for (int i = 0; i < STRANGERS - STRANGERS_MAX; i++) {
        char byte;

        assert_int_equal(spawn_receive(fds[i], &byte, 1), 0);
    }
    assert_string_equal(request(&p, PEER_RESP2, "PING"), "+PONG\r\n");
    for (int i = 0; i < STRANGERS; i++)
        close(fds[i]);
    close(p.fd);
}

/* Waits for a line of the log, because the node may not read the file at once. */
static void reload(const char *keys, const char *said)
{
    char path[96], text[1 << 16];
    size_t len = 0;

    write_keys(secret, keys);
    kill(node.pid, SIGHUP);
    snprintf(path, sizeof path, "%s/log", folder);
    for (int tries = 0; tries < 3000; tries++) {
        FILE *log = fopen(path, "r");

        len = fread(text, 1, sizeof text - 1, log);
        fclose(log);
        text[len] = '\0';
        if (strstr(text, said) != NULL)
            return;
        poll(NULL, 0, 20);
    }
    fail_msg("the log does not say: %s", said);
}

static void a_link_ends_with_its_key(void **state)
{
    struct peer old = link_by_key('a'), new;
    struct peer_header header;
    struct slice body;
    const char *answer;

    (void)state;
    assert_string_equal(request(&old, PEER_RESP2, "SET k v"), "+OK\r\n");
    reload("ba", "keys=2");
    new = link_by_key('b');
    assert_string_equal(request(&old, PEER_RESP2, "GET k"), "$1\r\nv\r\n");
    reload("b", "event=link_ended");
    assert_true(next_frame(&old, &header, &body)); /* although nothing was asked */
    assert_int_equal(header.id, PEER_NO_CALL);
    assert_int_equal(body.data[0], PEER_CLOSING);
    answer = request(&old, PEER_RESP2, "GET k");
    assert_true(strcmp(answer, "status 3") == 0 || strcmp(answer, "hung up") == 0); /* PEER_CLOSING */
    while (strcmp(answer, "hung up") != 0)
        answer = told(&old);
    assert_string_equal(request(&new, PEER_RESP2, "GET k"), "$1\r\nv\r\n");
    close(old.fd);
    close(new.fd);
}

/* Lets a client of another node wait for an element. */
static void wait_for_element(struct peer *p, uint64_t asker)
{
    struct slice words[] = {slice_of("blpop"), slice_of("jobs"), slice_of("0")};
    struct request rq = {.argv = words, .argc = 3};
    struct peer_header h = {.kind = PEER_REQUEST, .flags = PEER_LOCAL, .id = ++p->calls, .time_ms = 60000};
    uint8_t frame[128], *body = frame + PEER_HEADER;
    size_t len = (size_t)(peer_put_request(body, &rq, asker) - body);
    struct slice rest;

    peer_put_header(frame, &h, len);
    assert_true(spawn_send(p->fd, frame, PEER_HEADER + len));
    assert_true(next_frame(p, &h, &rest));
    assert_int_equal(h.kind, PEER_PARKED);
}

/* The node wakes only a few waiting requests in each turn. So when the link ends, many of them have got an
 * element, but have not been woken yet. */
static void no_element_is_lost_when_a_link_ends(void **state)
{
    enum { JOBS = 10000 };
    static char line[2 * JOBS + 16] = "RPUSH jobs";
    char answer[ANSWER_MAX];
    struct peer p = link_by_key('b');
    struct peer_header header;
    struct slice body;
    unsigned got = 0, left;
    int fd = spawn_connect(port);

    (void)state;
    for (unsigned i = 0; i < JOBS; i++) {
        wait_for_element(&p, i + 1);
        memcpy(line + 10 + 2 * i, " j", 3);
    }
    strcat(line, "\r\n");
    write_keys(secret, "c");
    assert_true(spawn_send(fd, line, strlen(line)));
    kill(node.pid, SIGHUP);
    while (next_frame(&p, &header, &body))
        got += header.kind == PEER_ANSWER && body.data[0] == PEER_OK;
    ask("LLEN jobs", answer);
    assert_int_equal(sscanf(answer, ":%u", &left), 1);
    assert_int_equal(got + left, JOBS);
    close(p.fd);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(links_accept_only_commands_on_keys),
        cmocka_unit_test(nodes_watch_keys_for_their_clients),
        cmocka_unit_test(nodes_send_messages),
        cmocka_unit_test(unknown_connections_are_replaced),
        cmocka_unit_test(a_link_ends_with_its_key),
        cmocka_unit_test(no_element_is_lost_when_a_link_ends),
    };

    return cmocka_run_group_tests(tests, start_node, stop_node);
}
