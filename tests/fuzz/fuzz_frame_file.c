/* fuzz_frame_file.c - any bytes are read as frames up to some place, and the file is whole if it is cut
 * there. */
#include <sys/mman.h>
#include <unistd.h>

#include "server/base/disk/frame_file.h"
#include "tests/fuzz/target.h"

static enum frame_file_status read_all(struct frame_reader *r, int fd, const uint8_t *in)
{
    enum frame_file_status status = frame_reader_open(r, fd);
    struct file_frame frame;

    while (status == FRAME_FILE_OK && (status = frame_reader_next(r, &frame)) == FRAME_FILE_OK) {
        HOLDS(r->at <= r->size && frame.kind >= FILE_FRAME_RECORDS && frame.kind <= FILE_FRAME_COVERAGE);
        HOLDS(r->has_compressed ||
              memcmp(frame.bytes.data, in + r->at - frame.bytes.len, frame.bytes.len) == 0);
    }
    frame_reader_free(r);
    return status;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct frame_writer w = {.fd = memfd_create("frames", 0)};
    enum frame_file_status status;
    struct frame_reader r;

    HOLDS(write(w.fd, in, len) == (ssize_t)len);
    status = read_all(&r, w.fd, in);
    HOLDS(status != FRAME_FILE_FAILED);
    for (size_t at = r.at; at < len && status == FRAME_FILE_END; at++)
        HOLDS(in[at] == 0);
    if (r.at != 0) {
        HOLDS(frame_writer_resume(&w, &r));
        HOLDS(read_all(&r, w.fd, in) == FRAME_FILE_END && r.at == w.size);
    }
    frame_writer_close(&w);
    return 0;
}
