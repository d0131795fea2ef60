#include "server/tool/restore/batches.h"

#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "server/journal/record_split.h"
#include "server/tool/import/must.h"

enum {
    /* By default, a batch grows with a large file, so that the number of passes is limited. */
    BATCH_BYTES_MIN = 16 << 20,
    BATCH_PART_OF_FILE = 64,
    ITEM_BYTES = 64,     /* about what the store needs for an item beside its key and value */
    RANGES = 1 << 16,    /* of hashes. A batch of changed keys consists of neighbouring ones */
    FILTER_KEY_BITS = 4, /* bits that a key sets */
};

/* A Bloom filter in which all bits of a key are in one word. */
struct filter {
    uint64_t *words;
    uint64_t len;
};

/* The pieces of one collection (journal/core/collection_pieces.h), and the changes in between. These records
 * count as one, so they must all get into the same batch. */
struct pieces_run {
    bool is_open;
    uint64_t hash;
    uint64_t other_bytes; /* of the records in between */
};

/* A section that is being read. */
struct section {
    struct batch_file *file;
    const struct batch_visitor *visitor;
    uint64_t begin, end; /* positions in the file. `end` is 0 during the first pass */
    uint64_t batch_bytes, seed;
    uint64_t bytes, key_records;
    bool walks;        /* a walk has begun and not ended */
    struct slice rest; /* of the frame, behind the current record */
    struct pieces_run run;
    struct out libraries;
    struct filter seen, changed;
    bool all_changed;     /* there are too many bulk records to keep them in memory */
    struct out bulk;      /* all bulk records */
    struct section *next; /* in file->surveyed */

    struct replay *batch; /* NULL: it has no record yet */
    uint64_t filled;      /* estimated bytes of the batch */
    size_t bulk_passed;   /* bytes of `bulk` that are before the current record */
    struct out time;      /* the last RECORD_TIME, for the next batch */
    struct out later;     /* the records for step 4. It has failed if they are too many */
    uint64_t range_bytes[RANGES];
    unsigned first_range, end_range;
};

static bool only_checks(const struct batch_visitor *visitor)
{
    return visitor->batch == NULL;
}

/* ---- passes ---- */

typedef enum replay_status take_record(struct section *s, const struct record *record);

static enum replay_status take_frame(struct section *s, struct slice frame, take_record *take)
{
    enum replay_status status = REPLAY_OK;
    struct record record;

    for (s->rest = frame; status == REPLAY_OK && s->rest.len > 0;) {
        if ((status = record_split(&s->rest, &record)) != REPLAY_OK)
            break;
        if (record.kind == RECORD_BEGIN || record.kind == RECORD_END)
            s->walks = record.kind == RECORD_BEGIN;
        status = take(s, &record);
    }
    return status;
}

/* A journal has frames for each start of its node, and continues behind them. */
static bool ends_section(const struct file_frame *frame)
{
    return frame->kind != FILE_FRAME_RECORDS && frame->kind != FILE_FRAME_OPENED &&
           frame->kind != FILE_FRAME_CLOSED;
}

/* The last frames of a journal may be torn. */
static const char *reach_end(struct section *s, const struct frame_reader *reader,
                             enum frame_file_status status)
{
    if (status != FRAME_FILE_END && (status != FRAME_FILE_TORN || reader->use != FRAME_FILE_JOURNAL))
        return frame_file_status_text(status);
    if (s->end != 0 || s->file->end != 0)
        return "it has changed while it was read";
    s->end = s->file->end = reader->at;
    return NULL;
}

static const char *take_frames(struct section *s, struct frame_reader *reader, take_record *take)
{
    enum frame_file_status status = frame_reader_open(reader, s->file->fd);
    const struct batch_visitor *v = s->visitor;
    enum replay_status taken;
    struct file_frame frame;

    if (status != FRAME_FILE_OK)
        return frame_file_status_text(status);
    for (reader->at = s->begin; reader->at != s->end && reader->at != s->file->end;) {
        if ((status = frame_reader_next(reader, &frame)) != FRAME_FILE_OK)
            return reach_end(s, reader, status);
        if (frame.kind == FILE_FRAME_RECORDS) {
            if ((taken = take_frame(s, frame.bytes, take)) != REPLAY_OK)
                return replay_status_text(taken);
        } else if (s->end == 0 && v->other_frame != NULL && !v->other_frame(v->arg, &frame)) {
            return frame_file_status_text(FRAME_FILE_DAMAGED);
        } else if (ends_section(&frame)) {
            break;
        }
    }
    s->end = reader->at;
    return NULL;
}

/* Calls `take` for each record of the section. Returns NULL, or why this has failed. */
static const char *pass(struct section *s, take_record *take)
{
    struct frame_reader reader;
    const char *why;

    s->run.is_open = false;
    why = take_frames(s, &reader, take);
    frame_reader_free(&reader);
    return why;
}

static bool is_bulk(const struct record *record)
{
    return record->kind == RECORD_FLUSH || record->kind == RECORD_SWAP || record->kind == RECORD_GROUPS;
}

static enum replay_status count(struct section *s, const struct record *record)
{
    s->bytes += record->bytes.len;
    s->key_records += record->has_key;
    if (record->kind == RECORD_LIBRARIES) {
        struct record_in in = {.rest = record->bytes};
        struct slice all;

        (void)record_number(&in);
        all = record_text(&in);
        out_clear(&s->libraries, 0);
        out_append(&s->libraries, all.data, all.len);
    }
    return s->libraries.failed ? REPLAY_NO_SPACE : REPLAY_OK;
}

/* ---- finding the changed keys ---- */

static uint64_t hash_of(const struct section *s, const struct record *record)
{
    return XXH3_64bits_withSeed(record->name.data, record->name.len, s->seed);
}

/* Returns about how much memory the record can need in a store. Steps lack the index of their members. */
static uint64_t bytes_of(const struct record *record)
{
    return record->bytes.len * (record->kind == RECORD_STEPS ? 2 : 1) + ITEM_BYTES;
}

static bool begins_pieces(const struct section *s, const struct record *record)
{
    struct slice rest = s->rest;
    struct record next;

    return s->walks && record->kind == RECORD_PUT && rest.len > 0 && rest.data[0] == RECORD_STEPS &&
           record_split(&rest, &next) == REPLAY_OK && next.may_be_piece &&
           slice_equals(next.name, record->name);
}

/* Returns true if this record of a key continues the open run. Other keys end the run before they fill the
 * batch. If more pieces follow then, the collection counts as changed. */
static bool follow_pieces(struct section *s, const struct record *record, uint64_t hash)
{
    struct pieces_run *run = &s->run;

    if (run->is_open && run->hash == hash)
        return true;
    if (begins_pieces(s, record))
        *run = (struct pieces_run){.is_open = true, .hash = hash};
    else if (run->is_open)
        run->is_open = (run->other_bytes += bytes_of(record)) < s->batch_bytes / 4;
    return false;
}

static struct filter filter_new(uint64_t keys, uint64_t bytes_max)
{
    uint64_t wanted = keys / 2, most = bytes_max / sizeof(uint64_t);
    struct filter filter = {.len = 1 + (wanted < most ? wanted : most)};

    filter.words = must_have(calloc(filter.len, sizeof *filter.words));
    return filter;
}

/* Returns true if the filter has the key already, or seems to have it. */
static bool filter_has(struct filter *filter, uint64_t hash, bool adds)
{
    uint64_t bits = 0, *word;
    bool has;

    for (unsigned i = 0; i < FILTER_KEY_BITS; i++, hash /= 64)
        bits |= UINT64_C(1) << hash % 64;
    word = &filter->words[hash % filter->len];
    has = (*word & bits) == bits;
    if (adds)
        *word |= bits;
    return has;
}

static enum replay_status mark_changed(struct section *s, const struct record *record)
{
    if (record->has_key) {
        uint64_t hash = hash_of(s, record);

        if (!follow_pieces(s, record, hash) &&
            (filter_has(&s->seen, hash, true) || record->kind != RECORD_PUT))
            (void)filter_has(&s->changed, hash, true);
    } else if (is_bulk(record) && !s->all_changed) {
        out_append(&s->bulk, record->bytes.data, record->bytes.len);
        s->all_changed = s->bulk.failed || s->bulk.len > s->batch_bytes / 16;
    }
    return REPLAY_OK;
}

static bool is_changed(struct section *s, uint64_t hash)
{
    return s->all_changed || filter_has(&s->changed, hash, false);
}

static const char *find_changed(struct section *s)
{
    uint64_t part = s->bytes / BATCH_PART_OF_FILE;
    const char *why;

    if ((s->batch_bytes = s->file->batch_bytes) == 0)
        s->batch_bytes = part > BATCH_BYTES_MIN ? part : BATCH_BYTES_MIN;
    s->seen = filter_new(s->key_records, s->batch_bytes); /* it is freed before the first batch */
    s->changed = filter_new(s->key_records, s->batch_bytes / 4);
    why = pass(s, mark_changed);
    free(s->seen.words);
    return why;
}

/* ---- a batch ---- */

/* The store has no limit of its own, because it must take a key of any size. */
static enum replay_status apply(struct section *s, const struct record *record)
{
    enum replay_status status;
    uint64_t mismatches;

    if (s->batch == NULL) {
        s->batch =
            replay_begin_apart((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE), false);
        if (s->batch == NULL || s->time.failed)
            return REPLAY_NO_SPACE;
        replay_spend_frames(s->batch);
        if ((status = replay_frame(s->batch, (struct slice){s->time.data, s->time.len})) != REPLAY_OK)
            return status;
        if (s->walks) /* so the pieces of a collection that was flushed meanwhile are no mismatch */
            (void)replay_frame(s->batch, (struct slice){&(uint8_t){RECORD_BEGIN}, 1});
    }
    mismatches = replay_report(s->batch).mismatches;
    status = replay_frame(s->batch, record->bytes);
    if (replay_report(s->batch).mismatches != mismatches && s->visitor->mismatch != NULL)
        s->visitor->mismatch(s->visitor->arg, record->name);
    return status;
}

static void hand_out(struct section *s)
{
    if (s->batch != NULL && !only_checks(s->visitor))
        s->visitor->batch(s->visitor->arg, s->batch);
    replay_end(&s->batch);
    blob_fade_now(SIZE_MAX); /* the next batch needs the memory */
    s->filled = 0;
}

/* ---- keys with one record ---- */

static enum replay_status end_unchanged(struct section *s)
{
    enum replay_status status = REPLAY_OK;

    if (s->batch != NULL && s->bulk_passed < s->bulk.len)
        status = replay_frame(s->batch,
                              (struct slice){s->bulk.data + s->bulk_passed, s->bulk.len - s->bulk_passed});
    if (status == REPLAY_OK)
        hand_out(s);
    return status;
}

static enum replay_status end_if_filled(struct section *s)
{
    return s->filled >= s->batch_bytes / 2 ? end_unchanged(s) : REPLAY_OK;
}

static void keep_for_later(struct section *s, const struct record *record)
{
    if (!s->later.failed)
        out_append(&s->later, record->bytes.data, record->bytes.len);
}

/* Also measures the ranges of changed keys. */
static enum replay_status take_unchanged(struct section *s, const struct record *record)
{
    enum replay_status status;
    bool begins_run;
    uint64_t hash;

    if (record->kind == RECORD_TIME) {
        out_clear(&s->time, SIZE_MAX);
        out_append(&s->time, record->bytes.data, record->bytes.len);
    }
    s->bulk_passed += is_bulk(record) ? record->bytes.len : 0;
    if (!record->has_key) {
        keep_for_later(s, record);
        return s->batch != NULL ? apply(s, record) : REPLAY_OK;
    }
    hash = hash_of(s, record);
    begins_run = !follow_pieces(s, record, hash) && s->run.is_open && s->run.hash == hash;
    if (is_changed(s, hash)) {
        s->range_bytes[hash % RANGES] += bytes_of(record);
        keep_for_later(s, record);
        return REPLAY_OK;
    }
    if (only_checks(s->visitor) && record->is_valid_string && !s->run.is_open)
        return REPLAY_OK;
    if ((begins_run && (status = end_if_filled(s)) != REPLAY_OK) || (status = apply(s, record)) != REPLAY_OK)
        return status;
    s->filled += bytes_of(record);
    return s->run.is_open ? REPLAY_OK : end_if_filled(s);
}

static const char *each_unchanged(struct section *s)
{
    enum replay_status status;
    const char *why;

    s->bulk_passed = 0;
    s->later.limit = 1 + s->batch_bytes / 8;
    memset(s->range_bytes, 0, sizeof s->range_bytes);
    if ((why = pass(s, take_unchanged)) == NULL && (status = end_unchanged(s)) != REPLAY_OK)
        why = replay_status_text(status);
    out_clear(&s->time, 0);
    return why;
}

/* ---- changed keys ---- */

static enum replay_status take_changed(struct section *s, const struct record *record)
{
    if (record->has_key) {
        uint64_t hash = hash_of(s, record);

        if (hash % RANGES < s->first_range || hash % RANGES >= s->end_range || !is_changed(s, hash))
            return REPLAY_OK;
    }
    return apply(s, record);
}

/* Chooses as many ranges as fit into a batch, but at least one that is not empty. */
static void choose_ranges(struct section *s)
{
    uint64_t bytes = 0;

    for (s->first_range = s->end_range; s->end_range < RANGES; s->end_range++) {
        uint64_t more = s->range_bytes[s->end_range];

        if (bytes > 0 && more > 0 && bytes + more > s->batch_bytes)
            break;
        bytes += more;
    }
}

static const char *pass_changed(struct section *s)
{
    enum replay_status status;

    if (s->later.failed)
        return pass(s, take_changed);
    status = take_frame(s, (struct slice){s->later.data, s->later.len}, take_changed);
    return status != REPLAY_OK ? replay_status_text(status) : NULL;
}

/* There is at least one pass. It also checks all records that have no key. */
static const char *each_changed(struct section *s)
{
    const char *why = NULL;

    for (s->end_range = 0; why == NULL && s->end_range < RANGES;) {
        choose_ranges(s);
        if ((why = pass_changed(s)) == NULL)
            hand_out(s);
    }
    out_free(&s->later);
    return why;
}

/* ---- sections ---- */

/* Steps 1 and 2. */
static const char *survey(struct section *s)
{
    const char *why = pass(s, count);

    if (why != NULL || s->bytes == 0)
        return why;
    return s->walks ? "it is not complete" : find_changed(s);
}

/* Steps 3 and 4. */
static const char *each_key(struct section *s)
{
    const char *why;

    if (s->visitor->libraries != NULL)
        s->visitor->libraries(s->visitor->arg, (struct slice){s->libraries.data, s->libraries.len});
    return (why = each_unchanged(s)) != NULL ? why : each_changed(s);
}

static void free_section(struct section *s)
{
    replay_end(&s->batch);
    free(s->changed.words);
    out_free(&s->libraries);
    out_free(&s->bulk);
    out_free(&s->time);
    out_free(&s->later);
    free(s);
}

/* Returns false if the surveys would need more memory than half a batch. */
static bool keep_survey(struct section *s)
{
    uint64_t bytes = 0;

    s->next = s->file->surveyed;
    for (const struct section *k = s; k != NULL; k = k->next)
        bytes += sizeof *k + k->changed.len * sizeof *k->changed.words + k->libraries.cap + k->bulk.cap;
    if (bytes > s->batch_bytes / 2)
        return false;
    s->file->surveyed = s;
    return true;
}

/* Returns NULL if the section that begins here has to be surveyed. */
static struct section *take_surveyed(struct batch_file *file, uint64_t begin)
{
    for (struct section **at = &file->surveyed, *s; (s = *at) != NULL; at = &s->next) {
        if (s->begin == begin) {
            *at = s->next;
            return s;
        }
    }
    return NULL;
}

const char *batches_each(struct batch_file *file, const struct batch_visitor *visitor)
{
    uint64_t at = FRAME_FILE_HEAD;
    const char *why = NULL;

    do {
        struct section *s = take_surveyed(file, at);
        bool is_new = s == NULL;

        if (is_new) {
            s = must_have(calloc(1, sizeof *s));
            s->file = file;
            s->begin = at;
            s->seed = (uint64_t)clock_now_us();
        }
        s->visitor = visitor;
        if ((!is_new || (why = survey(s)) == NULL) && s->bytes > 0)
            why = each_key(s);
        at = s->end;
        if (why != NULL || !only_checks(visitor) || !keep_survey(s))
            free_section(s);
    } while (why == NULL && at != file->end);
    return why;
}

void batches_end(struct batch_file *file)
{
    while (file->surveyed != NULL)
        free_section(take_surveyed(file, file->surveyed->begin));
}
