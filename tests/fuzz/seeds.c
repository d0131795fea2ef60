/* seeds.c - runs a fuzz target without a fuzzer, with its seeds and with small changes of each, which are
 * always the same. So `make test-all` shows with any compiler that every target links, has seeds, and
 * accepts them. `make fuzz` looks for more.
 *
 * The name of the program is that of its folder in tests/fuzz/corpus. */
#include <dirent.h>

#include "tests/fuzz/target.h"

enum { SEED_MAX = 1 << 16, CHANGED = 100, CHANGES = 4 };

static uint64_t rng;

static size_t roll(size_t below)
{
    rng = rng * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return below > 0 ? (size_t)(rng >> 33) % below : 0;
}

/* Changes a byte or a bit, removes a byte, or cuts the input. */
static size_t change(uint8_t *in, size_t len)
{
    size_t at = roll(len);

    if (len == 0)
        return 0;
    switch (roll(CHANGES)) {
    case 0: in[at] = (uint8_t)roll(256); return len;
    case 1: in[at] ^= (uint8_t)(1u << roll(8)); return len;
    case 2: memmove(in + at, in + at + 1, len - at - 1); return len - 1;
    default: return at;
    }
}

/* Copies the input into a block of its own length, so that a sanitizer notices a read beyond the end. */
static void run(const uint8_t *in, size_t len)
{
    uint8_t *copy = malloc(len + (len == 0));

    if (copy == NULL)
        exit(1);
    memcpy(copy, in, len);
    (void)LLVMFuzzerTestOneInput(copy, len);
    free(copy);
}

static void run_seed(const char *path)
{
    static uint8_t seed[SEED_MAX], changed[SEED_MAX];
    FILE *file = fopen(path, "rb");
    size_t len;

    if (file == NULL)
        exit(1);
    len = fread(seed, 1, sizeof seed, file);
    fclose(file);
    run(seed, len);
    for (unsigned i = 0; i < CHANGED; i++) {
        size_t now = len;

        memcpy(changed, seed, len);
        for (size_t n = 1 + roll(CHANGES); n > 0; n--)
            now = change(changed, now);
        run(changed, now);
    }
}

int main(int argc, char **argv)
{
    const char *name = strrchr(argv[0], '/'), *root = getenv("CORRAL_ROOT");
    char folder[4096], path[8192];
    struct dirent **seeds;
    int n;

    (void)argc;
    snprintf(folder, sizeof folder, "%s/tests/fuzz/corpus/%s", root != NULL ? root : ".",
             name != NULL ? name + 1 : argv[0]);
    n = scandir(folder, &seeds, NULL, alphasort);
    for (int i = 0; i < n; i++) {
        snprintf(path, sizeof path, "%s/%s", folder, seeds[i]->d_name);
        if (seeds[i]->d_name[0] != '.')
            run_seed(path);
        free(seeds[i]);
    }
    if (n > 0)
        free(seeds);
    printf("1..1\n%s 1 - holds on what is in %s\n", n > 2 ? "ok" : "not ok", folder);
    return n > 2 ? 0 : 1;
}
