#include "server/collection/packed.h"

#include "server/collection/entry.h"
#include "server/collection/sorted.h"

enum { VALUE_HALF = 253, VALUE_WIDE = 254, DIGITS = 20 };

/* ---- writing ---- */

void packed_begin(struct packed_writer *w, uint8_t *run, enum collection_kind kind, uint8_t flags)
{
    w->run = run;
    w->len = PACKED_HEAD;
    w->head = (struct collection_head){.kind = (uint8_t)kind, .flags = flags & COLLECTION_ENCODING};
}

/* Writes the first bytes of a field's value, and returns their number. Shortens *value to the rest. */
static size_t code_of(struct slice *value, uint8_t code[1 + sizeof(int64_t)])
{
    int64_t number;

    if (value->len > sizeof(int32_t) && value->data[0] <= '9' && slice_to_i64(*value, &number)) {
        unsigned width = number == (int32_t)number ? sizeof(int32_t) : sizeof(int64_t);

        code[0] = width == sizeof(int32_t) ? VALUE_HALF : VALUE_WIDE;
        number_put(code + 1, (uint64_t)number, sizeof number);
        value->len = 0;
        return 1 + width;
    }
    code[0] = value->len < VALUE_HALF ? (uint8_t)value->len : PIECE_LONG;
    number_put(code + 1, value->len, sizeof(uint32_t));
    return value->len < VALUE_HALF ? 1 : 1 + sizeof(uint32_t);
}

bool packed_add(struct packed_writer *w, struct slice member, struct slice value, double moment)
{
    uint8_t code[1 + sizeof(int64_t)] = {sizeof(double)}, *to = w->run + w->len;
    uint8_t flags = w->head.flags | (moment != COLLECTION_NEVER ? COLLECTION_TIMED : 0);
    size_t code_len = w->head.kind == COLLECTION_SORTED, count = w->head.packed_count + 1u, size;

    if (w->head.kind == COLLECTION_HASH)
        code_len = code_of(&value, code);
    else if (w->head.kind == COLLECTION_SET)
        value.len = 0;
    size = piece_size(member.len) + code_len + value.len;
    if (count > PACKED_COUNT_MAX ||
        w->len + size + (flags & COLLECTION_TIMED ? count * sizeof moment : 0) > PACKED_MAX)
        return false;
    to = mempcpy(piece_put(to, member), code, code_len);
    if (value.len > 0)
        memcpy(to, value.data, value.len);
    w->len += size;
    w->moments[w->head.packed_count++] = moment;
    w->head.flags = flags;
    return true;
}

static size_t moments_size(struct collection_head head)
{
    return head.flags & COLLECTION_TIMED ? head.packed_count * sizeof(double) : 0;
}

size_t packed_end(struct packed_writer *w)
{
    memcpy(w->run, &w->head, sizeof w->head);
    memcpy(w->run + w->len, w->moments, moments_size(w->head));
    return w->len + moments_size(w->head);
}

/* ---- reading ---- */

/* Works like piece_check(), for the value of a field. */
static const uint8_t *value_check(const uint8_t *at, const uint8_t *end, struct slice *value,
                                  uint8_t digits[DIGITS])
{
    unsigned width = at == NULL || at == end ? 0 : *at == VALUE_HALF ? 4 : *at == VALUE_WIDE ? 8 : 0;
    int64_t number;

    if (width == 0)
        return piece_check_from(at, end, VALUE_HALF, value);
    if ((size_t)(end - at) <= width)
        return NULL;
    number = width == 4 ? (int32_t)number_get(at + 1, 4) : (int64_t)number_get(at + 1, 8);
    *value = (struct slice){digits, i64_to_text(digits, number)};
    return at + 1 + width;
}

static bool is_valid_head(struct collection_head head, size_t len)
{
    return collection_is_kind(head.kind) && (head.flags & ~(COLLECTION_ENCODING | COLLECTION_TIMED)) == 0 &&
           (head.kind == COLLECTION_HASH || !(head.flags & COLLECTION_TIMED)) && head.packed_count > 0 &&
           head.packed_count <= PACKED_COUNT_MAX && PACKED_HEAD + moments_size(head) < len;
}

bool packed_read(struct slice bytes, collection_visitor *visit, void *arg)
{
    struct sorted_place last = {.by = SORTED_BY_NOTHING};
    struct slice member, value = {bytes.data, 0};
    struct collection_head head;
    const uint8_t *at, *end;
    uint8_t digits[DIGITS];

    if (bytes.len <= PACKED_HEAD || bytes.len > PACKED_MAX ||
        !is_valid_head(head = collection_head(bytes.data), bytes.len))
        return false;
    at = bytes.data + PACKED_HEAD;
    end = bytes.data + bytes.len - moments_size(head);
    for (uint32_t i = 0; i < head.packed_count; i++) {
        double moment = COLLECTION_NEVER;

        at = piece_check(at, end, &member);
        if (collection_has_values(head.kind))
            at = head.kind == COLLECTION_HASH ? value_check(at, end, &value, digits)
                                              : piece_check(at, end, &value);
        if (head.flags & COLLECTION_TIMED)
            memcpy(&moment, end + i * sizeof moment, sizeof moment);
        if (at == NULL || !collection_may_hold(head.kind, value) || !(moment > -COLLECTION_NEVER))
            return false;
        if (head.kind == COLLECTION_SORTED) {
            if (sorted_is_before(member, value, &last))
                return false;
            last = (struct sorted_place){.by = SORTED_BY_BOTH, .score = score_of(value), .member = member};
        }
        if (!visit(arg, member, value, moment))
            return false;
    }
    return at == end;
}
