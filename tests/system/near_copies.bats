#!/usr/bin/env bats
# Copies of hot keys at nodes that do not serve these keys (cluster/OPERATING.md#copies-of-hot-keys).

setup() { load helper; }
teardown() { stop_all; }

figure_at()
{
    info_at "$1" "cluster_$2"
}

# Prints a key that node 0 serves.
key_of_first()
{
    local n

    for n in {1..200}; do
        capture redis-cli -p "${CLIENT_PORTS[0]}" EXISTS "hot$n"
        [[ $CAPTURED == MOVED* ]] || { echo "hot$n" && return 0; }
    done
    return 1
}

# repeat N TEXT: sets REPEATED to N times TEXT
repeat()
{
    printf -v REPEATED "%$1s"
    REPEATED=${REPEATED// /"$2"}
}

# read_often I KEY [N]: sends N reads at once, so that they count as often even on a busy machine.
read_often()
{
    repeat "${3:-200}" "GET $2"$'\r\n'
    exchange "${PORTS[$1]}" "${REPEATED}QUIT" >/dev/null
}

# kept_at I KEY: reads the key at node I until this node answers from its copy.
kept_at()
{
    local before

    capture figure_at "$1" near_hits
    before=$CAPTURED
    for _ in {1..1000}; do
        read_often "$1" "$2"
        capture figure_at "$1" near_hits
        [ "$CAPTURED" = "$before" ] || return 0
    done
    return 1
}

@test "a hot key is answered by each node, and no copy is old after a change" {
    local key change value tried=()

    # Many reads here miss the key and never store it. After INVALIDATE, a value could be taken for one of theirs.
    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --herd-protect no
    key=$(key_of_first)
    at 0 SET "{$key}other" moved
    while read -r value change <&4; do
        at 0 SET "$key" 10
        kept_at 1 "$key"
        kept_at 2 "$key"
        case $change in
            mc:*) mc_at 1 "${change#mc:}" ${value:+"$value"} ;;
            *) eval "at 1 ${change//@/$key}" ;;
        esac
        [ "$(at 2 GET "$key")/$(at 1 GET "$key")/$(at 0 GET "$key")" = "$value/$value/$value" ] ||
            { echo "after $change: not $value" && return 1; }
        tried+=("$change")
    done 4<<END
11 SET @ 11
11 INCR @
101 APPEND @ 1
13 MSET @ 13 k2 2
14 EVAL "return redis.call('SET', KEYS[1], 14)" 1 @
15 EVAL "return redis.call('SET', '@', 15)" 1 {@}b
16 EVAL "redis.call('SET', KEYS[1], 1) return redis.call('SET', '@', 16)" 1 {@}b
moved RENAME {@}other @
17 mc:set $key 0 0 2
END
    [ "${#tried[@]}" = 9 ]
    for change in "DEL $key" "GETDEL $key" "PEXPIREAT $key 1" "RENAME $key {$key}b" FLUSHALL "INVALIDATE PREFIX $key" "UNLINK $key"; do
        at 0 SET "$key" 10
        kept_at 1 "$key"
        kept_at 2 "$key"
        at 1 $change
        [ -z "$(at 2 GET "$key")$(at 1 GET "$key")$(at 0 GET "$key")" ] || { echo "after $change" && return 1; }
    done
    at 0 SET "$key" 10
    kept_at 1 "$key"
    printf 'MULTI\nINCR %s\nINCR %s\nEXEC\n' "$key" "$key" | redis-cli -p "${PORTS[1]}"
    [ "$(at 2 GET "$key")$(at 1 GET "$key")" = 1212 ]
    [ "$(figure_at 0 near_called_in)" -gt 0 ]
}

@test "scripts that change other keys do not end a copy" {
    local key n

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    at 0 SET "$key" 10
    kept_at 1 "$key"
    for n in {1..50}; do
        is "$n" at 0 EVAL "return redis.call('INCR', KEYS[1])" 1 "{$key}other"
        is "$n" at 0 EVAL "redis.call('GET', '$key') return redis.call('INCR', '{$key}undeclared')" 0
    done
    is 0 figure_at 0 near_called_in
    kept_at 1 "$key"
}

@test "near-copies 0 turns the copies off" {
    local key

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    at 0 SET "$key" 10
    kept_at 1 "$key"
    only_at 1 CONFIG SET near-copies 0
    kept=$(figure_at 1 near_hits)
    read_often 1 "$key" 2000
    is "$kept" figure_at 1 near_hits
    is 10 at 1 GET "$key"
}

@test "replies from copies and from other nodes keep the order of the pipeline" {
    local key n last=0 asked= expected=

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    for n in {1..100}; do
        asked+="GET $key"$'\r\n'"SET k$n x"$'\r\n'"GET $key"$'\r\n'"GET k$n"$'\r\n'
        expected+="\$${#last}"$'\n'"$last"$'\n+OK\n'"\$${#last}"$'\n'"$last"$'\n$1\nx\n'
        if [ $((n % 10)) = 0 ]; then
            last=$n
            asked+="SET $key $n"$'\r\n'"GET $key"$'\r\n'
            expected+=$'+OK\n'"\$${#last}"$'\n'"$last"$'\n'
        fi
    done
    for _ in {1..8}; do
        at 2 SET "$key" 0
        kept_at 1 "$key"
        is "$expected+OK" exchange "${PORTS[1]}" "${asked}QUIT"
    done
}

# same_at PORT REQUEST REPLY: sends 200 equal requests until copies have answered some of them, and checks all
# replies.
same_at()
{
    local before expected

    repeat 200 "$3"$'\n'
    expected=${REPEATED%$'\n'}
    repeat 200 "$2"$'\r\n'
    capture figure_at 1 near_hits
    before=$CAPTURED
    for _ in {1..1000}; do
        capture exchange "$1" "${REPEATED}quit"
        is "$expected" echo "${CAPTURED%$'\n+OK'}" || return 1
        capture figure_at 1 near_hits
        [ "$CAPTURED" = "$before" ] || return 0
    done
    return 1
}

@test "all reads of a hot key return the same from a copy, in both protocols" {
    local key

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    at 0 SET "$key" hello
    same_at "${PORTS[1]}" "GET $key" $'$5\nhello'
    same_at "${PORTS[1]}" "MGET $key" $'*1\n$5\nhello'
    same_at "${PORTS[1]}" "EXISTS $key" $':1'
    same_at "${PORTS[1]}" "STRLEN $key" $':5'
    same_at "${PORTS[1]}" "GETRANGE $key 1 2" $'$2\nel'
    same_at "${MC_PORTS[1]}" "get $key" "VALUE $key 0 5"$'\nhello\nEND'
    same_at "${MC_PORTS[1]}" "mg $key s v k" "VA 5 s5 k$key"$'\nhello'
}

@test "a key into which a waiting client will put an element gets no copies" {
    local key kept waiting

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    at 0 MSET "$key" 10 "{$key}to" old
    at 0 BLMOVE "{$key}from" "{$key}to" LEFT LEFT 0 &
    waiting=$!
    eventually is 1 info_at 0 blocked_clients
    for _ in {1..5}; do # this node may copy the other key, but not this one
        read_often 1 "{$key}to"
        kept_at 1 "$key"
    done
    kept=$(figure_at 1 near_hits)
    read_often 1 "{$key}to" 2000
    is "$kept" figure_at 1 near_hits
    at 0 DEL "{$key}to"
    at 0 LPUSH "{$key}from" new
    wait "$waiting"
    is new at 1 LRANGE "{$key}to" 0 -1
}

@test "in the binary protocol, replies from copies have the numbers of their requests" {
    local key before n

    start_cluster 3 --cluster-forward-timeout 60000 --cluster-hold-ms 60000
    key=$(key_of_first)
    at 0 SET "$key" hello
    packet() # OPCODE KEY NUMBER
    {
        local size number

        printf -v size '\\x%02x' ${#2}
        printf -v number '\\x%02x' "$3"
        printf "\\x80\\x$1\\0$size\\0\\0\\0\\0\\0\\0\\0$size\\0\\0\\0$number\\0\\0\\0\\0\\0\\0\\0\\0%s" "$2"
    }
    for n in {1..200}; do
        packet 0d "$key" "$n" # GETKQ
        printf '13 %d %shello\n' "$n" "$key" >>"$BATS_TEST_TMPDIR/wanted"
    done >"$BATS_TEST_TMPDIR/asked"
    packet 17 '' 0 >>"$BATS_TEST_TMPDIR/asked" # QUITQ
    before=$(figure_at 1 near_hits)
    for _ in {1..1000}; do
        nc -w 60 127.0.0.1 "${MC_PORTS[1]}" <"$BATS_TEST_TMPDIR/asked" | python3 -c '
import struct, sys
told = sys.stdin.buffer.read()
while told:
    magic, opcode, key, extras, _, status, body, number, _ = struct.unpack(">BBHBBHIIQ", told[:24])
    print(opcode, number, told[24 + extras:24 + body].decode())
    told = told[24 + body:]' | diff "$BATS_TEST_TMPDIR/wanted" -
        is "$before" figure_at 1 near_hits || break
    done
    [ "$(figure_at 1 near_hits)" -gt "$before" ]
}

@test "a read does not see the writes behind it in a long pipeline" {
    start_cluster 3 --threads 2
    python3 "$BATS_TEST_DIRNAME/near/pipelines.py" "${PORTS[0]}"
}

@test "COPY from another database ends the copies of its target" {
    local key

    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --cluster-drain-timeout 0
    key=$(key_of_first)
    is OK at 0 SET "$key" old
    is OK redis-cli -p "${PORTS[0]}" -n 1 SET "{$key}source" new
    kept_at 1 "$key"
    is 1 redis-cli -p "${PORTS[0]}" -n 1 COPY "{$key}source" "$key" DB 0 REPLACE
    is new at 1 GET "$key"
}

@test "corral keys counts the reads that copies answer" {
    local key name readers=()

    start_cluster 3
    key=$(key_of_first)
    for name in get mget1 mget2; do
        at 0 SET "{$key}$name" value
        kept_at 1 "{$key}$name"
    done
    at 1 -r -1 GET "{$key}get" >/dev/null 3>&- &
    readers+=("$!")
    at 1 -r -1 MGET "{$key}mget1" "{$key}mget2" >/dev/null 3>&- &
    readers+=("$!")
    corral keys >"$BATS_TEST_TMPDIR/keys" || true
    kill "${readers[@]}"
    is 3 grep -cE "^ +[0-9]+  \{$key\}" "$BATS_TEST_TMPDIR/keys"
}
