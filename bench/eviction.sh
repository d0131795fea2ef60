#!/bin/sh
# eviction.sh - measures the hit ratios of real servers that use the same memory (RSS): Corral with each
# policy, redis, memcached.
#
#   bench/eviction.sh              all traces, writes obj/reports/eviction.md (half an hour)
#   bench/eviction.sh oltp scarab  only these traces, prints only; names: see TRACES below
#
#   CORRAL_TRACES    folder of the traces; BENCH_TRACES too   (../shared/traces)
#   BENCH_POLICIES   Corral's policies; the first is the default
#   BENCH_PIPELINE   requests in one round                    (64)
#   BENCH_OUT        also write the report to this file       (obj/reports/eviction.md for a full run)
#   BENCH_CORRALD    the server to measure                    (bin/corrald)
#
# Rules:
# (1) Each run starts a new server with an empty cache, and replays the whole trace.
# (2) The memory limit of the server is changed until its RSS at the end of the trace is within 1.5 % of the
# target. There are at most four runs. The one with the nearest RSS counts, and the report shows its RSS.
# (3) Keys and values have the sizes of the trace. If it has none, they come from a published table, and are
# the same for all servers.
# (4) The script only ends processes that it has started, and each wait has a timeout.
set -u
LC_ALL=C
export LC_ALL
cd "$(dirname "$0")/.." || exit 1

CHOSEN=$*
DATA=${BENCH_TRACES:-${CORRAL_TRACES:-../shared/traces}}
POLICIES=${BENCH_POLICIES:-adaptive s3fifo lru arc wtinylfu gdsf}
PIPELINE=${BENCH_PIPELINE:-64}
CORRALD=${BENCH_CORRALD:-bin/corrald}
LOAD=${BENCH_LOAD:-bin/corral-load}
TRIES=4
SIZES=$DATA/fixtures/twitter_cluster_stats_2020Mar.md

# Name, file, RSS in MiB, number of requests if not all, and sizes. "own": the sizes of the trace. "equal":
# all keys have the sizes of one cluster (4) of the table. "mixed": each key has the sizes of any cluster.
TRACES='cloudphysics cloudphysics_w92.tr.zst 64 - own
wiki wiki_upload_a.tr.zst 64 - own
orm orm_busy.txt.zst 32 1500000 equal
scarab scarab_recs.txt.zst 64 - equal
oltp arc_oltp.txt.zst 64 - equal
scarab-mixed scarab_recs.txt.zst 64 - mixed
oltp-mixed arc_oltp.txt.zst 64 - mixed'

note() { printf '%s\n' "$*" >&2; }
fail() { note "bench/eviction.sh: $*"; exit 1; }

[ -x "$CORRALD" ] || fail "$CORRALD is missing: run make first"
[ -x "$LOAD" ] || fail "$LOAD is missing: run make first"
[ -d "$DATA" ] || fail "$DATA is missing: set CORRAL_TRACES to where the traces are"
for program in redis-server memcached; do
    command -v "$program" >/dev/null || fail "$program is missing: apt-get install redis-server memcached"
done

# redis measures recency in seconds and reduces frequencies every minute, but a replay takes only seconds. So
# the clock of redis runs 500 times as fast, and a replay seems to take about an hour. See fast_clock.c.
CLOCK=${BENCH_FAST_CLOCK:-obj/fast_clock.so}
[ -e "$CLOCK" ] || fail "$CLOCK is missing: run make bench-eviction"
CLOCK=$(realpath "$CLOCK")

ON_SERVER_CORE='' GENERATOR_CORE=''
if [ "$(getconf _NPROCESSORS_ONLN)" -gt 1 ] && command -v taskset >/dev/null; then
    ON_SERVER_CORE='taskset -c 0' GENERATOR_CORE='--pin 1'
fi
MEMCACHED_USER=''
[ "$(id -u)" != 0 ] || MEMCACHED_USER='-u root'

DIR=$(mktemp -d) || exit 1
SERVER=''
clean_up() {
    stop_server
    rm -rf "$DIR"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# ---- one server at a time ---------------------------------------------------

is_running() { # PID
    grep -q '^State:[^Z]*$' "/proc/$1/status" 2>/dev/null
}

stop_server() {
    [ -n "$SERVER" ] || return 0
    kill "$SERVER" 2>/dev/null
    tries=0
    while is_running "$SERVER" && [ $tries -lt 100 ]; do
        tries=$((tries + 1))
        sleep 0.05
    done
    kill -9 "$SERVER" 2>/dev/null
    wait "$SERVER" 2>/dev/null
    SERVER=''
}

# Starts CONTENDER with a limit in KiB. SERVER is then its process, ADDRESS its address, and COMMAND the
# command line in the form that people would type.
start_server() { # CONTENDER LIMIT-KIB
    socket=$DIR/socket
    rm -f "$socket"
    ADDRESS="--unix $socket"
    # The prefix and the user consist of several words, so they are not quoted.
    # shellcheck disable=SC2086
    case $1 in
    redis-*)
        COMMAND="FAST_CLOCK=500 redis-server --hz 500 --maxmemory ${2}kb --maxmemory-policy allkeys-${1#redis-}"
        LD_LIBRARY_PATH=${CLOCK%/*} LD_PRELOAD=${CLOCK##*/} FAST_CLOCK=500 $ON_SERVER_CORE redis-server --port 0 --unixsocket "$socket" \
            --dir "$DIR" --save '' --appendonly no --hz 500 \
            --maxmemory "${2}kb" --maxmemory-policy "allkeys-${1#redis-}" >"$DIR/log" 2>&1 </dev/null &
        ;;
    memcached)
        COMMAND="memcached -t 1 -m $(($2 / 1024))"
        ADDRESS="$ADDRESS --protocol memcache"
        $ON_SERVER_CORE memcached $MEMCACHED_USER -s "$socket" -t 1 -m "$(($2 / 1024))" \
            >"$DIR/log" 2>&1 </dev/null &
        ;;
    *)
        COMMAND="corrald --threads 1 --maxmemory ${2}kb --maxmemory-policy allkeys-$1"
        $ON_SERVER_CORE "$CORRALD" --port 0 --memcache-port 0 --unixsocket "$socket" --threads 1 \
            --maxmemory "${2}kb" --maxmemory-policy "allkeys-$1" >"$DIR/log" 2>&1 </dev/null &
        ;;
    esac
    SERVER=$!
    tries=0
    # shellcheck disable=SC2086
    until "$LOAD" $ADDRESS --count-items >/dev/null 2>&1; do
        tries=$((tries + 1))
        if [ $tries -gt 100 ] || ! is_running "$SERVER"; then
            tail -5 "$DIR/log" >&2
            fail "$1 does not answer"
        fi
        sleep 0.05
    done
}

member() { # NAME, of the JSON line on stdin
    sed -n "s/.*[{,]\"$1\":\([^,}]*\).*/\1/p"
}

# Replays FILE with CONTENDER. Sets HITS, BYTE_HITS, RSS (KiB), REFUSED and TOOK.
replay_once() { # CONTENDER LIMIT-KIB
    start_server "$1" "$2"
    # shellcheck disable=SC2086
    line=$("$LOAD" replay "$FILE" $ADDRESS $GENERATOR_CORE $SIZE_OPTIONS --pipeline "$PIPELINE" --pid "$SERVER" --json \
        2>"$DIR/complaints") || fail "replaying at $1 failed: $(tail -1 "$DIR/complaints")"
    # shellcheck disable=SC2086
    ITEMS=$("$LOAD" $ADDRESS --count-items)
    stop_server
    HITS=$(printf '%s' "$line" | member hit_ratio)
    BYTE_HITS=$(printf '%s' "$line" | member byte_hit_ratio)
    RSS=$(printf '%s' "$line" | member rss_kib)
    REFUSED=$(printf '%s' "$line" | member refused)
    TOOK=$(printf '%s' "$line" | member seconds)
}

# Finds the memory limit for the wanted RSS. First, it changes the limit by the difference. Then it uses the
# line through the last two runs, if this line is plausible. With large values it may not be, because the RSS
# of the allocator does not follow the limit exactly. The run with the nearest RSS counts. The search begins
# with the ratio that was right for the previous trace.
settle() { # CONTENDER RSS-MIB
    target=$(($2 * 1024))
    share=share_$(printf '%s' "$1" | tr - _)
    eval "limit=\$((target * \${$share:-85} / 100))"
    best=-1
    try=0
    while [ $try -lt $TRIES ]; do
        try=$((try + 1))
        [ "$1" != memcached ] || limit=$(((limit + 512) / 1024 * 1024))
        [ "$limit" -ge 4096 ] || limit=4096
        replay_once "$1" "$limit"
        off=$((RSS - target))
        away=${off#-}
        if [ $best -lt 0 ] || [ "$away" -lt $best ]; then
            best=$away
            FOUND="$HITS	$BYTE_HITS	$RSS	$ITEMS	$REFUSED	$TOOK	$COMMAND"
            eval "$share=\$((limit * 100 / target))"
        fi
        [ "$away" -gt $((target * 15 / 1000)) ] || break
        step=$off
        if [ $try -gt 1 ] && [ "$RSS" != "$rss_before" ]; then
            slope=$(((limit - limit_before) * 1000 / (RSS - rss_before)))
            [ $slope -lt 300 ] || [ $slope -gt 3000 ] || step=$((off * slope / 1000))
        fi
        limit_before=$limit rss_before=$RSS
        limit=$((limit - step))
    done
}

# ---- running all traces ------------------------------------------------------

run_trace() { # NAME FILE RSS REQUESTS SIZES
    name=$1 FILE=$DATA/$2 rss=$3
    case $5 in
    own) SIZE_OPTIONS='' ;;
    equal) SIZE_OPTIONS="--key-size 67 --value-size 2439" ;;
    mixed) SIZE_OPTIONS="--sizes-from $SIZES" ;;
    esac
    [ "$4" = - ] || SIZE_OPTIONS="$SIZE_OPTIONS --requests $4"
    [ -e "$FILE" ] || { note "no $FILE: passed over"; return 0; }
    note "$name at $rss MiB"
    for contender in $POLICIES; do
        run_contender "$contender"
    done
    for contender in redis-lru redis-lfu memcached; do
        run_contender "$contender"
    done
}

run_contender() { # CONTENDER
    settle "$1" "$rss"
    note "  $1: $FOUND"
    printf '%s\t%s\t%s\t%s\n' "$name" "$rss" "$1" "$FOUND" >>"$DIR/found"
}

: >"$DIR/found"
printf '%s\n' "$TRACES" >"$DIR/traces"
for name in $CHOSEN; do
    grep -q "^$name " "$DIR/traces" || fail "no trace is called '$name'"
done
while read -r name file rss requests sizes <&3; do
    case " ${CHOSEN:-$name} " in
    *" $name "*) run_trace "$name" "$file" "$rss" "$requests" "$sizes" ;;
    esac
done 3<"$DIR/traces"
[ -s "$DIR/found" ] || fail "there was no trace in $DATA"

{
    printf '# Hit ratios of real servers with the same memory\n\n'
    printf 'bench/EVICTION.md explains this report.\n'
    printf '\n%s\n' "$(bench/machine.sh)"
    printf -- '- servers: %s; %s; %s; pipeline %s\n' "$("$CORRALD" --version | head -n 1)" \
        "$(redis-server --version | sed 's/ sha.*//')" "$(memcached -V)" "$PIPELINE"
    awk -F '\t' -v first="${POLICIES%% *}" -f bench/eviction.awk "$DIR/found"
} >"$DIR/report"
cat "$DIR/report"
OUT=${BENCH_OUT:-}
[ -n "$OUT" ] || [ -n "$CHOSEN" ] || OUT=obj/reports/eviction.md
[ -z "$OUT" ] || { mkdir -p "$(dirname "$OUT")" && cp "$DIR/report" "$OUT"; }
