#include "bench/trace/published.h"
#include "server/base/check.h"

#include <regex.h>
#include <string.h>

#define INT  "[0-9]+"
#define REAL "[0-9]+\\.[0-9]+"
#define WORD "[^,]+"

/* The patterns see a line with commas as separators. */
static const struct published tables[] = {
    {"wikimedia", "Wikimedia's upload trace", "time_s,key,-,size",
     .header = "^relative_unix,hashed_(host_)?path_query,image_type,response_size",
     .row = "^" INT ",-?" INT ",(jpeg|png|gif|svg.xml|x-icon|tiff|webp|vnd.djvu|x-xcf)," INT ",[-0-9.E]+$"},
    {"wikimedia", "Wikimedia's text trace", "time_s,key,size",
     .header = "^relative_unix,hashed_(host_)?path_query,response_size"},
    {"wikibench", "a trace of WikiBench", "-,time_s,key", .row = "^" INT ",[0-9.]+,https?://.*,(-|save)$"},
    {"meta-cdn", "Meta's CDN trace", "time_ms,key,-,size,size,-,-,-,ttl",
     .header =
         "^timestamp,cacheKey,OpType,objectSize,responseSize,responseHeaderSize,rangeStart,rangeEnd,TTL"},
    {"tencent-photo", "Tencent's photo trace", "time,key,key,key,size",
     .row = "^20[0-9]{12},[0-9a-f]+," INT ",[a-z0-9]," INT ",[01]," WORD "," INT "$"},
    {"address", "a trace of memory addresses", "-,key", .row = "^[ls],0x[0-9a-f]+," INT "$"},
    {"address", "a trace of memory addresses with penalties", "-,key,-,-,cost",
     .row = "^[ls],0x[0-9a-f]+," INT ",[0-9.]+,[0-9.]+$"},
    {"cloudphysics", "the trace of CloudPhysics", "-,time,-,size,key",
     .header = "^version,time,op,size,lbn$"},
    {"spc", "an SPC trace", "key,key,size,op,time_s", .row = "^" INT "," INT "," INT ",[rw]," REAL "$"},
    {"alibaba", "Alibaba's block trace", "key,op,key,size,time_us",
     .row = "^" INT ",[rw]," INT "," INT ",[0-9]{16}$"},
    {"systor", "a trace of SYSTOR '17", "time_s,-,op,key,key,size",
     .header = "^Timestamp,Response,IOType,LUN,Offset,Size$"},
    {"thesios", "a trace of Google's Thesios", "key,key,-,-,-,-,op,-,-,-,size",
     .header = "^filename,file_offset,application,c_time,"},
    {"youtube", "the YouTube trace of UMass", "time_s,-,-,-,key",
     .row = "^" REAL "," WORD "," WORD ",GETVIDEO,"},
};

/* Returns true if the lines from `first` to before `end` match. */
static bool match(const char *pattern, const struct glance *g, unsigned first, unsigned end, char separator)
{
    regex_t compiled;
    bool all = true;

    if (pattern == NULL || regcomp(&compiled, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0)
        return false;
    for (unsigned i = first; all && i < end; i = glance_next_row(g, i + 1)) {
        char line[LINE_BYTES + COLUMNS_MAX + 1], *to = line;
        struct row row;

        glance_split(g, i, separator, &row);
        for (unsigned f = 0; f < row.count; f++) {
            if (f > 0)
                *to++ = ',';
            to = mempcpy(to, row.fields[f].at, row.fields[f].len);
        }
        *to = '\0';
        all = regexec(&compiled, line, 0, NULL, 0) == 0;
    }
    regfree(&compiled);
    return all;
}

static void take(struct reader *r, const struct published *table, char separator)
{
    struct read_options o = {0};
    bool is_valid = read_columns(table->columns, &o);

    CHECK(is_valid);
    memcpy(r->columns, o.columns, sizeof(r->columns));
    r->column_count = o.column_count;
    r->time_unit = o.time_unit;
    r->format = FORMAT_TABLE;
    r->separator = separator;
    r->published = table;
}

bool published_find(struct reader *r, const struct glance *g)
{
    unsigned first = glance_next_row(g, 0);
    const char *separator = "\t,; ";

    while (first < g->count && *separator != '\0' &&
           memchr(g->lines[first].text, *separator, g->lines[first].len) == NULL)
        separator++;
    if (first == g->count || *separator == '\0')
        return false;
    for (const struct published *t = tables; t < tables + sizeof(tables) / sizeof(tables[0]); t++) {
        bool has_header = match(t->header, g, first, first + 1, *separator);

        if (has_header)
            glance_pass(r, g, first);
        if (has_header || match(t->row, g, first, g->count, *separator)) {
            take(r, t, *separator);
            return true;
        }
    }
    return false;
}
