#include "bench/sim/trace_files.h"
#include "bench/trace/file_name.h"
#include "server/base/escape.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The directories that are being searched. A symbolic link may lead back to one of them. */
struct ancestor {
    struct stat status;
    const struct ancestor *parent;
};

static bool add(struct trace_files *, const char *path, const struct ancestor *parent);

bool is_directory(const char *path)
{
    struct stat status;

    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static bool fail(const char *path)
{
    fprintf(stderr, "corral-sim: %s: %s\n", LOG_STRING(path), strerror(errno));
    return false;
}

static bool add_file(struct trace_files *files, const char *path)
{
    char **more = realloc(files->paths, (files->count + 1) * sizeof(more[0]));

    if (more == NULL)
        return fail(path);
    files->paths = more;
    return (more[files->count++] = strdup(path)) != NULL || fail(path);
}

static bool is_part_of_report(const char *name)
{
    return strcmp(name, "report.csv") == 0 || strcmp(name, "report.json") == 0 ||
           strcmp(name, "summary.csv") == 0 || strcmp(name, "traces.csv") == 0;
}

static bool add_entry(struct trace_files *files, const char *dir, const char *name,
                      const struct ancestor *parent)
{
    char *path;
    bool ok;

    if (asprintf(&path, "%s%s%s", dir, dir[strlen(dir) - 1] == '/' ? "" : "/", name) < 0)
        return fail(dir);
    ok = add(files, path, parent);
    free(path);
    return ok;
}

static bool add_directory(struct trace_files *files, const char *dir, const struct ancestor *self)
{
    struct dirent **entries;
    int count = scandir(dir, &entries, NULL, versionsort);
    bool ok = true, has_report = false;

    if (count < 0)
        return fail(dir);
    for (int i = 0; i < count; i++)
        has_report |= strcmp(entries[i]->d_name, "report.html") == 0;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;

        if (ok && file_may_be_trace(name) && !(has_report && is_part_of_report(name)))
            ok = add_entry(files, dir, name, self);
        free(entries[i]);
    }
    free(entries);
    return ok;
}

static bool add(struct trace_files *files, const char *path, const struct ancestor *parent)
{
    struct ancestor self = {.parent = parent};

    if (stat(path, &self.status) != 0 || S_ISREG(self.status.st_mode))
        return add_file(files, path); /* its reader reports the error */
    if (!S_ISDIR(self.status.st_mode))
        return parent != NULL || add_file(files, path); /* a pipe is only read if the user has named it */
    for (; parent != NULL; parent = parent->parent)
        if (parent->status.st_dev == self.status.st_dev && parent->status.st_ino == self.status.st_ino)
            return true;
    return add_directory(files, path, &self);
}

bool trace_files_add(struct trace_files *files, const char *path)
{
    return add(files, path, NULL);
}

void trace_files_clear(struct trace_files *files)
{
    for (unsigned i = 0; i < files->count; i++)
        free(files->paths[i]);
    free(files->paths);
    *files = (struct trace_files){0};
}
