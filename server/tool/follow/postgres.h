/* postgres.h - connections to PostgreSQL, with libpq, which is loaded only when it is needed. The build does
 * not need its headers: the functions below are the same in all versions of libpq.so.5. */
#ifndef CORRAL_FOLLOW_POSTGRES_H
#define CORRAL_FOLLOW_POSTGRES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct pg_conn PGconn;
typedef struct pg_result PGresult;
typedef struct {
    char *keyword, *envvar, *compiled, *val, *label, *dispchar;
    int dispsize;
} PQconninfoOption;

/* The values that libpq uses. */
enum { CONNECTION_BAD = 1 };
enum { PGRES_POLLING_FAILED = 0, PGRES_POLLING_READING = 1, PGRES_POLLING_OK = 3 };
enum {
    PGRES_COMMAND_OK = 1,
    PGRES_TUPLES_OK = 2,
    PGRES_COPY_OUT = 3,
    PGRES_COPY_IN = 4,
    PGRES_COPY_BOTH = 8
};
enum { PQERRORS_DEFAULT = 1, PQERRORS_VERBOSE = 2 };

/* clang-format off */
#define POSTGRES_FUNCTIONS(F) \
    F(PGconn *, connectStartParams, const char *const *, const char *const *, int) \
    F(int, connectPoll, PGconn *) F(int, status, const PGconn *) F(int, socket, const PGconn *) \
    F(int, setErrorVerbosity, PGconn *, int) F(char *, errorMessage, const PGconn *) \
    F(void *, setNoticeProcessor, PGconn *, void (*)(void *, const char *), void *) \
    F(int, serverVersion, const PGconn *) F(char *, db, const PGconn *) F(char *, user, const PGconn *) \
    F(char *, host, const PGconn *) F(PQconninfoOption *, conninfo, PGconn *) \
    F(char *, hostaddr, const PGconn *) F(char *, port, const PGconn *) \
    F(void, conninfoFree, PQconninfoOption *) \
    F(int, sendQuery, PGconn *, const char *) \
    F(int, sendQueryParams, PGconn *, const char *, int, const unsigned *, const char *const *, const int *, \
      const int *, int) \
    F(int, consumeInput, PGconn *) F(int, isBusy, PGconn *) F(int, flush, PGconn *) \
    F(PGresult *, getResult, PGconn *) F(int, resultStatus, const PGresult *) \
    F(char *, resultErrorField, const PGresult *, int) F(int, ntuples, const PGresult *) \
    F(char *, getvalue, const PGresult *, int, int) F(void, clear, PGresult *) \
    F(int, getCopyData, PGconn *, char **, int) F(int, putCopyData, PGconn *, const char *, int) \
    F(void, freemem, void *) F(void, finish, PGconn *)
/* clang-format on */
struct postgres_library {
#define FUNCTION(result, name, ...) result (*name)(__VA_ARGS__);
    POSTGRES_FUNCTIONS(FUNCTION)
#undef FUNCTION
};
extern struct postgres_library pq;

/* Returns NULL, or why libpq cannot be used. Call this first. */
const char *postgres_missing(void);

/* The functions below call this while they wait until the socket is ready, so that the program can do other
 * work. */
extern _Thread_local void (*postgres_wait)(int fd, short events);

enum { POSTGRES_ERROR_MAX = 1000, POSTGRES_STATE_LEN = 5 };

struct postgres_error {
    char state[POSTGRES_STATE_LEN + 1]; /* SQLSTATE, or "" if the connection failed */
    char text[POSTGRES_ERROR_MAX];      /* one line */
    bool is_down;                       /* no server listens at any address of the host */
};

/* Connects to the first suitable server of the URL, which can have each form that libpq knows. Each address
 * gets connect_timeout, or 10 seconds. Returns NULL if this fails. Free the connection with pq.finish(). */
PGconn *postgres_connect(const char *url, struct postgres_error *e);
/* Connects to the same address as `like`. With `replication`, the connection can read the log. */
PGconn *postgres_connect_like(PGconn *like, const char *url, bool replication, struct postgres_error *e);
/* Connects to one host of the URL, whether it is a primary server or not. */
struct host;
PGconn *postgres_connect_host(const char *url, const struct host *host, struct postgres_error *e);
/* Writes the name of the database that the URL means, without asking the server. */
void postgres_database(const char *url, char *name, size_t len);
/* Returns the value of an option in the result of pq.conninfo(), or "". */
const char *postgres_option(const PQconninfoOption *options, const char *keyword);
/* Sends a query. `values` may be NULL if the query has no parameters. Returns NULL if it fails. */
PGresult *postgres_ask(PGconn *conn, const char *query, int len, const char *const *values,
                       struct postgres_error *e);
/* For a query that was sent before: returns its result, or NULL and the error. */
PGresult *postgres_answer(PGconn *conn, struct postgres_error *e);

/* SQL for the microsecond in which the server has started. Unlike its system identifier, this differs for a
 * standby, and for a restored copy. */
#define POSTGRES_STARTED "extract(epoch FROM pg_postmaster_start_time())"
enum { POSTGRES_STARTED_MAX = 32 };

/* Reads a position in the log, for example 9/7C1A00. */
uint64_t postgres_position(const char *text);

#endif
