/* fuzz_options.c - any configuration file and any command line is accepted, or refused with one line.
 * Accepted options can be written and read again.
 *
 * Input: byte 0 chooses a file (even) or a command line (odd). The words of a command line end with a zero
 * byte. */
#include <sys/mman.h>
#include <unistd.h>

#include "server/options/options.h"
#include "tests/fuzz/target.h"

enum { ARGS_MAX = 100 };

static bool from_file(struct options *o, const uint8_t *in, size_t len, struct option_error *err)
{
    char path[64];
    int fd = memfd_create("options", 0);
    bool good;

    HOLDS(fd >= 0 && write(fd, in, len) == (ssize_t)len);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    good = options_load_file(o, path, err);
    close(fd);
    return good;
}

static bool from_args(struct options *o, const uint8_t *in, size_t len, struct option_error *err)
{
    char *copy = malloc(len + 1), *args[ARGS_MAX + 2] = {"corrald", "--port", "1"};
    int n = 3;
    bool good;

    memcpy(copy, in, len);
    copy[len] = '\0';
    for (size_t at = 0; at < len && n < ARGS_MAX; at += strlen(copy + at) + 1)
        args[n++] = copy + at;
    good = options_parse_args(o, n, args, err) != OPTIONS_WRONG;
    free(copy);
    return good;
}

/* The text of an option can be set again, and stays the same. */
static void check_round_trip(struct options *o, const char *name)
{
    char shown[OPTION_VALUE_MAX], again[OPTION_VALUE_MAX];
    struct option_error err;

    HOLDS(options_get(o, name, shown));
    HOLDS(options_set(o, name, shown, &err) == OPTION_OK);
    HOLDS(options_get(o, name, again) && strcmp(shown, again) == 0);
}

/* The first time, this checks all options, and later only those that the input has set. Finding each by its
 * name takes longer than everything else here. */
static void check_round_trips(struct options *o)
{
    static struct options defaults;
    bool first = defaults.bind == NULL;

    if (first)
        options_defaults(&defaults);

/* clang-format off */
#define CHECK_IF(name, differs) if (first || (differs)) check_round_trip(o, name);
#define PLAIN(field, name)  CHECK_IF(name, o->field != defaults.field)
#define STRING(field, name) CHECK_IF(name, strcmp(o->field, defaults.field) != 0)
#define FLAG(field, name, value, when, help)             PLAIN(field, name)
#define NUMBER(field, name, value, min, max, when, help) PLAIN(field, name)
#define MODE(field, name, value, min, max, when, help)   PLAIN(field, name)
#define SIZE(field, name, value, min, max, when, help)   PLAIN(field, name)
#define SHARE(field, name, value, min, max, when, help)  PLAIN(field, name)
#define CHOICE(field, name, value, choices, when, help)  PLAIN(field, name)
#define TEXT(field, name, value, when, help)             STRING(field, name)
#define WORDS(field, name, value, when, help)            STRING(field, name)
#define RULES(field, name, value, when, help)            STRING(field, name)
#define POLICY(field, name, value, choices, when, help)  STRING(field, name)
#define FIXED(name, value, help)                         CHECK_IF(name, false)
#include "server/options/options.def"
    /* clang-format on */
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct options o;
    struct option_error err = {.text = ""};
    bool good;

    if (len < 1 || len > 8192)
        return 0;
    options_defaults(&o);
    good = in[0] % 2 == 0 ? from_file(&o, in + 1, len - 1, &err) : from_args(&o, in + 1, len - 1, &err);
    if (!good)
        HOLDS(err.text[0] != '\0' && strlen(err.text) < OPTION_ERROR_MAX && strchr(err.text, '\n') == NULL);
    check_round_trips(&o);
    options_free(&o);
    return 0;
}
