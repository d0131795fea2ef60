#include "bench/sim/policy_file.h"
#include "bench/sim/report_inside.h"
#include "server/base/escape.h"

#include <dlfcn.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <regex.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define EMBED(name, path)                                                                                    \
    extern const char name[];                                                                                \
    __asm__(".pushsection .rodata\n.global " #name "\n" #name ":\n.incbin \"" path "\"\n.byte "              \
            "0\n.popsection")

EMBED(policy_file_example, "bench/sim/example/car.c");
#define HEADER(name, path) EMBED(embedded_##name, path);
#include "bench/sim/policy_headers.def"
#undef HEADER

static const struct {
    const char *path, *text;
} headers[] = {
#define HEADER(name, path) {path, embedded_##name},
#include "bench/sim/policy_headers.def"
#undef HEADER
};

static bool complain(const char *path, const char *what)
{
    fprintf(stderr, "corral-sim: %s: %s\n", LOG_STRING(path), what);
    return false;
}

static bool write_headers(const char *dir)
{
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        const char *path = headers[i].path, *name = basename(path);
        char parent[PATH_MAX];
        FILE *f;

        snprintf(parent, sizeof(parent), "%s/%.*s", dir, (int)(name - path), path);
        if ((f = report_file_create(parent, name)) == NULL)
            return false;
        fputs(headers[i].text, f);
        if (!report_file_close(f, parent, name))
            return false;
    }
    return true;
}

/* The shell splits CC and CFLAGS into words, as for make. With -Bsymbolic, a copy of a built-in policy may
 * keep its names. */
static bool compile(const char *path, const char *dir, const char *library)
{
    enum { NOT_FOUND = 127 };
    static const char script[] =
        "exec ${CC:-cc} -std=gnu23 -D_GNU_SOURCE -O2 -g -Wall -shared -fPIC -Wl,-Bsymbolic "
        "-Werror=implicit-function-declaration -Werror=incompatible-pointer-types "
        "-I\"$1\" -o \"$2\" \"$3$4\" $CFLAGS -lm </dev/null >&2";
    const char *words[] = {
        "sh", "-c", script, "corral-sim", dir, library, strchr("-@", path[0]) != NULL ? "./" : "",
        path, NULL};
    pid_t child;
    int status;

    if ((errno = posix_spawn(&child, "/bin/sh", NULL, NULL, (char **)words, environ)) != 0 ||
        waitpid(child, &status, 0) < 0)
        return complain("/bin/sh", strerror(errno));
    if (WIFEXITED(status) && WEXITSTATUS(status) == NOT_FOUND)
        return complain(path,
                        "there is no C compiler: install one (on Debian: gcc libc6-dev), or name it in CC");
    return status == 0 || complain(path, "does not compile");
}

/* Looks for the name in the source, so that a file works under any name of its own. */
static const struct evict_type *find_type(void *library, char *source)
{
    static const char definition[] = "evict_type[[:space:]]+(const[[:space:]]+)?([[:alnum:]_]+)[[:space:]]*=";
    const struct evict_type *type = NULL;
    regmatch_t match[3];
    regex_t pattern;

    if (regcomp(&pattern, definition, REG_EXTENDED) != 0)
        return NULL;
    for (; type == NULL && regexec(&pattern, source, 3, match, 0) == 0; source += match[0].rm_eo) {
        source[match[2].rm_eo] = '\0';
        type = dlsym(library, source + match[2].rm_so);
    }
    regfree(&pattern);
    return type;
}

static const struct evict_type *build_in(const char *dir, const char *path, char *source)
{
    const struct evict_type *type = NULL;
    char file[PATH_MAX];
    void *library;

    snprintf(file, sizeof(file), "%s/policy.so", dir);
    if (!write_headers(dir) || !compile(path, dir, file))
        return NULL;
    if ((library = dlopen(file, RTLD_NOW | RTLD_LOCAL)) == NULL) {
        complain(path, dlerror());
        complain(path,
                 "cannot be loaded. It must define all its functions, and TMPDIR must not be mounted noexec");
    } else if ((type = find_type(library, source)) == NULL) {
        complain(path, "defines no policy: it needs `const struct evict_type evict_NAME = {...}` without "
                       "`static`. See --example-policy");
    }
    return type;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

const struct evict_type *policy_file_load(const char *path)
{
    const char *tmp = getenv("TMPDIR");
    const struct evict_type *type = NULL;
    char dir[PATH_MAX / 2], *source = NULL;
    size_t room = 0;
    FILE *f;

    snprintf(dir, sizeof(dir), "%s/corral-sim.XXXXXX", tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp");
    if ((f = fopen(path, "re")) == NULL || getdelim(&source, &room, '\0', f) < 0) {
        complain(path, f != NULL && feof(f) ? "is empty" : strerror(errno));
    } else if (mkdtemp(dir) == NULL) {
        complain(dir, strerror(errno));
    } else {
        type = build_in(dir, path, source);
        nftw(dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
    }
    if (f != NULL)
        fclose(f);
    free(source);
    return type;
}
