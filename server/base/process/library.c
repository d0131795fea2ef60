#include "server/base/process/library.h"

#include <dlfcn.h>
#include <stdio.h>

#include "server/base/lock.h"

static void load(struct library_file *f)
{
    void *library = dlopen(f->name, RTLD_NOW | RTLD_LOCAL);

    if (library == NULL) {
        snprintf(f->why, sizeof f->why, "%s: %.160s", f->need, dlerror());
        return;
    }
    for (size_t i = 0; i < f->len; i++) {
        /* dlsym() also finds functions in libraries that this one needs, for example libcrypto for libssl. */
        if ((*f->functions[i].at = dlsym(library, f->functions[i].name)) == NULL) {
            snprintf(f->why, sizeof f->why, "%s is too old: it has no %s", f->name, f->functions[i].name);
            return;
        }
    }
    if (f->start != NULL && !f->start())
        snprintf(f->why, sizeof f->why, "%s does not start", f->name);
}

const char *library_missing(struct library_file *f)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    LOCKED(&lock);

    if (!f->tried)
        load(f);
    f->tried = true;
    return f->why[0] != '\0' ? f->why : NULL;
}
