/* fuzz_payload.c - RESTORE reads any bytes before the version and the checksum without leaving them, and
 * comes to an end. */
#include "server/command/dump/payload.h"
#include "tests/fuzz/target.h"

enum { VALKEY_HASH = 22, VALKEY_VERSION = 80 };

static uint64_t sum;
static size_t members;

static void look_at(struct slice s)
{
    for (size_t i = 0; i < s.len; i++)
        sum += s.data[i];
}

static bool begin(void *arg, enum value_kind kind)
{
    *(enum value_kind *)arg = kind;
    members = 0;
    return true;
}

static bool put(void *arg, const struct payload_member *member)
{
    look_at(member->name);
    look_at(member->value);
    HOLDS(member->score == member->score);
    HOLDS(member->until_ms == 0 || *(enum value_kind *)arg == VALUE_HASH);
    return ++members < 100000;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    enum value_kind kind = VALUE_STRING;
    const struct payload_sink sink = {.arg = &kind, .begin = begin, .put = put};
    uint8_t *payload, *end;

    if (len == 0)
        return 0;
    payload = malloc(len + PAYLOAD_TAIL);
    memcpy(payload, in, len);
    (void)payload_is_valid((struct slice){payload, len});
    end = payload_end(payload, payload + len, PAYLOAD_STRING);
    HOLDS(payload_is_valid((struct slice){payload, (size_t)(end - payload)}));
    if (in[0] == VALKEY_HASH)
        payload[len] = VALKEY_VERSION;
    if (payload_read((struct slice){payload, (size_t)(end - payload)}, &sink))
        HOLDS(kind != VALUE_STRING || members == 1);
    free(payload);
    return 0;
}
