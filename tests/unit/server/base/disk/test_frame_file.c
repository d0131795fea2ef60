/* test_frame_file.c - files of frames that are complete, cut anywhere, or damaged anywhere. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include <xxhash.h>

#include "server/base/disk/compress.h"
#include "server/base/disk/frame_file.h"

enum { FRAMES = 6, PUBLISHED = 2, SYNCED = 4, FILE_MAX = 1024 };

static char folder[] = "/tmp/corral-frames-XXXXXX", path[64];
static const char *const texts[FRAMES] = {"first", "", "third", "the fourth", "fifth", "last"};

/* Frames are published, synced later, or never synced. */
struct sample {
    uint8_t bytes[FILE_MAX];
    size_t len;
    uint64_t begins[FRAMES + 1];
};

static void append_text(struct frame_writer *w, const char *text)
{
    assert_true(frame_writer_append(w, FILE_FRAME_RECORDS, &(struct iovec){(void *)text, strlen(text)}, 1));
}

static void read_whole(struct sample *s)
{
    int fd = open(path, O_RDONLY);

    s->len = (size_t)read(fd, s->bytes, sizeof s->bytes);
    close(fd);
}

static struct sample make_sample(void)
{
    struct frame_writer w;
    struct sample s;

    assert_true(frame_writer_create(&w, path, FRAME_FILE_JOURNAL));
    for (unsigned i = 0; i < FRAMES; i++) {
        if (i == PUBLISHED)
            assert_true(frame_writer_publish(&w, path));
        if (i == SYNCED)
            assert_true(frame_writer_sync(&w));
        s.begins[i] = w.size;
        append_text(&w, texts[i]);
    }
    s.begins[FRAMES] = w.size;
    frame_writer_close(&w);
    read_whole(&s);
    assert_int_equal(s.len, s.begins[FRAMES]);
    return s;
}

static int file_with(const struct sample *s, size_t len)
{
    int fd = memfd_create("frames", 0);

    assert_int_equal(write(fd, s->bytes, len), len);
    return fd;
}

/* Reads until something ends it. The frames must be the first ones of `texts`. */
static enum frame_file_status read_frames(struct frame_reader *r, int fd, unsigned *frames)
{
    enum frame_file_status status = frame_reader_open(r, fd);
    struct file_frame frame;

    for (*frames = 0; status == FRAME_FILE_OK && (status = frame_reader_next(r, &frame)) == FRAME_FILE_OK;)
        assert_true(*frames < FRAMES && slice_equals(frame.bytes, slice_of(texts[(*frames)++])));
    frame_reader_free(r);
    return status;
}

static void expect(const struct sample *s, size_t len, enum frame_file_status status, unsigned frames)
{
    struct frame_reader r;
    int fd = file_with(s, len);
    unsigned found;

    assert_int_equal(read_frames(&r, fd, &found), status);
    assert_int_equal(found, frames);
    close(fd);
}

static unsigned frames_before(const struct sample *s, size_t at)
{
    unsigned n = 0;

    while (n < FRAMES && s->begins[n + 1] <= at)
        n++;
    return n;
}

static void test_a_file_that_is_cut_anywhere_gives_whole_frames(void **state)
{
    struct sample s = make_sample();

    (void)state;
    for (size_t len = 0; len <= s.len; len++) {
        static const uint8_t zeros[FILE_MAX];
        unsigned n = frames_before(&s, len);
        bool is_whole = len <= s.begins[n] || memcmp(s.bytes + s.begins[n], zeros, len - s.begins[n]) == 0;

        expect(&s, len,
               len < FRAME_FILE_HEAD ? FRAME_FILE_FOREIGN
               : n < PUBLISHED       ? FRAME_FILE_DAMAGED
               : is_whole            ? FRAME_FILE_END
                                     : FRAME_FILE_TORN,
               n);
    }
}

static void test_a_wrong_bit_is_damage_if_it_was_synced(void **state)
{
    struct sample s = make_sample();

    (void)state;
    for (size_t at = 0; at < s.len; at++) {
        unsigned n = frames_before(&s, at);

        s.bytes[at] ^= (uint8_t)(1 << at % 8);
        expect(&s, s.len, at < 8 ? FRAME_FILE_FOREIGN : n < SYNCED ? FRAME_FILE_DAMAGED : FRAME_FILE_TORN, n);
        s.bytes[at] ^= (uint8_t)(1 << at % 8);
    }
}

static void test_frames_of_another_file_or_place_are_not_read(void **state)
{
    struct sample s = make_sample(), other = make_sample(), mixed = s;
    size_t last = s.begins[FRAMES - 1];

    (void)state;
    memcpy(mixed.bytes + s.begins[PUBLISHED], other.bytes + s.begins[PUBLISHED], s.len - s.begins[PUBLISHED]);
    expect(&mixed, s.len, FRAME_FILE_TORN, PUBLISHED);
    memcpy(s.bytes + s.len, s.bytes + last, s.len - last);
    expect(&s, 2 * s.len - last, FRAME_FILE_TORN, FRAMES);
}

static void test_what_a_later_version_writes_is_refused(void **state)
{
    struct sample s = make_sample();
    struct frame_writer w;

    (void)state;
    number_put(s.bytes + 8, FRAME_FILE_VERSION + 1, 4);
    number_put(s.bytes + 32, XXH3_64bits(s.bytes, 32), 8);
    expect(&s, s.len, FRAME_FILE_NEWER, 0);

    assert_true(frame_writer_create(&w, path, FRAME_FILE_BACKUP));
    append_text(&w, texts[0]);
    assert_true(frame_writer_append(&w, (enum file_frame_kind)(FILE_FRAME_COVERAGE + 1), NULL, 0));
    assert_true(frame_writer_publish(&w, path));
    frame_writer_close(&w);
    read_whole(&s);
    expect(&s, s.len, FRAME_FILE_NEWER, 1);
}

static void test_a_file_goes_on_where_it_was_cut(void **state)
{
    const struct sample whole = make_sample();

    (void)state;
    for (unsigned bad = 0; bad < FRAMES; bad++) {
        struct sample s = whole;
        struct frame_reader r;
        struct frame_writer w;
        unsigned frames;
        int fd;

        s.bytes[s.begins[bad]] ^= 1;
        fd = file_with(&s, s.len);
        (void)read_frames(&r, fd, &frames);
        assert_true(frame_writer_resume(&w, &r));
        assert_int_equal(read_frames(&r, fd, &frames), FRAME_FILE_END);
        append_text(&w, texts[bad]);
        assert_int_equal(read_frames(&r, fd, &frames), FRAME_FILE_END);
        assert_int_equal(frames, bad + 1);
        frame_writer_close(&w);
    }
}

static void test_padding_is_no_torn_tail(void **state)
{
    struct frame_writer w;
    struct frame_reader r;
    unsigned frames;

    (void)state;
    assert_true(frame_writer_create(&w, path, FRAME_FILE_JOURNAL) && frame_writer_publish(&w, path));
    for (unsigned i = 0; i < 2; i++) {
        frame_writer_pad(&w);
        append_text(&w, texts[i]);
    }
    assert_int_equal(read_frames(&r, open(path, O_RDONLY), &frames), FRAME_FILE_END);
    assert_true(frames == 2 && r.at == w.size && r.size > r.at);
    assert_int_equal(pwrite(w.fd, "x", 1, (off_t)r.size - 1), 1);
    assert_int_equal(read_frames(&r, r.fd, &frames), FRAME_FILE_TORN);
    close(r.fd);
    frame_writer_close(&w);
}

static void test_a_frame_may_have_many_parts(void **state)
{
    enum { PARTS = 200, PART = 3000 };
    static uint8_t bytes[PARTS * PART];
    struct iovec parts[PARTS];
    struct frame_writer w;
    struct frame_reader r;
    struct file_frame frame;
    size_t len = 0;

    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * i >> 7);
    for (unsigned i = 0; i < PARTS; len += parts[i++].iov_len)
        parts[i] = (struct iovec){bytes + len, i % 7 == 0 ? 0 : PART};
    assert_true(frame_writer_create(&w, path, FRAME_FILE_BACKUP));
    assert_true(frame_writer_append(&w, FILE_FRAME_RECORDS, parts, PARTS));
    assert_true(frame_writer_publish(&w, path));
    frame_writer_close(&w);

    assert_int_equal(frame_reader_open(&r, open(path, O_RDONLY)), FRAME_FILE_OK);
    assert_int_equal(r.use, FRAME_FILE_BACKUP);
    assert_int_equal(frame_reader_next(&r, &frame), FRAME_FILE_OK);
    assert_true(slice_equals(frame.bytes, (struct slice){bytes, len}));
    assert_int_equal(frame_reader_next(&r, &frame), FRAME_FILE_END);
    frame_reader_free(&r);
    close(r.fd);
}

static void test_a_file_that_is_not_published_changes_nothing(void **state)
{
    struct sample before = make_sample(), now;
    struct frame_writer w;
    char beside[80];

    (void)state;
    assert_true(frame_writer_create(&w, path, FRAME_FILE_JOURNAL));
    append_text(&w, "new");
    snprintf(beside, sizeof beside, "%s", w.beside);
    assert_int_equal(access(beside, F_OK), 0);
    frame_writer_close(&w);
    assert_int_equal(access(beside, F_OK), -1);
    read_whole(&now);
    assert_true(slice_equals((struct slice){before.bytes, before.len}, (struct slice){now.bytes, now.len}));
}

/* Fills the buffer with JSON that differs for each number, or with random bytes. */
static struct iovec make_value(uint8_t *bytes, size_t len, unsigned number, bool is_random)
{
    for (size_t at = 0, n; at < len; at += n) {
        uint64_t chance = XXH3_64bits_withSeed(&at, sizeof at, number);
        char text[96];

        n = (size_t)snprintf(text, sizeof text,
                             "{\"article\": %u, \"currency\": \"EUR\", \"state\": \"in stock\"},",
                             (unsigned)(chance % 100000));
        if (is_random)
            memcpy(text, &chance, n = sizeof chance);
        memcpy(bytes + at, text, n < len - at ? n : len - at);
    }
    return (struct iovec){bytes, len};
}

enum { VALUES = 600, VALUE_MAX = 5 << 20 };
static uint8_t value[VALUE_MAX];

/* Most are tiny. One needs several pieces and does not shrink, and one exceeds the reader's first buffer. */
static struct iovec value_number(unsigned i)
{
    return make_value(value, i == 400 ? VALUE_MAX : i == 500 ? 700000 : 20 + i, i, i == 500);
}

static void read_values(struct frame_reader *r, unsigned count)
{
    struct file_frame frame;

    assert_int_equal(frame_reader_open(r, open(path, O_RDWR)), FRAME_FILE_OK);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(frame_reader_next(r, &frame), FRAME_FILE_OK);
        assert_int_equal(frame.kind, FILE_FRAME_RECORDS);
        assert_true(slice_equals(frame.bytes, (struct slice){value, value_number(i).iov_len}));
    }
    assert_int_equal(frame_reader_next(r, &frame), FRAME_FILE_END);
    frame_reader_free(r);
}

static void test_compressed_frames_are_small_and_go_on_after_a_restart(void **state)
{
    struct frame_writer w;
    struct frame_reader r;
    uint64_t plain = 0;

    (void)state;
    assert_true(frame_writer_create(&w, path, FRAME_FILE_JOURNAL) && frame_writer_publish(&w, path));
    for (unsigned i = 0; i < VALUES; i++) {
        struct iovec part;

        if (i == 150 || i == 450) {
            frame_writer_close(&w);
            read_values(&r, i);
            assert_true(frame_writer_resume(&w, &r) && w.has_compressed);
        }
        if (i == 400)
            assert_true(w.size - (uint64_t)i * FRAME_FILE_FRAME_HEAD < plain / 3);
        part = value_number(i);
        plain += part.iov_len;
        w.compresses = i % 50 != 7;
        assert_true(frame_writer_append(&w, FILE_FRAME_RECORDS, &part, 1));
    }
    assert_true(w.size < plain / 3 && w.plain_until > w.size);
    frame_writer_close(&w);
    read_values(&r, VALUES);
    close(r.fd);
}

static void test_the_mark_shows_that_the_end_is_cut_off(void **state)
{
    struct frame_writer w;
    struct frame_reader r;
    struct sample s;
    uint64_t second;
    unsigned frames;
    int fd;

    (void)state;
    assert_true(frame_writer_create(&w, path, FRAME_FILE_JOURNAL) && frame_writer_add_mark(&w) &&
                frame_writer_publish(&w, path));
    append_text(&w, texts[0]);
    second = w.size;
    append_text(&w, texts[1]);
    assert_true(frame_writer_sync(&w));
    append_text(&w, texts[2]);
    assert_true(frame_writer_mark(&w, true));
    frame_writer_close(&w);
    read_whole(&s);
    expect(&s, s.len, FRAME_FILE_END, 3);
    expect(&s, s.len - 1, FRAME_FILE_TORN, 2);
    expect(&s, second + 5, FRAME_FILE_DAMAGED, 1);
    expect(&s, second, FRAME_FILE_DAMAGED, 1);

    (void)read_frames(&r, fd = file_with(&s, second), &frames);
    assert_true(frame_writer_resume(&w, &r));
    assert_int_equal(read_frames(&r, fd, &frames), FRAME_FILE_END);
    frame_writer_close(&w);
}

static int make_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) == NULL || snprintf(path, sizeof path, "%s/frames", folder) < 0;
}

static void test_a_block_is_not_decompressed_beyond_the_limit(void **state)
{
    static uint8_t zeros[5 << 20];
    struct compressor_input input = {.parts = &(struct iovec){zeros, sizeof zeros}, .parts_len = 1};
    struct decompressor *d = decompressor_new();
    struct compressor *c = compressor_new();
    struct slice block, plain;

    (void)state;
    assert_true(compressor_next(c, &input, &block) && input.is_done);
    assert_true(decompressor_run(d, block, sizeof zeros, &plain) && plain.len == sizeof zeros);
    decompressor_restart(d);
    assert_false(decompressor_run(d, block, sizeof zeros - 1, &plain));
    assert_int_equal(errno, ENOMEM); /* the file is not damaged, so it must not be cut off */
    assert_in_range(decompressor_plain_max(), 64 << 20,
                    (size_t)sysconf(_SC_PHYS_PAGES) * (size_t)sysconf(_SC_PAGESIZE));
    compressor_free(&c);
    decompressor_free(&d);
}

static int remove_folder(void **state)
{
    (void)state;
    return unlink(path) != 0 || rmdir(folder) != 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_file_that_is_cut_anywhere_gives_whole_frames),
        cmocka_unit_test(test_a_wrong_bit_is_damage_if_it_was_synced),
        cmocka_unit_test(test_frames_of_another_file_or_place_are_not_read),
        cmocka_unit_test(test_what_a_later_version_writes_is_refused),
        cmocka_unit_test(test_a_file_goes_on_where_it_was_cut),
        cmocka_unit_test(test_padding_is_no_torn_tail),
        cmocka_unit_test(test_a_frame_may_have_many_parts),
        cmocka_unit_test(test_compressed_frames_are_small_and_go_on_after_a_restart),
        cmocka_unit_test(test_a_block_is_not_decompressed_beyond_the_limit),
        cmocka_unit_test(test_the_mark_shows_that_the_end_is_cut_off),
        cmocka_unit_test(test_a_file_that_is_not_published_changes_nothing),
    };

    return cmocka_run_group_tests(tests, make_folder, remove_folder);
}
