#include "server/core/login/memcache_auth.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/encoding.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/base/process/secret_file.h"
#include "server/core/login/password.h"
#include "server/core/login/session_user.h"
#include "server/options/networks.h"

enum { PAIRS_MAX = 8, PAIR_MAX_BYTES = 511 }; /* at least as much as memcached allows */

struct memcache_auth {
    unsigned len;
    char *pairs[PAIRS_MAX]; /* "user:password" */
    int kept;               /* see secret_file_read() */
};

void memcache_auth_free(struct memcache_auth **auth)
{
    struct memcache_auth *a = *auth;

    *auth = NULL;
    if (a == NULL)
        return;
    for (unsigned i = 0; i < a->len; i++)
        free(a->pairs[i]);
    if (a->kept >= 0)
        close(a->kept);
    free(a);
}

/* ---- the file ---- */

static const char *add_line(struct memcache_auth *auth, const char *line)
{
    if (line[strspn(line, " \t")] == '\0')
        return NULL;
    if (strlen(line) > PAIR_MAX_BYTES)
        return "a line of memcache-auth-file is too long";
    if (strchr(line, ':') == NULL)
        return "every line of memcache-auth-file must be user:password";
    if (auth->len == PAIRS_MAX)
        return "memcache-auth-file has more than eight lines";
    if ((auth->pairs[auth->len] = strdup(line)) == NULL)
        return "out of memory";
    auth->len++;
    return NULL;
}

/* Writes a warning if a line ends with a blank. This may be a part of the password, but it is usually a
 * typing error. */
static void warn_of_blank(const char *path, unsigned number, const char *line)
{
    size_t len = strlen(line);

    if (len > 0 && strchr(" \t", line[len - 1]) != NULL && line[strspn(line, " \t")] != '\0')
        log_event(
            LOG_LEVEL_WARNING, "auth_file_blank",
            "file=\"%s\" line=%u: it ends with a blank, so the password is accepted with and without it",
            LOG_STRING(path), number);
}

static const char *add_lines(struct memcache_auth *auth, const char *path, char *text)
{
    const char *why = NULL;
    char *line;

    for (unsigned number = 1; why == NULL && (line = encoding_next_line(&text)) != NULL; number++) {
        warn_of_blank(path, number, line);
        why = add_line(auth, line);
    }
    if (why == NULL && auth->len == 0)
        why = "memcache-auth-file is empty";
    return why;
}

/* Takes over the file descriptor `kept`. */
static bool read_pairs(const char *path, bool starts, int kept, struct memcache_auth **out, char *err,
                       size_t err_len)
{
    struct memcache_auth *auth = calloc(1, sizeof *auth);
    const char *why = NULL;
    char reason[160], *text;

    *out = NULL;
    if (auth == NULL) {
        snprintf(err, err_len, "out of memory");
        return false;
    }
    auth->kept = kept;
    if ((text = secret_file_read(path, starts, &auth->kept, reason, sizeof reason)) == NULL)
        snprintf(err, err_len, "memcache-auth-file cannot be opened: %s", reason);
    else if ((why = add_lines(auth, path, text)) != NULL)
        snprintf(err, err_len, "%s", why);
    if (text != NULL && why == NULL)
        *out = auth;
    else
        memcache_auth_free(&auth);
    secret_file_forget(&text);
    return *out != NULL;
}

bool memcache_auth_read(const char *path, struct memcache_auth **out, char *err, size_t err_len)
{
    *out = NULL;
    return path[0] == '\0' || read_pairs(path, false, -1, out, err, err_len);
}

void memcache_auth_exchange(struct server *server, struct memcache_auth **auth)
{
    struct memcache_auth *before = server->memcache_auth;

    server->memcache_auth = *auth;
    *auth = before;
}

bool memcache_auth_open(struct server *server, char *err, size_t err_len)
{
    const char *path = server->options.memcache_auth_file;

    return path[0] == '\0' || read_pairs(path, true, -1, &server->memcache_auth, err, err_len);
}

bool memcache_auth_reload(struct server *server, char *err, size_t err_len)
{
    struct memcache_auth *auth = NULL;
    char *path;
    int kept;
    bool ok;

    pthread_mutex_lock(&server->options_lock);
    path = strdup(server->options.memcache_auth_file);
    kept = server->memcache_auth != NULL ? fcntl(server->memcache_auth->kept, F_DUPFD_CLOEXEC, 0) : -1;
    pthread_mutex_unlock(&server->options_lock);
    ok = path != NULL && (path[0] == '\0' || read_pairs(path, false, kept, &auth, err, err_len));
    pthread_mutex_lock(&server->options_lock);
    /* CONFIG SET has not chosen another file in the meantime. */
    if (ok && strcmp(path, server->options.memcache_auth_file) == 0)
        memcache_auth_exchange(server, &auth);
    pthread_mutex_unlock(&server->options_lock);
    memcache_auth_free(&auth);
    free(path);
    return ok;
}

/* ---- logging in ---- */

/* Takes the same time for all wrong pairs of the same length, so that an attacker cannot guess them letter by
 * letter. */
static bool same_pair(struct slice user, struct slice password, const char *pair, size_t len)
{
    size_t at = 0;
    unsigned differs = user.len + 1 + password.len != len;

    for (size_t i = 0; i < user.len; i++, at++)
        differs |= (unsigned)(user.data[i] ^ (uint8_t)pair[at % (len + 1)]);
    differs |= (unsigned)(':' ^ (uint8_t)pair[at++ % (len + 1)]);
    for (size_t i = 0; i < password.len; i++, at++)
        differs |= (unsigned)(password.data[i] ^ (uint8_t)pair[at % (len + 1)]);
    return differs == 0;
}

bool memcache_auth_needed(struct server *server)
{
    bool needed;

    pthread_mutex_lock(&server->options_lock);
    needed = server->memcache_auth != NULL;
    pthread_mutex_unlock(&server->options_lock);
    return needed || server_password_set(server);
}

bool memcache_is_trusted(struct server *server, const char *address)
{
    LOCKED(&server->options_lock);

    return networks_contain(server->options.memcache_trusted_networks, address);
}

/* Protected mode may have admitted the client only because its network was trusted at that time. */
bool memcache_lacks_login(struct server *server, const struct session *s)
{
    return !s->authenticated &&
           (memcache_auth_needed(server) || memcache_is_trusted(server, s->address) ||
            (s->standing == STANDING_REMOTE && option_live(&server->options, protected_mode)));
}

void memcache_log_in_trusted(struct exec *x)
{
    char name[OPTION_VALUE_MAX];

    pthread_mutex_lock(&x->server->options_lock);
    snprintf(name, sizeof name, "%s", x->server->options.memcache_trusted_user);
    pthread_mutex_unlock(&x->server->options_lock);
    session_log_in_as(x->server, x->session, slice_of(name));
}

void memcache_note_no_login(struct exec *x)
{
    const char *address = x->session->address;

    counter_add(x->counters, memcache_unauthenticated, 1);
    refused_clients_note(x->server,
                         memcache_is_trusted(x->server, address) ? REFUSED_NO_TRUSTED_USER : REFUSED_NO_LOGIN,
                         address, x->steady);
}

/* Returns the length of the text without the blanks at its end. */
static size_t trimmed_len(struct slice text)
{
    while (text.len > 0 && (text.data[text.len - 1] == ' ' || text.data[text.len - 1] == '\t'))
        text.len--;
    return text.len;
}

static bool pair_known(struct server *server, struct slice user, struct slice password)
{
    bool known = false;
    LOCKED(&server->options_lock);
    const struct memcache_auth *auth = server->memcache_auth;

    for (unsigned i = 0; auth != NULL && i < auth->len; i++) {
        const char *pair = auth->pairs[i];

        known |= same_pair(user, password, pair, strlen(pair));
        known |= password.len > 0 && same_pair(user, password, pair, trimmed_len(slice_of(pair)));
    }
    return known;
}

static bool log_in(struct exec *x, struct slice name, struct slice password)
{
    struct server *server = x->server;
    struct user *user = users_find(server->users, name);

    if (pair_known(server, name, password)) {
        session_set_user(server, x->session, NULL);
    } else {
        if (user == NULL && server_password_set(server))
            user = server->default_user;
        if (user == NULL || !rights_open(user->rights, password))
            return false;
        session_set_user(server, x->session, user);
    }
    x->session->authenticated = true;
    return true;
}

/* memcached splits the login of a text client into words, so blanks behind the password do not count. */
bool memcache_log_in(struct exec *x, struct slice name, struct slice password)
{
    struct slice trimmed = {password.data, trimmed_len(password)};

    if (!memcache_auth_needed(x->server))
        return false;
    return log_in(x, name, password) ||
           (!x->session->binary && trimmed.len < password.len && log_in(x, name, trimmed));
}
