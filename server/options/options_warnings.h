/* options_warnings.h - finds values of options that are valid, but surely not what the operator has meant.
 *
 * A node must start with every configuration with which an earlier version has started. So it cannot refuse
 * these values. It names them in the log, in --check-config and in `corral status`. */
#ifndef CORRAL_OPTIONS_WARNINGS_H
#define CORRAL_OPTIONS_WARNINGS_H

#include "server/options/options.h"

enum { OPTION_WARNING_MAX = 360 };

/* Writes what is wrong with the option at position i, and how to correct it. The text begins with the
 * option's name. Returns false if nothing is wrong. It reads LIVE strings, so see rule 2 of options.h. */
bool options_warning(const struct options *o, size_t i, char text[OPTION_WARNING_MAX]);
/* Logs this for the option with this name, or for all options if `name` is NULL. */
void options_log_warnings(const struct options *o, const char *name);

#endif
