#!/usr/bin/env bats
# TLS for clients and origins, with certificates that the tests make.

setup()
{
    load helper
    needs openssl
    DIR=$BATS_TEST_TMPDIR
    certificate node localhost
    TLS_PORT=$(free_port) MC_TLS_PORT=$(free_port)
}

teardown() { stop_all; }

# certificate NAME CN [openssl options]: writes NAME.pem and NAME.key
certificate()
{
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj "/CN=$2" \
        -addext "subjectAltName=DNS:localhost,IP:127.0.0.1" -keyout "$DIR/$1.key" -out "$DIR/$1.pem" "${@:3}" 2>"$DIR/openssl"
}

start_tls()
{
    start_node --tls-port "$TLS_PORT" --memcache-tls-port "$MC_TLS_PORT" --tls-cert-file "$DIR/node.pem" \
        --tls-key-file "$DIR/node.key" --enable-protected-configs yes "$@"
}

sealed()
{
    redis-cli -h 127.0.0.1 -p "$TLS_PORT" --tls --cacert "$DIR/node.pem" "$@"
}

sealed_memcache()
{
    { printf '%s\r\n' "$@"; printf 'quit\r\n'; } |
        openssl s_client -quiet -verify_quiet -CAfile "$DIR/node.pem" -connect "127.0.0.1:$MC_TLS_PORT" 2>/dev/null | tr -d '\r'
}

# sealed_memcache_as NAME LINES...: the same with a client certificate.
sealed_memcache_as()
{
    { printf '%s\r\n' "${@:2}"; printf 'quit\r\n'; } |
        openssl s_client -quiet -verify_quiet -CAfile "$DIR/node.pem" -cert "$DIR/$1.pem" -key "$DIR/$1.key" \
            -connect "127.0.0.1:$MC_TLS_PORT" 2>/dev/null | tr -d '\r'
}

# Prints the name in the certificate that new clients get.
shown()
{
    openssl s_client -connect "127.0.0.1:$TLS_PORT" </dev/null 2>/dev/null | sed -n 's/^subject=.*CN *= *//p'
}

shows() { [ "$(shown)" = "$1" ]; }

@test "clients with and without TLS see the same keys" {
    start_tls --tls-auth-clients no
    is OK sealed SET k "in the clear no more"
    is "in the clear no more" cli GET k
    is $'VALUE k 0 20\nin the clear no more\nEND' sealed_memcache "get k"
    is STORED sealed_memcache "set k 0 0 1" x
    is x sealed GET k
    # The other ports accept TLS as well, so that a cluster needs only one port for all clients.
    is x redis-cli -h 127.0.0.1 -p "$PORT" --tls --cacert "$DIR/node.pem" GET k
    is 5 info tls_handshakes
    corral status --verbose | grep -q "^ports     redis $PORT (TLS: $TLS_PORT), memcached $MC_PORT (TLS: $MC_TLS_PORT); "
}

@test "tls-port accepts only TLS, and the log names other attempts" {
    start_tls --tls-auth-clients no
    : <>"/dev/tcp/127.0.0.1/$TLS_PORT" # a connection without any data is not an error
    run redis-cli -h 127.0.0.1 -p "$TLS_PORT" GET k
    [[ $output == *Error* ]]
    eventually grep -q 'event=tls_failed addr=.* reason="it does not speak TLS"' "$LOG"
    is 1 info tls_handshakes_failed
}

@test "values of all lengths and long pipelines arrive unchanged" {
    start_tls --tls-auth-clients no
    PYTHONPATH=$CORRAL_ROOT/tests python3 - "$TLS_PORT" "$DIR/node.pem" <<'END'
import asyncio, hashlib, ssl, sys
from lib.resp import encode, encode_all
def value(n): return (hashlib.sha256(str(n).encode()).hexdigest() * (n // 64 + 1)).encode()[:n]
lengths = [0, 1, 100, 16383, 16384, 16385, 70000, 3 << 20] + list(range(0, 9000, 7))
async def ask(to):
    for n in lengths:
        to.write(encode("SET", n, value(n)))
    to.write(encode_all(("GET", n) for n in lengths))
    await to.drain()
async def main():
    context = ssl.create_default_context(cafile=sys.argv[2])
    replies, to = await asyncio.open_connection("localhost", int(sys.argv[1]), ssl=context, family=2)
    asking = asyncio.create_task(ask(to))
    for n in lengths:
        assert await replies.readline() == b"+OK\r\n"
    for n in lengths:
        assert int((await replies.readline())[1:]) == n
        assert (await replies.readexactly(n + 2))[:-2] == value(n), n
    await asking
    to.close()
asyncio.run(main())
END
}

# If the kernel held back the last record, each reply would wait for 0.2 s, and the timeout would end the test.
@test "the records of a long reply share their packets" {
    start_tls --tls-auth-clients no
    timeout 60 python3 - "$TLS_PORT" "$DIR/node.pem" <<'END'
import socket, ssl, struct, sys
REPLIES, DATA_SEGS_IN = 500, 152  # the offset in Linux's struct tcp_info
plain = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
with ssl.create_default_context(cafile=sys.argv[2]).wrap_socket(plain, server_hostname="localhost") as node:
    replies = node.makefile("rb")
    node.sendall(b"SETRANGE k 49999 x\r\n")
    assert replies.readline() == b":50000\r\n"
    for _ in range(REPLIES):
        node.sendall(b"GET k\r\n")
        assert replies.read(50010) == b"$50000\r\n" + bytes(49999) + b"x\r\n"
    packets, = struct.unpack_from("I", node.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256), DATA_SEGS_IN)
    assert REPLIES <= packets < 3 * REPLIES, packets
END
}

@test "clients must show a valid certificate, unless tls-auth-clients allows something else" {
    refused --port 0 --memcache-port 0 --tls-port "$TLS_PORT" --tls-cert-file "$DIR/node.pem" --tls-key-file "$DIR/node.key"
    [[ $output == *"so set tls-ca-cert-file or tls-ca-cert-dir"* ]]
    certificate friend alice
    certificate stranger mallory
    start_tls --tls-ca-cert-file "$DIR/friend.pem"
    run sealed PING
    [ "$output" != PONG ]
    is PONG sealed --cert "$DIR/friend.pem" --key "$DIR/friend.key" PING
    run sealed --cert "$DIR/stranger.pem" --key "$DIR/stranger.key" PING
    [ "$output" != PONG ]
    is OK cli CONFIG SET tls-auth-clients optional
    is PONG sealed PING
    run sealed --cert "$DIR/stranger.pem" --key "$DIR/stranger.key" PING
    [ "$output" != PONG ]
}

@test "with tls-auth-clients-user, the certificate of a client names its user" {
    certificate friend alice
    certificate other bob
    cat "$DIR/friend.pem" "$DIR/other.pem" >"$DIR/ca.pem"
    start_tls --tls-ca-cert-file "$DIR/ca.pem" --requirepass sesame --tls-auth-clients-user CN
    REDISCLI_AUTH=sesame is OK cli ACL SETUSER alice on "~a:*" +@read +set +acl\|whoami
    is alice sealed --cert "$DIR/friend.pem" --key "$DIR/friend.key" ACL WHOAMI
    is OK sealed --cert "$DIR/friend.pem" --key "$DIR/friend.key" SET a:1 x
    [[ $(sealed --cert "$DIR/friend.pem" --key "$DIR/friend.key" SET b x) == NOPERM* ]]
    is $'VALUE a:1 0 1\nx\nEND\nCLIENT_ERROR no permission' sealed_memcache_as friend "get a:1" "get b"
    [[ $(sealed --cert "$DIR/other.pem" --key "$DIR/other.key" PING) == NOAUTH* ]]
    REDISCLI_AUTH=sesame is OK cli ACL SETUSER alice off
    [[ $(sealed --cert "$DIR/friend.pem" --key "$DIR/friend.key" PING) == NOAUTH* ]]
}

@test "new certificates are used without a restart, and bad ones change nothing" {
    start_tls --tls-auth-clients no
    shows localhost
    certificate new renewed
    is OK cli CONFIG SET tls-cert-file "$DIR/new.pem" tls-key-file "$DIR/new.key"
    shows renewed
    [[ $(cli CONFIG SET tls-cert-file "$DIR/node.pem") == *"the key is not that of the certificate"* ]]
    [[ $(cli CONFIG SET tls-cert-file "$DIR/nowhere.pem") == *"No such file"* ]]
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=rsa -keyout "$DIR/rsa.key" -out "$DIR/rsa.pem" 2>/dev/null
    [[ $(cli CONFIG SET tls-cert-file "$DIR/rsa.pem") == *"the key is not that of the certificate"* ]]
    shows renewed
    certificate new again
    kill -HUP "$PID"
    eventually shows again
    echo rubbish >"$DIR/new.pem"
    kill -HUP "$PID"
    eventually grep -q event=certificates_refused "$LOG"
    shows again
}

@test "the key can have a password, and can be in the file of the certificate" {
    openssl ec -in "$DIR/node.key" -aes256 -passout pass:sesame -out "$DIR/locked.key" 2>/dev/null
    cat "$DIR/node.pem" "$DIR/node.key" >"$DIR/both.pem"
    refused --port 0 --memcache-port 0 --tls-port "$TLS_PORT" --tls-auth-clients no --tls-cert-file "$DIR/node.pem" --tls-key-file "$DIR/locked.key"
    [[ $output == *"needs tls-key-file-pass"* ]]
    start_tls --tls-auth-clients no --tls-key-file "$DIR/locked.key" --tls-key-file-pass sesame
    is PONG sealed PING
    is OK cli CONFIG SET tls-cert-file "$DIR/both.pem" tls-key-file ""
    is PONG sealed PING
    [ "$(grep -c sesame "$LOG")" = 0 ]
}

# The origin is a node that requires client certificates.
@test "with a rediss:// origin, both sides show certificates" {
    local origin

    certificate friend alice
    start_tls --tls-ca-cert-file "$DIR/friend.pem" --requirepass "sesame"
    origin=rediss://:sesame@localhost:$TLS_PORT
    is OK cli -a sesame --no-auth-warning SET k "from afar"
    is 3000001 cli -a sesame --no-auth-warning SETRANGE long 3000000 x
    PORT='' MC_PORT=''
    start_node --origin "* $origin timeout 60000" --origin-ca-file "$DIR/node.pem" --origin-cert-file "$DIR/friend.pem" \
        --origin-key-file "$DIR/friend.key"
    is "from afar" cli GET k
    is 3000001 eval 'cli GET long | tr -d "\n" | wc -c'
    [ "$(grep -c sesame "$LOG")" = 0 ]
    PORT='' MC_PORT=''
    start_node --origin "* $origin retries 0 timeout 60000" --origin-ca-file "$DIR/friend.pem"
    [[ $(cli GET k) == *"self-signed certificate"* ]]
    refused --port 0 --memcache-port 0 --origin "* $origin" --origin-ca-file "$DIR/nowhere.pem"
    [[ $output == *nowhere.pem* ]]
}

@test "with an https:// origin, both sides show certificates" {
    local at

    certificate friend alice
    python3 - "$DIR" >"$DIR/origin" 2>&1 3>&- <<'END' &
import http.server, ssl, sys
class Item(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "9")
        self.end_headers()
        self.wfile.write(b"from afar")
folder = sys.argv[1]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(folder + "/node.pem", folder + "/node.key")
context.load_verify_locations(folder + "/friend.pem")
context.verify_mode = ssl.CERT_REQUIRED
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Item)
server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
END
    STARTED+=($!)
    eventually test -s "$DIR/origin"
    at=$(head -n 1 "$DIR/origin")
    cat "$DIR/friend.pem" "$DIR/friend.key" >"$DIR/both.pem"
    start_node --origin "* https://localhost:$at/{key} timeout 60000" --origin-ca-file "$DIR/node.pem" --origin-cert-file "$DIR/both.pem"
    is "from afar" cli GET k
    PORT='' MC_PORT=''
    start_node --origin "* https://localhost:$at/{key} retries 0 timeout 60000" --origin-ca-file "$DIR/node.pem"
    [[ $(cli GET k) == ORIGIN* ]]
}

@test "a client that closes its sending half still gets its replies" {
    start_tls --tls-auth-clients no
    python3 - "$TLS_PORT" "$DIR/node.pem" <<'END'
import socket, ssl, sys
LONG = 8 << 20
plain = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
half = plain.dup()
link = ssl.create_default_context(cafile=sys.argv[2]).wrap_socket(plain, server_hostname="localhost")
link.sendall(b"SETRANGE k %d x\r\n" % (LONG - 1) + b"GET k\r\n" * 4)
replies = b":%d\r\n" % LONG
got = link.recv(len(replies))
half.shutdown(socket.SHUT_WR) # without a word of TLS, as many do
length = len(got)
while got := link.recv(1 << 20):
    length += len(got)
assert length == len(replies) + 4 * (LONG + len("$%d\r\n\r\n" % LONG)), length
END
}

@test "connections that do not finish their handshake do not keep other clients out" {
    start_tls --tls-auth-clients no --threads 1
    python3 - "$TLS_PORT" "$DIR/node.pem" <<'END'
import socket, ssl, sys
at = ("127.0.0.1", int(sys.argv[1]))
silent = [socket.create_connection(at) for _ in range(200)]
for s in silent[:100]:
    s.sendall(b"\x16\x03\x01\x02\x00\x01") # the beginning of a hello
context = ssl.create_default_context(cafile=sys.argv[2])
for _ in range(20):
    with context.wrap_socket(socket.create_connection(at), server_hostname="localhost") as link:
        link.sendall(b"PING\r\n")
        assert link.recv(100) == b"+PONG\r\n"
END
    [ "$(info connected_clients)" -ge 1 ]
}

# corral has the same options for TLS as redis-cli.
by_tls()
{
    "$CORRAL_BIN/corral" -p "$TLS_PORT" --tls --cacert "$DIR/node.pem" "$@"
}

# bats test_tags=extended
@test "corral can manage a cluster that accepts only TLS" {
    local options=(--port 0 --memcache-port 0 --tls-auth-clients no --tls-cert-file "$DIR/node.pem" --tls-key-file "$DIR/node.key")

    SEEDS="127.0.0.1:$(free_port)"
    CLUSTER_PORTS[0]=${SEEDS#*:}
    start_member 0 "${options[@]}" --tls-port "$TLS_PORT"
    start_member 1 "${options[@]}" --tls-port "$MC_TLS_PORT"
    both_serve() { [ "$(by_tls nodes | grep -c ' [1-9][0-9]* ')" = 2 ] && by_tls status | grep -q 'ok, 2 nodes'; }
    eventually both_serve

    is PONG by_tls ping
    run "$CORRAL_BIN/corral" -p "$TLS_PORT" ping
    [[ $output == *"add --tls"* ]]
    run "$CORRAL_BIN/corral" -p "$TLS_PORT" --tls ping
    [[ $output == *"--cacert names the certificates"* ]]
    by_tls drain "127.0.0.1:$MC_TLS_PORT"
    eventually gone "${PIDS[1]}"
    by_tls restart --all
    is PONG by_tls ping
    STARTED+=("$(by_tls info server | tr -d '\r' | sed -n 's/^process_id://p')")
}

@test "corral import copies from a redis that accepts only TLS" {
    needs redis-server
    local old=$(free_port)

    redis-server --port 0 --tls-port "$old" --tls-cert-file "$DIR/node.pem" --tls-key-file "$DIR/node.key" \
        --tls-ca-cert-file "$DIR/node.pem" --tls-auth-clients no --requirepass 'a@b' --save '' --dir "$DIR" >"$DIR/old.log" 2>&1 3>&- &
    STARTED+=("$!")
    there() { redis-cli -h 127.0.0.1 -p "$old" --no-auth-warning -a a@b --tls --cacert "$DIR/node.pem" "$@"; }
    eventually there ping
    is OK there SET k v
    is 3000001 there SETRANGE large 3000000 x
    is OK there -n 2 SET other v

    start_node
    is "2 keys copied, 0 were here already" corral --cacert "$DIR/node.pem" import "rediss://:a%40b@127.0.0.1:$old/0"
    is "1 keys copied, 2 were here already" corral --cacert "$DIR/node.pem" import "rediss://default:a@b@localhost:$old"
    is 3000001 cli STRLEN large
}
