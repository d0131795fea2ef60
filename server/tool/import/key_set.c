#include "server/tool/import/key_set.h"

#include <stdlib.h>
#include <string.h>

#include "server/base/table.h"
#include "server/tool/import/must.h"

struct key_set {
    UT_hash_handle hh;
    size_t name_len;
    struct {
        int db;
        char name[];
    } id;
};

bool key_set_add(struct key_set **set, int db, struct slice name)
{
    size_t id_len = sizeof db + name.len;
    struct key_set *member = must_have(malloc(sizeof *member + name.len)), *before;

    *member = (struct key_set){.name_len = name.len, .id.db = db};
    memcpy(member->id.name, name.data, name.len);
    HASH_FIND(hh, *set, &member->id, id_len, before);
    if (before != NULL) {
        free(member);
        return false;
    }
    HASH_ADD_KEYPTR(hh, *set, &member->id, id_len, member);
    must_have(member->hh.tbl);
    return true;
}

size_t key_set_oldest(const struct key_set *set, size_t most, int *db, struct slice *names)
{
    size_t len = 0;

    *db = set != NULL ? set->id.db : 0;
    for (; set != NULL && set->id.db == *db && len < most; set = set->hh.next)
        names[len++] = (struct slice){(const uint8_t *)set->id.name, set->name_len};
    return len;
}

void key_set_drop(struct key_set **set, size_t len)
{
    while (len-- > 0 && *set != NULL) {
        struct key_set *member = *set;

        HASH_DEL(*set, member);
        free(member);
    }
}

void key_set_move(struct key_set **from, struct key_set **to)
{
    struct slice name;
    int db;

    while (key_set_oldest(*from, 1, &db, &name) == 1) {
        key_set_add(to, db, name);
        key_set_drop(from, 1);
    }
}

void key_set_free(struct key_set **set)
{
    key_set_drop(set, SIZE_MAX);
}
