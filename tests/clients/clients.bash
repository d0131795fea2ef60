# clients.bash - runs scripts with real client libraries against a node.
#
#   setup() { load ../system/helper; load clients; }
#   teardown() { stop_all; }
#   @test "..." { serve; passes php "$HERE/php/redis.php"; }
#
# A script connects to 127.0.0.1, at REDIS_PORT and MEMCACHE_PORT. It ends with 0 if all results were right, and with
# 1 after it has printed a line for each wrong one. If its library is missing, it ends with 77, and its last line says
# what to install. Nothing listens at AWAY_PORT, which stands for a node that is down.
#
# With CLIENTS_AGAINST=real, the same scripts run against redis-server and memcached. This shows whether a script
# expects something that these servers do not do either.

HERE=$BATS_TEST_DIRNAME

# serve [options]: starts the server to which the clients connect, with these options of corrald.
serve()
{
    if [ "${CLIENTS_AGAINST:-corral}" = real ]; then
        serve_real
    else
        start_node "$@"
    fi
    AWAY_PORT=$(free_port)
    export REDIS_PORT=$PORT MEMCACHE_PORT=$MC_PORT AWAY_PORT
}

serve_real()
{
    PORT=$(free_port)
    MC_PORT=$(free_port)
    redis-server --port "$PORT" --bind 127.0.0.1 --save '' --dir "$BATS_TEST_TMPDIR" \
        >"$BATS_TEST_TMPDIR/redis" 2>&1 3>&- </dev/null &
    STARTED+=($!)
    memcached -p "$MC_PORT" -l 127.0.0.1 -u nobody >"$BATS_TEST_TMPDIR/memcached" 2>&1 3>&- </dev/null &
    STARTED+=($!)
    eventually cli PING && eventually nc -z 127.0.0.1 "$MC_PORT"
}

# serve_cluster [options]: starts a cluster of three nodes. REDIS_PORT, MEMCACHE_PORT and CLUSTER_PORT are those of
# the first node.
serve_cluster()
{
    start_cluster 3 --threads 2 --cluster-drain-timeout 0 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 "$@"
    AWAY_PORT=$(free_port)
    export REDIS_PORT=$PORT MEMCACHE_PORT=$MC_PORT CLUSTER_PORT=${CLIENT_PORTS[0]} AWAY_PORT
}

# Starts a node that keeps database 0, and returns when self-check reads its journal.
serve_with_journal()
{
    serve --keep db:0
    eventually eval '[ "$(info journal_self_checks)" -gt 0 ]'
}

# are_large KEY...: journal_large_rewrites would count these keys.
are_large()
{
    local key

    for key; do
        [ "$(cli MEMORY USAGE "$key")" -gt 65536 ] || return 1
    done
}

# passes COMMAND...: runs a script. It gets five minutes, because the machine may be busy. If it fails, this prints
# only the beginning of its output, because some libraries never stop to complain.
passes()
{
    run timeout -k 5 300 "$@" 3>&-
    if [ "$status" = 77 ]; then
        skip "${lines[-1]}"
    fi
    printf '%.300s\n' "${lines[@]:0:40}"
    return "$status"
}

# python_with MODULE...: prints the first python3 that has this module. Distributions install modules for the one in
# /usr/bin, which may not be the first in PATH.
python_with()
{
    local python

    for python in python3 /usr/bin/python3; do
        # To look for a module takes less than to import it.
        if "$python" -c 'import sys, importlib.util as u; sys.exit(None in map(u.find_spec, sys.argv[1].split(",")))' \
            "$1" 2>/dev/null; then
            PYTHON=$python
            return 0
        fi
    done
    skip "the python module $1 is missing: install $2"
}
