/* saved_libraries.c - reads and writes the chunk of the save-file that contains the function libraries.
 * Each library consists of its name, its code, and the functions that it has registered. So no code has to
 * run when it is read. Numbers have the byte order of this machine. */
#include <stdlib.h>
#include <string.h>

#include "server/core/libraries.h"
#include "server/core/out.h"
#include "server/save/saved.h"

/* ---- writing ---- */

static void put_number(struct out *out, uint32_t number)
{
    out_append(out, &number, sizeof number);
}

static void put_text(struct out *out, struct slice text)
{
    put_number(out, (uint32_t)text.len);
    out_append(out, text.data, text.len);
}

static void put_library(struct out *out, const struct library *library)
{
    put_text(out, slice_of(library->name));
    put_text(out, library->code);
    put_number(out, library->functions_len);
    for (const struct library_function *f = library->functions; f != NULL; f = f->next) {
        put_number(out, f->flags);
        put_text(out, slice_of(f->name));
        put_number(out, f->description != NULL);
        put_text(out, slice_of(f->description != NULL ? f->description : ""));
    }
}

void saved_put_libraries(struct server *server, struct out *out)
{
    struct library **all;
    size_t n = libraries_all(server, &all);

    for (size_t i = 0; i < n; i++) {
        put_library(out, all[i]);
        library_unpin(&all[i]);
    }
    free(all);
}

/* ---- reading ---- */

static bool take_number(struct slice *from, uint32_t *number)
{
    if (from->len < sizeof *number)
        return false;
    memcpy(number, from->data, sizeof *number);
    from->data += sizeof *number;
    from->len -= sizeof *number;
    return true;
}

static bool take_text(struct slice *from, struct slice *text)
{
    uint32_t len;

    if (!take_number(from, &len) || from->len < len)
        return false;
    *text = (struct slice){from->data, len};
    from->data += len;
    from->len -= len;
    return true;
}

static bool take_function(struct slice *from, struct library *library)
{
    struct slice name, description;
    uint32_t flags, described;
    char *texts[2];
    bool ok;

    if (!take_number(from, &flags) || !take_text(from, &name) || !take_number(from, &described) ||
        !take_text(from, &description))
        return false;
    texts[0] = strndup((const char *)name.data, name.len);
    texts[1] = described ? strndup((const char *)description.data, description.len) : NULL;
    ok = texts[0] != NULL && (texts[1] != NULL || !described) &&
         library_add(library, texts[0], texts[1], flags);
    free(texts[0]);
    free(texts[1]);
    return ok;
}

struct library *saved_next_library(struct slice *from)
{
    struct slice name, code;
    struct library *library;
    uint32_t n;

    if (!take_text(from, &name) || !take_text(from, &code) || !take_number(from, &n) ||
        (library = library_new(name, code)) == NULL)
        return NULL;
    for (; library != NULL && n > 0; n--) {
        if (!take_function(from, library))
            library_unpin(&library);
    }
    return library;
}

void saved_take_libraries(struct server *server, struct slice from)
{
    struct library *library;
    char why[256];
    bool ok = true;

    while (ok && (library = saved_next_library(&from)) != NULL) {
        ok = libraries_add(server, &library, 1, LIBRARIES_REPLACE, why, sizeof why);
        library_unpin(&library);
    }
}
