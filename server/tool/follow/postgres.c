#include "server/tool/follow/postgres.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "server/base/clock.h"
#include "server/base/process/library.h"

enum { CONNECT_MS = 10 * 1000, DIAG_SQLSTATE = 'C', DIAG_MESSAGE = 'M' };

struct postgres_library pq;
_Thread_local void (*postgres_wait)(int fd, short events);

const char *postgres_missing(void)
{
#define FUNCTION(result, name, ...) {"PQ" #name, (void **)&pq.name},
    static const struct loaded_function functions[] = {POSTGRES_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    static struct library_file file = {.name = "libpq.so.5",
                                       .need = "PostgreSQL needs libpq (on Debian: libpq5)",
                                       .functions = functions,
                                       .len = sizeof functions / sizeof *functions};

    return library_missing(&file);
}

/* ---- errors ---- */

/* Copies the first line, without the blanks around it. */
static void copy_line(struct postgres_error *e, const char *text)
{
    text += strspn(text, " \t\n");
    snprintf(e->text, sizeof e->text, "%.*s", (int)strcspn(text, "\n"), text);
}

/* libpq has no function for the SQLSTATE of a failed connection, but it writes it into long messages:
 * `... FATAL:  28P01: password authentication failed`. The word FATAL can be in any language. */
static void read_state(struct postgres_error *e)
{
    for (char *at = strstr(e->text, ":  "); at != NULL; at = strstr(at + 1, ":  ")) {
        char *state = at + 3;
        size_t len = 0;

        while (isupper((unsigned char)state[len]) || isdigit((unsigned char)state[len]))
            len++;
        if (len == POSTGRES_STATE_LEN && strncmp(state + len, ": ", 2) == 0) {
            memcpy(e->state, state, len);
            e->state[len] = '\0';
            memmove(e->text, state + len + 2, strlen(state + len + 2) + 1);
            return;
        }
    }
}

static void fail(struct postgres_error *e, PGconn *conn)
{
    *e = (struct postgres_error){.state = ""};
    copy_line(e, conn != NULL ? pq.errorMessage(conn) : "out of memory");
    read_state(e);
}

/* libpq has no function for the errno of a failed connection. Its message has a line for each address that it
 * has tried, and indented hints. A server that stops removes its Unix socket. */
static bool is_down(PGconn *conn)
{
    const char *line = pq.errorMessage(conn), *host = pq.host(conn);
    bool is_file = host != NULL && host[0] == '/', refused = false;

    while (*line != '\0') {
        size_t len = strcspn(line, "\n");
        char text[POSTGRES_ERROR_MAX];

        snprintf(text, sizeof text, "%.*s", (int)len, line);
        line += len + (line[len] == '\n');
        if (text[0] == '\t')
            continue;
        refused = strstr(text, strerror(ECONNREFUSED)) != NULL ||
                  (is_file && strstr(text, strerror(ENOENT)) != NULL);
        if (!refused)
            break;
    }
    return refused;
}

static void fail_to_connect(struct postgres_error *e, PGconn *conn)
{
    fail(e, conn);
    e->is_down = conn != NULL && is_down(conn);
}

static void say_nothing(void *arg, const char *message)
{
    (void)arg;
    (void)message;
}

/* ---- connecting ---- */

static bool finish_connecting(PGconn *conn, struct postgres_error *e)
{
    int64_t until_ms = clock_steady().ms + CONNECT_MS;
    int step = PGRES_POLLING_READING + 1; /* first, the socket must become writable */

    while (pq.status(conn) != CONNECTION_BAD && step != PGRES_POLLING_OK && step != PGRES_POLLING_FAILED) {
        int fd = pq.socket(conn);
        short events = step == PGRES_POLLING_READING ? POLLIN : POLLOUT;

        if (clock_steady().ms > until_ms) {
            snprintf(e->text, sizeof e->text, "%s does not answer", pq.host(conn));
            return false;
        }
        postgres_wait(fd, events);
        if (poll(&(struct pollfd){.fd = fd, .events = events}, 1, 0) > 0)
            step = pq.connectPoll(conn);
    }
    if (step == PGRES_POLLING_OK)
        return true;
    fail_to_connect(e, conn);
    return false;
}

/* Later parameters replace earlier ones, and empty ones do not count. The URL is expanded at its place. */
static PGconn *connect_with(const char *const *names, const char *const *values, struct postgres_error *e)
{
    PGconn *conn = pq.connectStartParams(names, values, 1);

    *e = (struct postgres_error){.state = ""};
    if (conn == NULL || pq.status(conn) == CONNECTION_BAD) {
        fail_to_connect(e, conn);
        goto failed;
    }
    pq.setErrorVerbosity(conn, PQERRORS_VERBOSE);
    pq.setNoticeProcessor(conn, say_nothing, NULL);
    if (!finish_connecting(conn, e))
        goto failed;
    pq.setErrorVerbosity(conn, PQERRORS_DEFAULT);
    return conn;
failed:
    if (conn != NULL)
        pq.finish(conn);
    return NULL;
}

PGconn *postgres_connect(const char *url, bool replication, struct postgres_error *e)
{
    const char *names[] = {"fallback_application_name",
                           "client_encoding",
                           "tcp_user_timeout",
                           "dbname",
                           replication ? "replication" : NULL,
                           NULL};
    const char *values[] = {"corral follow", "UTF8", "10000", url, "database", NULL};

    return connect_with(names, values, e);
}

PGconn *postgres_connect_host(const char *url, const char *host, const char *ip, const char *port,
                              struct postgres_error *e)
{
    const char *names[] = {"fallback_application_name", "dbname", "host", "hostaddr", "port",
                           "target_session_attrs",      NULL};
    const char *values[] = {"corral follow probe", url, host, ip, port, "any", NULL};

    return connect_with(names, values, e);
}

void postgres_database(const char *url, char *name, size_t len)
{
    PGconn *conn = pq.connectStartParams((const char *[]){"dbname", NULL}, (const char *[]){url, NULL}, 1);

    snprintf(name, len, "%s", conn != NULL && pq.db(conn) != NULL ? pq.db(conn) : "");
    if (conn != NULL)
        pq.finish(conn);
}

/* ---- queries ---- */

/* Such a result would be returned again and again. */
static bool is_copy(int status)
{
    return status == PGRES_COPY_BOTH || status == PGRES_COPY_IN || status == PGRES_COPY_OUT;
}

PGresult *postgres_answer(PGconn *conn, struct postgres_error *e)
{
    PGresult *result = NULL, *next;
    int status;

    *e = (struct postgres_error){.state = ""};
    do {
        while (pq.flush(conn) > 0 || pq.isBusy(conn)) {
            postgres_wait(pq.socket(conn), POLLIN);
            if (!pq.consumeInput(conn))
                break;
        }
        if ((next = pq.getResult(conn)) != NULL) {
            if (result != NULL)
                pq.clear(result);
            result = next;
        }
    } while (next != NULL && !is_copy(pq.resultStatus(next)));
    status = result != NULL ? pq.resultStatus(result) : -1;
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_COPY_BOTH)
        return result;
    fail(e, conn);
    if (result != NULL && pq.resultErrorField(result, DIAG_SQLSTATE) != NULL) {
        snprintf(e->state, sizeof e->state, "%s", pq.resultErrorField(result, DIAG_SQLSTATE));
        copy_line(e, pq.resultErrorField(result, DIAG_MESSAGE));
    }
    if (result != NULL)
        pq.clear(result);
    return NULL;
}

PGresult *postgres_ask(PGconn *conn, const char *query, int len, const char *const *values,
                       struct postgres_error *e)
{
    int sent = values == NULL ? pq.sendQuery(conn, query)
                              : pq.sendQueryParams(conn, query, len, NULL, values, NULL, NULL, 0);

    if (sent)
        return postgres_answer(conn, e);
    fail(e, conn);
    return NULL;
}

uint64_t postgres_position(const char *text)
{
    unsigned high = 0, low = 0;

    return sscanf(text, "%X/%X", &high, &low) == 2 ? (uint64_t)high << 32 | low : 0;
}
