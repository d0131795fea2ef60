/* fuzz_cut.c - any bytes are cut into replies of other nodes, or refused. A reply is only cut off when it is
 * complete, and the parts of an array add up to the whole. */
#include "protocol/cut.h"
#include "protocol/resp.h"
#include "tests/fuzz/target.h"

static bool is_inside(struct slice part, struct slice whole)
{
    return part.data >= whole.data && part.data + part.len <= whole.data + whole.len;
}

static void check_cut(struct slice before, struct slice part, struct slice left)
{
    HOLDS(part.len > 0 && part.data == before.data && left.data == part.data + part.len);
    HOLDS(part.len + left.len == before.len);
}

static void check_reply(struct slice reply)
{
    struct slice rest = {reply.data, reply.len - 1}, part;
    uint8_t again[RESP_HEADER_MAX];
    int64_t number;
    size_t count;

    HOLDS(!cut_reply(&rest, &part) && rest.len == reply.len - 1);
    HOLDS(!cut_is_miss(reply, false) || !cut_is_error(reply));
    if (cut_integer(reply, &number))
        HOLDS(slice_equals(reply, (struct slice){again, (size_t)(resp_put_integer(again, number) - again)}));
    if (cut_bulk(reply, &part)) {
        size_t head = (size_t)(resp_put_bulk_header(again, part.len) - again);

        HOLDS(part.data == reply.data + head && head + part.len + 2 == reply.len);
        HOLDS(memcmp(again, reply.data, head) == 0);
    }
    rest = reply;
    if (!cut_array(&rest, &count))
        return;
    for (; count > 0; count--) {
        HOLDS(cut_reply(&rest, &part));
        check_reply(part);
    }
    HOLDS(rest.len == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice left = {in, len}, before, part, key;

    (void)cut_is_miss(left, true);
    for (before = left; cut_reply(&left, &part); before = left) {
        check_cut(before, part, left);
        check_reply(part);
    }
    HOLDS(left.data == before.data && left.len == before.len);
    left = (struct slice){in, len};
    for (before = left; cut_value(&left, &key, &part); before = left) {
        check_cut(before, part, left);
        HOLDS(key.len > 0 && is_inside(key, part) && memchr(key.data, ' ', key.len) == NULL);
        part.len--;
        HOLDS(!cut_value(&part, &key, &before));
    }
    HOLDS(left.data == before.data && left.len == before.len);
    return 0;
}
