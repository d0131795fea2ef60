#include "server/command/operator/backup_status.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/base/process/file_beside.h"

enum { RETRY_MS = 60 * 1000, DURATION_MAX = 32 };

/* The file has a line for each of these, with a name and a Unix time in milliseconds. */
struct times {
    int64_t succeeded, expected_since;
};

struct backup_times {
    char path[32];
    /* What earlier processes have seen, and since when backups are expected. Only the tick changes them. */
    _Atomic int64_t succeeded_before, expected_since;
    bool was_overdue;
    /* While is_writing is set, only the thread uses the fields below it. Its store pairs with the tick's
     * load. */
    pthread_t thread;
    bool has_thread;
    _Atomic bool is_writing;
    struct times wanted, on_disk;
    instant retry_at; /* on the steady clock */
    bool has_warned;
};

/* ---- the file ---- */

static int64_t read_time(FILE *file, const char *name)
{
    char line[64];
    size_t len = strlen(name);
    int64_t ms;

    if (fgets(line, sizeof line, file) == NULL || strncmp(line, name, len) != 0 ||
        !slice_to_i64((struct slice){(const uint8_t *)line + len, strcspn(line + len, "\n")}, &ms))
        return 0;
    return ms > 0 ? ms : 0;
}

static struct times read_file(const char *path)
{
    FILE *file = fopen(path, "re");
    struct times t = {0};

    if (file == NULL)
        return t;
    t.succeeded = read_time(file, "succeeded ");
    t.expected_since = read_time(file, "expected-since ");
    fclose(file);
    return t;
}

static bool write_file(const char *path, struct times t)
{
    char beside[PATH_MAX];
    FILE *file = file_beside_open(path, -1, beside);
    bool good;
    int reason;

    if (file == NULL)
        return false;
    fprintf(file, "succeeded %lld\nexpected-since %lld\n", (long long)t.succeeded,
            (long long)t.expected_since);
    good = fflush(file) == 0 && fsync(fileno(file)) == 0;
    good = fclose(file) == 0 && good && file_beside_take(path, beside);
    reason = errno;
    if (!good)
        unlink(beside);
    errno = reason;
    return good;
}

static void *update_file(void *arg)
{
    struct backup_times *b = arg;
    bool good = b->wanted.expected_since != 0 ? write_file(b->path, b->wanted)
                                              : unlink(b->path) == 0 || errno == ENOENT;

    if (good)
        b->on_disk = b->wanted;
    else if (!b->has_warned)
        log_event(LOG_LEVEL_WARNING, "backup_times_not_saved",
                  "path=%s reason=\"%s\": after a restart, the node will not know its last backup. Let it "
                  "write to dir",
                  b->path, strerror(errno));
    b->has_warned = !good;
    b->retry_at.ms = good ? 0 : clock_steady().ms + RETRY_MS;
    b->is_writing = false;
    return NULL;
}

/* ---- the status ---- */

struct backup_status backup_status_get(struct server *server)
{
    const struct backup_times *b = server->backup_times;
    int64_t saved =
        server->backups.saved_unix_ms; /* like in Redis, this is the start until a backup succeeds */
    struct backup_status s = {
        .succeeded = {saved != server->started.ms ? saved : b->succeeded_before},
        .expected_since = {b->expected_since},
        .max_age_s = option_live(&server->options, backup_max_age),
        .has_failed = server->backups.has_failed,
    };
    instant from = s.succeeded.ms != 0 ? s.succeeded : s.expected_since;

    s.is_overdue =
        s.max_age_s > 0 && from.ms != 0 && since(clock_now(), from).ms > (int64_t)s.max_age_s * 1000;
    return s;
}

static const char *age_of(instant moment, char text[DURATION_MAX])
{
    long long seconds = since(clock_now(), moment).ms / 1000;

    if (seconds >= 2 * 3600)
        snprintf(text, DURATION_MAX, "%lld hours", seconds / 3600);
    else if (seconds >= 2 * 60)
        snprintf(text, DURATION_MAX, "%lld minutes", seconds / 60);
    else
        snprintf(text, DURATION_MAX, "%lld s", seconds);
    return text;
}

void backup_status_advice(const struct backup_status *s, char text[BACKUP_ADVICE_MAX])
{
    static const char failed[] =
        "The last backup has failed. The log of the node or of `corral backup` says why";
    char age[DURATION_MAX];

    if (s->is_overdue)
        snprintf(text, BACKUP_ADVICE_MAX, "A backup is overdue, because none has succeeded for %s%s. %s",
                 s->succeeded.ms != 0 ? "" : "at least ",
                 age_of(s->succeeded.ms != 0 ? s->succeeded : s->expected_since, age),
                 s->has_failed ? failed : "Check the job that makes them, or raise backup-max-age");
    else
        snprintf(text, BACKUP_ADVICE_MAX, "%s", s->has_failed ? failed : "");
}

/* ---- regular work ---- */

/* A time in the future comes from a clock that was wrong. It would hide an overdue backup. */
static void limit_to(_Atomic int64_t *ms, instant now)
{
    if (*ms > now.ms)
        *ms = now.ms;
}

static void follow_option(struct server *server)
{
    struct backup_times *b = server->backup_times;

    if (option_live(&server->options, backup_max_age) == 0) {
        b->expected_since = 0;
        return;
    }
    if (b->expected_since == 0)
        b->expected_since = clock_now().ms;
    limit_to(&b->expected_since, clock_now());
    limit_to(&b->succeeded_before, clock_now());
}

/* Sets `wanted`, and returns true if the file differs from it. No thread may be writing. */
static bool is_outdated(struct backup_times *b, const struct backup_status *s)
{
    b->wanted = (struct times){s->expected_since.ms != 0 ? s->succeeded.ms : 0, s->expected_since.ms};
    return b->wanted.succeeded != b->on_disk.succeeded ||
           b->wanted.expected_since != b->on_disk.expected_since;
}

static void join(struct backup_times *b)
{
    if (b->has_thread)
        pthread_join(b->thread, NULL);
    b->has_thread = false;
}

bool backup_status_init(struct server *server)
{
    const struct options *o = &server->options;
    struct backup_times *b = server->backup_times = calloc(1, sizeof *b);

    if (b == NULL)
        return false;
    /* Several nodes may share a directory. */
    snprintf(b->path, sizeof b->path, "backup-%d.times", o->port != 0 ? o->port : o->tls_port);
    if (o->backup_max_age > 0)
        b->on_disk = read_file(b->path);
    b->succeeded_before = b->on_disk.succeeded;
    b->expected_since = b->on_disk.expected_since;
    follow_option(server);
    return true;
}

void backup_status_tick(struct server *server, instant steady)
{
    struct backup_times *b = server->backup_times;
    struct backup_status s;

    follow_option(server);
    s = backup_status_get(server);
    if (s.is_overdue && !b->was_overdue)
        log_event(LOG_LEVEL_WARNING, "backup_overdue", "max_age=%d: check the job that makes the backups",
                  s.max_age_s);
    b->was_overdue = s.is_overdue;
    if (b->is_writing)
        return;
    join(b);
    if (!is_outdated(b, &s) || is_before(steady, b->retry_at))
        return;
    b->is_writing = true;
    if (!(b->has_thread = pthread_create(&b->thread, NULL, update_file, b) == 0))
        b->is_writing = false;
}

void backup_status_stop(struct server *server)
{
    struct backup_times *b = server->backup_times;
    struct backup_status s = backup_status_get(server);

    join(b);
    if (is_outdated(b, &s))
        update_file(b);
}

void backup_status_free(struct server *server)
{
    if (server->backup_times != NULL)
        join(server->backup_times);
    free(server->backup_times);
    server->backup_times = NULL;
}
