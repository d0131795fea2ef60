#include "server/tool/keygen.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/keyring.h"
#include "server/base/escape.h"

static bool print_key(FILE *out)
{
    struct keyring *ring = keyring_new(); /* also initialises the random numbers */
    uint8_t key[KEY_BYTES];
    char text[KEY_TEXT_MAX];

    if (ring == NULL)
        return false;
    keyring_free(&ring);
    key_make(key);
    key_print(key, text);
    return fprintf(out, "%s\n", text) > 0 && fflush(out) == 0;
}

bool keygen_write(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    bool ok;

    if (file == NULL)
        return false;
    ok = print_key(file);
    return fclose(file) == 0 && ok;
}

/* With `corral keygen >FILE`, the shell creates the file, and other users can often read it. */
static void warn_if_open(void)
{
    struct stat st;

    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & (S_IWGRP | S_IROTH | S_IWOTH)))
        fprintf(stderr,
                "corral: other users may read or change this file (mode %04o). Use chmod 600, or let 'corral "
                "keygen FILE' create it\n",
                st.st_mode & 07777);
}

int do_keygen(struct node *node, const struct args *args)
{
    const char *path = args->words[0];

    (void)node;
    if (path == NULL) {
        if (!print_key(stdout)) {
            fprintf(stderr, "corral: cannot write a key: %s\n", strerror(errno));
            return 1;
        }
        warn_if_open();
        return 0;
    }
    if (keygen_write(path))
        return 0;
    if (errno == EEXIST)
        fprintf(stderr, "corral: %s is there already; to add a key to it: corral keygen >>%s\n",
                LOG_STRING(path), LOG_STRING(path));
    else
        fprintf(stderr, "corral: cannot write %s: %s\n", LOG_STRING(path), strerror(errno));
    return 1;
}
