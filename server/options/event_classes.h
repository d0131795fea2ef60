/* event_classes.h - reads and prints the letters of the option notify-keyspace-events. */
#ifndef CORRAL_EVENT_CLASSES_H
#define CORRAL_EVENT_CLASSES_H

#include <stddef.h>

enum event_class {
    EVENTS_BY_KEY = 1 << 0,                   /* K: publishes a message to __keyspace@<db>__:<key> */
    EVENTS_BY_NAME = 1 << 1,                  /* E: publishes a message to __keyevent@<db>__:<event> */
    EVENTS_GENERIC = 1 << 2,                  /* g: del, expire, rename_from ... */
    EVENTS_STRING = 1 << 3,                   /* $ */
    EVENTS_LIST = 1 << 4,                     /* l */
    EVENTS_SET = 1 << 5,                      /* s */
    EVENTS_HASH = 1 << 6,                     /* h */
    EVENTS_ZSET = 1 << 7,                     /* z */
    EVENTS_EXPIRED = 1 << 8,                  /* x */
    EVENTS_EVICTED = 1 << 9,                  /* e */
    EVENTS_STREAM = 1 << 10,                  /* t */
    EVENTS_MODULE = 1 << 11,                  /* d: filters */
    EVENTS_MISS = 1 << 12,                    /* m */
    EVENTS_NEW = 1 << 13,                     /* n */
    EVENTS_ALL = EVENTS_MISS - EVENTS_GENERIC /* A: all classes except m and n */
};

enum { EVENT_CLASSES_TEXT = 16 };

/* Returns false if the text contains an unknown letter. */
bool event_classes_read(const char *text, int *classes);
/* Returns true if the text has letters of redis 8 for events that Corral never publishes. The function above
 * skips them. */
bool event_classes_lack(const char *text);
/* Prints the letters in the order of redis, with "A" for all classes. */
void event_classes_print(int classes, char text[EVENT_CLASSES_TEXT]);

#endif
