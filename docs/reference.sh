#!/bin/sh
# reference.sh - docs/OPTIONS.md and docs/COUNTERS.md from the tables that the node is built from.
#
#   docs/reference.sh options | counters     prints one of them
#
# `make docs` writes both. Their words are the help texts in options.def and counters.def.
set -eu
cd "$(dirname "$0")/.."

# A row of a .def file is NAME(arguments), over one line or several. rows() makes it one line with tabs
# between its arguments; a comment of one line, which begins a group, comes as "# group".
rows()
{
    awk '
    function cut(text,    i, c, quoted, field)
    {
        for (i = 1; i <= length(text); i++) {
            c = substr(text, i, 1)
            if (quoted && c == "\\") {
                field = field substr(text, ++i, 1)
            } else if (c == "\"") {
                quoted = !quoted
            } else if (!quoted && c == ",") {
                printf "\t%s", field
                field = ""
            } else if (quoted || c != " " || field ~ /[*|A-Z0-9]$/) {
                field = field c
            }
        }
        printf "\t%s\n", field
    }
    /clang-format off/ { on = 1; next }
    /clang-format on/ { on = 0 }
    !on { next }
    /^\/\* .* \*\/$/ { print "# " substr($0, 4, length($0) - 6); next }
    /^[A-Z]+ *\(/ { row = "" }
    { sub(/^ +/, " "); row = row $0 }
    /\)$/ {
        kind = row
        sub(/ *\(.*/, "", kind)
        sub(/^[A-Z]+ *\(/, "", row)
        sub(/\)$/, "", row)
        printf "%s", kind
        cut(row)
        row = ""
    }' "$1"
}

# The options of the appendix: sizes of tables and queues, and timings that hardly anybody has to change.
THRESHOLDS='acllog-max-len tls-session-cache-size tls-session-cache-timeout shadow-items hz active-expire-effort
client-multi-limit client-multi-bytes-limit client-watch-limit watch-limit blocked-keys-limit memcache-detail-prefixes
push-queue-limit pubsub-max-subscriptions pubsub-max-memory tracking-table-max-keys tracking-table-max-memory
tracking-max-prefixes lease-default-ms lease-min-ms herd-waiters-max herd-waiters-per-key herd-negative-max-items
herd-negative-max-ms slowlog-max-len hotkeys-sampling-percentage hotkeys-window-seconds cluster-calls-max
cluster-link-buffer cluster-links-max cluster-strangers-max cluster-guests-max origin-queue-limit
origin-write-queue-limit origin-breaker-failures origin-breaker-open-ms origin-retry-base-ms origin-retry-max-ms
origin-retry-after-max-ms'

options()
{
    cat <<'EOF'
# Options

[Set the options](INSTALL.md#configure-a-node) of `corrald` in a file, on the command line, or with `CONFIG SET`. Those marked *Restart* are read only at startup. `CONFIG SET` changes [the whole cluster](CLUSTER.md#change-options-and-users), but *Local* options only at one node. Changes of *Saved* options survive restarts. See also [what happens at a limit](GUARANTEES.md#limits-for-clients).

Sizes can end in `k`, `m`, `g` and `t` (powers of 1000), or in `kb`, `mb`, `gb` and `tb` (powers of 1024). `1.5GiB` works, too.

<!-- `make docs` writes this page from server/options/options.def. -->
EOF
    rows server/options/options.def | awk -F'\t' -v thresholds="$(echo "$THRESHOLDS" | tr '\n' ' ')" '
    BEGIN {
        more["TLS"] = "SECURITY.md#tls"; more["Memory"] = "MEMORY.md"; more["Scripts"] = "REDIS.md#scripts-and-functions"
        more["Publish, subscribe, tracking"] = "REDIS.md#pubsub-keyspace-events-and-tracking"
        more["Stampedes"] = "STAMPEDES.md"; more["Sentinel clients"] = "CLIENTS.md#sentinel"
        more["Monitoring"] = "TROUBLESHOOTING.md"; more["Cluster"] = "CLUSTER.md"; more["Origins"] = "ORIGINS.md"
        more["Filters"] = "FILTERS.md"
    }
    function title(text)
    {
        printf "\n## %s\n\n", text
        if (text in more)
            printf "[More](%s).\n\n", more[text]
        print "Option | Default, range | Meaning\n---|---|---"
    }
    function size(text)
    {
        gsub(/ \* KIB/, "kb", text); gsub(/ \* MIB/, "mb", text)
        gsub(/ \* GIB/, "gb", text); gsub(/ \* TIB/, "tb", text)
        return text
    }
    # Words with a hyphen that are options stand as such, and nothing in a text is a tag or a column.
    function plain(text,    n, i, word, bare, out)
    {
        gsub(/</, "\\&lt;", text); gsub(/\|/, "\\\\|", text)
        n = split(text, word, " ")
        for (i = 1; i <= n; i++) {
            bare = word[i]
            gsub(/^\(|[.,;:)]+$/, "", bare)
            if (bare ~ /-/ && (bare in known))
                sub(bare, "`" bare "`", word[i])
            out = out (i > 1 ? " " : "") word[i]
        }
        return out
    }
    $1 == "GROUP" { group[++len] = $2; next }
    { known[$3] = 1; line[++len] = $0 }
    END {
        for (l = 1; l <= len; l++) {
            if (l in group)
                continue
            n = split(line[l], f, "\t")
            value = f[4] == "" ? "" : "`" f[4] "`"
            takes = ""
            if (f[1] ~ /CHOICE|POLICY/) {
                takes = " " f[5] " "
                sub(" " f[4] " ", " ", takes)
                gsub(/^ +| +$/, "", takes)
                gsub(/ +/, ", ", takes)
            } else if (n == 8)
                takes = f[6] == "INT_MAX" ? f[5] ".." : size(f[5]) ".." size(f[6])
            if (f[1] == "SHARE")
                takes = "a size or 0..100% of `maxmemory`"
            row[f[3]] = sprintf("`%s` |%s%s%s | %s%s", f[3], value == "" ? "" : " " value, takes == "" ? "" : value == "" ? " " : ", ", takes,
                f[n - 1] !~ /LIVE/ ? "*Restart.* " : f[n - 1] ~ /LOCAL/ ? "*Local.* " : f[n - 1] ~ /SAVED/ ? "*Saved.* " : "", plain(f[n]))
            name[l] = f[3]
            if (f[n - 1] ~ /COMMON/)
                first[++few] = f[3]
        }
        title("Common options")
        for (i = 1; i <= few; i++) {
            print row[first[i]]
            delete row[first[i]]
        }
        for (l = 1; l <= len; l++)
            if (l in group)
                title(group[l])
            else if (index(" " thresholds, " " name[l] " "))
                appendix = appendix row[name[l]] "\n"
            else if (name[l] in row)
                print row[name[l]]
        title("Appendix: thresholds")
        printf "%s", appendix
    }'
}

counters()
{
    cat <<'EOF'
# Metrics

`INFO everything` and memcached's `stats` show these counters, and `CONFIG RESETSTAT` resets them. [Monitor and troubleshoot](TROUBLESHOOTING.md) says which to watch.

In Prometheus they are `corral_NAME_total`, without the prefixes `total_` and `cluster_`. memcached counters get the prefix `mc_`, and `rejected_connections` becomes `connections_rejected`. Some totals also appear as a gauge. For `rate()`, use the counter: `corral_control_NAME_total` instead of `corral_cluster_NAME`, and `corral_origin_rule_NAME_total` or `corral_follow_rule_NAME_total` instead of the gauges without `rule`.

<!-- `make docs` writes this page from server/metrics/counters.def and docs/reference.sh. -->
EOF
    rows server/metrics/counters.def | awk -F'\t' '
    BEGIN { redis["connections_rejected"] = "rejected_connections" }
    /^# / {
        if (as_there)
            print ""
        as_there = /memcached clients, in stats/
        printf "\n## %s\n\n%s", substr($0, 3), as_there ? "As in memcached:" : "Counter | Meaning\n---|---\n"
        next
    }
    {
        name = $2
        if (name in redis)
            name = redis[name]
        else if (name ~ /^(connections_received|commands_processed|net_.*_bytes)$/)
            name = "total_" name
        else if (name ~ /^(link|call|forward|hints|near|gather|locks|redirect|handover|batches|joint|joined|standby)_/)
            name = "cluster_" name
        else if (name !~ /^mc_(dumps|detail_left_out)$/)
            sub(/^mc_/, "", name)
        if (as_there)
            printf " `%s`", name
        else
            printf "`%s` | %s\n", name, $3
    }'
    cat <<'EOF'

## Lost kept keys

`INFO persistence` has these fields about [lost kept keys](DURABILITY.md#recover-lost-keys). `CONFIG RESETSTAT` does not change them.

Field | Metric | Meaning
---|---|---
`kept_keys_lost` | `corral_kept_keys_lost_total` | Kept keys that this node had to drop, or that did not reach it. A node and its standby may count the same key
`kept_slots_lost` | `corral_kept_slots_lost_total` | Slots that this node had to serve without their kept keys
`kept_keys_set_aside` | `corral_kept_keys_set_aside_total` | Lost keys that it has written to a file
`kept_aside_files` | | Such files whose report is not cleared
`kept_loss_reported` | `corral_kept_loss_reported` | 1 from a loss until `corral losses --clear`, which sends `CORRAL LOSSES CLEAR` to the nodes
`kept_loss_advice0` and so on | | The lines of the report

## Fields about backups

Field | Metric | Meaning
---|---|---
`rdb_last_bgsave_status` | `corral_backup_failing` | Whether the last backup since the node's start has failed
`backup_overdue` | `corral_backup_overdue` | No backup has succeeded within `backup-max-age`. Until the first one, the time counts from when you set the option
`backup_last_success_time` | `corral_backup_last_success_timestamp_seconds` | Unix time of the last backup, or 0 if none is known. Unlike `LASTSAVE`, it is never the time of the start

## Fields about memory and kept keys

Field | Meaning
---|---
`used_memory` | The RSS of the process
`allocator_rss_bytes` | Memory that will go back to the system soon
`store_memory` | The memory of the store: `store_segments`, `store_index`, `store_policy` and `store_blobs` (large values)
`used_memory_heap` | The memory of connections and buffers. `maxmemory` limits the sum of this and `store_memory`
`store_live` | The size of all items. Eviction begins at `store_capacity`
`client_memory` | Buffers and unread replies of clients, also in their sockets, at most `client_memory_max`
`hung_up_clients` | Clients that have disconnected while a request still waits
`kept_keys`, `kept_bytes` | Kept keys and their memory, at most `kept_bytes_max`. Both include replicas, whose number is `kept_replica_keys`. `kept_by_policy` is 1 if `noeviction` selects them
`kept_refused` | Writes that `keep-memory` or `db-keep-memory` has refused
`kept_protected` | Whether the kept keys have [a valid replica](GUARANTEES.md#when-a-node-has-no-valid-replica). `kept_unprotected_reason` says why not, and `kept_protected_changed_seconds_ago` for how long
`journal_groups`, `journal_bytes` | Recorded changes of kept keys, and their size
`journal_large_rewrites` | How often a collection or filter of 64 KB or more was recorded as a whole, for example after `SUNIONSTORE`

## Fields of INFO databases

Each database in use has a line, and its metrics have the label `db`.

Field | Metric | Meaning
---|---|---
`hits`, `misses` | `corral_database_hits_total`, `corral_database_misses_total` | Reads that found their key, and those that did not
`evicted` | `corral_database_evicted_total` | Its items that were evicted
`bytes` | `corral_database_bytes` | The size of its items, including the next two
`kept_bytes` | `corral_database_kept_bytes` | The size of its kept keys
`replica_bytes` | | The size of the replicas that this node has for others
`reserved_memory` | `corral_database_reserved_bytes` | Its `db-reserved-memory`, or 0
`maxmemory` | `corral_database_limit_bytes` | Its `db-maxmemory`, or 0
`keep_memory` | `corral_database_kept_limit_bytes` | Its `db-keep-memory`, or 0

## Fields of INFO herd

Field | Meaning
---|---
`parked_now` | Requests that are waiting for a value
`turned_away` | `TRYAGAIN` errors because of `fetches` in a rule
`disconnected` | Clients of this node that disconnected while a rule made them wait, usually after a timeout
`herd_rules_in_arguments` | 1 if the command line has `--herd-protect`, whose rules return with each restart
`herd_negatives` | Keys that are known to be absent
`herd_negatives_refused` | Absent keys that were not cached because of `herd-negative-max-items`
`herd_prefixes_stopped` | Kinds of keys for which no read waits

## Fields of INFO eviction

Field | Meaning
---|---
`eviction_policy` | The policy in use. `auto_why` explains the choice
`auto_best` | The policy with the fewest misses lately
`auto_adaptive`, `auto_s3fifo` ... | One policy's estimated hit ratio, with its `error`
`auto_epochs` | How often the policies were compared
`auto_switches` | How often the policy was changed
`auto_shards_to_change` | Shards that still have the old policy
`eviction_handing_over` | Items that still have the old policy

## Fields of INFO cluster

memcached's `stats cluster` shows them without `cluster_`.

Field | Meaning
---|---
`cluster_state` | `ok`, or `fail` if some slots are unserved
`cluster_unserved0` ... | What these wait for
`cluster_consistency` | The current [guarantee](GUARANTEES.md#what-corral-promises)
`cluster_advice` | What to do if something is wrong
`cluster_seats` | Number of [voters](CLUSTER.md#voters), both old and new during a change
`cluster_seats_answering` | Reachable voters
`cluster_seat0` ... | A voter's state: `answers`, `silent` (perhaps just started), `absent`, `other-seeds` or `disk-fails`
`cluster_seats_vouching` | Voters that confirm that this node's values are current. Before stopping another node, wait until this equals `cluster_seats` everywhere, as `corral restart` does. Otherwise, keys are lost
`cluster_vote_needed` | 1 if the others have no quorum without this node, and it cannot hand over its vote
`cluster_vote_syncs` | Writes and removals of the [vote file](../cluster/OPERATING.md#the-vote-file)
`cluster_votes_restored` | Granules whose votes the node read from that file at its start: 1024 if a voter remembers all
`cluster_disks_bad` | Nodes known to have a [full or broken disk](../cluster/OPERATING.md#full-disks)
`cluster_disks_failing` | Those that cannot write their `cluster-config-file` at all, or have tried for 10 s to sync their vote file
`cluster_disk_advice` | Names one of these disks
`cluster_seeds_advice` | Recommends five voters
`cluster_zone_advice` | Names a zone that has [a majority of the voters](CLUSTER.md#voters), although the zones would allow better
`cluster_absent0` ... | Unreachable nodes
`cluster_probation0` ... | Unstable nodes, which get no keys for a while
`cluster_epoch` | Increases with each change. Equal on nodes that agree
`cluster_down` | 1 if no keys are served through this node
`cluster_granules_held` | How many of the 1024 granules (16 slots each) this node serves
`cluster_granules_pulling` | Granules whose keys are still arriving
`cluster_granules_moving` | Granules in the whole cluster that await rebalancing
`cluster_granules_pulled_from` | Granules that other nodes are still pulling from this one
`cluster_hints_waiting` | Failed deletes not yet repeated
`cluster_joined_away` | Keys lent to the [joint node](CLUSTER.md#requests-with-several-keys)
`cluster_joined_guests` | Keys borrowed as the joint node
`cluster_standby_percent` | Percentage of keys with [a replica](DURABILITY.md#replicas-of-cache-keys). For kept keys, [rely on `kept_protected`](DURABILITY.md#replicas) instead. A dead node's keys have none until failover. After a burst of writes, the figure may be too high, but it stays below 100 until the node has counted all keys again. 0 while any node is suspected, or if a crash would leave too few vouching voters
`cluster_health` | 0 to 7. Above 0, this node may be too overloaded to hear the others
`cluster_stalls` | Times that this node froze briefly
`cluster_refutations` | Times that it refuted a report of its death
`cluster_members_...` | Nodes by state, as seen from here
`cluster_probes_failed` | Unanswered probes of other nodes
`cluster_suspicions` | Times that this node suspected another
`cluster_failures_declared` | Times that it declared another dead
`cluster_transport_...` | Traffic on `cluster-port`
`cluster_letters_dropped` | Messages between threads dropped for lack of room
`cluster_refused_...` | Malformed packets, or those of another cluster, key or version. Should not rise
`cluster_other_seeds` | Ignored messages from a cluster with the same name and key but other `cluster-seeds`. Should not rise
EOF
}

case ${1:-} in
options | counters) "$1" ;;
*)
    echo "usage: docs/reference.sh options | counters" >&2
    exit 2
    ;;
esac
