#include "protocol/key_names.h"

bool key_name_cut(struct slice *list, uint8_t *db, struct slice *name)
{
    size_t len = list->len >= KEY_NAME_HEAD ? (size_t)number_get(list->data + 1, 2) : KEY_NAME_MAX + 1;

    if (len > KEY_NAME_MAX || list->len - KEY_NAME_HEAD < len)
        return false;
    *db = list->data[0];
    *name = (struct slice){list->data + KEY_NAME_HEAD, len};
    list->data += KEY_NAME_HEAD + len;
    list->len -= KEY_NAME_HEAD + len;
    return true;
}
