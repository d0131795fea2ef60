#include "server/command/users/user_files.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/secret_file.h"
#include "server/core/login/denied.h"
#include "server/core/login/session_user.h"
#include "server/command/run.h"
#include "server/command/settings/settings.h"
#include "server/command/users/needs.h"
#include "server/net/conn.h"
#include "server/push/pubsub.h"
#include "server/push/slow_job.h"

/* ---- changes ---- */

bool users_begin(struct exec *x)
{
    if (x->alone)
        return false;
    command_stop_others(x);
    return true;
}

void users_end(struct exec *x, bool began)
{
    users_changed(x->server);
    session_look_at_user(x->session);
    if (x->session->user != NULL && x->session->user->gone)
        x->session->close_after_reply = true;
    if (began)
        command_end_alone(x);
}

void users_note_change(struct exec *x, struct slice name, const struct slice *rules, size_t rules_len)
{
    LOCKED(&x->server->options_lock);

    settings_note_user(x, name, rules, rules_len);
}

void users_take_password(struct exec *x)
{
    char password[OPTION_VALUE_MAX];
    bool began;

    pthread_mutex_lock(&x->server->options_lock);
    snprintf(password, sizeof password, "%s", x->options->requirepass);
    pthread_mutex_unlock(&x->server->options_lock);
    began = users_begin(x);
    if (!users_set_password(x->server->users, slice_of(password)))
        log_event(LOG_LEVEL_WARNING, "requirepass_refused",
                  "reason=\"out of memory\": the old password stays in use");
    users_note_change(x, slice_of("default"),
                      (struct slice[]){slice_of("resetpass"), slice_of(x->server->users->password)}, 2);
    users_end(x, began);
}

/* ---- sessions ---- */

static bool may_hear(void *arg, enum pubsub_kind kind, struct slice name)
{
    const struct request_word channel = {.name = name, .is_pattern = kind == PUBSUB_PATTERN};

    return rights_have_channel(arg, &channel);
}

static bool may_stay(const struct server *server, const struct session *s)
{
    if (s->user == NULL || (s->close_after_reply && s->user->gone)) /* it has deleted its own user */
        return true;
    if (s->user->gone ||
        (s->authenticated && s->early_login != 0 && s->early_login != s->user->late_revocations + 1))
        return false;
    if (s->dialect == DIALECT_MEMCACHE && s->authenticated &&
        s->db != user_memcache_database(server, s->user))
        return false;
    return !(s->modes & SESSION_LIMITED) || s->push == NULL ||
           pubsub_all_are(s->push, may_hear, s->user->rights);
}

void users_look_at_sessions(struct worker *w)
{
    if (atomic_load_explicit(&w->users_seen, memory_order_relaxed) ==
        atomic_load_explicit(&w->server->users_version, memory_order_relaxed))
        return;
    gate_enter(w->server->gate, w->index);
    for (struct conn *c = w->conns; c != NULL; c = c->next) {
        struct session *s = &c->session;

        session_look_at_user(s);
        if (!may_stay(w->server, s))
            atomic_store_explicit(&s->killed, true, memory_order_relaxed);
        else if ((s->modes & SESSION_LIMITED) &&
                 (session_waits_openly(s) || (s->parked == PARK_CALL && (s->modes & SESSION_MULTI))))
            /* its user may have lost the right for the request that is waiting */
            conn_wake_later(c, PARK_WOKEN);
    }
    users_looked_at(w);
    gate_leave(w->server->gate, w->index);
}

/* ---- files ---- */

/* Returns the text of aclfile. Returns NULL if it cannot be read; *errors contains the reason. */
static char *read_file(struct server *server, bool starts, char **errors)
{
    const char *path = server->options.aclfile; /* this option cannot change while the node is running */
    char why[OPTION_ERROR_MAX / 2],
        *text = secret_file_read(path, starts, &server->aclfile_kept, why, sizeof why);

    if (text == NULL && asprintf(errors, "Error loading ACLs, opening file '%s': %s", path, why) < 0)
        *errors = NULL;
    return text;
}

char *users_read_file(struct server *server)
{
    char *errors = NULL,
         *text = server->options.aclfile[0] != '\0' ? read_file(server, false, &errors) : NULL;

    free(errors);
    return text;
}

static void note_loaded(struct server *server, struct exec *x)
{
    LOCKED(&server->options_lock);

    settings_note_loaded(server, x);
}

void users_reload(struct worker *w)
{
    struct server *server = w->server;
    char *errors = NULL, *text;
    bool good = false;

    if (server->options.aclfile[0] == '\0')
        return;
    if ((text = read_file(server, false, &errors)) != NULL) {
        gate_enter(server->gate, w->index);
        gate_close(server->gate, w->index);
        good = users_read_changes(server->users, server->options.aclfile, text, " \t\r", &errors);
        if (good)
            note_loaded(server, NULL);
        users_changed(server);
        gate_open(server->gate, w->index);
        gate_leave(server->gate, w->index);
    }
    if (good)
        log_event(LOG_LEVEL_NOTICE, "users_read", "users=%u", server->users->len);
    else
        log_event(LOG_LEVEL_WARNING, "users_refused", "reason=\"%s\": nothing has changed",
                  errors != NULL ? LOG_STRING(errors) : "out of memory");
    secret_file_forget(&text);
    free(errors);
}

static bool write_file(const char *path, const char *text)
{
    char beside[PATH_MAX];
    FILE *before = fopen(path, "re"),
         *out = file_beside_open(path, before != NULL ? fileno(before) : -1, beside);
    bool good = out != NULL && fputs(text, out) >= 0 && fflush(out) == 0 && fsync(fileno(out)) == 0;

    if (before != NULL)
        fclose(before);
    if (out != NULL && fclose(out) != 0)
        good = false;
    good = good && file_beside_take(path, beside);
    if (!good && out != NULL)
        unlink(beside);
    return good;
}

/* ---- ACL LOAD and ACL SAVE ---- */

struct file_job {
    struct slow_job job;
    struct server *server;
    char *read, *errors; /* for ACL LOAD: the text of the file, or why there is none */
    char *to_write;      /* for ACL SAVE */
    bool written;
};

static void free_file_job(struct slow_job *job)
{
    struct file_job *f = (struct file_job *)job;

    secret_file_forget(&f->read);
    free(f->errors);
    free(f->to_write);
    free(f);
}

static struct file_job *new_file_job(struct exec *x, void (*run)(struct slow_job *))
{
    struct file_job *f = malloc(sizeof *f);

    if (f != NULL)
        *f = (struct file_job){.job = {.run = run, .free = free_file_job}, .server = x->server};
    return f;
}

static void run_load(struct slow_job *job)
{
    struct file_job *f = (struct file_job *)job;

    f->read = read_file(f->server, false, &f->errors);
}

static struct slow_job *make_load(struct exec *x)
{
    return (struct slow_job *)new_file_job(x, run_load);
}

void users_load(struct exec *x)
{
    struct file_job *f;
    bool good = false;

    if (!settings_may_change(x) || (f = (struct file_job *)slow_job_result(x, make_load)) == NULL)
        return;
    if (f->read != NULL) {
        bool began = users_begin(x);

        good = users_read(x->server->users, x->options->aclfile, f->read, " \t\r", &f->errors);
        if (good)
            note_loaded(x->server, x);
        users_end(x, began);
        settings_publish(x);
    }
    if (good)
        reply_ok(x);
    else
        reply_error(x, "ERR %s", f->errors != NULL ? f->errors : "out of memory");
    free_file_job(&f->job);
}

static void run_save(struct slow_job *job)
{
    struct file_job *f = (struct file_job *)job;
    const char *path = f->server->options.aclfile;

    errno = ENOMEM;
    if (!(f->written = f->to_write != NULL && write_file(path, f->to_write)))
        log_event(LOG_LEVEL_WARNING, "users_not_saved", "file=\"%s\" reason=\"%s\"", LOG_STRING(path),
                  LOG_STRING(strerror(errno)));
}

static struct slow_job *make_save(struct exec *x)
{
    struct file_job *f = new_file_job(x, run_save);

    if (f != NULL)
        f->to_write = users_write(x->server->users, true);
    return (struct slow_job *)f;
}

void users_save(struct exec *x)
{
    struct file_job *f = (struct file_job *)slow_job_result(x, make_save);

    if (f == NULL)
        return;
    if (f->written) {
        bool began = users_begin(x);

        pthread_mutex_lock(&x->server->options_lock);
        settings_note_saved(x->server, f->to_write);
        pthread_mutex_unlock(&x->server->options_lock);
        users_note_file(x->server->users, f->to_write);
        users_end(x, began);
        reply_ok(x);
    } else {
        reply_error(x,
                    "ERR There was an error trying to save the ACLs. Please check the server logs for more "
                    "information");
    }
    free_file_job(&f->job);
}

/* ---- the start ---- */

static bool read_users(struct server *server, char **errors)
{
    char *text = server->options.users, between[] = {OPTION_USERS_BETWEEN, '\0'};
    bool good;

    if (server->options.aclfile[0] == '\0')
        return text == NULL || users_read(server->users, "user", text, between, errors);
    if (text != NULL) {
        *errors = strdup("users are defined by aclfile or by `user` lines in the configuration, not by both");
        return false;
    }
    if ((text = read_file(server, true, errors)) == NULL)
        return false;
    good = users_read(server->users, server->options.aclfile, text, " \t\r", errors);
    secret_file_forget(&text);
    return good;
}

/* Logs users that are switched off. Often, the operator has only forgotten the rule "on". */
static void warn_of_disabled(const struct users *users)
{
    for (unsigned i = 0; i < users->len; i++) {
        if (!users->rows[i]->rights->on && users->len > 1)
            log_event(LOG_LEVEL_NOTICE, "user_disabled",
                      "user=\"%s\": its rules contain no 'on', so it cannot log in",
                      LOG_STRING(users->rows[i]->name));
    }
}

bool users_open(struct server *server, char *err, size_t err_len)
{
    const struct catalogue *catalogue = needs_catalogue();
    const struct options *o = &server->options;
    char *errors = NULL;

    server->aclfile_kept = -1;
    if (catalogue == NULL || (server->denials = denials_new()) == NULL ||
        (server->users = users_new(catalogue, o->acl_pubsub_default == 0)) == NULL ||
        !users_set_password(server->users, slice_of(o->requirepass)))
        return false;
    if (!read_users(server, &errors)) {
        snprintf(err, err_len, "%s", errors != NULL ? errors : "out of memory");
        free(errors);
        return false;
    }
    free(errors);
    server->default_user = users_default(server->users);
    free(server->options.users);
    server->options.users = NULL;
    warn_of_disabled(server->users);
    users_changed(server);
    return true;
}

void users_close(struct server *server)
{
    users_free(&server->users);
    denials_free(&server->denials);
    if (server->aclfile_kept >= 0)
        close(server->aclfile_kept);
}
