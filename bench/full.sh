# shellcheck shell=sh disable=SC2034 # bench/run uses these variables
# full.sh - the experiment "full" of bench/run: servers whose memory is full, with values like those of applications.
#
# For each kind of value, all servers are restarted with their default options, and filled. Five times as many keys
# exist as a server has room for. A server runs only while it gets requests (corral-load --freeze). So all its
# background work is measured, and it disturbs no other server.
FULL_VALUES=${BENCH_VALUES:-json-100 json-1k json-10k html-50k html-100k random-1k random-10k random-100k}
FULL_LOADS=${BENCH_LOADS:-single pipeline set ordinary peak}
[ "${BENCH_QUICK:-0}" != 1 ] || FULL_LOADS=${BENCH_LOADS:-single pipeline set ordinary}
FULL_MB=${BENCH_MEMORY:-128}

check_full_choices() {
    for value in $FULL_VALUES; do
        printf '%s\n' "$value" | grep -Eqx '(json|html|random)-([1-9][0-9]{0,5}|[1-9][0-9]{0,2}k)' ||
            fail "BENCH_VALUES has words like json-100, html-50k or random-1k, not '$value'"
    done
    for each in $FULL_LOADS; do
        is_one_of "$each" 'single pipeline set ordinary peak' ||
            fail "BENCH_LOADS has some of single, pipeline, set, ordinary and peak, not '$each'"
    done
    printf '%s\n' "$FULL_MB" | grep -Eqx '[1-9][0-9]+' || fail "BENCH_MEMORY is at least 10 (MB), not '$FULL_MB'"
}

signal_contenders() { # STOP|CONT
    for each in $CONTENDERS; do kill "-$1" "$(get "pid_$(get "of_$each")")"; done
}

start_full() {
    start_corral corral pinned --threads 1 --maxmemory "${FULL_MB}mb"
    start_corral corral_epoll pinned --threads 1 --maxmemory "${FULL_MB}mb" --io-uring no
    start_corral corral_plain pinned --threads 1 --maxmemory "${FULL_MB}mb" --pack no
    start_redis --maxmemory "${FULL_MB}mb" --maxmemory-policy allkeys-lru
    CONTENDERS='corral corral_epoll corral_plain redis'
    for peer in $(peers_taking mb); do
        open_peer "$peer" "$peer" pinned 1 "$FULL_MB" "$ALL_PROTOCOLS"
        CONTENDERS="$CONTENDERS ${PEER_WAYS%% *}"
    done
    start_memcached -m "$FULL_MB"
    CONTENDERS="$CONTENDERS memcached"
    signal_contenders STOP
}

# Sends the same requests to each server, without a measurement.
warm_up() { # ARGUMENTS...
    for each in $CONTENDERS; do (GENERATOR=$SERVER_CORE load "$each" "$@" >/dev/null) || exit 1; done
}

# A node that has run under ordinary load for some time has packed its values, and is full again. To get there quickly,
# the servers get bursts of requests, with breaks between them.
settle() { # ARGUMENTS...
    for burst in 1 2 3 4; do
        warm_up --seed "10$burst" "$@"
        signal_contenders CONT
        pause "$((FULL_MB / 100 + 1))"
        signal_contenders STOP
    done
}

# If two rows had the same seeds, the second one would read the keys that the first one has just stored.
full_row() { # TITLE ARGUMENTS...
    SEEDS_FROM=$((SEEDS_FROM + 1000)) full_title=$1
    shift
    row "$full_title" cpu_ns "$@"
}

set_scheduling() { # other|batch
    for each in $CONTENDERS; do chrt --all-tasks "--$1" --pid 0 "$(get "pid_$(get "of_$each")")"; done
}

# The generator gets a core of its own, and all processes may interrupt others again, as on a real machine.
ordinary_row() { # TITLE ARGUMENTS...
    unhurried=$UNHURRIED UNHURRIED='' GENERATOR=$GENERATOR_CORE usual_seconds=$SECONDS_EACH
    SECONDS_EACH=$(awk -v s="$SECONDS_EACH" 'BEGIN { print 2 * s }') # the p99 latency needs more requests
    [ -z "$unhurried" ] || set_scheduling other
    full_row "$@"
    [ -z "$unhurried" ] || set_scheduling batch
    UNHURRIED=$unhurried GENERATOR='' SECONDS_EACH=$usual_seconds
}

# A node with packed values is slower when saturation begins. After some seconds, it has made the most read ones plain.
peak_rows() { # TITLE ARGUMENTS...
    peak_title=$1
    shift
    full_row "$peak_title, when a peak begins" "$@"
    (GENERATOR=$SERVER_CORE load corral "$@" --seed 200 --seconds $((6 + FULL_MB / 16)) >/dev/null) || exit 1
    full_row "$peak_title, $((6 + FULL_MB / 16)) s later" "$@"
}

full_rows() { # KIND-BYTES
    kind=${1%-*} size=${1#*-}
    case $size in
    *k) bytes=$((${size%k} * 1000)) size="${size%k} KB" ;;
    *) bytes=$size size="$size B" ;;
    esac
    case $kind in
    json) what="JSON, $size" ;;
    html) what="HTML, $size" ;;
    random) what="incompressible, $size" ;;
    esac
    fit=$((FULL_MB * 1048576 / (bytes + 50))) depth=1 piped='' rate=$((100000000 / bytes))
    [ "$bytes" -gt 1000 ] || depth=16 piped=', pipelines of 16'
    [ "$rate" -le 40000 ] || rate=40000
    values="--freeze --values $kind --value-size $bytes"
    # shellcheck disable=SC2086 # these are words
    set -- $values --keys $((5 * fit)) --distribution zipf:0.9 --ratio 1:0 --fill

    start_full
    # shellcheck disable=SC2086
    warm_up $values --keys "$fit" --preload --seconds 0
    warm_up "$@" --seed 100 --requests "$fit" --pipeline $depth
    if is_one_of single "$FULL_LOADS"; then full_row "$what: reads" "$@"; fi
    if is_one_of pipeline "$FULL_LOADS" && [ $depth -gt 1 ]; then
        full_row "$what: reads$piped" "$@" --pipeline $depth
    fi
    if is_one_of set "$FULL_LOADS"; then
        # shellcheck disable=SC2086
        full_row "$what: new keys$piped" $values --keys 1000m --distribution uniform --ratio 0:1 --pipeline $depth
    fi
    # Smaller values would need minutes to settle, and larger ones are never packed.
    if { is_one_of ordinary "$FULL_LOADS" || is_one_of peak "$FULL_LOADS"; } && [ "$bytes" -ge 1000 ] &&
        [ "$bytes" -le 262144 ] && { [ "$kind" != random ] || [ "$bytes" -eq 1000 ]; }; then
        settle "$@" --requests $((2 * fit)) --pipeline $depth
        if is_one_of ordinary "$FULL_LOADS"; then ordinary_row "$what, $rate requests/s" "$@" --rate $rate; fi
        if is_one_of peak "$FULL_LOADS" && [ "$kind" != random ]; then
            peak_rows "$what: reads$piped" "$@" --pipeline $depth
        fi
    fi
    stop_servers
}

run_full() {
    section "Full servers of $FULL_MB MB, one worker"
    full_rounds=$ROUNDS full_seconds=$SECONDS_EACH
    [ "$QUICK" != 1 ] || ROUNDS=${BENCH_ROUNDS:-5} SECONDS_EACH=${BENCH_SECONDS:-0.25}
    for value in $FULL_VALUES; do full_rows "$value"; done
    say "In these tables, each number is the median of $ROUNDS rounds of $SECONDS_EACH s, or twice as long at a fixed rate." \
        "*Reads* follow Zipf's law with the exponent 0.9." \
        'Each miss is followed by a `SET`, which counts as a request, too.'
    say ''
    ROUNDS=$full_rounds SECONDS_EACH=$full_seconds SEEDS_FROM=0
    awk -v own_tables=1 -v columns="$CONTENDERS" -v redis="$REDIS_VERSION" -v valkey="$VALKEY_VERSION" \
        -v memcached="$MEMCACHED_VERSION" -f bench/report.awk -f bench/report-full.awk "$DIR/rows" "$DIR/samples" \
        >>"$DIR/report" || fail 'the samples could not be summed up'
    # The servers of all kinds of values differ only in their ports.
    awk '{ line = $0; gsub(/(port|-p) [0-9]+/, "", line) } !seen[line]++' "$DIR/commands" >"$DIR/unique"
    mv "$DIR/unique" "$DIR/commands"
    end_section
}
