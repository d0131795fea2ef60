#include "server/tool/restore/restore.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/nodes/loss/aside.h"
#include "server/tool/key_label.h"
#include "server/tool/restore/batches.h"
#include "server/tool/restore/coverage.h"
#include "server/tool/restore/upload.h"

struct restoring {
    struct upload upload;
    const char *kind; /* NULL: all files of a directory */
    uint64_t batch_bytes;
    bool has_read, has_unread; /* some file */
    const char *path;          /* of the current file */
    struct out libraries;      /* that its last section had */
};

/* ---- a file ---- */

/* The sections of a cluster's backup all have the same libraries. */
static void take_libraries(void *arg, struct slice all)
{
    struct restoring *r = arg;

    if (slice_equals(all, (struct slice){r->libraries.data, r->libraries.len}))
        return;
    upload_libraries(&r->upload, all);
    out_clear(&r->libraries, 0);
    out_append(&r->libraries, all.data, all.len);
}

static void take_batch(void *arg, struct replay *batch)
{
    upload_batch(&((struct restoring *)arg)->upload, batch);
}

static void take_mismatch(void *arg, struct slice name)
{
    struct restoring *r = arg;

    fprintf(stderr, "corral: %s: the key \"%s\" is left out, because a change does not fit its value\n",
            LOG_STRING(r->path), KEY_LABEL(0, name));
    r->upload.refused++;
}

/* Returns NULL, or why the file cannot be used. */
static const char *check_and_send(struct restoring *r, struct batch_file *file)
{
    const struct batch_visitor checker = {.arg = r};
    const struct batch_visitor sender = {
        .libraries = take_libraries, .batch = take_batch, .mismatch = take_mismatch, .arg = r};
    const struct upload before = r->upload;
    const char *why;

    if (!r->upload.only_counts)
        return (why = batches_each(file, &checker)) != NULL ? why : batches_each(file, &sender);
    if ((why = batches_each(file, &sender)) != NULL)
        r->upload = before; /* none of its keys can be restored */
    return why;
}

/* Returns false if the file cannot be read. */
static bool restore(struct restoring *r, const char *path)
{
    struct batch_file file = {.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK),
                              .batch_bytes = r->batch_bytes};
    const char *why;

    r->path = path;
    why = file.fd < 0 ? strerror(errno) : check_and_send(r, &file);
    if (why != NULL)
        fprintf(stderr, "corral: cannot restore %s: %s\n", LOG_STRING(path), why);
    batches_end(&file);
    if (file.fd >= 0)
        close(file.fd);
    out_clear(&r->libraries, 0);
    r->has_read |= why == NULL;
    return why == NULL;
}

/* ---- the command ---- */

static bool matches_nothing(const struct upload *u)
{
    return u->match != NULL && u->keys + u->existing + u->refused == 0;
}

static void report(const struct upload *u)
{
    printf("%llu keys and %llu libraries of functions %s\n", (unsigned long long)u->keys,
           (unsigned long long)u->libraries, u->only_counts ? "can be restored" : "were restored");
    if (matches_nothing(u))
        fprintf(stderr, "corral: no key matches '%s'\n", LOG_STRING(u->match));
    if (u->existing > 0)
        fprintf(stderr,
                "corral: the node had %llu keys already, and keeps its own values. To restore such a key "
                "beside the new one, repeat the command with --match=KEY --suffix=:restored. With --replace, "
                "the new values would be lost\n",
                (unsigned long long)u->existing);
    if (u->refused > 0)
        fprintf(stderr, "corral: %llu keys or libraries were not restored\n", (unsigned long long)u->refused);
    if (u->unkept > 0)
        fprintf(stderr,
                "corral: the node's option keep does not name %llu of the keys, so it may evict them\n",
                (unsigned long long)u->unkept);
}

static int is_aside_file(const struct dirent *file)
{
    return fnmatch(ASIDE_PATTERN, file->d_name, 0) == 0;
}

/* The file whose keys shall win comes last. */
static int compare_files(const struct dirent **a, const struct dirent **b)
{
    int by_kind = (int)aside_kind_of((*b)->d_name) - (int)aside_kind_of((*a)->d_name);

    return by_kind != 0 ? by_kind : versionsort(a, b);
}

static void restore_file_or_directory(struct restoring *r, const char *path)
{
    struct dirent **files = NULL;
    int count = scandir(path, &files, is_aside_file, compare_files), chosen = 0;
    char file[PATH_MAX + NAME_MAX + 2];

    if (count == 0)
        fprintf(stderr,
                "corral: cannot restore %s: it is a directory without keys that a node has set aside\n",
                LOG_STRING(path));
    r->has_unread |= count == 0 || (count < 0 && !restore(r, path));
    for (int i = 0; i < count; i++) {
        struct dirent *next = files[r->upload.replaces ? i : count - 1 - i];

        snprintf(file, sizeof file, "%s/%s", path, next->d_name);
        if (r->kind == NULL || strcmp(r->kind, aside_kind_name(aside_kind_of(next->d_name))) == 0) {
            r->has_unread |= !restore(r, file);
            chosen++;
        }
        free(next);
    }
    if (count > 0 && chosen == 0) {
        fprintf(stderr, "corral: cannot restore %s: no file in it is of the kind '%s'\n", LOG_STRING(path),
                LOG_STRING(r->kind));
        r->has_unread = true;
    }
    free(files);
}

/* A key that the user has typed is no secret. */
static const char *shown_keys(const struct args *args)
{
    const char *match = args->restore_match.text;

    if (args->restore_show_keys.is_set)
        return args->restore_show_keys.text;
    return match != NULL && strpbrk(match, "*?[") == NULL ? match : NULL;
}

int do_restore(struct node *node, const struct args *args)
{
    static struct restoring restoring;
    struct restoring *r = &restoring;

    r->upload.replaces = args->restore_replace.is_set;
    r->upload.only_counts = args->restore_check.is_set;
    r->kind = args->restore_kind.text;
    r->batch_bytes = args->restore_batch.bytes;
    r->upload.match = args->restore_match.text;
    r->upload.suffix = args->restore_suffix.text;
    if (r->upload.suffix != NULL && (r->upload.replaces || r->upload.suffix[0] == '\0')) {
        fprintf(stderr, "corral: restore: --suffix %s\n",
                r->upload.replaces ? "cannot be combined with --replace" : "needs a text, such as :restored");
        return 1;
    }
    key_labels_show(shown_keys(args));
    if (!r->upload.only_counts)
        upload_connect(&r->upload, node);
    r->has_unread = !coverage_check(args->count, args->words);
    for (int i = 0; i < args->count; i++)
        restore_file_or_directory(r, args->words[i]);
    if (r->has_read)
        report(&r->upload);
    key_labels_explain();
    upload_close(&r->upload);
    return r->has_unread || matches_nothing(&r->upload) || r->upload.existing + r->upload.refused > 0;
}
