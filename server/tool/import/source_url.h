/* source_url.h - reads the address of another server from the command line. */
#ifndef CORRAL_TOOL_SOURCE_H
#define CORRAL_TOOL_SOURCE_H

#include "server/tool/import/side.h"

/* Reads a URL like "redis://user:password@host:port/0", or only "host:port". Hides its password in the list
 * of processes. Prints an error and returns false if the word is no address. The memory is used until the
 * program ends. */
bool source_read(char *word, struct side *source);

#endif
