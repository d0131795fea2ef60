#include "bench/sim/parameters.h"
#include "bench/trace/fields.h"
#include "server/base/escape.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

void parameters_list(FILE *f, const struct evict_type *type)
{
    for (const struct evict_parameter *p = type->parameters; p != NULL && p->name != NULL; p++) {
        char setting[2 * VARIANT_NAME_MAX];

        snprintf(setting, sizeof(setting), "%s:%s=%g", type->name, p->name, p->value);
        fprintf(f, "  %-22s  %s (%g to %g)\n", setting, p->help, p->least, p->most);
    }
}

/* Applies "small=0.05" or "small=5%", and adds it to the name. Returns what is wrong with it, or NULL. */
static const char *apply(struct variant *v, struct field setting)
{
    const char *equals = memchr(setting.at, '=', setting.len);
    struct evict_parameter *p = v->parameters;
    size_t used = strlen(v->name), room = sizeof(v->name) - used;
    char *end;

    if (p->name == NULL)
        return "this policy has no parameters";
    if (equals == NULL)
        return "a parameter is written like name=value";
    while (p->name != NULL &&
           !field_is(field_trim((struct field){setting.at, (size_t)(equals - setting.at)}), p->name))
        p++;
    if (p->name == NULL)
        return "no such parameter";
    p->value = strtod(equals + 1, &end);
    if (end == equals + 1 || end + (*end == '%') != setting.at + setting.len)
        return "the value is not a number";
    p->value /= *end == '%' ? 100 : 1;
    if (!(p->value >= p->least && p->value <= p->most))
        return "the value is out of range";
    return (size_t)snprintf(v->name + used, room, ":%s=%.9g", p->name, p->value) < room
               ? NULL
               : "too many parameters";
}

/* Takes the end of a long name, so that there is room for the settings. */
static void set_name(struct variant *v, const char *name)
{
    enum { SHOWN_MAX = 40 };

    name += strlen(name) > SHOWN_MAX ? strlen(name) - SHOWN_MAX : 0;
    for (size_t i = 0; name[i] != '\0'; i++)
        v->name[i] =
            isalnum((unsigned char)name[i]) || strchr(i > 0 ? "./-" : "./", name[i]) != NULL ? name[i] : '_';
}

bool variant_make(struct variant *v, const struct evict_type *base, const char *name, const char *settings)
{
    *v = (struct variant){.type = *base};
    v->type.name = v->name;
    v->type.parameters = v->parameters;
    set_name(v, name);
    for (unsigned i = 0; base->parameters != NULL && base->parameters[i].name != NULL; i++) {
        if (i == PARAMETERS_MAX || base->parameters[i].offset + sizeof(double) > base->size) {
            fprintf(stderr,
                    "corral-sim: %s: .parameters must end with {0} after at most %d rows, and .size must be "
                    "sizeof(struct evict_policy)\n",
                    v->name, PARAMETERS_MAX);
            return false;
        }
        v->parameters[i] = base->parameters[i];
    }
    for (const char *at = settings; *at == ':';) {
        struct field setting = {at + 1, strcspn(at + 1, ":")};
        const char *fault = apply(v, field_trim(setting));

        if (fault != NULL) {
            fprintf(stderr, "corral-sim: --policies '%s%s': %s\n", LOG_STRING(name), LOG_STRING(settings),
                    fault);
            parameters_list(stderr,
                            &(struct evict_type){.name = LOG_STRING(name), .parameters = base->parameters});
            return false;
        }
        at = setting.at + setting.len;
    }
    return true;
}
