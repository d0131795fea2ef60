/* fuzz_notes.c - a record of a note is refused and changes nothing, or it sets or removes exactly this note.
 * The input is a series of records, each behind a byte with its length. The length 255 means all the rest. */
#include "protocol/key_names.h"
#include "server/nodes/locations/move_notes.h"
#include "tests/fuzz/target.h"

enum { PARTY_AT = 2, NUMBER_AT = 10, DB_AT = 18, NAME_AT = 19 };

static size_t count_all(const struct notes *notes)
{
    size_t count = 0;

    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++)
        count += notes_count(notes, kind);
    return count;
}

static void apply(struct notes *notes, const uint8_t *record, size_t len)
{
    bool is_valid =
        len >= NAME_AT && len - NAME_AT <= STORE_KEY_MAX && record[0] <= NOTE_ARRIVED && record[1] <= 1;
    size_t before = count_all(notes);
    struct note note;
    struct key key;
    bool had;

    if (!is_valid) {
        HOLDS(!notes_apply(notes, (struct slice){record, len}) && count_all(notes) == before);
        return;
    }
    key = (struct key){.data = record + NAME_AT, .len = (uint32_t)(len - NAME_AT), .db = record[DB_AT]};
    had = notes_get(notes, record[0], &key, NULL);
    HOLDS(notes_apply(notes, (struct slice){record, len}) && count_all(notes) == before - had + record[1]);
    HOLDS(notes_get(notes, record[0], &key, &note) == record[1]);
    if (record[1])
        HOLDS(note.party == number_get(record + PARTY_AT, 8) &&
              note.number == number_get(record + NUMBER_AT, 8) && note.local == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct notes *notes = notes_new();

    for (size_t at = 0, size; at < len; at += 1 + size) {
        size_t rest = len - at - 1;
        uint8_t *record = exact_copy(in + at + 1, size = in[at] < 255 && in[at] < rest ? in[at] : rest);

        apply(notes, record, size);
        free(record);
    }
    notes_free(&notes);
    return 0;
}
