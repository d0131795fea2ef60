#include "server/command/collection/elements.h"

#include "server/base/check.h"
#include "server/collection/chain.h"

/* ---- changing ---- */

static void make_if_absent(struct writing *w)
{
    if (w->image == NULL) {
        w->len = list_make(w->run);
        w->image = w->run;
    }
}

static bool become_large(struct writing *w)
{
    size_t len = w->len;

    if (!writing_make(w, chain_size(len)))
        return false;
    chain_make(w->image, w->len, w->run, len);
    return true;
}

bool elements_insert(struct writing *w, struct list_place place, struct slice text)
{
    struct element e = element_of(text);

    STEP(w->steps, insert, place.number, text);
    if (w->image == w->run) {
        if (list_insert(w->run, &w->len, place, &e)) {
            w->changed = true;
            return true;
        }
        if (!become_large(w))
            return false;
        place = chain_place(w->image, place);
    }
    while (!chain_insert(w->image, &place, &e))
        if (!writing_lengthen(w, chain_wants(w->image, &e)))
            return false;
    w->changed = true;
    return true;
}

/* Returns false if this needs more room. */
static bool append(struct writing *w, struct slice text)
{
    uint32_t count = collection_count(w->image);
    struct element e = element_of(text);

    if (w->image == w->run
            ? !list_insert(w->run, &w->len, (struct list_place){0, (uint32_t)w->len, count}, &e)
            : !chain_append(w->image, &e))
        return false;
    STEP(w->steps, insert, count, text);
    w->changed = true;
    return true;
}

bool elements_push(struct writing *w, enum list_end end, struct slice text)
{
    make_if_absent(w);
    if (end == LIST_RIGHT && append(w, text))
        return true;
    return elements_insert(w, elements_before(w, end == LIST_LEFT ? 0 : UINT32_MAX), text);
}

bool elements_replace(struct writing *w, uint32_t number, struct slice text)
{
    struct list_place place = elements_before(w, number);
    struct element e = element_of(text);

    if (w->image == w->run ? list_replace(w->run, &w->len, place, &e) : chain_replace(w->image, place, &e)) {
        STEP(w->steps, replace, number, text);
        w->changed = true;
        return true;
    }
    if (!elements_insert(w, place, text)) /* insert the new element first, because this may be refused */
        return false;
    place = elements_before(w, number + 1);
    elements_remove(w, &place, 1);
    return true;
}

/* The list may exceed its limit for a moment, by up to half of its length. The reason is that free memory
 * inside a list is joined only when it is a quarter of the list. */
void elements_turn(struct writing *w, size_t len)
{
    w->edit.beyond = w->len / 2 + len;
}

void elements_remove(struct writing *w, struct list_place *place, uint32_t n)
{
    STEP(w->steps, cut, place->number, n);
    if (w->image == w->run)
        list_remove(w->run, &w->len, *place, n);
    else
        chain_remove(w->image, place, n);
    w->changed = true;
}

void elements_drop(struct writing *w, enum list_end end, uint32_t count)
{
    struct list_place place = elements_before(w, end == LIST_LEFT ? 0 : collection_count(w->image) - count);

    elements_remove(w, &place, count);
}

/* ---- building ---- */

void pushing_begin(struct pushing *p, struct writing *w)
{
    CHECK(w->steps == NULL);
    p->w = w;
    p->len = p->count = 0;
}

bool pushing_flush(struct pushing *p)
{
    struct slice elements = {p->elements, p->len};
    struct writing *w = p->w;
    uint32_t count = p->count;

    if (count == 0)
        return true;
    p->len = p->count = 0;
    make_if_absent(w);
    w->changed = true;
    if (w->image == w->run && list_append_all(w->run, &w->len, elements, count))
        return true;
    if (w->image == w->run && !become_large(w))
        return false;
    while (!chain_append_all(w->image, elements, count))
        if (!writing_lengthen(w, chain_wants_for_all(w->image, elements)))
            return false;
    return true;
}

bool pushing_add(struct pushing *p, struct slice text)
{
    struct element e = element_of(text);
    size_t size = element_size(&e);

    if (size > sizeof p->elements - p->len && !pushing_flush(p))
        return false;
    if (size > sizeof p->elements)
        return elements_push(p->w, LIST_RIGHT, text);
    element_put(p->elements + p->len, &e);
    p->len += (uint32_t)size;
    p->count++;
    return true;
}

/* ---- replies ---- */

static void begin_at(struct list_walk *walk, const uint8_t *image, size_t len, enum list_end end)
{
    struct list_place place = list_place_before(image, len, end == LIST_LEFT ? 0 : UINT32_MAX);

    list_walk_begin(walk, image, len, place, end == LIST_RIGHT);
}

struct slice elements_reply_one(struct exec *x, const uint8_t *image, size_t len, enum list_end end)
{
    struct list_walk walk;
    struct slice text;

    begin_at(&walk, image, len, end);
    list_walk_next(&walk, &text);
    reply_bulk(x, text);
    return (struct slice){x->out->data + x->out->len - 2 - text.len, text.len};
}

void elements_reply(struct exec *x, const uint8_t *image, size_t len, enum list_end end, uint32_t count)
{
    struct list_walk walk;
    struct slice text;

    reply_array(x, count);
    begin_at(&walk, image, len, end);
    for (; count > 0 && list_walk_next(&walk, &text); count--)
        reply_bulk(x, text);
}

bool read_list_end(struct slice word, enum list_end *end)
{
    *end = slice_is(word, "left") ? LIST_LEFT : LIST_RIGHT;
    return *end == LIST_LEFT || slice_is(word, "right");
}
