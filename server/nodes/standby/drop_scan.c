#include "server/nodes/standby/drop_scan.h"

#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/nodes/handover/hidden.h"

enum { STEP_SLOTS = 512 };

struct drop_scan {
    struct server *server;
    unsigned owner;
    struct out groups;  /* a uint64_t for each group, sorted from the first step on */
    struct out lengths; /* a size_t for each length that some prefix has */
    bool has_begun;
    uint64_t cursor;
    struct out found; /* names of keys. The store must not be called during its scan */
};

struct drop_scan *drop_scan_new(struct server *server, unsigned owner)
{
    struct drop_scan *s = calloc(1, sizeof *s);

    if (s != NULL)
        *s = (struct drop_scan){.server = server, .owner = owner};
    return s;
}

void drop_scan_free(struct drop_scan **scan)
{
    struct drop_scan *s = *scan;

    *scan = NULL;
    if (s == NULL)
        return;
    out_free(&s->groups);
    out_free(&s->lengths);
    out_free(&s->found);
    free(s);
}

static uint64_t id_of_prefix(unsigned db, const uint8_t *bytes, size_t len)
{
    return XXH3_64bits_withSeed(bytes, len, db);
}

static uint64_t id_of_tag(unsigned db, const void *tag)
{
    return XXH3_64bits_withSeed(tag, sizeof(uint64_t), STORE_DATABASES_MAX + db);
}

static size_t length_at(const struct drop_scan *s, size_t offset)
{
    size_t len;

    memcpy(&len, s->lengths.data + offset, sizeof len);
    return len;
}

static void add_length(struct drop_scan *s, size_t len)
{
    size_t at = 0;

    while (at < s->lengths.len && length_at(s, at) != len)
        at += sizeof len;
    if (at == s->lengths.len)
        out_append(&s->lengths, &len, sizeof len);
}

bool drop_scan_add(struct drop_scan *s, const struct group_drop *drop)
{
    CHECK(!s->has_begun);
    for (const struct slice *name = drop->names; name < drop->names + drop->len; name++) {
        uint64_t id = drop->kind == GROUP_TAG ? id_of_tag(drop->db, &(uint64_t){group_tag(*name)})
                                              : id_of_prefix(drop->db, name->data, name->len);

        out_append(&s->groups, &id, sizeof id);
        if (drop->kind == GROUP_PREFIX)
            add_length(s, name->len);
    }
    return !s->groups.failed && !s->lengths.failed;
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static bool has_group(const struct drop_scan *s, uint64_t id)
{
    return bsearch(&id, s->groups.data, s->groups.len / sizeof id, sizeof id, compare_ids) != NULL;
}

static bool is_dropped(const struct drop_scan *s, unsigned db, const struct scan_item *item)
{
    for (size_t at = 0; at < s->lengths.len; at += sizeof(size_t)) {
        size_t len = length_at(s, at);

        if (len <= item->key.len && has_group(s, id_of_prefix(db, item->key.data, len)))
            return true;
    }
    for (unsigned i = 0; i < item->tags_len; i++) {
        if (has_group(s, id_of_tag(db, item->tags + i * sizeof(uint64_t))))
            return true;
    }
    return false;
}

static void visit(void *arg, const struct scan_item *item)
{
    struct drop_scan *s = arg;
    const struct hidden *hidden = hidden_of(s->server);

    if (hidden->owners[item->db] == s->owner && is_dropped(s, hidden->clients[item->db], item))
        out_commit(&s->found,
                   key_name_put(out_room(&s->found, KEY_NAME_HEAD + item->key.len), item->db, item->key));
}

static void delete_found(struct drop_scan *s, struct store_local *local)
{
    struct slice name;
    uint8_t db;

    for (struct slice list = {s->found.data, s->found.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(s->server->store, db, name);
        struct store_edit edit;

        store_edit_begin(s->server->store, local, &key, clock_items(), &edit);
        store_edit_drop_moved(&edit);
        store_edit_end(&edit);
    }
}

/* Also visits expired items, because they may be in their grace. If memory is short, the next step repeats
 * this part. */
bool drop_scan_step(struct drop_scan *s, struct store_local *local)
{
    uint64_t next;
    bool is_complete;

    if (s->groups.len == 0)
        return false;
    if (!s->has_begun)
        qsort(s->groups.data, s->groups.len / sizeof(uint64_t), sizeof(uint64_t), compare_ids);
    s->has_begun = true;
    next = store_scan(s->server->store, STORE_ALL_DATABASES, s->cursor, STEP_SLOTS, (instant){0}, visit, s);
    is_complete = !s->found.failed;
    if (is_complete) {
        delete_found(s, local);
        s->cursor = next;
    }
    out_free(&s->found);
    return !is_complete || next != 0;
}
