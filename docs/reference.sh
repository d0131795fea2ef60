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

options()
{
    cat <<'EOF'
# Options

[Set the options](OPERATIONS.md#starting-by-hand) of `corrald` in a file, on the command line, or with `CONFIG SET`. Those marked *Restart* are read only at startup. See also [what happens at a limit](OPERATIONS.md#limits).

Sizes can end in `k`, `m`, `g` and `t` (powers of 1000), or in `kb`, `mb`, `gb` and `tb` (powers of 1024). `1.5GiB` works, too. `make docs` writes this page from `server/options/options.def`.
EOF
    rows server/options/options.def | awk -F'\t' '
    BEGIN {
        more["TLS"] = "TLS.md"; more["Memory"] = "OPERATIONS.md#memory"; more["Scripts"] = "SCRIPTS.md"
        more["Publish, subscribe, tracking"] = "PUSH.md"; more["Herds"] = "HERDS.md"
        more["Monitoring"] = "MONITORING.md"; more["Cluster"] = "CLUSTER.md"; more["Origins"] = "ORIGINS.md"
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
                f[n - 1] ~ /LIVE/ ? "" : "*Restart.* ", plain(f[n]))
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
            else if (name[l] in row)
                print row[name[l]]
    }'
}

counters()
{
    cat <<'EOF'
# Counters

`INFO everything` and memcached's `stats` show these counters, and `CONFIG RESETSTAT` resets them. [MONITORING](MONITORING.md) says which to watch.

In Prometheus they are `corral_NAME_total`, without the prefixes `total_` and `cluster_`. memcached counters get the prefix `mc_`, and `rejected_connections` becomes `connections_rejected`. `make docs` writes this page from `server/metrics/counters.def`.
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
        else if (name ~ /^(link|call|forward|near|gather|redirect|handover|batches|joint|joined|standby)_/)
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

`INFO persistence` has these fields about [lost kept keys](CLUSTER.md#when-kept-keys-are-lost). `CONFIG RESETSTAT` does not change them.

Field | Metric | Meaning
---|---|---
`kept_keys_lost` | `corral_kept_keys_lost_total` | Kept keys that this node had to drop, or that did not reach it. A node and its standby may count the same key
`kept_slots_lost` | `corral_kept_slots_lost_total` | Slots that this node had to serve without their kept keys
`kept_keys_set_aside` | `corral_kept_keys_set_aside_total` | Lost keys that it has written to a file
`kept_aside_files` | | Such files whose report is not cleared
`kept_loss_reported` | `corral_kept_loss_reported` | 1 from a loss until `corral losses --clear`, which sends `CORRAL LOSSES CLEAR` to the nodes
`kept_loss_advice0` and so on | | The lines of the report

## Fields of INFO cluster

memcached's `stats cluster` shows them without `cluster_`.

Field | Meaning
---|---
`cluster_state` | `ok`, or `fail` if some slots are unserved
`cluster_consistency` | The current [guarantee](CLUSTER.md#what-is-promised)
`cluster_advice` | What to do if something is wrong
`cluster_seats` | Number of [voters](CLUSTER.md#voters), both old and new during a change
`cluster_seats_answering` | Reachable voters
`cluster_seat0` ... | A voter's state: `answers`, `silent` (perhaps just started), `absent`, `other-seeds` or `disk-fails`
`cluster_seats_vouching` | Voters that confirm that this node's values are current. Before stopping another node, wait until this equals `cluster_seats` everywhere, as `corral restart` does. Otherwise, keys are lost
`cluster_vote_needed` | 1 if the others have no quorum without this node, and it cannot hand over its vote
`cluster_vote_syncs` | Writes and removals of the [vote file](CLUSTER.md#the-vote-file). It does not rise in a calm cluster
`cluster_votes_restored` | Granules whose votes the node read from that file at its start: 1024 if a voter remembers all
`cluster_disks_bad` | Nodes known to have a [full or broken disk](CLUSTER.md#full-disks)
`cluster_disks_failing` | Those that cannot write their `cluster-config-file` at all, or have tried for 10 s to sync their vote file
`cluster_disk_advice` | Names one of these disks
`cluster_zone_advice` | Names a zone that has [a majority of the voters](CLUSTER.md#voters), although the zones would allow better
`cluster_absent0` ... | Unreachable nodes
`cluster_probation0` ... | Unstable nodes, which get no keys for a while
`cluster_epoch` | Increases with each change. Equal on nodes that agree
`cluster_granules_held` | How many of the 1024 granules (16 slots each) this node serves
`cluster_granules_pulling` | Granules whose keys are still arriving
`cluster_granules_moving` | Granules in the whole cluster that await rebalancing
`cluster_granules_pulled_from` | Granules that other nodes are still pulling from this one
`cluster_joined_away` | Keys lent to the [joint node](CLUSTER.md#several-keys)
`cluster_joined_guests` | Keys borrowed as the joint node
`cluster_standby_percent` | Percentage of keys with [a replica](CLUSTER.md#a-second-copy-of-each-key). For kept keys, [rely on `kept_protected`](CLUSTER.md#replicas) instead. A dead node's keys have none until failover. After a burst of writes, the figure may be too high, but it stays below 100 until the node has counted all keys again. 0 while any node is suspected, or if a crash would leave too few vouching voters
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
