/* texts.h - invents what applications store in a cache, so that a server which compresses values can be
 * measured fairly.
 *
 * The words come from an invented language, in which some are much more frequent than others. With zstd and a
 * dictionary, JSON shrinks to about a third and HTML to about a fifth, like real records and pages. */
#ifndef CORRAL_BENCH_LOAD_TEXTS_H
#define CORRAL_BENCH_LOAD_TEXTS_H

#include <stddef.h>
#include <stdint.h>

enum text_kind {
    TEXT_LETTERS, /* random letters, which zstd shrinks to 60 % */
    TEXT_RANDOM,  /* random bytes, like images and values that are compressed already */
    TEXT_JSON,    /* a list of orders */
    TEXT_HTML     /* a list of products */
};

/* Fills `len` bytes, which are the same in each run. In JSON and HTML, each record is one line. */
void text_write(enum text_kind kind, uint8_t *to, size_t len);

#endif
