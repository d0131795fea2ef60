#include "server/base/client_memory.h"

#include <utlist.h>

static unsigned class_of(size_t bytes)
{
    unsigned class = bytes > 0 ? 64 - (unsigned)__builtin_clzll(bytes) : 0;

    return class < CLIENT_MEMORY_CLASSES ? class : CLIENT_MEMORY_CLASSES - 1;
}

static uint64_t filled(struct client_memory_list *list)
{
    return atomic_load_explicit(&list->filled, memory_order_relaxed);
}

/* Only the owner of the list writes `filled`, so a load and a store are enough. */
static void mark(struct client_memory_list *list, unsigned class)
{
    uint64_t bit = UINT64_C(1) << class;
    uint64_t now = list->heads[class] != NULL ? filled(list) | bit : filled(list) & ~bit;

    atomic_store_explicit(&list->filled, now, memory_order_relaxed);
}

static void leave(struct client_memory_list *list, struct client_memory *b)
{
    if (list->cursor == b)
        (void)client_memory_next(list);
    DL_DELETE(list->heads[b->class], b);
    mark(list, b->class);
    *b = (struct client_memory){0};
}

static void enter(struct client_memory_list *list, struct client_memory *b, unsigned class)
{
    b->class = class;
    DL_PREPEND(list->heads[class], b);
    mark(list, class);
}

void client_memory_set(struct client_memory_list *list, struct client_memory *b, size_t bytes)
{
    unsigned class = class_of(bytes);

    if (class == b->class)
        return;
    if (b->class != 0)
        leave(list, b);
    if (class != 0)
        enter(list, b, class);
}

unsigned client_memory_class(struct client_memory_list *list)
{
    uint64_t classes = filled(list);

    return classes != 0 ? 63 - (unsigned)__builtin_clzll(classes) : 0;
}

struct client_memory *client_memory_heaviest(struct client_memory_list *list)
{
    /* if the list is empty, this is class 0, which is always empty */
    return list->heads[client_memory_class(list)];
}

static struct client_memory *first_above(struct client_memory_list *list, unsigned class)
{
    while (++class < CLIENT_MEMORY_CLASSES) {
        if (list->heads[class] != NULL)
            return list->heads[class];
    }
    return NULL;
}

struct client_memory *client_memory_first(struct client_memory_list *list)
{
    list->cursor = first_above(list, 0);
    return client_memory_next(list);
}

struct client_memory *client_memory_next(struct client_memory_list *list)
{
    struct client_memory *b = list->cursor;

    if (b != NULL)
        list->cursor = b->next != NULL ? b->next : first_above(list, b->class);
    return b;
}
