/* aside_files.c - looks after the directory with the files of aside.h. Other files in it are left alone. */
#include <dirent.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/nodes/loss/losses_inside.h"

#define CLEARED ".cleared"

static int is_reported(const struct dirent *file)
{
    return fnmatch(ASIDE_PATTERN, file->d_name, 0) == 0;
}

static int is_finished(const struct dirent *file)
{
    return is_reported(file) || fnmatch(ASIDE_PATTERN CLEARED, file->d_name, 0) == 0;
}

static int is_ours(const struct dirent *file)
{
    return is_finished(file) || fnmatch(ASIDE_PATTERN ".new", file->d_name, 0) == 0;
}

static unsigned number_of(const struct dirent *file)
{
    return (unsigned)strtoul(file->d_name, NULL, 10);
}

void aside_files_find(struct losses *l)
{
    struct dirent **files = NULL;
    int count = scandir(l->directory, &files, is_ours, versionsort);
    char path[ASIDE_PATH_MAX];

    for (int i = 0; i < count; free(files[i++])) {
        snprintf(path, sizeof path, "%s/%s", l->directory, files[i]->d_name);
        if (number_of(files[i]) > l->last_begun)
            l->last_begun = number_of(files[i]);
        if (is_reported(files[i]))
            losses_add_file(l, number_of(files[i]), aside_kind_of(files[i]->d_name), 0);
        else if (!is_finished(files[i]))
            (void)unlink(path);
    }
    free(files);
}

void aside_files_tidy(struct losses *l)
{
    struct dirent **files = NULL;
    int count = scandir(l->directory, &files, is_finished, versionsort);
    char path[ASIDE_PATH_MAX], cleared[ASIDE_PATH_MAX + sizeof CLEARED];

    for (int i = 0; i < count; free(files[i++])) {
        snprintf(path, sizeof path, "%s/%s", l->directory, files[i]->d_name);
        snprintf(cleared, sizeof cleared, "%s" CLEARED, path);
        if (count - i > ASIDE_FILES_MAX && unlink(path) == 0)
            log_event(is_reported(files[i]) ? LOG_LEVEL_WARNING : LOG_LEVEL_NOTICE, "aside_file_removed",
                      "path=\"%s\" limit=%d", LOG_STRING(path), ASIDE_FILES_MAX);
        else if (is_reported(files[i]) && number_of(files[i]) <= l->last_cleared)
            (void)rename(path, cleared); /* if this fails, the next start reports the file again */
    }
    free(files);
}
