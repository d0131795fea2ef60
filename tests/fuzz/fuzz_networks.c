/* fuzz_networks.c - a list of networks is refused, or it contains the address with which it begins. */
#include <stdio.h>

#include "server/options/networks.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    char list[256], client[sizeof list + 8];
    struct slice wrong;
    size_t first;

    snprintf(list, sizeof list, "%.*s", (int)len, len > 0 ? (const char *)in : "");
    HOLDS(!networks_contain(list, "/run/corral/socket:0"));
    (void)networks_contain("10.0.0.0/8 fd00::/8", list);
    if (!networks_check(list, &wrong) || (first = strcspn(list, "/ ")) == 0)
        return 0;
    snprintf(client, sizeof client, memchr(list, ':', first) != NULL ? "[%.*s]:1" : "%.*s:1", (int)first,
             list);
    HOLDS(networks_contain(list, client));
    return 0;
}
