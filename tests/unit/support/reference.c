#include "tests/unit/support/reference.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/support/spawn.h"

static const struct {
    const char *banner, *oldest, *first_unknown;
} servers[] = {{"Redis server v=", "7.0", "8.9"}, {"memcached ", "1.6.18", "1.6.46"}};

bool reference_is_before(const struct reference *reference, const char *version)
{
    return strverscmp(reference->version, version) < 0;
}

struct reference reference_identify(const char *path)
{
    struct reference r = {.is_known = strcmp(spawn_setting("ANY_REFERENCE", "no"), "yes") == 0};
    char command[SPAWN_PATH_MAX + 16], line[256];
    FILE *output;

    snprintf(command, sizeof command, "'%s' --version", path);
    if ((output = popen(command, "r")) == NULL)
        return r;
    if (fgets(line, sizeof line, output) == NULL)
        line[0] = '\0';
    pclose(output);
    for (size_t i = 0; i < sizeof servers / sizeof *servers; i++) {
        size_t len = strlen(servers[i].banner);

        if (strncmp(line, servers[i].banner, len) == 0 && sscanf(line + len, "%31[0-9.]", r.version) == 1)
            r.is_known |= !reference_is_before(&r, servers[i].oldest) &&
                          reference_is_before(&r, servers[i].first_unknown);
    }
    if (strcmp(r.version, "1.6.40") == 0) /* this memcached crashes on the command `lru` */
        r.is_known = false;
    return r;
}
