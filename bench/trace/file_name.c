#include "bench/trace/file_name.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

bool file_has_extension(const char *path, const char *extension)
{
    static const char *const compressed[] = {"", ".gz", ".zst", ".xz", ".bz2", ".lz4"};
    char pattern[32];

    for (size_t i = 0; i < sizeof(compressed) / sizeof(compressed[0]); i++) {
        snprintf(pattern, sizeof(pattern), "*%s%s", extension, compressed[i]);
        if (fnmatch(pattern, path, FNM_CASEFOLD) == 0)
            return true;
    }
    return false;
}

bool file_may_be_trace(const char *path)
{
    static const char *const others[] = {".*",
                                         "*readme*",
                                         "licen[cs]e",
                                         "*licen[cs]e*.txt",
                                         "copying*",
                                         "disclaimer*",
                                         "md5.txt",
                                         "md5sum*",
                                         "sha[0-9]*sum*",
                                         "makefile",
                                         "*.md5",
                                         "*.sha1",
                                         "*.sha[0-9][0-9][0-9]",
                                         "*.sha[0-9]*sum",
                                         "*.md",
                                         "*.html",
                                         "*.pdf",
                                         "*.svg",
                                         "*.png",
                                         "*.[ch]",
                                         "*.py",
                                         "*.sh",
                                         "desktop.ini",
                                         "thumbs.db",
                                         "*:zone.identifier"};
    /* Archives of a working directory have them, with copies of the traces. */
    static const char *const folders[] = {".git/", ".hg/", ".svn/", ".ipynb_checkpoints/"};

    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
        const char *at = strstr(path, folders[i]);

        if (at != NULL && (at == path || at[-1] == '/'))
            return false;
    }
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        if (fnmatch(others[i], basename(path), FNM_CASEFOLD) == 0)
            return false;
    return true;
}
