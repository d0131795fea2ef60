/* saved_chunks.h - reads the chunks of a save-file (saved.h). */
#ifndef CORRAL_SAVED_CHUNKS_H
#define CORRAL_SAVED_CHUNKS_H

#include <sys/stat.h>

#include "server/save/saved.h"

bool saved_read_at(int fd, void *to, size_t len, uint64_t at);
/* Returns true if Corral has written the file. */
bool saved_read_head(int fd, struct saved_head *head, struct stat *file);
/* Returns true if the head is intact, and the file has the size that it names. */
bool saved_is_whole(const struct saved_head *head, const struct stat *file);
/* Returns false if the file has no summary, or a damaged one. */
bool saved_read_summary(int fd, struct saved_summary *summary);

/* What one thread needs to read chunks. It begins with zeros. */
struct saved_fetcher {
    uint8_t *data;
    size_t cap;
    struct decompressor *decompressor;
};
/* Gets the plain bytes of the chunk whose contents begin at `at`. They are valid until the next call. Returns
 * false if the chunk is damaged, or if memory or zstd is missing. */
bool saved_fetch(struct saved_fetcher *fetcher, int fd, const struct saved_chunk *chunk, uint64_t at,
                 struct slice *bytes);
void saved_fetcher_free(struct saved_fetcher *fetcher);

#endif
