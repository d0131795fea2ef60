#!/usr/bin/env bats
# The pages of http-port: metrics, health checks and the status page.

setup()
{
    load helper
    needs_web
}

teardown() { stop_all; }

get() { curl -s --max-time 60 "http://127.0.0.1:$HTTP_PORT$1"; }
status_of() { curl -s --max-time 60 -o /dev/null -w '%{http_code}' "http://127.0.0.1:$HTTP_PORT$1"; }
metric() { get /metrics | name=$1 awk '$1 == ENVIRON["name"] { print $2 }'; }
count_links() { get / | grep -c -e 'https*://[^w]' -e 'src=' -e '<link' || true; }
is_ready() { [ "$(status_of /readyz)" = 200 ]; }

# certificate NAME DAYS: writes NAME.pem and NAME.key
certificate()
{
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days "$2" -subj "/CN=$1" \
        -keyout "$BATS_TEST_TMPDIR/$1.key" -out "$BATS_TEST_TMPDIR/$1.pem" 2>/dev/null
}

# Starts a node that has every kind of metric, and writes them to the file `metrics`.
scrape_everything()
{
    local tls=()

    if command -v openssl >/dev/null && grep -q -a -F libssl.so.3 "$CORRAL_BIN/corrald"; then
        certificate node 2
        tls=(--tls-port "$(free_port)" --tls-cert-file "$BATS_TEST_TMPDIR/node.pem" --tls-key-file "$BATS_TEST_TMPDIR/node.key"
            --tls-auth-clients no)
    fi
    start_node --http-port "$HTTP_PORT" --cluster-enabled yes --cluster-port "$(free_port)" --cluster-link-port "$(free_port)" \
        --cluster-client-port "$(free_port)" --herd-protect 'a:*' --origin 'o:*' "redis://127.0.0.1:$(free_port)" \
        --origin 'p:*' "redis://127.0.0.1:$(free_port)" --mrc-enabled yes --max-age "shop 10s product:" --standby yes \
        --backup-max-age 3600 --dir "$BATS_TEST_TMPDIR" "${tls[@]}"
    is OK cli SET k v
    get /metrics >"$BATS_TEST_TMPDIR/metrics"
}

# good_page TEXT...: the status page has these texts, and nothing is cut off or hard to read, on wide and narrow screens,
# light and dark. Writes its HTML to the file `page`.
good_page()
{
    browser "$@" >"$BATS_TEST_TMPDIR/page"
    is '' eval 'grep "^[0-9]* \(light\|dark\): " "$BATS_TEST_TMPDIR/page" || true'
}

@test "/metrics counts requests, and special characters in names are escaped" {
    start_node --http-port "$HTTP_PORT" --herd-protect 'a"\b* park 100' --maxmemory 64mb
    is OK cli SET k v
    is v cli GET k
    is "" cli GET nothing
    is 1 metric corral_items
    is 67108864 metric corral_memory_limit_bytes
    is 1 metric corral_keyspace_hits_total
    is 1 metric corral_keyspace_misses_total
    is 2 metric 'corral_command_calls_total{command="get"}'
    is 2 metric 'corral_command_duration_seconds_count{command="get"}'
    is 2 metric 'corral_command_duration_seconds_bucket{command="get",le="+Inf"}'
    is 0 metric 'corral_herd_rule_fetches_total{rule="a\"\\b*"}'
    cli CONFIG GET maxmemory
    is 1 metric 'corral_command_calls_total{command="config|get"}'
    is 1 metric 'corral_command_duration_seconds_count{command="config|get"}'
}

@test "/metrics has the hits and misses of each database" {
    start_node --http-port "$HTTP_PORT"
    is OK cli -n 1 SET a value
    cli -n 1 MGET a a missing
    is 2 metric 'corral_database_hits_total{db="1"}'
    is 1 metric 'corral_database_misses_total{db="1"}'
}

@test "Prometheus can read /metrics" {
    start_node --http-port "$HTTP_PORT" --cluster-enabled yes --cluster-port "$(free_port)" --cluster-link-port "$(free_port)" \
        --cluster-client-port "$(free_port)" --herd-protect 'a:*' --origin 'o:*' redis://127.0.0.1:1
    is PONG cli PING
    get /metrics >"$BATS_TEST_TMPDIR/metrics"
    grep -q '^corral_origin_latency_p50_ms{origin="o:\*"} 0' "$BATS_TEST_TMPDIR/metrics"
    grep -q '^corral_origin_latency_p99_ms{origin="o:\*"} 0' "$BATS_TEST_TMPDIR/metrics"
    /usr/bin/python3 -c 'import prometheus_client' 2>/dev/null || skip "python3-prometheus-client is not installed"
    /usr/bin/python3 - "$BATS_TEST_TMPDIR/metrics" <<'END'
import sys
from prometheus_client.parser import text_string_to_metric_families
families = list(text_string_to_metric_families(open(sys.argv[1]).read()))
names = [family.name for family in families]
assert len(names) == len(set(names)) > 100
assert all(family.documentation and family.samples for family in families if family.type == "gauge")
END
}

@test "each metric has a type and its own help, and parsers do not rename it" {
    /usr/bin/python3 -c 'import prometheus_client' 2>/dev/null || skip "python3-prometheus-client is not installed"
    scrape_everything
    /usr/bin/python3 - "$BATS_TEST_TMPDIR/metrics" <<'END'
import collections, re, sys
from prometheus_client.parser import text_string_to_metric_families
text = open(sys.argv[1]).read()
families = list(text_string_to_metric_families(text))
def repeated(words):
    return [word for word, times in collections.Counter(words).items() if times > 1]
wrong = [f.name for f in families
         if f.type not in ("counter", "gauge", "histogram") or not f.documentation or "metrics.def" in f.documentation]
wrong += repeated(f.documentation for f in families) + repeated(f.name for f in families)
wrong += {s.name for f in families for s in f.samples} ^ set(re.findall(r"^\w+", text, re.M))
assert not wrong, wrong
named = {f.name: f for f in families}
for gauge, counter in (("cluster_leases_begun", "control_leases_begun"), ("origin_fetches", "origin_rule_fetches"),
                       ("follow_times_hidden", "follow_rule_times_hidden")):
    gauge, counter = named["corral_" + gauge], named["corral_" + counter]
    assert (gauge.type, counter.type) == ("gauge", "counter")
    assert [(s.labels, s.value) for s in gauge.samples] == [(s.labels, s.value) for s in counter.samples] != []
assert "corral_control_seats" not in named
END
}

@test "/metrics says when the certificate in use or its chain expires" {
    needs openssl
    cd "$BATS_TEST_TMPDIR"
    expiry_of() { date -d "$(openssl x509 -noout -enddate -in "$1.pem" | cut -d= -f2)" +%s; }
    certificate node 30
    certificate late 60
    certificate early 2
    cat late.pem >>node.pem
    TZ=EST5 start_node --http-port "$HTTP_PORT" --tls-port "$(free_port)" --tls-cert-file "$PWD/node.pem" \
        --tls-key-file "$PWD/node.key" --tls-auth-clients no --enable-protected-configs yes
    is "$(expiry_of node)" metric corral_tls_certificate_expiry_timestamp_seconds
    cat node.pem early.pem >chain.pem
    is OK cli CONFIG SET tls-cert-file "$PWD/chain.pem"
    is "$(expiry_of early)" metric corral_tls_certificate_expiry_timestamp_seconds
}

# bats test_tags=extended
@test "alerts fire for lost keys, kept memory, missing copies, backups and a certificate that expires" {
    needs promtool
    promtool test rules "$CORRAL_ROOT/tests/system/web/alerts.yml"
}

@test "the dashboard and the alerts use only metrics that exist" {
    scrape_everything
    lost=$(grep -oh 'corral_[a-z_]*' "$CORRAL_ROOT"/server/deploy/chart/monitoring/* | sort -u | while read -r name; do
        [[ $name == corral_tls_certificate_* && ! -e $BATS_TEST_TMPDIR/node.pem ]] && continue
        grep -q "^$name[ {]" "$BATS_TEST_TMPDIR/metrics" || echo "$name"
    done)
    is "" echo "$lost"
}

# bats test_tags=extended
@test "promtool accepts the metrics and the alerts" {
    needs promtool
    scrape_everything
    # Prometheus prefers seconds, but dashboards depend on these names. New metrics must follow its conventions.
    run -3 promtool check metrics <"$BATS_TEST_TMPDIR/metrics"
    diff <(sort <<<"$output") - <<'END'
corral_follow_age_ms metric names should not contain abbreviated units
corral_follow_limit_ms metric names should not contain abbreviated units
corral_origin_latency_p50_ms metric names should not contain abbreviated units
corral_origin_latency_p99_ms metric names should not contain abbreviated units
END
    promtool check rules "$CORRAL_ROOT/server/deploy/chart/monitoring/alerts.yml"
}

@test "/healthz is 200 while the node runs, and /readyz while clients may connect" {
    start_node --http-port "$HTTP_PORT"
    eventually is_ready
    is ok get /healthz
    is 200 curl -s -o /dev/null -w '%{http_code}' -X OPTIONS "http://127.0.0.1:$HTTP_PORT/readyz" # HAProxy sends this
    is 404 status_of /nowhere
    is 405 curl -s -o /dev/null -w '%{http_code}' -d x "http://127.0.0.1:$HTTP_PORT/metrics"
}

@test "many idle connections to http-port do not delay health checks of other machines" {
    start_node --http-port "$HTTP_PORT"
    /usr/bin/python3 - "$HTTP_PORT" <<'END'
import socket, sys, time
at, end = ("127.0.0.1", int(sys.argv[1])), time.monotonic() + 60
def is_open(link):
    link.setblocking(False)
    try:
        return link.recv(1) != b""
    except BlockingIOError:
        return True
    except OSError:
        return False
while True:
    silent = [socket.create_connection(at, source_address=("127.0.0.2", 0)) for _ in range(200)]
    probe = socket.create_connection(at)
    probe.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
    if b" 200 " in probe.recv(100) and any(map(is_open, silent)):
        break # and the silent connections were not closed by their timeout
    assert time.monotonic() < end
    for link in silent:
        link.close()
END
}

# bats test_tags=extended
@test "the status page shows all nodes, and loads nothing from other servers" {
    start_cluster 3
    stop_node "${PIDS[0]}"
    start_member 0 --http-port "$HTTP_PORT" --herd-protect '<img/src=x>* park 100' --max-age "shop 10s product:"
    is 0 count_links
    eventually together 3
    all_work() { is 3 eval 'get /nodes | grep -c " state=ok .* keys="'; }
    eventually all_work
    good_page 'All keys are served' \
        "127.0.0.1:${PORTS[0]} (this one)" "127.0.0.1:${PORTS[1]}" "127.0.0.1:${PORTS[2]}" '<img/src=x>' 'Copies of database rows'
    grep -q '&lt;img/src=x&gt;' "$BATS_TEST_TMPDIR/page"
}

# It is only known after half a minute that a command is slow.
# bats test_tags=extended
@test "the status page names a program that deletes too much, and a command that slows down all others" {
    needs chromium
    start_node --http-port "$HTTP_PORT"
    seq 20000 | sed 's/.*/SET k:& 1\nDEL k:&\nGET k:&/' | cli >/dev/null
    seq 200000 | sed 's/.*/SET x:& 1/' | cli --pipe >/dev/null
    yes 'KEYS none*' | exec redis-cli -h 127.0.0.1 -p "$PORT" >/dev/null 3>&- &
    STARTED+=("$!")
    good_page 'Most missed keys were deleted by clients' 'KEYS takes'
    "$CORRAL_BIN/corral" -p "$PORT" status | grep -q 'KEYS takes [0-9]* % of the time of a processor'
    get /keys | grep -q '"clients":\[\["127.0.0.1:[0-9]*","","keys","[0-9]*","0"\]'
}

# bats test_tags=extended
@test "a node remembers the figures of the last hour" {
    export REDISCLI_AUTH=secret
    start_node --http-port "$HTTP_PORT" --requirepass secret
    is OK cli SET k v
    seq 50 | sed 's/.*/GET k/' | cli >/dev/null
    seq 50 | sed 's/.*/GET none/' | cli >/dev/null
    # after half a minute: the time, requests, hits, misses, evictions, refused writes, avoided queries, memory, duration
    remembers() { get /history | grep -q '^[0-9]* [1-9][0-9]* 50 50 0 0 0 [1-9][0-9]* [1-9][0-9]*$'; }
    eventually remembers
}

@test "corral top shows all nodes in a terminal, and new lines in a pipe" {
    start_cluster 2
    script -qfc "'$CORRAL_BIN/corral' -p $PORT top" "$BATS_TEST_TMPDIR/screen" >/dev/null 3>&- &
    STARTED+=("$!")
    for i in 0 1; do
        eventually grep -q "127.0.0.1:${PORTS[i]} *ok" "$BATS_TEST_TMPDIR/screen"
    done
    "$CORRAL_BIN/corral" -p "$PORT" top >"$BATS_TEST_TMPDIR/lines" 3>&- &
    STARTED+=("$!")
    eventually grep -q '^ *requests/s *hits ' "$BATS_TEST_TMPDIR/lines"
}

@test "corral top fits into 80 columns, counts forwarded requests, and ends with q" {
    start_cluster 2
    python3 "$BATS_TEST_DIRNAME/web/top.py" "$CORRAL_BIN/corral" "${PORTS[@]}"
    "$CORRAL_BIN/corral" -p "${PORTS[1]}" status --verbose | grep '^served .* and [1-9][0-9]* for clients of other nodes$'
}

@test "a node without a majority of the voters stays ready, because misses are better than no connection" {
    start_cluster 3
    stop_node "${PIDS[0]}"
    start_member 0 --http-port "$HTTP_PORT"
    eventually together 3
    eventually is_ready
    kill -KILL "${PIDS[1]}" "${PIDS[2]}"
    serves_nothing() { at 0 CLUSTER INFO | grep -q cluster_state:fail; }
    eventually serves_nothing
    is 200 status_of /readyz
    is "" at 0 GET k
}

@test "a node that has never reached a majority of the voters is not ready" {
    local i

    SEEDS=
    for i in 0 1 2; do
        CLUSTER_PORTS[i]=$(free_port)
        SEEDS="$SEEDS 127.0.0.1:${CLUSTER_PORTS[i]}"
    done
    start_member 0 --http-port "$HTTP_PORT"
    eventually is "the node has not reached a majority of the voters since it started" get /readyz
    start_member 1
    start_member 2
    eventually is_ready
}

@test "after its start, a node is ready only when it has its share of the keys" {
    start_cluster 2
    fill() { [ "$(seq 600 | sed "s/.*/SET key& $(printf '%010000d' 0)/" | cli | grep -c OK)" = 600 ]; }
    eventually fill
    start_member 2 --http-port "$HTTP_PORT" --cluster-handover-rate 256kb
    pulls() { [ "$(info_at 2 cluster_granules_pulling)" -gt 0 ]; }
    eventually pulls
    eventually is "the node is getting its share of the keys" get /readyz
    is OK at 2 CONFIG SET cluster-handover-rate 64mb
    eventually is_ready
    is 0 info_at 2 cluster_granules_pulling
}

@test "if http-port is in use, the error names it" {
    start_node --http-port "$HTTP_PORT"
    refused --port 0 --memcache-port "$(free_port)" --http-port "$HTTP_PORT"
    [[ $output == *"http-port $HTTP_PORT on 127.0.0.1 is taken"* ]]
    # The other address is free. But requests to this one would reach another program.
    refused --port 0 --memcache-port "$(free_port)" --bind "127.0.0.2 127.0.0.1" --http-port "$HTTP_PORT"
    [[ $output == *"http-port $HTTP_PORT on 127.0.0.1 is taken"* ]]
}

@test "http-port works with daemonize yes" {
    PORT=$(free_port) LOG=$BATS_TEST_TMPDIR/log
    "$CORRAL_BIN/corrald" --port "$PORT" --memcache-port 0 --threads 1 --http-port "$HTTP_PORT" --daemonize yes \
        --pidfile "$BATS_TEST_TMPDIR/pid" --logfile "$LOG" 3>&-
    eventually test -s "$BATS_TEST_TMPDIR/pid"
    STARTED+=("$(cat "$BATS_TEST_TMPDIR/pid")")
    is ok get /healthz
    eventually is_ready
}

@test "/keys needs the rights to HOTKEYS and SLOWLOG" {
    start_node --http-port "$HTTP_PORT" --hotkeys-top-k 5 --hotkeys-sampling-percentage 100 --slowlog-log-slower-than 0
    shown()
    {
        cli GET '<b>"' >/dev/null
        get /keys | grep -F '"hot":[{"key":"<b>\\\"","db":0,"rate":'
    }
    eventually shown
    get /keys | /usr/bin/python3 -c '
import json, sys
assert ["GET", "<b>\\\""] in [slow["words"] for slow in json.load(sys.stdin)["slow"]]'
    # The host name of another website may lead to this machine.
    is 403 curl -s -o /dev/null -w '%{http_code}' -H 'Host: elsewhere.example' "http://127.0.0.1:$HTTP_PORT/keys"

    is OK cli CONFIG SET requirepass 'a:b c'
    is 401 status_of /keys
    is 401 curl -s -o /dev/null -w '%{http_code}' -u default:wrong "http://127.0.0.1:$HTTP_PORT/keys"
    is 200 curl -s -o /dev/null -w '%{http_code}' -u 'default:a:b c' "http://127.0.0.1:$HTTP_PORT/keys"
}
