/* geo.c - GEOADD, GEOPOS, GEODIST and GEOHASH: sorted sets of places. The searches are in geo_search.c. */
#include "server/command/geo/geo.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/collection/sorted.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/score.h"
#include "server/command/handlers.h"
#include "server/command/string/float.h"

/* ---- parsing ---- */

bool read_geo_number(struct exec *x, struct slice word, const char *wrong, double *number)
{
    if (score_read(word, number))
        return true;
    return reply_error(x, "%s", wrong);
}

bool read_geo_place(struct exec *x, const struct slice words[2], struct geo_place *place)
{
    static const char wrong[] = "ERR value is not a valid float";

    if (!read_geo_number(x, words[0], wrong, &place->longitude) ||
        !read_geo_number(x, words[1], wrong, &place->latitude))
        return false;
    if (geo_is_valid(*place))
        return true;
    return reply_error(x, "ERR invalid longitude,latitude pair %f,%f", place->longitude, place->latitude);
}

bool read_geo_unit(struct exec *x, struct slice word, double *metres)
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};

    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        *metres = units[i].metres;
        if (slice_is(word, units[i].name))
            return true;
    }
    return reply_error(x, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

/* ---- replies ---- */

static void reply_degrees(struct exec *x, double degrees)
{
    char text[FLOAT_TEXT_MAX + 3];
    size_t len = float_write(text + 1, degrees);

    if (x->session->resp < 3) {
        reply_bulk(x, (struct slice){(uint8_t *)text + 1, len});
        return;
    }
    text[0] = ',';
    memcpy(text + 1 + len, "\r\n", 2);
    reply_raw(x, text, len + 3);
}

void reply_geo_place(struct exec *x, struct geo_place place)
{
    reply_array(x, 2);
    reply_degrees(x, place.longitude);
    reply_degrees(x, place.latitude);
}

void reply_geo_distance(struct exec *x, double distance)
{
    char text[FLOAT_TEXT_MAX];

    reply_bulk(x, (struct slice){(uint8_t *)text, float_write_fixed(text, distance, 4)});
}

bool find_geo_place(const struct reading *r, struct slice member, struct geo_place *place)
{
    struct slice value;

    if (!reading_find(r, member, &value))
        return false;
    *place = geo_decode((uint64_t)score_of(value));
    return true;
}

/* ---- commands ---- */

/* Executes GEOADD as a ZADD with the places as scores. */
void cmd_geoadd(struct exec *x, struct request *rq)
{
    uint32_t from = 2, places;
    struct request add = {0};
    struct geo_place place;
    uint8_t(*scores)[20];
    bool nx = false, xx = false, ok = true;

    for (; from < rq->argc; from++) {
        if (slice_is(rq->argv[from], "nx"))
            nx = true;
        else if (slice_is(rq->argv[from], "xx"))
            xx = true;
        else if (!slice_is(rq->argv[from], "ch"))
            break;
    }
    if ((rq->argc - from) % 3 != 0 || (nx && xx)) {
        reply_syntax_error(x);
        return;
    }
    places = (rq->argc - from) / 3;
    add.argc = add.argv_max = from + 2 * places;
    add.argv = malloc(add.argc * sizeof *add.argv);
    scores = malloc((places + 1) * sizeof *scores);
    if (add.argv == NULL || scores == NULL) {
        reply_store_refused(x, STORE_NO_SPACE);
        ok = false;
    }
    for (uint32_t i = 0; i < from && ok; i++)
        add.argv[i] = rq->argv[i];
    for (uint32_t i = 0; i < places && (ok = ok && read_geo_place(x, &rq->argv[from + 3 * i], &place)); i++) {
        add.argv[from + 2 * i] = (struct slice){scores[i], u64_to_text(scores[i], geo_encode(place))};
        add.argv[from + 2 * i + 1] = rq->argv[from + 3 * i + 2];
    }
    if (ok)
        cmd_zadd(x, &add);
    free(add.argv);
    free(scores);
}

static void reply_position(struct exec *x, const struct reading *r, struct slice member)
{
    struct geo_place place;

    if (find_geo_place(r, member, &place))
        reply_geo_place(x, place);
    else
        reply_null_array(x);
}

void cmd_geopos(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SORTED, true, reply_position);
}

static void reply_geohash(struct exec *x, const struct reading *r, struct slice member)
{
    char text[GEO_TEXT];
    struct slice value;

    if (!reading_find(r, member, &value)) {
        reply_null(x);
        return;
    }
    geo_write(text, (uint64_t)score_of(value));
    reply_bulk(x, (struct slice){(uint8_t *)text, GEO_TEXT});
}

void cmd_geohash(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SORTED, true, reply_geohash);
}

void cmd_geodist(struct exec *x, struct request *rq)
{
    struct geo_place a, b;
    struct reading r;
    double unit = 1;

    if (rq->argc > 5) {
        reply_syntax_error(x);
        return;
    }
    if ((rq->argc == 5 && !read_geo_unit(x, rq->argv[4], &unit)) ||
        reading_open_first(x, rq, COLLECTION_SORTED, &r) == ACCESS_REFUSED)
        return;
    if (find_geo_place(&r, rq->argv[2], &a) && find_geo_place(&r, rq->argv[3], &b))
        reply_geo_distance(x, geo_distance(a, b) / unit);
    else
        reply_null(x);
    reading_close(&r);
}
