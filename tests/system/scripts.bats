#!/usr/bin/env bats
# Limits of scripts, and what other clients notice while a script runs. tests/wire/scripts.resp.txt contains the
# replies of scripts.

setup() { load helper; }
teardown() { stop_all; }

says()
{
    capture cli "${@:2}" && [[ $CAPTURED == $1* ]]
}

# Starts a script in the background, and waits until other clients get BUSY. The reply will be in the file $ANSWER.
begin_script()
{
    ANSWER=$BATS_TEST_TMPDIR/answer
    cli "$@" >"$ANSWER" 2>&1 3>&- &
    SCRIPT=$!
    eventually says "BUSY Redis is busy running a script" GET other
}

@test "while a script takes too long, other clients get BUSY, and SCRIPT KILL ends it" {
    start_node --threads 2 --busy-reply-threshold 100 --self-check yes
    is "NOTBUSY No scripts in execution right now." cli SCRIPT KILL
    begin_script EVAL "while true do end" 0
    is "SERVER_ERROR busy running a script" memcache "get k"
    is "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE." cli PING
    [[ $(printf 'MULTI\nEXEC\n' | cli) == *"EXECABORT Transaction discarded because of: BUSY Redis is busy"* ]]
    corral ping # a health check must not restart the node because of the script
    is OK cli SCRIPT KILL
    wait "$SCRIPT"
    grep "^ERR Script killed by user with SCRIPT KILL" "$ANSWER"
    is PONG cli PING
    [ "$(info scripts_busy_refused)" -ge 3 ]
}

@test "FUNCTION STATS shows the script that takes too long" {
    start_node --threads 2 --busy-reply-threshold 100 --self-check yes
    cli -x FUNCTION LOAD <<<$'#!lua name=lib\nredis.register_function("slow", function() while true do end end)'
    begin_script FCALL slow 1 k word
    shows() { [[ $(cli FUNCTION STATS | tr '\n' ' ') == "running_script name $1 command $2 duration_ms "[0-9]*" engines "* ]]; }
    eventually shows slow "FCALL slow 1 k word"
    is OK cli FUNCTION KILL
    wait "$SCRIPT"
    begin_script EVAL "while true do end" 0
    eventually shows "$(printf 'while true do end' | sha1sum | cut -c1-40)" "EVAL while true do end 0"
    is OK cli SCRIPT KILL
    wait "$SCRIPT"
    [[ $(cli FUNCTION STATS) == $'running_script\n\nengines'* ]]
}

@test "requests for other keys do not wait for a script" {
    start_node --threads 2 --busy-reply-threshold 3600000
    cli SET other 1
    cli EVAL "while true do end" 1 k >/dev/null 2>&1 3>&- &
    STARTED+=("$!")
    # The script is running when the node has used half a second of processor time.
    runs() { [ "$(awk '{ print $14 }' "/proc/$PID/stat")" -gt 50 ]; }
    # Half of all connections belong to the worker that runs the script. These would have to wait.
    served() { [ "$(timeout 5 redis-cli -p "$PORT" GET other)" = 1 ]; }
    eventually runs
    eventually served
    kill -KILL "$PID" # nothing else ends the script that soon
}

@test "if the worker that accepts connections runs a script, another worker accepts them" {
    start_node --threads 2 --busy-reply-threshold 3600000
    cli EVAL "while true do end" 1 k >/dev/null 2>&1 3>&- & # the first connection belongs to this worker
    STARTED+=("$!")
    runs() { [ "$(awk '{ print $14 }' "/proc/$PID/stat")" -gt 50 ]; }
    served() { [ "$(timeout 5 redis-cli -p "$PORT" SET other 1)" = OK ]; }
    eventually runs
    for _ in 1 2 3; do
        eventually served
    done
    kill -KILL "$PID" # nothing else ends the script that soon
}

# The script ends when another client has tried to kill it.
@test "a script that has written cannot be killed, and no client sees half of its changes" {
    start_node --threads 2 --busy-reply-threshold 100 --self-check yes
    cli SET go 1
    begin_script EVAL "redis.call('set',KEYS[1],'half')
        repeat until redis.call('info','commandstats'):find('script|kill',1,true)
        redis.call('set',KEYS[1],'whole') return redis.call('get',KEYS[1])" 1 k
    [[ $(cli GET k) == BUSY* ]]
    [[ $(cli SCRIPT KILL) == "UNKILLABLE "* ]]
    answered() { capture cli GET k && [[ $CAPTURED != BUSY* ]]; }
    eventually answered
    is whole echo "$CAPTURED"
    wait "$SCRIPT"
    is whole cat "$ANSWER"
}

@test "if a script cannot be interrupted, it ends at busy-reply-threshold" {
    start_node --threads 2 --busy-reply-threshold 100 --self-check yes
    for script in "while true do pcall(function() while true do end end) end" \
        "pcall(function() while true do end end) return 'OK'" \
        "coroutine.wrap(function() while true do end end)()" \
        "table.sort({1,2,3}, function() while true do end end)" \
        "return setmetatable({}, {__index=function() while true do end end}).x" \
        "return string.find(string.rep('a',40), string.rep('a?',40)..string.rep('a',40))" \
        "local t={} table.insert(t, -2147483648, 1)" \
        "local t={} for i=1,100 do t={t,t,t,t} end return cmsgpack.pack(t)"; do
        [[ $(cli EVAL "$script" 0) == "ERR the script took longer than busy-reply-threshold"* ]]
    done
    [[ $(printf 'MULTI\nEVAL "while true do end" 0\nEXEC\n' | cli) == *"ERR the script took longer"* ]]
    is PONG cli PING
    is 9 info scripts_stopped
}

@test "if a script that cannot be interrupted has written, it gets much more time" {
    local slow="redis.call('SET', KEYS[1], 'half') local function us() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end
        local ends = us() + ARGV[1] while us() < ends do end return redis.call('SET', KEYS[1], 'whole')"

    start_node --busy-reply-threshold 300
    is OK cli EVAL "return select(2, pcall(function() $slow end))" 1 k 400000
    is whole cli GET k
    is OK cli CONFIG SET busy-reply-threshold 20
    [[ $(cli EVAL "pcall(function() $slow end)" 1 k 1e12) == "ERR the script took longer"* ]]
}

@test "a script continues when its client disconnects, but does not keep the node from stopping" {
    start_node --threads 2 --busy-reply-threshold 100 --shutdown-timeout 1
    begin_script EVAL "while true do end" 0
    kill -KILL "$SCRIPT"
    # The client may only have closed its sending half and still want the reply. So the script continues until SCRIPT
    # KILL.
    is OK cli SCRIPT KILL
    eventually is PONG cli PING # until the script has ended, the next one would get BUSY
    begin_script EVAL "while true do end" 0
    stop_node
}

@test "lua-memory-limit: a script that needs more fails, and the next one has room again" {
    start_node --threads 1 --lua-memory-limit 2mb
    for _ in 1 2 3; do
        [[ $(cli EVAL "local t={} for i=1,1e7 do t[i]='x'..i end" 0) == "ERR not enough memory"* ]]
        [[ $(cli EVAL "return #string.rep('x', 1e9)" 0) == "ERR not enough memory"* ]]
        for pack in cjson.encode cmsgpack.pack table.concat; do
            [[ $(cli EVAL "local t,s={},string.rep('x',1e5) for i=1,1e4 do t[i]=s end return #$pack(t)" 0) == "ERR not enough memory"* ]]
        done
        is 100000 cli EVAL "return #string.rep('x', 1e5)" 0
    done
    is 1 cli EVAL "redis.call('set','k',string.rep('x',1e5)) return 1" 0
    [[ $(cli EVAL "local t={} for i=1,7000 do t[i]='k' end return #redis.call('mget',unpack(t))" 0) == "ERR not enough memory"* ]]
    head -c 3000000 /dev/zero | tr '\0' x >"$BATS_TEST_TMPDIR/long"
    is "ERR not enough memory" cli -x EVAL "return #ARGV[1]" 0 <"$BATS_TEST_TMPDIR/long"
    is 1 cli EVAL "return 1" 0
    is 16 info scripts_out_of_memory
    [ "$(info used_memory_lua)" -lt 2097152 ]
}

@test "script-cache-limit: scripts of EVAL make room for others, and those of SCRIPT LOAD stay" {
    start_node --threads 1 --script-cache-limit 64kb
    local pad sha i

    pad=$(printf '%01000d' 0)
    sha=$(cli SCRIPT LOAD "return 'kept'")
    for ((i = 0; i < 200; i++)); do echo "EVAL \"return $i --$pad\" 0"; done | cli >/dev/null
    is kept cli EVALSHA "$sha" 0
    [ "$(info used_memory_scripts_eval)" -le 65536 ]
    for ((i = 0; i < 70; i++)); do echo "SCRIPT LOAD \"return $i --$pad\""; done | cli >"$BATS_TEST_TMPDIR/loaded"
    grep "^ERR there is no room for another script" "$BATS_TEST_TMPDIR/loaded"
    [ "$(info scripts_refused)" -gt 0 ]
    is OK cli SCRIPT FLUSH
    is 0 info number_of_cached_scripts
    is 1 cli EVAL "return 1" 0
}

@test "script-cache-limit: a script that is in use stays while new ones fill the cache several times" {
    start_node --threads 1 --script-cache-limit 64kb
    local sha

    is hot cli EVAL "return 'hot'" 0
    sha=$(printf "return 'hot'" | sha1sum | cut -d ' ' -f 1)
    seq 2000 | sed "s/.*/EVAL 'return &' 0/; 0~20a EVALSHA $sha 0" | cli --pipe | grep -x "errors: 0, replies: 2100"
    [ "$(info number_of_cached_scripts)" -lt 500 ]
}

# Each worker compiles each script, which takes much more memory than its text.
@test "scripts that contain ids, so that each of them is new, take little memory" {
    start_node --threads 1 --script-cache-limit 1mb
    seq 20000 | sed 's/.*/EVAL "return &" 0/' | cli --pipe | grep -x "errors: 0, replies: 20000"
    [ "$(info used_memory_lua)" -lt 4000000 ]
    [ "$(info number_of_cached_scripts)" -lt 8000 ]
    is 7 cli EVAL "return 7" 0
    is 7 cli EVALSHA "$(printf 'return 7' | sha1sum | cut -d ' ' -f 1)" 0
    is 1 cli EVALSHA "$(cli SCRIPT LOAD "return 1")" 0
}

@test "a counter loses nothing if scripts and memcached clients change it on two workers" {
    start_node --threads 2
    local clients=()

    for _ in 1 2 3 4; do
        for ((n = 0; n < 2000; n++)); do
            echo "EVAL \"local v=tonumber(redis.call('get',KEYS[1]) or 0) redis.call('set',KEYS[1],v+1) return 1\" 1 n"
        done | cli >/dev/null 3>&- &
        clients+=("$!")
    done
    for ((n = 0; n < 2000; n++)); do printf 'incr n 1\r\n'; done | nc -N -w 60 127.0.0.1 "$MC_PORT" |
        grep -c '^[0-9]' >"$BATS_TEST_TMPDIR/incremented" || true
    wait "${clients[@]}"
    is $((8000 + $(cat "$BATS_TEST_TMPDIR/incremented"))) cli GET n
}

@test "redis-cli --ldb does not run the script" {
    start_node
    is OK cli SET session ada
    echo "return redis.call('DEL', KEYS[1])" >"$BATS_TEST_TMPDIR/script.lua"
    for mode in --ldb --ldb-sync-mode; do
        cli "$mode" --eval "$BATS_TEST_TMPDIR/script.lua" session </dev/null | grep "the script was not run"
        is ada cli GET session
    done
}

# ---- clusters ----

@test "after SCRIPT DEBUG YES, no node runs the scripts of that client, until it sends NO or RESET" {
    local script="\"return redis.call('INCR', KEYS[1])\"" said=$BATS_TEST_TMPDIR/said

    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    for i in 0 1; do # one of the two nodes forwards the script
        printf '%s\n' "SCRIPT DEBUG YES" "EVAL $script 1 runs" MULTI "EVAL $script 1 runs" EXEC \
            "SCRIPT DEBUG NO" "EVAL $script 1 runs" "SCRIPT DEBUG SYNC" RESET "EVAL $script 1 runs" | at "$i" >"$said"
        is 2 grep -c "the script was not run" "$said"
        is 1 grep -c ^EXECABORT "$said"
        is $((2 * i + 2)) at "$i" GET runs
    done
}

@test "any node accepts a script, and the node that has the keys runs it" {
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    local sha i key

    sha=$(at 0 SCRIPT LOAD "return redis.call('set',KEYS[1],ARGV[1])")
    for i in 0 1 2; do
        is 1 at "$i" SCRIPT EXISTS "$sha"
        for key in a b c d e f g h; do
            eventually is OK at "$i" EVALSHA "$sha" 1 "$key" "$i"
            is "$i" at $(((i + 1) % 3)) GET "$key"
            is $'a\nb' at "$i" EVAL "redis.call('mset',KEYS[1],'a',KEYS[2],'b') return redis.call('mget',KEYS[1],KEYS[2])" \
                2 "{$key}1" "{$key}2"
        done
    done
    is OK at 1 SCRIPT FLUSH
    is 0 at 2 SCRIPT EXISTS "$sha"
}

@test "a node that does not know a script gets it together with the forwarded EVALSHA" {
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    local sha there=0 key

    sha=$(at 0 SCRIPT LOAD "return redis.call('get',KEYS[1])")
    for key in {a..z}; do
        there=$(holder_of "$key")
        [ "$there" = 0 ] || break
    done
    at 0 SET "{$key}" 7
    is OK redis-cli -p "${CLIENT_PORTS[there]}" SCRIPT FLUSH # only at this node
    is 0 redis-cli -p "${CLIENT_PORTS[there]}" SCRIPT EXISTS "$sha"
    is 7 at 0 EVALSHA "$sha" 1 "{$key}"
    is 1 redis-cli -p "${CLIENT_PORTS[there]}" SCRIPT EXISTS "$sha"
    is OK redis-cli -p "${CLIENT_PORTS[there]}" SCRIPT FLUSH
    is 7 at 0 EVALSHA "$sha" 2 "{$key}" "{$key}2"
    [[ $(at 0 EVALSHA 0123456789012345678901234567890123456789 1 "$key") == NOSCRIPT* ]]
    [[ $(at 0 EVALSHA 0123456789012345678901234567890123456789 2 "{$key}" "{$key}2") == NOSCRIPT* ]]
}

@test "a node that joins or restarts gets all loaded scripts and functions" {
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    local sha

    sha=$(at 0 SCRIPT LOAD "return 'known'")
    is lib at 0 FUNCTION LOAD $'#!lua name=lib\nredis.register_function("f", function() return "known, too" end)'
    is "known, too" at 1 FCALL f 0
    SEEDS=127.0.0.1:${CLUSTER_PORTS[0]}
    start_member 2
    eventually knows 2 "$sha"
    is known at 2 EVALSHA "$sha" 0
    eventually is "known, too" at 2 FCALL f 0
    kill -KILL "${PIDS[1]}"
    eventually gone "${PIDS[1]}"
    start_member 1
    eventually knows 1 "$sha"
}

# knows I SHA: node I itself has the script
knows()
{
    is 1 redis-cli -p "${CLIENT_PORTS[$1]}" SCRIPT EXISTS "$2"
}

# bats test_tags=extended
@test "a script at another node may take longer than cluster-forward-timeout" {
    start_cluster 2 --cluster-forward-timeout 200
    local key

    for key in {a..z}; do
        [ "$(holder_of "$key")" = 0 ] || break
    done
    # Try again if that node was frozen, because then it cannot report that the script is running.
    long_one()
    {
        is 7 at 0 EVAL "local now repeat for i=1,1e5 do end now=os.clock() until now>ARGV[1]+0
            redis.call('set',KEYS[1],7) return redis.call('get',KEYS[1])" 1 "$key" \
            "$(awk '{ print ($14 + $15) / 100 + 1 }' "/proc/${PIDS[1]}/stat")"
    }
    PATIENCE_MS=1000 eventually long_one # twenty times
}

@test "requests that another node forwards do not wait for a script about other keys either" {
    start_cluster 2 --threads 4 --busy-reply-threshold 3600000 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    local key before

    for key in {a..z}; do
        [ "$(holder_of "$key")" != 0 ] || break
    done
    at 0 SET "{$key}other" 1
    for _ in {1..8}; do # uses every connection between the nodes, so that each worker of the other node gets one
        is 1 at 1 GET "{$key}other"
    done
    before=$(awk '{ print $14 }' "/proc/$PID/stat")
    at 0 EVAL "while true do end" 1 "$key" >/dev/null 2>&1 3>&- &
    STARTED+=("$!")
    runs() { [ "$(awk '{ print $14 }' "/proc/$PID/stat")" -gt $((before + 50)) ]; }
    # One of these connections belongs to the worker that runs the script.
    served() { [ "$(timeout 5 redis-cli -p "${PORTS[1]}" GET "{$key}other")" = 1 ]; }
    eventually runs
    eventually served
    kill -KILL "$PID" # nothing else ends the script that soon
}
