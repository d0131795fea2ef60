#include "server/tool/restore/coverage.h"

#include <stdio.h>

#include "server/journal/backup_file.h"

static void add(void *coverage, const struct backup_cut *cut)
{
    if (cut->flags & CUT_IN_CLUSTER)
        backup_coverage_add(coverage, cut);
}

/* The caller reports the files that cannot be read. */
bool coverage_check(int count, char **paths)
{
    struct backup_coverage c = {0};
    bool may_lack_keys;

    for (int i = 0; i < count; i++)
        (void)backup_file_each_cut(paths[i], add, &c);
    if (c.parts == 0)
        return true;
    if (c.has_overlap)
        fprintf(stderr,
                "corral: warning: several files have the same slots, so they are of different times\n");
    if (c.slots < SLOTS)
        fprintf(stderr,
                "corral: warning: the backup is incomplete: the files cover %zu node%s and %u of the "
                "cluster's %u "
                "slots. Name the files of all nodes; `corral backup` writes one file for all\n",
                c.parts, c.parts == 1 ? "" : "s", c.slots, (unsigned)SLOTS);
    may_lack_keys = c.slots == SLOTS && (c.imbalance != 0 || (c.flags & CUT_PULLS));
    if (may_lack_keys)
        fprintf(
            stderr,
            "corral: warning: keys moved between the nodes while these files were written, so some keys may "
            "be missing. Take backups of a cluster with `corral backup`\n");
    return !may_lack_keys;
}
