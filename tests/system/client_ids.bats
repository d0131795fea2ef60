#!/usr/bin/env bats
# At `port`, CLIENT concerns the clients of all nodes (server/command/README.md#client-in-a-cluster). The scenarios
# clients_of_other_nodes, pause_of_cluster and tracking_redirects_to_other_node add faults.

setup() { load helper; wait_for_nodes; }
teardown() { stop_all; }

# connect NODE NAME: opens a connection with this name, and sets $CLIENT and $ID.
connect()
{
    exec {CLIENT}<>"/dev/tcp/127.0.0.1/${PORTS[$1]}"
    resp CLIENT SETNAME "$2" >&"$CLIENT"
    is +OK lines "$CLIENT" 1
    resp CLIENT ID >&"$CLIENT"
    ID=$(lines "$CLIENT" 1)
    ID=${ID#:}
}

shows() { "${@:2}" | grep -q -- "$1"; } # TEXT COMMAND...

@test "CLIENT LIST, UNBLOCK and KILL reach a client of another node, but not at cluster-client-port" {
    start_cluster 3 --cluster-drain-timeout 0
    connect 1 worker
    shows "^id=$ID .* name=worker " at 0 CLIENT LIST
    shows "^id=$ID .* name=worker " at 2 -3 CLIENT LIST TYPE normal
    not shows name=worker only_at 0 CLIENT LIST
    resp BLPOP jobs 0 >&"$CLIENT"
    eventually is 1 at 2 CLIENT UNBLOCK "$ID"
    is '*-1' lines "$CLIENT" 1
    is 0 only_at 0 CLIENT KILL ID "$ID"
    is 1 at 0 CLIENT KILL ID "$ID"
    is '' cat <&"$CLIENT"
}

@test "a user's CLIENT PAUSE holds back the writes of all nodes" {
    start_cluster 2 --cluster-drain-timeout 0
    is OK at 0 ACL SETUSER operator on '>secret' +client
    is OK at 0 --user operator --pass secret --no-auth-warning CLIENT PAUSE 600000 WRITE
    connect 1 writer
    resp SET key value >&"$CLIENT"
    eventually shows ' flags=b ' at 0 CLIENT LIST ID "$ID"
    is 0 at 0 EXISTS key
    is OK at 1 CLIENT UNPAUSE
    is +OK lines "$CLIENT" 1
}

@test "CLIENT TRACKING redirects invalidations to a client of another node" {
    local listener

    start_cluster 2 --cluster-drain-timeout 0
    connect 1 listener
    listener=$CLIENT
    resp SUBSCRIBE __redis__:invalidate >&"$listener"
    lines "$listener" 6
    exec {CLIENT}<>"/dev/tcp/127.0.0.1/${PORTS[0]}"
    { resp CLIENT TRACKING ON REDIRECT "$ID"; resp GET price; } >&"$CLIENT"
    is $'+OK\n$-1' lines "$CLIENT" 2
    is OK at 1 SET price 5
    timeout 30 grep -q '^price' <&"$listener"
}

@test "the status page lists only the clients of its own node" {
    local http

    needs curl
    choose_port http
    start_cluster 1 --cluster-drain-timeout 0 --http-port "$http"
    start_member 1 --cluster-drain-timeout 0
    eventually together 2
    connect 0 near
    connect 1 far
    shows name=far at 0 CLIENT LIST
    run -0 curl -sf "http://127.0.0.1:$http/keys"
    [[ $output == *'"near"'* && $output != *'"far"'* ]]
}
