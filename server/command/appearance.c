#include "server/command/appearance.h"

#include <stdio.h>
#include <string.h>

#include "server/core/batch.h"
#include "server/core/state.h"
#include "server/options/announce.h"

/* Returns true for libraries that try CLUSTER SLOTS or CLUSTER NODES at every server, and become cluster
 * clients if there is a reply. All others do this only if the program has asked for a cluster client.
 *
 * rueidis, valkey-go and StackExchange.Redis can be told to keep their names to themselves. But each of them
 * then still sends HELLO 2 if it uses RESP2, which other nameless clients do not. */
static bool tries_every_server(const struct session *s)
{
    if (s->lib_name == NULL)
        return s->said_hello_2;
    return strcmp(s->lib_name, "rueidis") == 0 || strcmp(s->lib_name, "valkey") == 0 ||
           strncmp(s->lib_name, "SE.Redis", strlen("SE.Redis")) == 0; /* other packages append their names */
}

/* Without a control plane, there is no cluster-client-port. */
bool sees_cluster(const struct exec *x)
{
    return option_live(x->options, cluster_enabled) && (x->session->redirects || x->server->control == NULL);
}

bool may_list_nodes(const struct exec *x)
{
    return sees_cluster(x) || (option_live(x->options, cluster_enabled) && !tries_every_server(x->session));
}

bool may_find_cluster(const struct exec *x)
{
    return sees_cluster(x) || (may_list_nodes(x) && option_live(x->options, cluster_discovery));
}

/* Returns true for tools that switch to cluster mode by themselves, and name their connections. */
static bool is_detecting_tool(const struct session *s)
{
    return s->name != NULL && (strncmp(s->name, "redisinsight", strlen("redisinsight")) == 0 ||
                               strcmp(s->name, "redis-commander") == 0);
}

/* A client that has selected another database would lose it as a cluster client. */
bool announces_cluster(const struct exec *x)
{
    return sees_cluster(x) || (may_find_cluster(x) && !is_detecting_tool(x->session) &&
                               (x->session->db == 0 || x->options->cluster_databases > 1));
}

/* Frameworks such as LangChain ask for this section to choose their client. The cluster client of redis-py
 * reads the whole INFO, and the tools of operators name no library. */
bool announces_cluster_in_section(const struct exec *x)
{
    return sees_cluster(x) || (announces_cluster(x) && x->session->lib_name == NULL);
}

struct peer_counts *visible_peer_counts(const struct exec *x)
{
    bool is_local = x->session->redirects || (x->asked != NULL && (x->asked->header.flags & PEER_LOCAL));

    return is_local ? NULL : x->server->peer_counts;
}

void own_place(struct exec *x, struct place *place)
{
    const char *local = x->session->local_address, *end = strrchr(local, ':');
    int len = end != NULL && local[0] != '/' ? (int)(end - local) : 0;

    place->port = announce_sentinel(x->options).master;
    if (len > 2 && local[0] == '[') { /* for example [::1]:6379 */
        local++;
        len -= 2;
    }
    pthread_mutex_lock(&x->server->options_lock);
    snprintf(place->host, sizeof place->host, "%s", x->options->cluster_announce_ip);
    snprintf(place->name, sizeof place->name, "%s", x->options->announce_host);
    pthread_mutex_unlock(&x->server->options_lock);
    if (place->host[0] == '\0')
        snprintf(place->host, sizeof place->host, "%.*s", len, local);
    place->endpoint = place->name[0] != '\0' && options_prefer_names(x->options) ? place->name : place->host;
}
