/* settings_file.c - saves the changes of settings, so that they survive a restart.
 *
 * The file is beside the node's other files (find_path()), and exists only after the first change. It has a
 * line that names it, the records of settings_exchange.c, and 8 bytes with their hash. Passwords are in it
 * only as hashes.
 *
 * A thread writes it. If that fails, it tries again every few seconds. Meanwhile, a restarted node gets the
 * changes from the others. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <xxhash.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"
#include "server/command/settings/settings_inside.h"
#include "server/core/login/session_user.h"
#include "server/nodes/control/disk_thread.h"

static const char title[] = "corral settings 1\n";
enum {
    TITLE_BYTES = sizeof title - 1,
    HASH_BYTES = 8,
    MAX_WAIT_MS = 1000,
    RETRY_MS = 5000,
    END_MS = 10 * 1000
};

struct settings_file {
    char *path;
    struct disk_thread *thread; /* NULL until the first write */
    uint64_t hash;              /* of the records that were last read, or given to the thread */
    instant given;
    _Atomic bool has_failed;
    pthread_mutex_t lock; /* for the rest */
    struct out next;      /* what the thread has to write; empty: nothing */
};

/* ---- writing ---- */

static bool write_file(const char *path, const struct out *content)
{
    char beside[PATH_MAX];
    FILE *to = file_beside_open(path, -1, beside);
    bool good = to != NULL && fwrite(content->data, content->len, 1, to) == 1 && fflush(to) == 0 &&
                fsync(fileno(to)) == 0;
    int error;

    if (to == NULL)
        return false;
    if ((fclose(to) == 0 && good) && file_beside_take(path, beside))
        return true;
    error = errno;
    unlink(beside);
    errno = error;
    return false;
}

static void write_next(void *arg)
{
    struct settings_file *f = arg;
    struct out content;

    pthread_mutex_lock(&f->lock);
    content = f->next;
    f->next = (struct out){0};
    pthread_mutex_unlock(&f->lock);
    if (content.len == 0)
        return;
    if (write_file(f->path, &content))
        f->has_failed = false;
    else if (!atomic_exchange(&f->has_failed, true))
        log_event(
            LOG_LEVEL_WARNING, "settings_not_saved",
            "path=\"%s\" reason=\"%s\": this node keeps trying. Until then, it forgets the latest changes "
            "of users and options when it restarts",
            LOG_STRING(f->path), strerror(errno));
    out_free(&content);
}

static void give_to_thread(struct server *server, struct settings_file *f, struct out *content)
{
    if (f->thread == NULL)
        f->thread = disk_thread_new("settings", write_next, f, server->workers[0]->inbox.eventfd);
    if (f->thread == NULL || content->failed) {
        f->has_failed = true;
        out_free(content);
        return;
    }
    if (disk_thread_is_idle(f->thread))
        f->given = clock_steady();
    pthread_mutex_lock(&f->lock);
    out_free(&f->next);
    f->next = *content;
    pthread_mutex_unlock(&f->lock);
    disk_thread_wake(f->thread);
}

void settings_save(struct server *server)
{
    struct settings *all = server->settings;
    struct settings_file *f = all->file;
    struct out content = {0};
    uint8_t end[HASH_BYTES];
    uint64_t hash;

    if (!all->is_unsaved)
        return;
    all->is_unsaved = false;
    settings_forget_deleted(all);
    if (f == NULL)
        return;
    out_append(&content, title, TITLE_BYTES);
    change_records_put(all, true, &content);
    hash = XXH3_64bits(content.data, content.len);
    if (hash == f->hash && !f->has_failed) {
        out_free(&content);
        return;
    }
    number_put(end, f->hash = hash, sizeof end);
    out_append(&content, end, sizeof end);
    give_to_thread(server, f, &content);
}

bool settings_have_file(const struct server *server)
{
    return server->settings->file != NULL;
}

bool settings_are_saved(struct server *server)
{
    struct settings_file *f = server->settings->file;

    settings_save(server);
    return f == NULL || f->thread == NULL || disk_thread_is_idle(f->thread) ||
           since(clock_steady(), f->given).ms >= MAX_WAIT_MS;
}

void settings_tick(struct server *server, instant steady)
{
    struct settings_file *f = server->settings->file;
    LOCKED(&server->options_lock);

    if (f != NULL && f->has_failed && since(steady, f->given).ms >= RETRY_MS)
        server->settings->is_unsaved = true;
    settings_save(server);
}

/* ---- reading ---- */

/* If the configuration was edited, the node remembers only which change it must not take from others. */
static void restore(struct server *server, const struct change_record *r, bool is_last_try)
{
    struct settings *all = server->settings;
    struct setting *s = setting_of(server, r->name);
    const char *why = NULL;
    char *value;

    if (s == NULL || s->serial != 0)
        return;
    if (r->change.scope != SCOPE_NONE && r->configured != setting_digest(s->configured))
        why = "its configured value was edited";
    else if (r->change.scope != SCOPE_NONE && !(r->change.flags & CHANGE_RESETS)) {
        value = strndup((const char *)r->value.data, r->value.len);
        why = value != NULL ? setting_apply(server, s, value) : "out of memory";
        free(value);
    }
    if (why != NULL && !is_last_try)
        return;
    s->change = r->change;
    all->seen_us = r->change.set_us > all->seen_us ? r->change.set_us : all->seen_us;
    setting_touch(all, s);
    if (why != NULL) {
        s->change.scope = SCOPE_NONE;
        s->change.replaced_len = 0;
        log_event(LOG_LEVEL_NOTICE, "setting_dropped", "option=\"%s\" reason=\"%s\"", LOG_STRING(s->name),
                  LOG_STRING(why));
    } else if (strcmp(s->value, s->configured) != 0) {
        log_event(LOG_LEVEL_NOTICE, "setting_restored", "option=\"%s\": see corral config",
                  LOG_STRING(s->name));
    }
}

/* Returns NULL on failure, with the reason in errno. */
static uint8_t *read_file(const char *path, size_t *len)
{
    FILE *from = fopen(path, "re");
    uint8_t *content = NULL;
    struct stat st;

    if (from == NULL)
        return NULL;
    if (fstat(fileno(from), &st) == 0 && (content = malloc((size_t)st.st_size + 1)) != NULL)
        *len = fread(content, 1, (size_t)st.st_size, from);
    fclose(from);
    return content;
}

/* Returns NULL, or why the file cannot be used. */
static const char *restore_all(struct server *server, struct settings_file *f, struct slice content)
{
    struct change_record r;

    if (content.len < TITLE_BYTES + HASH_BYTES || !slice_begins_with(content, slice_of(title)))
        return "it has another format";
    content.len -= HASH_BYTES;
    if (number_get(content.data + content.len, HASH_BYTES) != XXH3_64bits(content.data, content.len))
        return "it is damaged";
    f->hash = XXH3_64bits(content.data, content.len);
    for (int try = 1; try <= 2; try++) { /* an option may depend on a later one */
        struct slice left = {content.data + TITLE_BYTES, content.len - TITLE_BYTES};

        while (change_record_cut(&left, &r))
            restore(server, &r, try == 2);
    }
    settings_keep_login(server);
    users_changed(server);
    return NULL;
}

/* Returns NULL if the node has no place for the file, or if memory is short. */
static char *find_path(const struct options *o, const char *state_path)
{
    const char *folder = getenv("STATE_DIRECTORY");
    char *path = NULL;
    int len = -1;

    if (state_path[0] != '\0')
        len = asprintf(&path, "%s.settings", state_path);
    else if (folder != NULL && folder[0] != '\0')
        len = asprintf(&path, "%.*s/node-%d.settings", (int)strcspn(folder, ":"), folder, o->port);
    else if (o->save_file[0] != '\0')
        len = asprintf(&path, "%s.settings", o->save_file);
    else if (o->appendonly) /* only one node can have its journal in this directory */
        len = asprintf(&path, "settings.corral");
    return len >= 0 ? path : NULL;
}

void settings_restore(struct server *server, const char *state_path)
{
    char *path = find_path(&server->options, state_path);
    struct settings_file *f = path != NULL ? malloc(sizeof *f) : NULL;
    const char *why = NULL;
    uint8_t *content;
    size_t len = 0;
    LOCKED(&server->options_lock);

    if (f == NULL) {
        free(path);
        return;
    }
    *f = (struct settings_file){.path = path, .hash = XXH3_64bits(title, TITLE_BYTES)};
    pthread_mutex_init(&f->lock, NULL);
    server->settings->file = f;
    if ((content = read_file(path, &len)) != NULL)
        why = restore_all(server, f, (struct slice){content, len});
    else if (errno != ENOENT && errno != ENOTDIR)
        why = strerror(errno);
    if (why != NULL)
        log_event(LOG_LEVEL_WARNING, "settings_refused",
                  "path=\"%s\" reason=\"%s\": this node starts with its configured users and options",
                  LOG_STRING(path), why);
    free(content);
}

void settings_file_free(struct settings_file **file)
{
    struct settings_file *f = *file;

    *file = NULL;
    if (f == NULL || (f->thread != NULL && !disk_thread_free(&f->thread, clock_ticks_ms() + END_MS)))
        return;
    out_free(&f->next);
    pthread_mutex_destroy(&f->lock);
    free(f->path);
    free(f);
}
