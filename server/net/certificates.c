#include "server/net/certificates.h"

#include <stdio.h>
#include <sys/stat.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/state.h"
#include "server/tls/identity.h"

enum { LOOK_MS = 60 * 1000 }; /* how often the files are checked for changes */

/* ---- have the files changed? ---- */

static void add_file(uint64_t *mark, const char *path)
{
    struct stat st;

    if (path[0] == '\0' || stat(path, &st) != 0)
        return;
    *mark = *mark * 31 + (uint64_t)st.st_ino;
    *mark = *mark * 31 + (uint64_t)st.st_mtim.tv_sec;
    *mark = *mark * 31 + (uint64_t)st.st_mtim.tv_nsec;
    *mark = *mark * 31 + (uint64_t)st.st_size;
}

static uint64_t mark_of(const struct options *o)
{
    uint64_t mark = 0;

    add_file(&mark, o->tls_cert_file);
    add_file(&mark, o->tls_key_file);
    add_file(&mark, o->tls_ca_cert_file);
    return mark;
}

/* ---- reading the files ---- */

bool certificates_open(struct server *server, char *err, size_t err_len)
{
    const struct options *o = &server->options;

    server->certificates_mark = mark_of(o);
    return !tls_is_wanted(o) || tls_identity_new(o, NULL, &server->tls, err, err_len);
}

bool certificates_prepare(struct server *server, const struct options *o, struct tls_identity **out,
                          char *err, size_t err_len)
{
    struct tls_identity *before = certificates_now(server);
    bool ok = before == NULL || tls_identity_new(o, before, out, err, err_len);

    tls_identity_drop(&before);
    return ok;
}

void certificates_exchange(struct server *server, struct tls_identity **identity)
{
    struct tls_identity *before = server->tls;

    server->tls = *identity;
    *identity = before;
}

void certificates_reload(struct server *server)
{
    struct tls_identity *identity = NULL;
    struct options now;
    char why[OPTION_ERROR_MAX];
    bool copied, ok;

    pthread_mutex_lock(&server->options_lock);
    copied = server->tls != NULL && options_copy(&now, &server->options);
    pthread_mutex_unlock(&server->options_lock);
    if (!copied)
        return;
    server->certificates_mark = mark_of(&now);
    if ((ok = certificates_prepare(server, &now, &identity, why, sizeof why))) {
        pthread_mutex_lock(&server->options_lock);
        certificates_exchange(server, &identity);
        pthread_mutex_unlock(&server->options_lock);
        log_event(LOG_LEVEL_NOTICE, "certificates_read", "file=\"%s\"", LOG_STRING(now.tls_cert_file));
    } else {
        log_event(LOG_LEVEL_WARNING, "certificates_refused",
                  "reason=\"%s\": the old certificates stay in use", LOG_STRING(why));
    }
    tls_identity_drop(&identity);
    options_free(&now);
}

void certificates_tick(struct server *server, instant steady)
{
    uint64_t mark;

    if (!tls_is_wanted(&server->options) || steady.ms < server->certificates_look_ms)
        return;
    server->certificates_look_ms = steady.ms + LOOK_MS;
    pthread_mutex_lock(&server->options_lock);
    mark = mark_of(&server->options);
    pthread_mutex_unlock(&server->options_lock);
    if (mark != server->certificates_mark)
        certificates_reload(server);
}

struct tls_identity *certificates_now(struct server *server)
{
    LOCKED(&server->options_lock);

    return tls_identity_hold(server->tls);
}
