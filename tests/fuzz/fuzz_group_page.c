/* fuzz_group_page.c - a node takes any bytes as a page of another node's scan for tags or prefixes. */
#include "server/command/scan/group_scan.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    enum { NAMES = 3 };
    struct slice page = {in, len}, before = page, key;
    struct group_page_end end;
    uint32_t index;

    while (group_page_cut_match(&page, NAMES, &index, &key)) {
        HOLDS(index < NAMES && key.len <= STORE_KEY_MAX);
        HOLDS(key.data > before.data && key.data + key.len < page.data && page.data + page.len == in + len);
        HOLDS(!group_page_read_end(before, &end));
        before = page;
    }
    HOLDS(page.data == before.data && page.len == before.len);
    HOLDS(!group_page_read_end(page, &end) || end.cursor >= 0);
    return 0;
}
