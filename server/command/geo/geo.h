/* geo.h - reads places and distances from arguments, and writes them into replies. */
#ifndef CORRAL_COMMAND_GEO_H
#define CORRAL_COMMAND_GEO_H

#include "server/core/exec.h"
#include "server/command/collection/access.h"
#include "server/command/geo/geohash.h"

/* These functions reply with an error if they return false. */
bool read_geo_number(struct exec *x, struct slice word, const char *wrong, double *number);
bool read_geo_place(struct exec *x, const struct slice words[2], struct geo_place *place);
/* Reads a unit of length, for example "km", and sets *metres to its length in metres. */
bool read_geo_unit(struct exec *x, struct slice word, double *metres);

void reply_geo_place(struct exec *x, struct geo_place place);
void reply_geo_distance(struct exec *x, double distance);
/* Finds the place of a member of a sorted set. Returns false if there is no such member. */
bool find_geo_place(const struct reading *r, struct slice member, struct geo_place *place);

#endif
