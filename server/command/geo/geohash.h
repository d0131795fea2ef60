/* geohash.h - stores places on the earth as scores of a sorted set, and finds the scores of an area.
 *
 * A score is the number of a cell. The earth is halved 26 times from west to east and 26 times from south to
 * north, and each half is one bit. The bits for both directions alternate. So cells with the same first bits
 * are neighbours, and an area consists of a few ranges of scores. All calculations have the same order as in
 * redis, because replies contain all digits of the results. */
#ifndef CORRAL_COMMAND_GEOHASH_H
#define CORRAL_COMMAND_GEOHASH_H

#include <stdint.h>

struct geo_place {
    double longitude, latitude; /* in degrees */
};

/* Returns true if the place can be stored. This is not possible near the poles. */
bool geo_is_valid(struct geo_place place);
uint64_t geo_encode(struct geo_place place);
/* Returns the middle of the cell. */
struct geo_place geo_decode(uint64_t score);
/* Writes the usual text of a geohash, with 11 letters. It divides the latitude in a different way than the
 * score. */
enum { GEO_TEXT = 11 };
void geo_write(char text[GEO_TEXT], uint64_t score);
/* Returns the distance in metres. */
double geo_distance(struct geo_place a, struct geo_place b);

/* An area around a place: a circle, or a box with sides to the north and east. Lengths are in metres. */
struct geo_shape {
    struct geo_place middle;
    bool is_box;
    double radius, width, height;
};
/* Returns false if the place is outside the area. Otherwise, sets *distance. */
bool geo_contains(const struct geo_shape *shape, struct geo_place place, double *distance);

/* A range of scores. `to` is the first score after it. */
struct geo_range {
    uint64_t from, to;
};
/* Finds the cells that cover an area, in the same order as redis. Returns how many there are. */
enum { GEO_RANGES = 9 };
unsigned geo_cover(const struct geo_shape *shape, struct geo_range ranges[GEO_RANGES]);

#endif
