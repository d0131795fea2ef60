#include "server/nodes/control/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/hex.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/base/process/libc_gaps.h"
#include "server/nodes/control/disk_thread.h"
#include "server/nodes/control/state_voters.h"

enum {
    LINE_BYTES = 256,
    TEXT_BYTES = 512 + LINE_BYTES + STATE_PEERS_MAX * (ADDRESS_TEXT_MAX + 8) + VOTER_SET_MAX * LINE_BYTES +
                 STATE_VOTERS_BYTES,
};

bool node_id_from_text(struct slice text, struct node_id *id)
{
    if (text.len != NODE_ID_TEXT)
        return false;
    for (size_t i = 0; i < NODE_ID_BYTES; i++) {
        int byte = hex_read(text.data + 2 * i, 2);

        if (byte < 0)
            return false;
        id->bytes[i] = (uint8_t)byte;
    }
    return true;
}

/* ---- reading ---- */

struct seen {
    bool id, boots;
};

static bool read_number(const char *text, uint64_t *out)
{
    char *end;

    if (*text < '0' || *text > '9')
        return false;
    errno = 0;
    *out = strtoull(text, &end, 10);
    return *end == '\0' && errno == 0;
}

/* Reads one line. Unknown words are skipped, because a later version may have added them. */
static bool read_line(char *line, struct state *state, struct seen *seen)
{
    char *value = strchr(line, ' ');

    if (line[0] == '#' || line[0] == '\0')
        return true;
    if (value == NULL)
        return false;
    *value++ = '\0';
    if (strcmp(line, "id") == 0)
        return seen->id = node_id_from_text(slice_of(value), &state->id);
    if (strcmp(line, "boots") == 0)
        return seen->boots = read_number(value, &state->boots);
    if (strcmp(line, "votes") == 0)
        return read_number(value, &state->votes);
    if (strcmp(line, "secret") == 0)
        return snprintf(state->secret, sizeof state->secret, "%s", value) > 0;
    if (strcmp(line, "peer") == 0 && state->peer_count < STATE_PEERS_MAX)
        return address_parse(value, &state->peers[state->peer_count++]);
    if (strcmp(line, "seed") == 0 && state->seed_count < VOTER_SET_MAX)
        return snprintf(state->seeds[state->seed_count++], SEED_TEXT_MAX, "%s", value) > 0;
    return state_read_voters(line, value, &state->voters);
}

static bool read_lines(FILE *file, struct state *state, char *err, size_t err_len)
{
    struct seen seen = {0};
    char line[LINE_BYTES];

    for (unsigned number = 1; fgets(line, sizeof line, file) != NULL; number++) {
        size_t len = strlen(line);

        if (len == 0 || line[len - 1] != '\n') {
            snprintf(err, err_len, "line %u has no end", number);
            return false;
        }
        line[len - 1] = '\0';
        if (!read_line(line, state, &seen)) {
            snprintf(err, err_len, "line %u is not understood", number);
            return false;
        }
    }
    if (ferror(file))
        snprintf(err, err_len, "%s", strerror(errno));
    else if (!seen.id || !seen.boots)
        snprintf(err, err_len, "it has no %s", seen.id ? "boots" : "id");
    else if (!state_voters_fit(&state->voters))
        snprintf(err, err_len, "its list of voters is not valid");
    else
        return true;
    return false;
}

enum state_verdict state_read(const char *path, struct state *state, char *err, size_t err_len)
{
    FILE *file = fopen(path, "re");
    bool ok;

    *state = (struct state){.boots = 0};
    if (file == NULL) {
        snprintf(err, err_len, "%s", strerror(errno));
        return errno == ENOENT ? STATE_NONE : STATE_WRONG;
    }
    ok = read_lines(file, state, err, err_len);
    fclose(file);
    return ok ? STATE_READ : STATE_WRONG;
}

/* ---- writing ---- */

static size_t print(const struct state *state, char text[TEXT_BYTES])
{
    char id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX];
    int len;

    node_id_to_text(&state->id, id);
    len = snprintf(text, TEXT_BYTES,
                   "# corrald writes this file. With it, the node keeps its id after a restart, and finds "
                   "the other nodes again.\n"
                   "# Do not copy it to another node.\n"
                   "id %s\nboots %" PRIu64 "\n",
                   id, state->boots);
    if (state->votes != 0)
        len += snprintf(text + len, TEXT_BYTES - (size_t)len, "votes %" PRIu64 "\n", state->votes);
    if (state->secret[0] != '\0')
        len += snprintf(text + len, TEXT_BYTES - (size_t)len, "secret %s\n", state->secret);
    for (size_t i = 0; i < state->peer_count; i++) {
        address_print(&state->peers[i], address);
        len += snprintf(text + len, TEXT_BYTES - (size_t)len, "peer %s\n", address);
    }
    for (size_t i = 0; i < state->seed_count && state->voters.record.number == 0; i++)
        len += snprintf(text + len, TEXT_BYTES - (size_t)len, "seed %s\n", state->seeds[i]);
    return (size_t)len + state_print_voters(&state->voters, text + len);
}

/* Replaces the content of the file, in the blocks that it already has. */
static bool overwrite(const char *path, int flags, const char *text, size_t len)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC | flags, 0600);
    bool ok;

    if (fd < 0)
        return false;
    (void)fchmod(fd, 0600); /* an earlier version may have created the file */
    ok = write(fd, text, len) == (ssize_t)len && ftruncate(fd, (off_t)len) == 0 && fsync(fd) == 0;
    return close(fd) == 0 && ok;
}

/* Makes the new name of this file durable. Returns false and sets errno if this fails. */
static bool state_sync_directory(const char *path)
{
    char copy[PATH_MAX];
    int fd, error;

    snprintf(copy, sizeof copy, "%s", path);
    if ((fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return false;
    if ((error = fsync(fd) == 0 ? 0 : errno) != 0)
        log_event(LOG_LEVEL_VERBOSE, "folder_not_flushed", "path=%s reason=\"%s\"", path, strerror(error));
    close(fd);
    errno = error;
    return error == 0;
}

bool state_write(const char *path, const struct state *state, char *err, size_t err_len)
{
    char beside[PATH_MAX], text[TEXT_BYTES];
    size_t len = print(state, text);

    if ((size_t)snprintf(beside, sizeof beside, "%s.new", path) >= sizeof beside) {
        snprintf(err, err_len, "%s", strerror(ENAMETOOLONG));
        return false;
    }
    errno = EIO; /* a short write does not set errno */
    if (!overwrite(beside, O_CREAT, text, len) || rename(beside, path) != 0) {
        snprintf(err, err_len, "%s", strerror(errno));
        unlink(beside);
        return false;
    }
    state_sync_directory(path);
    return true;
}

/* ---- the spare file ---- */

static bool name_spare(const char *path, char spare[PATH_MAX])
{
    return snprintf(spare, PATH_MAX, "%s.spare", path) < PATH_MAX;
}

/* Reserves the space for the longest text, unless the spare file already has it. */
static void keep_spare(const char *path)
{
    char spare[PATH_MAX], blank[TEXT_BYTES];
    struct stat st;

    if (!name_spare(path, spare) || (stat(spare, &st) == 0 && st.st_size >= TEXT_BYTES))
        return;
    memset(blank, '\n', sizeof blank);
    (void)overwrite(spare, O_CREAT, blank, sizeof blank); /* if this fails, the next write tries again */
}

/* Needs no free space, except in file systems that never overwrite data. The old state file becomes the next
 * spare one. So the last exchange must be on the disk first: otherwise, a crash could leave a half-written
 * state file. */
static bool write_with_spare(const char *path, const struct state *state)
{
    char spare[PATH_MAX], text[TEXT_BYTES];

    if (!name_spare(path, spare) || !state_sync_directory(path) ||
        !overwrite(spare, 0, text, print(state, text)) ||
        renameat2(AT_FDCWD, spare, AT_FDCWD, path, RENAME_EXCHANGE) != 0)
        return false;
    state_sync_directory(path);
    return true;
}

/* ---- the writing thread ---- */

struct state_writer {
    struct disk_thread *thread;
    char *path;
    pthread_mutex_t lock; /* for the rest */
    struct state state;
    struct state_written written;
};

/* Writes the file, and logs if the disk behaves differently than at the last attempt. */
static void attempt(const char *path, const struct state *state, struct state_written *w)
{
    enum cluster_disk before = w->disk;

    if (state_write(path, state, w->why, sizeof w->why)) {
        w->disk = CLUSTER_DISK_WORKS;
        keep_spare(path);
    } else {
        w->disk = write_with_spare(path, state) ? CLUSTER_DISK_IS_FULL : CLUSTER_DISK_FAILS;
    }
    if (w->disk != CLUSTER_DISK_FAILS)
        w->save = state->save;
    if (w->disk == before)
        return;
    switch (w->disk) {
    case CLUSTER_DISK_WORKS: log_event(LOG_LEVEL_NOTICE, "cluster_file_written", "path=%s", path); return;
    case CLUSTER_DISK_IS_FULL:
        log_event(LOG_LEVEL_WARNING, "cluster_disk_full",
                  "path=%s reason=\"%s\": this node writes the file into space that it has reserved", path,
                  w->why);
        return;
    case CLUSTER_DISK_FAILS:
        log_event(
            LOG_LEVEL_WARNING, "cluster_file_not_written",
            "path=%s reason=\"%s\": this node cannot take part in a change of the voters, and may have a new "
            "id after a restart",
            path, w->why);
        return;
    }
}

static void write_latest(void *arg)
{
    struct state_writer *w = arg;
    struct state_written written;
    struct state state;

    pthread_mutex_lock(&w->lock);
    state = w->state;
    written = w->written;
    pthread_mutex_unlock(&w->lock);
    attempt(w->path, &state, &written);
    pthread_mutex_lock(&w->lock);
    w->written = written;
    pthread_mutex_unlock(&w->lock);
}

struct state_written state_writer_report(struct state_writer *w)
{
    LOCKED(&w->lock);

    return w->written;
}

struct state_writer *state_writer_new(const char *path, int done)
{
    struct state_writer *w = calloc(1, sizeof *w);

    if (w == NULL || (w->path = strdup(path)) == NULL) {
        free(w);
        return NULL;
    }
    w->written.disk = CLUSTER_DISK_WORKS;
    pthread_mutex_init(&w->lock, NULL);
    if ((w->thread = disk_thread_new("state-file", write_latest, w, done)) == NULL)
        state_writer_free(&w, 0);
    return w;
}

void state_writer_give(struct state_writer *w, const struct state *state)
{
    pthread_mutex_lock(&w->lock);
    w->state = *state;
    pthread_mutex_unlock(&w->lock);
    disk_thread_wake(w->thread);
}

void state_writer_free(struct state_writer **writer, int64_t deadline_ms)
{
    struct state_writer *w = *writer;

    *writer = NULL;
    if (w == NULL)
        return;
    if (!disk_thread_free(&w->thread, deadline_ms)) {
        log_event(LOG_LEVEL_WARNING, "cluster_file_not_written",
                  "path=%s reason=\"a write hangs\": this node exits without waiting for it. Repair the disk",
                  w->path);
        return;
    }
    pthread_mutex_destroy(&w->lock);
    free(w->path);
    free(w);
}
