#include "server/working_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/aof/aof.h"
#include "server/base/check.h"
#include "server/base/disk/frame_file.h"
#include "server/base/escape.h"
#include "server/base/log.h"

#define IMAGE_DIR       "/var/lib/corral" /* WORKDIR of deploy/Containerfile */
#define REDIS_IMAGE_DIR "/data"

static int why_not_entered; /* an errno; 0: the node is in `dir`, or has none */

static bool is_in_image_dir(void)
{
    char here[sizeof IMAGE_DIR];

    return getcwd(here, sizeof here) != NULL && strcmp(here, IMAGE_DIR) == 0;
}

/* ---- entering ---- */

/* The sample configuration of Redis has "dir ./". */
static bool names_no_dir(const struct options *o)
{
    return o->dir[0] == '\0' || strcmp(o->dir, ".") == 0 || strcmp(o->dir, "./") == 0;
}

/* Copies a path of the configuration whose meaning depends on the directory in which the process has started.
 * Returns false if there is none. A backup with a plain name is only written, so it may move. */
static bool find_relative_path(const struct options *o, char path[OPTION_VALUE_MAX])
{
    const char *option = options_relative_path(o);

    if (!names_no_dir(o))
        option = "dir";
    else if (option == NULL && o->tls_ca_cert_dir[0] != '\0' && o->tls_ca_cert_dir[0] != '/')
        option = "tls-ca-cert-dir";
    else if (option == NULL && strchr(o->dbfilename, '/') != NULL)
        option = "dbfilename";
    return option != NULL && options_get(o, option, path) && path[0] != '/';
}

/* The image of version 0.2.0 started in /. So "data/items" must go on meaning a file of the volume /data. */
static bool is_meant_from_root(const char *path)
{
    char first[OPTION_VALUE_MAX + 1];

    while (strncmp(path, "./", 2) == 0)
        path += 2;
    snprintf(first, sizeof first, "/%.*s", (int)strcspn(path, "/"), path);
    return access(first + 1, F_OK) != 0 && access(first, F_OK) == 0;
}

/* systemd starts a service in /, and names its own directory in a variable. WorkingDirectory= would change
 * the relative paths of existing configurations. A journal shows that the directory is the right one, even if
 * its disk has become read-only. */
static void enter_state_directory(void)
{
    const char *list = getenv("STATE_DIRECTORY");
    char first[PATH_MAX];

    if (list == NULL || access(".", W_OK) == 0 || access(AOF_PATH, F_OK) == 0)
        return;
    snprintf(first, sizeof first, "%.*s", (int)strcspn(list, ":"), list);
    if (chdir(first) != 0)
        why_not_entered = errno;
}

/* A redis.conf names the directory of Redis's data, which Corral does not need. So it may be missing if no
 * option contains a relative path. */
static bool enter_option(struct options *o, char *err, size_t err_len)
{
    const char *needed = options_relative_path(o);

    if (o->dir[0] == '\0' || chdir(o->dir) == 0)
        return true;
    why_not_entered = errno;
    if (o->appendonly && o->accept_redis_conf) {
        o->appendonly = false;
        o->appendonly_ignored = "the node cannot go to the folder of the option dir";
    }
    if (needed == NULL && o->appendonly)
        needed = "the path of appendonly's file";
    if (needed == NULL)
        return true;
    snprintf(err, err_len, "cannot go to dir %.200s, where %s begins: %s", o->dir, needed, strerror(errno));
    return false;
}

bool working_dir_enter(struct options *o, char *err, size_t err_len)
{
    char path[OPTION_VALUE_MAX];

    if (!find_relative_path(o, path)) {
        if (names_no_dir(o))
            enter_state_directory();
    } else if (is_in_image_dir() && is_meant_from_root(path) && access(AOF_PATH, F_OK) != 0) {
        if (chdir("/") != 0)
            why_not_entered = errno;
    }
    return enter_option(o, err, err_len);
}

/* ---- warnings ---- */

/* Returns false if there is no such file, or if Corral has written it. */
static bool is_foreign(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct frame_reader reader;
    bool is_ours;

    if (fd < 0)
        return access(path, F_OK) == 0;
    is_ours = frame_reader_open(&reader, fd) == FRAME_FILE_OK;
    frame_reader_free(&reader);
    close(fd);
    return !is_ours;
}

/* An operator who has only replaced the program expects that the node reads the data of Redis. */
static void look_for_redis_file(struct options *o, const char *prefix, const char *name)
{
    char path[OPTION_VALUE_MAX + sizeof REDIS_IMAGE_DIR];

    snprintf(path, sizeof path, "%s%s", prefix, name);
    if (!is_foreign(path))
        return;
    o->replaces_redis = true;
    log_event(LOG_LEVEL_WARNING, "redis_file_ignored",
              "path=\"%s\": Corral does not read the files of Redis. Start Redis with it, and copy the keys "
              "with corral import",
              LOG_STRING(path));
}

static void look_for_redis_files(struct options *o, const char *prefix)
{
    static const char *const options[] = {"appenddirname", "appendfilename"};
    char name[OPTION_VALUE_MAX];

    look_for_redis_file(o, prefix, "dump.rdb");
    if (options_given(o, "dbfilename") != OPTION_DEFAULT && strcmp(o->dbfilename, "dump.rdb") != 0)
        look_for_redis_file(o, prefix, o->dbfilename);
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        CHECK(options_get(o, options[i], name));
        look_for_redis_file(o, prefix, name);
    }
}

void working_dir_inspect(struct options *o)
{
    if (why_not_entered != 0)
        log_event(LOG_LEVEL_WARNING, "dir_not_entered",
                  "dir=\"%s\" reason=\"%s\": backups go to the directory in which the node has started",
                  LOG_STRING(o->dir), strerror(why_not_entered));
    look_for_redis_files(o, "");
    if (is_in_image_dir() && o->dir[0] == '\0')
        look_for_redis_files(o, REDIS_IMAGE_DIR "/");
}
