#include "server/tool/survey/voters.h"

#include <stdio.h>
#include <string.h>

double voters_vouching(const redisReply *info)
{
    return figure(info, "cluster_seats_vouching");
}

bool voters_all_vouch(const redisReply *info)
{
    return voters_vouching(info) >= figure(info, "cluster_seats") || !voters_decide(info);
}

bool some_voter_is_silent(const redisReply *info)
{
    char value[VALUE_MAX] = "-";

    for (unsigned i = 0; value[0] != '\0'; i++) {
        char name[32];

        snprintf(name, sizeof name, "cluster_seat%u", i);
        field(info, name, value);
        if (strstr(value, "state=silent") != NULL)
            return true;
    }
    return false;
}

bool voters_decide(const redisReply *info)
{
    char promise[VALUE_MAX], advice[VALUE_MAX];

    field(info, "cluster_consistency", promise);
    field(info, "cluster_advice", advice);
    return strcmp(promise, "available") != 0 || advice[0] == '\0';
}

bool voter_is_only(const redisReply *info, const char *id)
{
    char voter[VALUE_MAX];

    field(info, "cluster_seat0", voter);
    return figure(info, "cluster_seats") == 1 && figure(info, "cluster_members_alive") > 1 &&
           strstr(voter, id) != NULL && voters_decide(info);
}
