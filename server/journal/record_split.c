#include "server/journal/record_split.h"

static void skip_numbers(struct record_in *in, unsigned count)
{
    while (count-- > 0)
        (void)record_number(in);
}

static void skip_head(struct record_in *in)
{
    uint64_t bits = record_at_most(in, HEAD_ALL);

    skip_numbers(in, (unsigned)((bits & HEAD_EXPIRES) != 0) + ((bits & HEAD_CAS) != 0));
    if (bits & HEAD_TAGS)
        (void)record_bytes(in, record_at_most(in, STORE_TAGS_MAX) * RECORD_TAG_BYTES);
}

static void split_key(struct record_in *in, struct record *record)
{
    uint64_t db = record_number(in);

    record->has_key = true;
    record->name = record_text(in);
    if (record->kind == RECORD_PUT || record->kind == RECORD_HEAD)
        skip_head(in);
    if (record->kind == RECORD_PUT || record->kind == RECORD_STEPS) {
        uint64_t kind = record_number(in), count = record_number(in);

        record->may_be_piece = record->kind == RECORD_STEPS && kind != 0 && count == 0;
        record->is_valid_string = record->kind == RECORD_PUT && kind == ITEM_LIVE && count <= UINT32_MAX &&
                                  db < STORE_DATABASES_MAX && record->name.len <= STORE_KEY_MAX;
        (void)record_text(in);
    }
}

static void skip_groups(struct record_in *in)
{
    skip_numbers(in, 2);
    for (uint64_t names = record_number(in); names > 0 && !in->is_damaged; names--)
        (void)record_text(in);
}

enum replay_status record_split(struct slice *frame, struct record *record)
{
    struct record_in in = {.rest = *frame};
    uint64_t kind = record_number(&in);

    *record = (struct record){.kind = (enum record_kind)kind};
    switch (kind) {
    case RECORD_PUT:
    case RECORD_HEAD:
    case RECORD_STEPS:
    case RECORD_DROP: split_key(&in, record); break;
    case RECORD_TIME:
    case RECORD_SWAP: skip_numbers(&in, 2); break;
    case RECORD_FLUSH:
    case RECORD_FLUSH_AT: skip_numbers(&in, 1); break;
    case RECORD_GROUPS: skip_groups(&in); break;
    case RECORD_LIBRARIES: (void)record_text(&in); break;
    case RECORD_BEGIN:
    case RECORD_END: break;
    default: return kind == 0 ? REPLAY_DAMAGED : REPLAY_UNKNOWN;
    }
    record->bytes = (struct slice){frame->data, frame->len - in.rest.len};
    *frame = in.rest;
    return in.is_damaged ? REPLAY_DAMAGED : REPLAY_OK;
}
