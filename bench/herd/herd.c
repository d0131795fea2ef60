/* herd.c - `corral-load herd`: measures how a cache protects its origin when many clients want the same key.
 *
 *   options -> run: clients -> drivers (read.h) -> the server
 *                      |---> the origin (truth.h), which knows every version
 *           -> report */
#include "bench/herd/herd.h"

#include "bench/herd/report.h"
#include "bench/load/host.h"

#include <stdio.h>

/* Stale values are a result that is reported. If values are wrong, or if there are none at all, the run has
 * failed. */
static bool is_valid(const struct herd_finding *f, char *why, size_t why_size)
{
    if (f->wrong > 0)
        snprintf(why, why_size, "%llu values were not what had been written", (unsigned long long)f->wrong);
    else if (f->reads == 0)
        snprintf(why, why_size, "no read ended with a value%s%s", f->complaint[0] != '\0' ? ": " : "",
                 f->complaint);
    return f->wrong == 0 && f->reads > 0;
}

int herd_main(int argc, char **argv)
{
    struct herd_options options;
    struct herd_finding finding;
    char why[512] = "";
    bool ok;

    herd_options_read(&options, argc, argv);
    if (options.pin >= 0)
        host_pin_to(options.pin);
    host_allow_connections(options.clients);
    ok = herd_run(&options, &finding, why, sizeof why);
    if (ok && finding.reads > 0)
        herd_report(&options, &finding);
    ok = ok && is_valid(&finding, why, sizeof why);
    if (!ok)
        fprintf(stderr, "corral-load herd: %s\n", why);
    herd_finding_free(&finding);
    return ok ? 0 : 1;
}
