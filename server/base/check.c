#include "server/base/check.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

static char said[256]; /* the message of the first thread that failed */

const char *check_said(void)
{
    return said;
}

[[noreturn]] void check_failed(const char *file, int line, const char *text)
{
    static atomic_flag has_failed = ATOMIC_FLAG_INIT;

    fprintf(stderr, "%s:%d: CHECK failed: %s\n", file, line, text);
    if (!atomic_flag_test_and_set(&has_failed))
        snprintf(said, sizeof said, "%s:%d: %s", file, line, text);
    abort();
}
