#!/usr/bin/env bats
# The option max-age: copies of database rows are misses if no changes have arrived for too long. The tests send the
# same messages as `corral follow`.

setup() { load helper; }
teardown() { stop_all; }

# report FROM TO: all changes until now have arrived.
report()
{
    cli CORRAL FOLLOWED shop "$(cli CORRAL FOLLOWED shop | sed -n 2p)" FROM "$1" TO "$2" BY me
}

# wrong TEXT COMMAND...: the node refuses the command, and its error contains the text.
wrong()
{
    local CAPTURED

    capture cli "${@:2}"
    [[ $CAPTURED == *"$1"* ]]
}

# comes_back: a value disappears when no changes arrive, and is there again after the next report. Questions about it
# change nothing. If this test is slow, the value is stored too late, and then it is gone for good.
comes_back()
{
    local why="hidden by max-age until corral follow reports again"

    report 0/1 0/2
    cli SET product:1 new
    eventually is "" cli GET product:1 || return
    is "$why" cli CORRAL WHY product:1 && is "$why" cli CORRAL WHY product:1 && report 0/1 0/3 &&
        is new cli GET product:1 && is "the key exists" cli CORRAL WHY product:1
}

@test "without reports, the copies are misses; with the next one, they are back" {
    start_node --max-age "shop 60s product: page:"
    is OK cli SET product:1 old
    is old cli GET product:1 # this was stored after the node has started, so it is new enough for half a minute
    report 0/1 0/1           # nobody knows what has changed before, so all copies are dropped
    is "" cli GET product:1
    is OK cli SET other 1
    is OK cli CONFIG SET max-age "shop 500ms product: page:"
    eventually comes_back
    is 1 cli GET other
    report 0/1 0/3 | grep -qx 0/3
}

# shows TEXT...: corral status has a line with this text about the limit.
shows() { [[ $(corral status | grep '^follows') == "follows   shop: "*"$1"* ]]; }

@test "operators see whether changes arrive" {
    needs curl
    start_node --max-age "shop 60s product:; other 100ms other:" --http-port "${HTTP_PORT:=$(free_port)}"
    shows "NO CHANGES for "
    shows " s, limit 60 s. Its keys are hidden"
    report 0/1 0/1
    shows "s ago have arrived, limit 60 s, by 127.0.0.1"
    report 0/1 0/1
    metrics=$(curl -s "http://127.0.0.1:$HTTP_PORT/metrics")
    grep -x 'corral_follow_hidden{follow="shop"} 0' <<<"$metrics"
    grep -x 'corral_follow_hidden{follow="other"} 1' <<<"$metrics"
    grep -x 'corral_follow_times_dropped{follow="shop"} 1' <<<"$metrics"
    # This limit got no report since the start, so its line comes later.
    eventually grep 'event=follow_hidden name=other age_ms=[0-9]* limit_ms=100 reason="no changes have arrived yet"' "$LOG"
    is OK cli CONFIG SET max-age "shop 100ms product:"
    eventually shows "NO CHANGES"
    grep 'event=follow_hidden name=shop .* reason="no changes arrive any more"' "$LOG"
    is OK cli CONFIG SET max-age "shop 60s product:"
    grep 'event=follow_visible name=shop by=me reason="the option max-age has changed"' "$LOG"
}

@test "after a delete, a value lives for half of the limit, whatever its client says" {
    start_node --max-age "shop 600s product:"
    report 0/1 0/1
    for command in "SET product:1 a" "SET product:1 a EX 1000" "HSET product:1 a 1" "INCR product:1"; do
        cli DEL product:1
        cli $command
        for more in "EXPIRE product:1 1000" "EXPIREAT product:1 99999999999" "PERSIST product:1" "HSET product:1 b 1" \
            "GETEX product:1 EX 1000" "GETEX product:1 PERSIST" "APPEND product:1 1" "RENAME product:1 product:2" \
            "COPY product:2 product:1"; do
            cli $more # some of them refuse this type
        done
        memcache "touch product:1 1000" "gat 1000 product:1" "mg product:1 T1000"
        ttl=$(cli TTL product:1)
        [ "$ttl" -gt 200 ]
        [ "$ttl" -le 300 ]
    done
    is OK cli SET other 1
    is -1 cli TTL other
}

@test "after a planned restart with a save-file, the copies are there" {
    options=(--max-age "shop 60s product:" --save-file "$BATS_TEST_TMPDIR/saved")
    start_node "${options[@]}"
    is OK cli CONFIG SET max-age "shop 1s product:" # so the first report does not make the value brief for long
    stays() { report 0/1 0/1 && cli SET product:1 new && is -1 cli TTL product:1; }
    eventually stays
    is OK cli CONFIG SET max-age "shop 60s product:"
    report 0/1 0/5
    stop_node
    start_node "${options[@]}"
    is new cli GET product:1
    is OK cli SET product:2 perhaps-old
    [ "$(cli TTL product:2)" -le 30 ]
    not is -1 cli TTL product:2
    report 0/2 0/6 # this program has read all changes since 0/2
    is new cli GET product:1
    stop_node
    start_node "${options[@]}"
    report 0/7 0/7
    is "" cli GET product:1
}

@test "a wrong limit is refused with advice, also at the start" {
    start_node
    wrong "say how the keys begin" CONFIG SET max-age "shop 10s"
    wrong "max-age shop 10s product: page:" CORRAL FOLLOWED shop
    is OK cli CONFIG SET max-age "shop 10s product:"
    wrong "not from this process" CORRAL FOLLOWED shop 17 FROM 0/1 TO 0/1 BY me
    wrong "which part of the log" CORRAL FOLLOWED shop "$(cli CORRAL FOLLOWED shop | sed -n 2p)" FROM 0:1 TO 0/1
    wrong "syntax error" CORRAL FOLLOWED shop 17 SINCE 0/1
    refused --port 0 --max-age "shop 10s product:*"
    [ "$status" -ne 0 ]
    [[ $output == *"write only the beginning of the keys"* ]]
}
