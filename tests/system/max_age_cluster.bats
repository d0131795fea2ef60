#!/usr/bin/env bats
# The option max-age in a cluster: nodes restart or die while rows change, and clients load them again.

setup() { load helper; }
teardown() { stop_restarted; }

# shop MAX_AGE_MS: rows change and are read from now on. close_shop ends this, and fails if an answer was too old.
shop()
{
    python3 "$CORRAL_ROOT/tests/system/max_age/products.py" "$1" "${PORTS[@]}" >"$BATS_TEST_TMPDIR/shop" 2>&1 3>&- &
    SHOP=$!
    STARTED+=("$SHOP")
}

close_shop()
{
    local result=0

    kill "$SHOP"
    wait "$SHOP" || result=$?
    cat "$BATS_TEST_TMPDIR/shop"
    return "$result"
}

# times EVENT: how often the nodes have logged it
times() { cat "${LOGS[@]}" | grep -c "event=$1 " || true; }

# limit TIME: sets the limit at all nodes.
limit()
{
    local i

    for i in "${!PORTS[@]}"; do
        is OK at "$i" CONFIG SET max-age "shop $1 product:"
    done
}

# all_know: each node has dropped what was there before its first report.
all_know()
{
    local log

    for log in "${LOGS[@]}"; do
        grep -q 'event=follow_dropped ' "$log" || return 1
    done
}

# knows_position I: node I knows which changes have arrived, from the other nodes or from a report.
knows_position()
{
    at "$1" CORRAL FOLLOWED shop | grep -q /
}

# restarts_quietly I: restarts this node. No node hides or drops keys because of this.
restarts_quietly()
{
    local before="$(times follow_hidden) $(times follow_dropped)"

    "$CORRAL_BIN/corral" -p "$PORT" restart "127.0.0.1:${PORTS[$1]}" && eventually knows_position "$1" &&
        [ "$(times follow_hidden) $(times follow_dropped)" = "$before" ]
}

# bats test_tags=long,extended
@test "a planned restart hides and drops nothing" {
    start_cluster 3 --max-age "shop 60s product:" --cluster-hold-ms 60000
    limit 1s # so the nodes soon know that the keys from before the first report are gone everywhere
    shop 60000
    eventually all_know
    limit 60s
    eventually restarts_quietly 1
    restarts_quietly 2
    close_shop
}

@test "after a node was killed, no answer is older than the limit" {
    start_cluster 3 --max-age "shop 2s product:"
    shop 2000
    eventually all_know
    for i in 2 1; do
        kill -KILL "${PIDS[i]}"
        eventually together 2 0 $((3 - i))
        start_member "$i" --max-age "shop 2s product:"
        eventually together 3
    done
    close_shop
}
