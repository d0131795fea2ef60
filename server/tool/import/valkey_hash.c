#include "server/tool/import/valkey_hash.h"

#include "server/command/dump/payload.h"
#include "server/command/dump/rdb.h"

struct fields {
    struct out bytes;
    uint64_t count;
};

static bool begin(void *arg, enum value_kind kind)
{
    (void)arg;
    return kind == VALUE_HASH;
}

static bool put(void *arg, const struct payload_member *m)
{
    struct fields *fields = arg;
    uint8_t until[8];

    number_put(until, m->until_ms != 0 ? m->until_ms : UINT64_MAX, sizeof until);
    rdb_write_text(&fields->bytes, m->name);
    rdb_write_text(&fields->bytes, m->value);
    out_append(&fields->bytes, until, sizeof until);
    fields->count++;
    return !fields->bytes.failed;
}

bool valkey_hash_of(struct slice payload, struct out *to)
{
    struct fields fields = {.count = 0};
    int type = payload_type(payload);
    bool valid = (type == PAYLOAD_HASH_TIMED || type == PAYLOAD_HASH_TIMED_PACKED) &&
                 payload_read(payload, &(struct payload_sink){.arg = &fields, .begin = begin, .put = put});

    if (valid) {
        uint8_t *end;

        out_append(to, &(uint8_t){PAYLOAD_VALKEY_HASH}, 1);
        rdb_write_length(to, fields.count);
        out_append(to, fields.bytes.data, fields.bytes.len);
        end = out_room(to, PAYLOAD_TAIL);
        if (!to->failed)
            out_commit(to, payload_end(to->data, end, PAYLOAD_VALKEY_HASH));
    }
    out_free(&fields.bytes);
    return valid && !to->failed;
}
