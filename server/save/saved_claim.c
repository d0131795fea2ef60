/* saved_claim.c - decides which process may use the save-file: the one that has locked FILE.pid. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/base/process/supervisor.h"
#include "server/save/saved.h"

enum {
    LOOK_US = 10 * 1000, /* between two attempts while another process writes its items */
    TRY_MS = 1000,       /* between two attempts while another process serves with this file */
};

/* The process with the lock writes its id and one of these words into the file. They have the same length. */
static const char serves[] = "serves", closed[] = "closed";

static void tell(struct server *server, const char *what)
{
    char text[PIDFILE_TEXT];
    int len = snprintf(text, sizeof text, "%10d %s\n", (int)getpid(), what);

    if (server->save_claim.path != NULL && pwrite(server->save_claim.fd, text, (size_t)len, 0) != len)
        log_event(LOG_LEVEL_WARNING, "save_file_unusable", "path=%s reason=\"%s\"", server->save_claim.path,
                  strerror(errno));
}

/* The items in the file may be old, because this node, or one that has crashed, has served their keys
 * since. */
static void discard(const struct server *server)
{
    const char *path = server->options.save_file;

    if (saved_discard(server))
        log_event(LOG_LEVEL_WARNING, "items_not_read",
                  "path=%s reason=\"the keys have been served since then, so its values may be old\"", path);
}

static enum pidfile_taken try_once(struct server *server, char text[PIDFILE_TEXT])
{
    char path[PATH_MAX];

    if ((size_t)snprintf(path, sizeof path, "%s.pid", server->options.save_file) < sizeof path)
        return pidfile_try(&server->save_claim, path, text);
    errno = ENAMETOOLONG;
    return PIDFILE_FAILED;
}

/* Waits a moment before the next attempt. Logs the first time. */
static void wait_for(const char *path, long process, bool *told)
{
    if (!*told)
        log_event(LOG_LEVEL_NOTICE, "save_file_awaited", "path=%s process=%ld", path, process);
    *told = true;
    supervisor_ask_for_time();
    usleep(LOOK_US);
}

bool saved_claim(struct server *server)
{
    const char *path = server->options.save_file;
    char text[PIDFILE_TEXT];
    bool told = false;

    while (server->save_claim.path == NULL) {
        switch (try_once(server, text)) {
        case PIDFILE_OURS:
            if (strstr(text, serves) != NULL)
                discard(server);
            tell(server, closed);
            return true;
        case PIDFILE_THEIRS:
            if (strstr(text, serves) != NULL || stop_signals_are_pending()) {
                log_event(LOG_LEVEL_WARNING, "save_file_unusable",
                          "path=%s reason=\"process %ld has it\": give each node its own save-file", path,
                          strtol(text, NULL, 10));
                return false;
            }
            wait_for(path, strtol(text, NULL, 10), &told);
            break;
        case PIDFILE_FAILED:
            log_event(LOG_LEVEL_WARNING, "save_file_unusable",
                      "path=%s reason=\"%s\": the items will be lost when this node stops", path,
                      strerror(errno));
            return true;
        }
    }
    return true;
}

void saved_open(struct server *server)
{
    tell(server, serves);
}

void saved_close(struct server *server)
{
    tell(server, closed);
}

void saved_release(struct server *server)
{
    pidfile_remove(&server->save_claim);
}

void saved_tick(struct server *server, instant steady)
{
    char text[PIDFILE_TEXT];

    if (server->options.save_file[0] == '\0' || server->save_claim.path != NULL ||
        steady.ms < server->save_try_ms)
        return;
    server->save_try_ms = steady.ms + TRY_MS;
    if (try_once(server, text) != PIDFILE_OURS)
        return;
    saved_open(server);
    discard(server);
}
