#include "bench/sim/server_check.h"
#include "bench/sim/node_memory.h"
#include "bench/sim/report_inside.h"

#include <math.h>
#include <stdarg.h>
#include <string.h>

static const double UNUSED_MAX = .05, GROWTH_MAX = .1, LOST_MAX = .1, KEYS_FACTOR_MAX = 1.5,
                    FIELD_READS_MAX = .05;

bool has_counted_misses(const struct sim_trace *t)
{
    return t->facts.hits + t->facts.misses > 0;
}

double counted_misses(const struct sim_trace *t)
{
    return t->facts.misses / fmax(t->facts.hits + t->facts.misses, 1);
}

double server_room(const struct sim_trace *t, const struct evict_type *type)
{
    return t->facts.held + t->facts.keys * sizing_index_bytes(type->linked);
}

static const struct cell *as_recorded(const struct sim_report *r)
{
    return r->as_recorded != NULL && r->as_recorded->done ? r->as_recorded : NULL;
}

/* ---- objections ---- */

__attribute__((format(printf, 2, 3))) static bool object(char *why, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(why, OBJECTION_MAX, format, args);
    va_end(args);
    return true;
}

static bool lacks_requests(const struct sim_report *r, char *why)
{
    const struct recording_facts *facts = &r->trace->facts;

    if (facts->unrecorded > 0)
        return object(
            why,
            "The reads at %.0f other servers with the same keys are missing.\nRecord the master, from a "
            "machine that can also reach its replicas.",
            facts->unrecorded);
    if (facts->lost > LOST_MAX * facts->reads)
        return object(why, "Too many lines are missing.");
    if (facts->false_reads > sizing_tolerance(counted_misses(r->trace)) * facts->reads)
        return object(why,
                      "memcached has logged %.0f other requests as reads, for example md with the flag I.",
                      facts->false_reads);
    if (facts->wholesale > 0 && as_recorded(r) == NULL)
        return object(why, "The server was flushed during the recording.");
    return false;
}

/* Converts a share of the reads in a sample, which may lack the most popular keys. */
static double share_of_all(const struct sim_trace *t, double share)
{
    return share * (double)t->reads / fmax((double)t->reads_all * t->sample, 1);
}

static bool has_growing_values(const struct sim_report *r, char *why)
{
    const struct sim_trace *t = r->trace;
    double counted = counted_misses(t), parts = share_of_all(t, t->seen_part_fills);
    double uncounted = fmin(parts, fmax(share_of_all(t, t->seen_misses) - counted, 0));

    if (t->census_growth > GROWTH_MAX)
        return object(why,
                      "The trace lacks %.0f%% of the bytes in the census, because collections grow.\n"
                      "For a running Corral, corral advise knows their sizes.",
                      100 * t->census_growth);
    if (uncounted > sizing_tolerance(counted) + report_widest_error(r, MISSES))
        return object(why,
                      "After %.1f%% of the reads, the application adds to a collection that exists.\n"
                      "A recording cannot show missing fields. For a running Corral, use corral advise.",
                      100 * uncounted);
    if (t->facts.field_reads > FIELD_READS_MAX * t->facts.reads && uncounted >= parts / 2)
        return object(
            why,
            "The application reads single fields, and the trace does not show that it fills whole hashes.\n"
            "For a running Corral, use corral advise.");
    return false;
}

static bool lacks_fills(const struct sim_report *r, char *why)
{
    const struct sim_trace *t = r->trace;
    double seen = share_of_all(t, t->seen_misses), counted = counted_misses(t);

    return t->facts.origins == 0 &&
           counted - seen > sizing_tolerance(counted) + report_widest_error(r, MISSES) &&
           object(why,
                  "They assume that the application stores each key that it has missed,\n"
                  "but the trace shows a miss for only %.1f%% of the reads.",
                  100 * seen);
}

static bool differs_from_node(const struct sim_report *r, const struct cell *c, char *why)
{
    const struct sim_trace *t = r->trace;
    double counted = counted_misses(t), most = sizing_tolerance(counted) + c->error[MISSES];

    if (counted > c->ratio[MISSES] + most || counted < c->ratio[MISSES] - c->uncertainty - most)
        return lacks_fills(r, why) ||
               object(why, "The node may have been warming up, or its memory may hold keys that\n"
                           "the trace does not show, for example replicas. Try corral advise.");
    return t->facts.evicted > 0 && c->evicted > 0 &&
           (double)c->items / t->sample > KEYS_FACTOR_MAX * t->facts.keys &&
           object(why, "The simulated node holds many more keys than the real one.");
}

/* The policy of another server cannot be simulated. But if it has evicted nothing, no cache can do better. */
static bool beats_unlimited_server(const struct sim_report *r, char *why)
{
    const struct sim_trace *t = r->trace;
    double counted = counted_misses(t), least = best_at(r, r->sizes - 1, MISSES);

    return t->facts.seconds > 0 && t->facts.evicted == 0 &&
           counted - least > sizing_tolerance(counted) + report_widest_error(r, MISSES) &&
           object(why, "The server has evicted nothing, and yet it misses more than the simulation.\n"
                       "So the trace lacks deletes or TTLs.");
}

bool server_objects(const struct sim_report *r, char why[OBJECTION_MAX])
{
    if (!has_counted_misses(r->trace))
        return false;
    if (lacks_requests(r, why) || has_growing_values(r, why))
        return true;
    if (as_recorded(r) != NULL)
        return differs_from_node(r, as_recorded(r), why);
    return lacks_fills(r, why) || beats_unlimited_server(r, why);
}

/* ---- sizes ---- */

/* If the trace has not even filled a cache, it says nothing about the keys for which that cache has no room.
 */
bool server_can_become(const struct sim_report *r, const struct cell *c)
{
    const struct sim_trace *t = r->trace;
    double maxmemory = (double)cell_maxmemory(r, c), counted = counted_misses(t);
    bool was_all_used = t->facts.census_keys > 0 && t->facts.unused < UNUSED_MAX;

    if (is_far_from_warm(c) &&
        !(c == r->as_recorded && c->evicted > 0)) /* the node itself confirms that one */
        return false;
    if (t->facts.maxmemory > 0 && maxmemory >= t->facts.maxmemory)
        return c->ratio[MISSES] <= counted + sizing_tolerance(counted) + c->error[MISSES];
    return sizing_is_nearly_as_good(c->ratio[MISSES], counted) &&
           (c->evicted > 0 || was_all_used || node_room(t, c->type, maxmemory) >= server_room(t, c->type));
}

/* ---- notes ---- */

static void write_contents(FILE *f, const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    char text[SIZE_TEXT_MAX];

    fprintf(f, "The server holds %.0f keys, which take %s in Corral.", t->facts.keys,
            bytes_text((uint64_t)t->facts.held, text));
    if (as_recorded(r) != NULL)
        fprintf(f, " The simulated node ends with %.0f keys.", (double)as_recorded(r)->items / t->sample);
    fprintf(f, "\n");
    if (t->facts.unused < UNUSED_MAX)
        return;
    fprintf(f, "In a census of %.0f keys, %.0f%% of the bytes were not used during the recording.",
            t->facts.census_keys, 100 * t->facts.unused);
    if (t->facts.unused_ttl > 0)
        fprintf(f, " They expire within %.0f s.", t->facts.unused_ttl);
    fprintf(f, "\n");
}

void server_write_comparison(FILE *f, const struct sim_report *r)
{
    const struct sim_trace *t = r->trace;
    char counted[ADVICE_TEXT_MAX], simulated[ADVICE_TEXT_MAX];

    if (!has_counted_misses(t))
        return;
    sizing_misses_text(counted_misses(t), 0, counted);
    if (as_recorded(r) != NULL)
        fprintf(f, "The node itself counted %s misses. Simulating its maxmemory and policy gives %s.\n",
                counted, misses_text(as_recorded(r), simulated));
    else
        fprintf(
            f,
            "The server (%s) counted %s misses. The table is for Corral with the policies that it names.\n",
            t->facts.server, counted);
    if (t->facts.keys > 0)
        write_contents(f, r);
    if (t->facts.packed + t->facts.census_packed == 0 && r->run.packed == 1)
        fprintf(f, "The census has no compressed sizes. If the values compress, Corral needs less memory.\n");
    if (r->run.packed < 1 && strcmp(t->facts.server, "corral") != 0)
        fprintf(f, "Corral compresses in its idle time. If it will be short of CPU time, add --packed 1.\n");
}
