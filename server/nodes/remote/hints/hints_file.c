#include "server/nodes/remote/hints/hints_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/cut.h"
#include "protocol/resp.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"

enum { KIND, DATABASE, LOCKS_AFTER, VALUES_AFTER, NUMBERS };

static bool find_path(const struct options *o, char path[PATH_MAX])
{
    const char *own_file = o->cluster_config_file[0] != '\0' ? o->cluster_config_file : o->save_file;

    return own_file[0] != '\0' && snprintf(path, PATH_MAX, "%s.hints", own_file) < PATH_MAX;
}

void hints_file_put(struct out *records, const struct saved_hint *h)
{
    out_format(records, ":%d\r\n:%d\r\n:%" PRId64 "\r\n:%" PRId64 "\r\n", (int)h->kind, h->db,
               clock_to_unix(h->guard.locks_after).ms, clock_to_unix(h->guard.values_after).ms);
    out_commit(records, resp_put_bulk(out_room(records, RESP_BULK_MAX(h->name.len)), h->name));
}

bool hints_file_append(const struct options *options, const struct out *records)
{
    char path[PATH_MAX];
    bool ok;
    int fd;

    if (records->failed || !find_path(options, path) ||
        (fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)) < 0)
        return false;
    ok = write(fd, records->data, records->len) == (ssize_t)records->len && fsync(fd) == 0;
    close(fd);
    if (!ok || !file_sync_folder(path))
        return false;
    log_event(LOG_LEVEL_WARNING, "hints_saved",
              "path=\"%s\": old values may stay until this node runs again, and repeats its failed deletes",
              LOG_STRING(path));
    return true;
}

static bool cut_record(struct slice *records, struct saved_hint *h)
{
    int64_t numbers[NUMBERS];
    struct slice reply;

    for (unsigned i = 0; i < NUMBERS; i++) {
        if (!cut_reply(records, &reply) || !cut_integer(reply, &numbers[i]) || numbers[i] < 0 ||
            numbers[i] > INT64_MAX / 4)
            return false;
    }
    *h = (struct saved_hint){.kind = (enum saved_hint_kind)numbers[KIND],
                             .db = (uint8_t)numbers[DATABASE],
                             .guard = {.locks_after = clock_from_unix((instant){numbers[LOCKS_AFTER]}),
                                       .values_after = clock_from_unix((instant){numbers[VALUES_AFTER]})}};
    return numbers[KIND] < SAVED_HINT_KINDS && numbers[DATABASE] < STORE_DATABASES_MAX &&
           numbers[VALUES_AFTER] > 0 && cut_reply(records, &reply) && cut_bulk(reply, &h->name) &&
           h->name.len <= STORE_KEY_MAX;
}

static bool read_records(int fd, size_t len, void (*each)(void *arg, const struct saved_hint *hint),
                         void *arg)
{
    void *bytes = mmap(NULL, len, PROT_READ, MAP_PRIVATE, fd, 0);
    struct slice records = {bytes, len};
    struct saved_hint hint;
    bool ok = true;

    if (bytes == MAP_FAILED)
        return false;
    while (records.len > 0 && (ok = cut_record(&records, &hint)))
        each(arg, &hint);
    munmap(bytes, len);
    return ok;
}

bool hints_file_take(const struct options *options, void (*each)(void *arg, const struct saved_hint *hint),
                     void *arg)
{
    char path[PATH_MAX];
    struct stat file;
    bool ok;
    int fd;

    if (!find_path(options, path))
        return true;
    if ((fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0)
        return errno == ENOENT;
    ok = fstat(fd, &file) == 0 && (file.st_size == 0 || read_records(fd, (size_t)file.st_size, each, arg));
    close(fd);
    (void)unlink(path);
    return ok;
}
