#include "server/tool/follow/visibility.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/base/clock.h"
#include "server/tool/follow/deletes.h"
#include "server/tool/import/must.h"

enum {
    /* Without a synchronous standby, the second delete is rarely needed. So under load, many transactions
     * share one query. After a quiet time, a few are sent at once, before clients have reloaded the keys. */
    PAUSE_MS = 300,
    BURST_MS = 9 * PAUSE_MS,
    STANDBY_PAUSE_MS = 10,
    IDLE_MS = 5000,      /* firewalls and idle_session_timeout close unused connections */
    NAMES_HURRY = 50000, /* so many waiting names cause a query without a pause */
    NAMES_MAX = 500000,
    TROUBLE_MS = 2000,
};

struct visibility {
    PGconn *conn;
    const struct followed *followed;
    bool asks; /* the answer is missing */
    bool has_standby;
    int64_t asked_ms;
    int64_t paced_ms;  /* when the next query would be due if each had waited for PAUSE_MS */
    size_t names_left; /* after the last answer */
    uint64_t marker;   /* the position of the last one that has caused a query */
    PGresult *running; /* see visibility_drop_all(). NULL: they have ended */
};

/* ---- snapshots ---- */

/* The log has only the low 32 bits of a transaction id. */
struct snapshot {
    uint32_t xmax; /* this id and all later ones are invisible */
    uint32_t *running;
    size_t len;
};

/* Reads "xmin:xmax:id,id,...". The caller frees `running`. */
static struct snapshot read_snapshot(const char *text)
{
    struct snapshot s = {.running = must_have(calloc(strlen(text) / 2 + 1, sizeof *s.running))};
    char *at = strchr(text, ':');

    if (at != NULL)
        s.xmax = (uint32_t)strtoull(at + 1, &at, 10);
    while (at != NULL && at[0] != '\0' && at[1] != '\0')
        s.running[s.len++] = (uint32_t)strtoull(at + 1, &at, 10);
    return s;
}

static bool has_ended(const void *snapshot, uint32_t xid)
{
    const struct snapshot *s = snapshot;

    for (size_t i = 0; i < s->len; i++) {
        if (s->running[i] == xid)
            return false;
    }
    return (int32_t)(xid - s->xmax) < 0;
}

/* ---- the start ---- */

static void drop_all(const struct followed *followed)
{
    struct name *names = NULL;

    for (size_t i = 0; i < followed->len; i++)
        names_add_table(&names, &followed->rules[i]);
    deletes_begin(&names, 0);
}

bool visibility_drop_all(struct visibility *v, struct postgres_error *e)
{
    v->running =
        postgres_ask(v->conn,
                     "SELECT backend_xid FROM pg_stat_activity WHERE datname = current_database()"
                     " AND backend_xid IS NOT NULL UNION ALL"
                     " SELECT transaction FROM pg_prepared_xacts WHERE database = current_database()",
                     0, NULL, e);
    if (v->running == NULL)
        return false;
    drop_all(v->followed);
    if (PQntuples(v->running) == 0) {
        PQclear(v->running);
        v->running = NULL;
    }
    return true;
}

static void drop_all_again(struct visibility *v, const struct snapshot *s)
{
    for (int i = 0; i < PQntuples(v->running); i++) {
        if (!has_ended(s, (uint32_t)strtoul(PQgetvalue(v->running, i, 0), NULL, 10)))
            return;
    }
    drop_all(v->followed);
    PQclear(v->running);
    v->running = NULL;
}

/* ---- queries ---- */

static bool fail(struct postgres_error *e, const char *why)
{
    snprintf(e->text, sizeof e->text, "%.*s", (int)strcspn(why, "\n"), why);
    return false;
}

static bool is_due(const struct visibility *v, uint64_t marker, int64_t now_ms)
{
    if (deletes_invisible() == 0 && v->running == NULL)
        return now_ms - v->asked_ms >= IDLE_MS;
    if (marker != 0 && marker != v->marker) /* the round waits for all earlier transactions */
        return true;
    if (v->has_standby && now_ms - v->asked_ms >= STANDBY_PAUSE_MS)
        return true;
    /* A transaction that the last answer lacked needs a moment, and must not use up the burst. */
    if ((v->names_left > 0 || v->running != NULL) && now_ms - v->asked_ms < STANDBY_PAUSE_MS)
        return false;
    return now_ms + BURST_MS >= v->paced_ms || deletes_invisible() >= v->names_left + NAMES_HURRY;
}

static bool ask_snapshot(struct visibility *v, int64_t now_ms, struct postgres_error *e)
{
    v->asks = true;
    v->asked_ms = now_ms;
    if (now_ms + BURST_MS >= v->paced_ms)
        v->paced_ms = (v->paced_ms > now_ms ? v->paced_ms : now_ms) + PAUSE_MS;
    return PQsendQuery(v->conn, "SELECT pg_current_snapshot(), current_setting('synchronous_standby_names') "
                                "<> '', " POSTGRES_STARTED) != 0 ||
           fail(e, PQerrorMessage(v->conn));
}

static bool take_snapshot(struct visibility *v, const struct row_changes *changes, struct postgres_error *e)
{
    PGresult *r = postgres_answer(v->conn, e);
    struct snapshot snapshot;

    if (r == NULL)
        return false;
    if (strcmp(PQgetvalue(r, 0, 2), row_changes_started(changes)) != 0) {
        PQclear(r);
        return fail(e, "The address of the database leads to another server now");
    }
    snapshot = read_snapshot(PQgetvalue(r, 0, 0));
    v->has_standby = PQgetvalue(r, 0, 1)[0] == 't';
    v->asks = false;
    PQclear(r);
    deletes_repeat(has_ended, &snapshot);
    v->names_left = deletes_invisible();
    if (v->running != NULL)
        drop_all_again(v, &snapshot);
    free(snapshot.running);
    return true;
}

bool visibility_turn(struct visibility *v, const struct row_changes *changes, struct postgres_error *e)
{
    int64_t now_ms = clock_steady().ms;

    if (!PQconsumeInput(v->conn))
        return fail(e, PQerrorMessage(v->conn));
    if (v->asks && PQflush(v->conn) == 0 && !PQisBusy(v->conn) && !take_snapshot(v, changes, e))
        return false;
    if (deletes_invisible() > NAMES_MAX)
        return fail(e, "Too many changed rows are not visible yet. This command begins again");
    if (v->asks || !is_due(v, row_changes_arrived(changes), now_ms))
        return true;
    v->marker = row_changes_arrived(changes);
    return ask_snapshot(v, now_ms, e);
}

const char *visibility_trouble(void)
{
    return deletes_invisible_ms() < TROUBLE_MS
               ? NULL
               : "The database does not confirm a COMMIT. Does it wait for a synchronous standby?";
}

/* ---- the connection ---- */

struct visibility *visibility_open(PGconn *like, const struct followed *followed, struct postgres_error *e)
{
    PGconn *conn = postgres_connect_like(like, followed->url, false, e);
    struct visibility *v = conn != NULL ? must_have(calloc(1, sizeof *v)) : NULL;

    if (v != NULL)
        *v = (struct visibility){.conn = conn, .followed = followed};
    return v;
}

static bool always(const void *arg, uint32_t xid)
{
    (void)arg;
    (void)xid;
    return true;
}

void visibility_close(struct visibility **visibility)
{
    struct visibility *v = *visibility;

    if (v == NULL)
        return;
    deletes_repeat(always, NULL); /* after the next connect, all keys are dropped anyway */
    if (v->running != NULL)
        PQclear(v->running);
    PQfinish(v->conn);
    free(v);
    *visibility = NULL;
}

int visibility_socket(const struct visibility *v)
{
    return PQsocket(v->conn);
}
