#include "server/options/event_classes.h"

#include <string.h>

/* redis prints the letters in this order. */
static const struct {
    char letter;
    int class;
} letters[] = {
    {'A', EVENTS_ALL},     {'g', EVENTS_GENERIC}, {'$', EVENTS_STRING}, {'l', EVENTS_LIST},
    {'s', EVENTS_SET},     {'h', EVENTS_HASH},    {'z', EVENTS_ZSET},   {'x', EVENTS_EXPIRED},
    {'e', EVENTS_EVICTED}, {'t', EVENTS_STREAM},  {'d', EVENTS_MODULE}, {'K', EVENTS_BY_KEY},
    {'E', EVENTS_BY_NAME}, {'m', EVENTS_MISS},    {'n', EVENTS_NEW},
};
enum { LETTERS = sizeof letters / sizeof *letters };

/* overwritten keys, changed types, arrays, and four kinds of channels for the fields of hashes */
static const char lacking[] = "ocaSTIV";

bool event_classes_lack(const char *text)
{
    return strpbrk(text, lacking) != NULL;
}

bool event_classes_read(const char *text, int *classes)
{
    *classes = 0;
    for (; *text != '\0'; text++) {
        size_t i = 0;

        if (strchr(lacking, *text) != NULL)
            continue;
        while (i < LETTERS && letters[i].letter != *text)
            i++;
        if (i == LETTERS)
            return false;
        *classes |= letters[i].class;
    }
    return true;
}

void event_classes_print(int classes, char text[EVENT_CLASSES_TEXT])
{
    size_t len = 0;

    for (size_t i = 0; i < LETTERS; i++) {
        if ((classes & letters[i].class) != letters[i].class)
            continue;
        text[len++] = letters[i].letter;
        classes &= ~letters[i].class;
    }
    text[len] = '\0';
}
