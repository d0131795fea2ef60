/* option_names.h - finds an option by its name. */
#ifndef CORRAL_OPTION_NAMES_H
#define CORRAL_OPTION_NAMES_H

#include "protocol/bytes.h"
#include "server/options/options.h"

enum { OPTION_NAMES = OPTIONS_OWN + OPTIONS_REDIS };

/* Returns the first number for which options_name() is this word, ignoring the case of letters. Returns
 * OPTION_NAMES if there is none. */
size_t option_number(struct slice word);

#endif
