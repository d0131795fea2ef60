#!/usr/bin/env bats
# The encrypted connections between nodes. links/between.py sits between them, records all bytes, and can change some
# of them.

VALUE=a-value-that-nobody-else-may-read

setup()
{
    load helper
    needs python3
    DIR=$BATS_TEST_TMPDIR
    (umask 077; "$CORRAL_BIN/corral" keygen >"$DIR/key")
    HEARD=$DIR/heard
}

teardown() { stop_all; }

# Starts between.py on the ports in relays. Returns false if another program has taken one of them.
start_between()
{
    local i ports=() pid

    for i in 0 1; do
        relays[i]=$(free_port)
        ports+=("${relays[i]}:${LINK_PORTS[i]}")
    done
    python3 "$BATS_TEST_DIRNAME/links/between.py" "$HEARD" "$1" "${ports[@]}" >"$DIR/relay" 2>&1 3>&- &
    pid=$!
    STARTED+=("$pid")
    listens_or_gone() { grep -qx ready "$DIR/relay" || gone "$pid"; }
    eventually listens_or_gone
    grep -qx ready "$DIR/relay"
}

# start_watched DOWN [options]: starts two nodes with a secret, and between.py between them. With DOWN=yes, it removes
# the offer to encrypt. OPTIONS[i] are additional options of node i.
OPTIONS=()
start_watched()
{
    local i down=$1 opens relays=()

    shift
    SEEDS=
    for i in 0 1; do
        CLUSTER_PORTS[i]=$(free_port) LINK_PORTS[i]=$(free_port)
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    start_between "$down" || start_between "$down" || start_between "$down"
    opens=$(($(date +%s) + 2))
    for i in 0 1; do
        # shellcheck disable=SC2086 # several words
        start_member "$i" --cluster-opens "$opens" --cluster-secret-file "$DIR/key" \
            --cluster-announce-link-port "${relays[i]}" "$@" ${OPTIONS[i]:-}
    done
    use 0
    eventually together 2
}

# Both nodes have some of these keys, so some requests are forwarded in each direction.
all_are_passed_on()
{
    local i

    for i in {1..40}; do
        is OK at 0 SET "k$i" "$VALUE" && is "$VALUE" at 1 GET "k$i" || return 1
    done
}

sealed_at()
{
    [ "$(info_at "$1" cluster_link_sealed)" -gt 0 ]
}

heard_no_value()
{
    [ -s "$HEARD" ] && [ "$(grep -a -c "$VALUE" "$HEARD")" = 0 ]
}

counted()
{
    [ "$(grep -c "$3" "$2")" = "$1" ]
}

# logged I PATTERN: waits until the log of node I contains the pattern
logged()
{
    eventually grep -q "$2" "${LOGS[$1]}"
}

@test "a program between two nodes cannot read what they send" {
    start_watched no
    eventually all_are_passed_on
    sealed_at 0
    sealed_at 1
    heard_no_value
}

@test "a node that cannot encrypt works with one that can, unless cluster-links is sealed" {
    OPTIONS[1]="--cluster-links clear"
    start_watched no
    eventually all_are_passed_on
    is 0 info_at 0 cluster_link_sealed
    grep -q -a "$VALUE" "$HEARD"
    is OK at 0 CONFIG SET cluster-links sealed
    # Connections without encryption end, and both nodes refuse new ones.
    logged 0 'event=link_refused .*reason="it does not seal what it says'
    is OK at 1 CONFIG SET cluster-links sealed
    eventually all_are_passed_on
    sealed_at 0
    sealed_at 1
}

@test "a program between two nodes cannot make them send without encryption" {
    local key pairs=()

    start_watched yes
    logged 0 'event=link_lost .*reason="its proof is wrong'
    for key in {a..t}; do
        pairs+=("$key" "$VALUE")
    done
    at 0 MSET "${pairs[@]}" || true # the other node has some of these keys, and cannot be reached
    is 0 info_at 0 cluster_link_sealed
    heard_no_value
}

@test "when a key is removed from the file, connections that use it end, and new ones use the next key" {
    local i step=0 keys

    "$CORRAL_BIN/corral" keygen >"$DIR/new"
    cp "$DIR/key" "$DIR/old"
    start_watched no
    eventually all_are_passed_on
    for keys in "old new" "new old" new; do
        step=$((step + 1))
        # shellcheck disable=SC2086 # several files
        (cd "$DIR" && cat $keys >next)
        cat "$DIR/next" >"$DIR/key"
        for i in 0 1; do
            kill -HUP "${PIDS[i]}"
            eventually counted "$step" "${LOGS[i]}" event=cluster_secret_read
        done
    done
    eventually all_are_passed_on
    eventually grep -q 'event=link_ended .*reason="the key that proved it was taken away"' "${LOGS[0]}" "${LOGS[1]}"
    heard_no_value
}
