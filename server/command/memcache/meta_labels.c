#include "server/command/memcache/meta_labels.h"

#include <string.h>

#include "protocol/memcache_meta.h"

/* Reads the next label that is not empty. Returns false at the end of the list. */
static bool next_label(struct slice *labels, struct slice *label)
{
    for (label->len = 0; labels->len > 0 && label->len == 0;) {
        const uint8_t *comma = memchr(labels->data, ',', labels->len);
        size_t used;

        *label = (struct slice){labels->data, comma != NULL ? (size_t)(comma - labels->data) : labels->len};
        used = label->len + (comma != NULL);
        labels->data += used;
        labels->len -= used;
    }
    return label->len > 0;
}

bool labels_read(struct slice labels, struct store_tags *tags)
{
    struct slice label;

    for (tags->len = 0; next_label(&labels, &label); tags->tags[tags->len++] = group_tag(label)) {
        if (tags->len == STORE_TAGS_MAX)
            return false;
    }
    return true;
}

static bool has_tag(const struct store_tags *tags, uint64_t tag)
{
    unsigned i = 0;

    while (i < tags->len && tags->tags[i] != tag)
        i++;
    return i < tags->len;
}

uint64_t labels_found(struct store_edit *edit, struct slice labels)
{
    struct store_tags tags;
    struct slice label;
    uint64_t has = 0;

    store_edit_tags(edit, &tags);
    for (unsigned i = 0; i < 64 && next_label(&labels, &label); i++)
        has |= (uint64_t)has_tag(&tags, group_tag(label)) << i;
    return has;
}

uint8_t *labels_put(uint8_t *p, struct slice labels, uint64_t has)
{
    struct slice label;
    const uint8_t *first;

    p = meta_put_mark(p, 'L');
    first = p;
    for (; has != 0 && next_label(&labels, &label); has >>= 1) {
        if (!(has & 1))
            continue;
        if (p > first)
            *p++ = ',';
        memcpy(p, label.data, label.len);
        p += label.len;
    }
    return p;
}
