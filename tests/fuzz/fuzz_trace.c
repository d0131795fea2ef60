/* fuzz_trace.c - any file is a trace that can be replayed, or is refused with one line that names the file.
 *
 * Input: byte 0 contains the format (4 bits, 0: detect it), the columns (2 bits), whether operations may be
 * numbers, and whether records of size 0 count. The rest is the file, which may be compressed. */
#include <sys/mman.h>
#include <unistd.h>

#include "bench/sim/belady.h"
#include "bench/sim/run.h"
#include "tests/fuzz/target.h"

enum { REQUESTS_MAX = 20000, MEMORY_MAX = 64 << 20, POLICIES = 4 };

static struct read_options options_of(uint8_t byte)
{
    static const char *const columns[] = {NULL, "time,key,size,op,ttl", "key,size,key_size,-,count",
                                          "time (ms),op,key,size"};
    struct read_options o = {.format = (enum format)(byte % 16 % FORMATS), .with_size_0 = byte & 0x80};

    if (byte >> 4 & 3)
        HOLDS(read_columns(columns[byte >> 4 & 3], &o));
    if (byte & 0x40)
        HOLDS(read_ops("put,get,delete,head", &o));
    return o;
}

/* Returns the number of requests, or REQUESTS_MAX + 1 if there are more. `whole` is true if all of them could
 * be read. Unless `is_sure`, the simulator may refuse keys that never repeat. */
static unsigned count(const char *path, const struct read_options *o, bool *whole, bool *is_sure)
{
    struct reader *r = reader_open(path, o);
    struct request q;
    unsigned n = 0;

    *whole = false;
    if (r == NULL)
        return 0;
    while (n <= REQUESTS_MAX && reader_next(r, &q)) {
        n++;
        HOLDS(q.size <= UINT32_MAX && q.time >= 0 && q.op <= REQUEST_DELETE && reader_line(r) > 0);
    }
    *whole = !reader_failed(r);
    *is_sure = !reader_is_key_uncertain(r);
    HOLDS(reader_key_column(r) > 0 && reader_format(r)[0] != '\0');
    reader_close(&r);
    return n;
}

static void simulate(char *path, const struct read_options *o)
{
    struct sim_trace_options options = {.read = *o, .sample = 1, .memory_max = MEMORY_MAX, .quiet = true};
    struct sim_trace *t = sim_trace_read(&path, 1, &options);
    struct cell cells[POLICIES] = {{.type = evict_type_find("s3fifo"), .capacity = 5},
                                   {.type = evict_type_find("lirs"), .capacity = 100},
                                   {.type = &sim_belady, .capacity = 7},
                                   {.type = &sim_beladysize, .capacity = 1000}};

    HOLDS(t != NULL && sim_trace_look_ahead(t));
    sim_run(t, cells, POLICIES,
            &(struct sim_run_options){.by_bytes = t->has_sizes, .packed = 1, .warm_up = .5, .quiet = true});
    for (unsigned i = 0; i < POLICIES; i++)
        HOLDS(cells[i].done && cells[i].misses <= cells[i].reads &&
              cells[i].miss_bytes <= cells[i].read_bytes);
    sim_trace_free(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    FILE *complaints, *before = stderr;
    struct read_options o;
    char path[64], *said = NULL;
    size_t said_len = 0;
    unsigned n;
    bool whole, is_sure = false;
    int fd;

    if (len < 1 || len > 65536)
        return 0;
    o = options_of(in[0]);
    fd = memfd_create("trace", 0);
    HOLDS(fd >= 0 && write(fd, in + 1, len - 1) == (ssize_t)(len - 1));
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    HOLDS((complaints = open_memstream(&said, &said_len)) != NULL);
    stderr = complaints;
    n = count(path, &o, &whole, &is_sure);
    if (n > 0 && n <= REQUESTS_MAX && whole && (is_sure || n < UNCERTAIN_KEYS_MIN))
        simulate(path, &o);
    stderr = before;
    fclose(complaints);
    close(fd);
    HOLDS(whole == (said_len == 0));
    HOLDS(whole || (strstr(said, path) != NULL && strchr(said, '\n') == said + said_len - 1));
    free(said);
    return 0;
}
