# Origins: a redis-server, and an HTTP server that can return errors, garbage and slow answers.

setup()
{
    load helper
    needs redis-server
    needs python3
    ORIGIN_PORT=
    HTTP_PORT=
}

teardown()
{
    [ -z "${ORIGIN_PID:-}" ] || kill -CONT "$ORIGIN_PID" 2>/dev/null || true
    stop_all
}

# ---- origins ----

# start_redis: starts an origin on $ORIGIN_PORT. The second start uses the same port.
start_redis()
{
    ORIGIN_PORT=${ORIGIN_PORT:-$(free_port)}
    redis-server --port "$ORIGIN_PORT" --bind 127.0.0.1 --save "" --appendonly no --enable-debug-command yes \
        --dir "$BATS_TEST_TMPDIR" "$@" >"$BATS_TEST_TMPDIR/redis.log" 2>&1 3>&- </dev/null &
    ORIGIN_PID=$!
    STARTED+=("$ORIGIN_PID")
    eventually origin PING
}

stop_redis()
{
    kill -KILL "$ORIGIN_PID"
    wait "$ORIGIN_PID" || true
}

origin()
{
    redis-cli -h 127.0.0.1 -p "$ORIGIN_PORT" "$@"
}

# Prints how many GET requests the origin has received.
origin_gets()
{
    answer_from "$ORIGIN_PORT" INFO commandstats
    [[ ! $SAID =~ cmdstat_get:calls=([0-9]*) ]] || echo "${BASH_REMATCH[1]}"
}

start_http()
{
    local file=$BATS_TEST_TMPDIR/http.port.$RANDOM

    python3 "$CORRAL_ROOT/tests/system/origins/http_origin.py" "$file" ${HTTP_PORT:+"$HTTP_PORT"} \
        >"$BATS_TEST_TMPDIR/http.log" 2>&1 3>&- </dev/null &
    HTTP_PID=$!
    STARTED+=("$HTTP_PID")
    eventually test -s "$file"
    HTTP_PORT=$(cat "$file")
}

# http METHOD PATH: prints the answer, and returns false if it is an error.
http()
{
    local server line status

    exec {server}<>"/dev/tcp/127.0.0.1/$HTTP_PORT"
    printf '%s %s HTTP/1.0\r\n\r\n' "$1" "$2" >&"$server"
    read -r -u "$server" _ status line
    while read -r -u "$server" line && [ "$line" != $'\r' ]; do :; done
    IFS= read -r -d '' -u "$server" line || true
    exec {server}>&-
    printf '%s\n' "${line%$'\n'}"
    [[ $status == 2* ]]
}

http_set()
{
    http POST "/set?$1" >/dev/null
}

http_get()
{
    http GET "$1"
}

# http_count WHAT [KEY]: prints how many requests of this kind the HTTP origin has received
http_count()
{
    http_get "/count?what=$1${2:+&key=$2}"
}

# figure NAME [N]: prints a field of origin N in INFO origins.
figure()
{
    answer_from "$PORT" INFO origins
    [[ ! $SAID =~ "origin${2:-0}:"([^$'\r']*) || ! ",${BASH_REMATCH[1]}," =~ ",$1="([^,]*) ]] || echo "${BASH_REMATCH[1]}"
}

figure_is()
{
    is "$2" figure "$1" "${3:-0}"
}

queue_bytes()
{
    info_of_origins origin_write_queue_bytes
}

writers_waiting()
{
    info_of_origins origin_writers_waiting
}

info_of_origins()
{
    answer_from "$PORT" INFO origins && info_field "$1"
}

readers()
{
    python3 "$CORRAL_ROOT/tests/system/origins/readers.py" "$PORT" "$MC_PORT" "$@"
}

# wait_now N: N clients wait, on all threads together
wait_now()
{
    is "$1" info blocked_clients
}

# crowd N KEY COMMAND...: N clients wait for an origin that does not answer. Then COMMAND lets it answer. Prints the
# replies.
crowd()
{
    local n=$1 key=$2 reader

    shift 2
    readers "$n" "$key" >"$BATS_TEST_TMPDIR/crowd" 3>&- &
    reader=$!
    STARTED+=("$reader")
    eventually wait_now "$n" || n=
    "$@"
    wait "$reader"
    [ -z "$n" ] || cat "$BATS_TEST_TMPDIR/crowd"
}

# cached KEY...: prints how many of the keys are in the cache. EXISTS would load them.
cached()
{
    local key count=0

    for key; do
        capture cli OBJECT ENCODING "$key"
        [ -z "$CAPTURED" ] || count=$((count + 1))
    done
    echo "$count"
}

ms_since()
{
    echo $((($(date +%s%N) - $1) / 1000000))
}

# ---- reading ----

# half_closed PORT TEXT: sends the text, closes the sending half, and prints the replies.
half_closed()
{
    printf "$2" | nc -N -w 60 127.0.0.1 "$1" | tr -d '\r'
}

@test "redis and memcached clients get missing keys from a redis origin" {
    start_redis
    start_node --origin "item:* redis://127.0.0.1:$ORIGIN_PORT/3 ttl 3000 timeout 60000;
        half:* redis://127.0.0.1:$ORIGIN_PORT/3 timeout 60000"
    origin -n 3 MSET item:1 one item:2 two

    is one cli GET item:1
    is "$(printf 'VALUE item:2 0 3\ntwo\nEND')" memcache 'get item:2'
    is "$(printf 'VA 3\none\nEN\nEND')" memcache 'mg item:1 v' 'mg item:9 v' 'get item:9'
    memcache stats | grep -qx 'STAT cmd_meta 2'
    memcache stats | grep -qx 'STAT cmd_get 4'
    is "$(printf 'one\ntwo\n\n')" cli MGET item:1 item:2 item:3 other
    is 3 cli STRLEN item:2
    [ "$(cli PTTL item:1)" -le 3000000 ]
    [ "$(cli PTTL item:1)" -gt 2000000 ]
    is 0 cli EXISTS other
    figure_is hits 2

    # A client that closes its sending half still gets its replies.
    origin -n 3 MSET half:1 one half:2 two item:5 five
    is "$(printf 'VALUE item:5 0 4\nfive\nEND')" half_closed "$MC_PORT" 'get item:5\r\nquit\r\n'
    origin DEBUG SLEEP 0.3 3>&- &
    STARTED+=("$!")
    is "$(printf '$3\none\n$3\ntwo')" half_closed "$PORT" 'GET half:1\r\nGET half:2\r\n'
}

old_values()
{
    python3 -B "$CORRAL_ROOT/tests/system/origins/old_values.py" "$1" 3>&-
}

@test "every command that reads an old string loads it, also in a transaction or script" {
    old_values node
}

# bats test_tags=extended
@test "every command that reads an old string loads it at the node of its key" {
    old_values cluster
}

@test "HTTP: a value that must not be stored is never reported as missing" {
    old_values uncached
}

# bats test_tags=extended
@test "a key that is deleted between its load and the command is loaded again" {
    old_values races
}

@test "write through: writes are refused wherever their keys are in the request" {
    start_redis
    start_node --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write through timeout 60000
    cli RPUSH list 1
    cli MSETEX 1 item:1 one | grep '^ORIGIN .* only SET'
    cli SORT list STORE item:1 | grep '^ORIGIN .* only SET'
    cli EVAL "return redis.call('MSETEX', 1, 'item:1', 'one')" 0 | grep '^ORIGIN .* cannot wait'
    is 0 cached item:1
}

@test "the manual's command fills a guard with keys of any bytes" {
    local command key keys=('user:App\Models\User' 'user:"Ada"' $'user:two\nlines' "user:it's é")

    start_redis
    start_node --origin 'user:*' "redis://127.0.0.1:$ORIGIN_PORT" guard user-names timeout 60000
    for key in "${keys[@]}"; do
        origin SET "$key" there
    done
    command=$(grep -e '--scan.*user-names.new' "$CORRAL_ROOT/docs/ORIGINS.md")
    command=${command/-h database/-h 127.0.0.1 -p $ORIGIN_PORT}
    bash -c "$command -h 127.0.0.1 -p $PORT"
    cli RENAME user-names.new user-names
    is 4 cli EXISTS "${keys[@]}"
    is 4 cli BF.CARD user-names
}

# No message, log line or statistic may show the passwords.
@test "passwords of a redis origin may contain all characters that have a meaning in a URL" {
    start_redis
    origin ACL SETUSER bob on '>p@ss:w/%?d' allkeys allcommands
    origin ACL SETUSER default on '>def@ult' resetkeys '~old:*'
    start_node --origin "bob:* redis://bob:p@ss:w/%?d@localhost:$ORIGIN_PORT/1 timeout 60000;
        same:* redis://bob:p%40ss%3Aw%2F%25%3Fd@127.0.0.1:$ORIGIN_PORT/1 timeout 60000;
        old:* redis://nobody:def%40ult@127.0.0.1:$ORIGIN_PORT timeout 60000;
        wrong:* redis://bob:SEC@RET@127.0.0.1:$ORIGIN_PORT timeout 60000 retries 0"
    redis-cli -u "redis://bob:p%40ss%3Aw%2F%25%3Fd@127.0.0.1:$ORIGIN_PORT/1" MSET bob:1 one same:1 one
    origin -a 'def@ult' --no-auth-warning SET old:1 one

    is one cli GET bob:1
    is one cli GET same:1
    is one cli GET old:1
    is "ORIGIN redis://127.0.0.1:$ORIGIN_PORT: cannot connect: it answered: WRONGPASS invalid username-password pair or user is disabled." \
        cli GET wrong:1
    { cli INFO origins; memcache 'stats herd'; cat "$LOG"; } >"$BATS_TEST_TMPDIR/said"
    grep -q "url=redis://localhost:$ORIGIN_PORT/1," "$BATS_TEST_TMPDIR/said"
    ! grep -E 'p@ss|p%40|ss:w|def|ult@|SEC|RET|bob:p' "$BATS_TEST_TMPDIR/said"
}

@test "INFO herd and stats herd show whether the circuit breakers are open" {
    start_node --origin 'item:*' "redis://127.0.0.1:$(free_port)" retries 0 --origin-breaker-failures 1
    cli INFO herd | tr -d '\r' | grep -xF 'herd_origin0:glob=item:*,breaker=closed'
    cli GET item:1 | grep '^ORIGIN'
    cli INFO herd | tr -d '\r' | grep -xF 'herd_origin0:glob=item:*,breaker=open'
    memcache 'stats herd' >"$BATS_TEST_TMPDIR/stats"
    grep -qxF 'STAT origin:0:glob item:*' "$BATS_TEST_TMPDIR/stats"
    grep -qx 'STAT origin:0:breaker open' "$BATS_TEST_TMPDIR/stats"
    grep -qx 'STAT origin:0:fetches 1' "$BATS_TEST_TMPDIR/stats"
}

@test "200 clients that read the same missing key cause one request to the origin" {
    start_redis
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000
    origin SET item:hot value
    freeze "$ORIGIN_PID"

    is "200 value" crowd 200 item:hot kill -CONT "$ORIGIN_PID"
    is 1 origin_gets
    figure_is fetches 1
    [ "$(figure coalesced)" -gt 100 ]
    is 0 info blocked_clients
}

@test "200 clients that read a key which the origin does not have cause one request to it" {
    start_redis
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000 negative-ttl 0
    freeze "$ORIGIN_PID"

    is "200 (none)" crowd 200 item:none kill -CONT "$ORIGIN_PID"
    is 1 origin_gets

    cli CONFIG SET origin "item:* redis://127.0.0.1:$ORIGIN_PORT timeout 60000 negative-ttl 600"
    is "" cli GET item:none
    is "" cli GET item:none
    is 2 origin_gets
    is "200 (none)" readers 200 item:none
    is 2 origin_gets
    is 0 cli EXISTS item:none

    origin SET item:none value
    cli DEL item:none
    is value cli GET item:none
}

@test "a herd-protect rule does not keep readers from asking the origin" {
    start_redis
    start_node --herd-protect '* park 15000 early on' \
        --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000 negative-ttl 0
    exec 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET item:none\r\nGET mine\r\n' >&8
    both_asked() { cli INFO herd | tr -d '\r' | grep -qx herd_fetches:2; }
    eventually both_asked
    is "" cli GET item:none
    is END memcache 'get item:none'
    is 3 origin_gets
    exec 8>&-
}

@test "a request that waits because of a herd-protect rule still loads its other keys from the origin" {
    start_redis
    origin SET item:1 one
    start_node --herd-protect 'mine:* park 100 lease 600000' \
        --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000
    exec 8<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'GET mine:1\r\n' >&8
    held() { cli INFO herd | tr -d '\r' | grep -qx herd_fetches:1; }
    eventually held
    is "$(printf 'VALUE item:1 0 3\none\nEND')" memcache 'get mine:1 item:1'
    cli DEL item:1
    is "$(printf '\none')" cli MGET mine:1 item:1
    exec 8>&-
}

@test "200 clients get an error if the origin fails" {
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$(free_port)" timeout 60000 retries 1 \
        --origin-breaker-failures 1000000 # so that late readers get the same error
    run readers 200 item:hot
    [[ ${lines[0]} == "100 -ORIGIN redis://127.0.0.1:"*": cannot connect: Connection refused" ||
       ${lines[0]} == "100 -ORIGIN redis://127.0.0.1:"*": Connection refused" ]]
    [[ ${lines[1]} == "100 SERVER_ERROR origin redis://"* ]]
    [ "${#lines[@]}" = 2 ]
    is 0 info blocked_clients
}

@test "if an origin hangs, readers get an error after the timeout, or the old value within the grace" {
    start_redis
    start_node --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" ttl 1 grace 600000 timeout 200 retries 1 \
        'brief:*' "redis://127.0.0.1:$ORIGIN_PORT" ttl 1 grace 500 timeout 200 retries 1 --origin-retry-base-ms 1 \
        --origin-breaker-failures 1000 --origin-refresh-beta 0
    origin MSET item:1 one brief:1 one
    eventually is one cli GET item:1
    eventually is one cli GET brief:1
    freeze "$ORIGIN_PID"
    # If the first try ends too late, because the node was paused, there is no time for the second one.
    fails_after_two_tries()
    {
        local started timeouts retries failures

        started=$(date +%s%N) timeouts=$(figure timeouts) retries=$(figure retries) failures=$(figure failures)
        cli GET item:2 | grep "^ORIGIN redis://127.0.0.1:$ORIGIN_PORT: it took too long" &&
            [ "$(ms_since "$started")" -ge 400 ] && figure_is timeouts $((timeouts + 2)) &&
            figure_is retries $((retries + 1)) && figure_is failures $((failures + 1))
    }
    eventually fails_after_two_tries

    eventually is 0 cached item:1 # the key has expired
    is one cli GET item:1
    is "$(printf 'VALUE item:1 0 3\none\nEND\nVA 3\none')" memcache 'get item:1' 'mg item:1 v'
    [ "$(figure stale_served)" -ge 2 ]

    is_error() { cli GET brief:1 | grep -q '^ORIGIN'; }
    eventually is_error # its grace has ended, too
    [[ $(memcache 'get brief:1') == "SERVER_ERROR origin "* ]]
    kill -CONT "$ORIGIN_PID"
    eventually is one cli GET brief:1
}

@test "the circuit breaker opens, refuses all requests, and closes again" {
    start_redis
    start_node --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 200 retries 0 \
        --origin-breaker-failures 3 --origin-breaker-open-ms 5000
    origin SET item:1 one
    stop_redis

    for i in 1 2 3; do cli GET "item:$i" | grep -q '^ORIGIN'; done
    figure_is breaker open
    eventually eval 'cli GET item:4 | grep "failed too often"' # after 5 s, one more request is sent
    [ "$(figure refused_breaker)" -ge 1 ]
    grep -q event=origin_breaker_open "$LOG"

    start_redis
    origin SET item:1 one
    eventually is one cli GET item:1
    figure_is breaker closed
}

@test "a slow origin does not delay the keys of another one" {
    start_redis
    SLOW_PORT=$ORIGIN_PORT SLOW_PID=$ORIGIN_PID
    ORIGIN_PORT=
    start_redis
    start_node --origin 'slow:*' "redis://127.0.0.1:$SLOW_PORT" timeout 60000 in-flight 2 \
        'fast:*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000 --origin-queue-limit 2
    for i in $(seq 50); do echo "SET fast:$i value$i"; done | origin >/dev/null
    redis-cli -p "$SLOW_PORT" SET slow:1 one
    freeze "$SLOW_PID"
    for i in 1 2 3 4; do
        cli GET "slow:$i" >"$BATS_TEST_TMPDIR/slow.$i" 3>&- &
    done
    eventually figure_is fetches 4 0

    # These keys get a reply while the others still wait.
    for i in $(seq 50); do echo "GET fast:$i"; done | cli >"$BATS_TEST_TMPDIR/fast"
    diff "$BATS_TEST_TMPDIR/fast" <(seq 50 | sed 's/^/value/')
    figure_is in_flight 2
    figure_is queued 2
    cli GET slow:5 | grep 'too many requests are ahead'
    figure_is refused_bulkhead 1
    kill -CONT "$SLOW_PID"
    eventually grep -q one "$BATS_TEST_TMPDIR/slow.1"
    eventually is one cli GET slow:1
}

@test "if a client writes or deletes the key during a load, the loaded value is not stored" {
    start_http
    start_node --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000
    http_set hold=1
    cli GET item:x >"$BATS_TEST_TMPDIR/reader" 3>&- &
    reader=$!
    asked() { [ "$(http_count get item:x)" = "$1" ]; }
    eventually asked 1
    cli SET item:x newer
    wait "$reader"
    is newer cat "$BATS_TEST_TMPDIR/reader"
    http_set hold=0
    eventually figure_is late 1
    is newer cli GET item:x

    http_set hold=1
    cli GET item:y >"$BATS_TEST_TMPDIR/reader" 3>&- &
    reader=$!
    asked_y() { [ "$(http_count get item:y)" = "$1" ]; }
    eventually asked_y 1
    cli DEL item:y
    http_set hold=0
    wait "$reader"
    is item:y@0 cat "$BATS_TEST_TMPDIR/reader" # a value that was requested after the delete
    asked_y 2
    eventually figure_is late 2
}

# ---- HTTP ----

@test "missing keys are loaded from an HTTP origin, with percent-encoded names" {
    start_http
    start_node --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" ttl 3000 negative-ttl 600 timeout 60000

    is 'item:a b/..c/ü?#%@0' cli GET 'item:a b/..c/ü?#%'
    is 1 http_count get
    is "$(printf 'VALUE item:2 0 8\nitem:2@0\nEND')" memcache 'get item:2'
    is 2 http_count get
    is item:2@0 cli GET item:2
    is 2 http_count get
    [ "$(cli PTTL item:2)" -gt 2000000 ]
}

@test "HTTP: a key with .. in its path is refused, and the origin gets no request" {
    start_http
    start_node --origin "w:* http://127.0.0.1:$HTTP_PORT/items/{key} write through
        b:* http://127.0.0.1:$HTTP_PORT/items/{key} write behind
        q:* http://127.0.0.1:$HTTP_PORT/items/get?{key} timeout 60000
        * http://127.0.0.1:$HTTP_PORT/items/{key}"
    local why="http://127.0.0.1:$HTTP_PORT/items/{key}: a part of the key is '.' or '..', which could lead out of this url"

    for key in .. ../count . %2e%2e/count 'x\..' w:/..; do
        is "ORIGIN $why" cli GET "$key"
    done
    is "ORIGIN $why" cli MGET .. a
    is "ORIGIN $why" cli SET w:/../x 1
    is "ORIGIN $why" cli SET b:/../x 1
    is "ORIGIN $why" cli DEL b:1 b:/../x
    for line in 'get ../count' 'mg ..' 'gat 9 ..' 'md w:/..' 'delete b:/..'; do
        is "SERVER_ERROR origin $why" memcache "$line"
    done
    is "SERVER_ERROR origin $why" memcache 'set b:/.. 0 0 1' 1
    printf '\x80\0\0\2\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\0..' | nc -N -w 60 127.0.0.1 "$MC_PORT" | grep -aF "$why"
    is 0 cached b:/../x w:/../x
    is 0 http_count get
    is 0 http_count put
    is 0 http_count delete
    is 'get?q:/../x@0' cli GET q:/../x # behind a question mark, the dots have no meaning
}

@test "HTTP: 200 clients that read the same missing key cause one request" {
    start_http
    start_node --threads 2 --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000
    http_set hold=1
    is "200 item:hot@0" crowd 200 item:hot http_set hold=0
    is 1 http_count get
}

@test "HTTP: the node remembers for negative-ttl that a key does not exist" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" negative-ttl 600 timeout 60000
    is "" cli GET absent:1
    is "" cli GET absent:1
    is "$(printf 'END\nEN')" memcache 'get absent:1' 'mg absent:1 v'
    is 1 http_count get
    is 0 cli EXISTS absent:1

    cli CONFIG SET origin "* http://127.0.0.1:$HTTP_PORT/items/{key} negative-ttl 0 timeout 60000"
    is "" cli GET absent:2
    is "" cli GET absent:2
    is 3 http_count get
    is "$(printf 'END\nEN')" memcache 'get absent:2' 'mg absent:2 v'
}

@test "HTTP: Cache-Control says how long a value is kept" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" ttl 100000 timeout 60000 --origin-refresh-beta 0
    http_set cache=max-age=10000
    is a@0 cli GET a
    [ "$(cli PTTL a)" -gt 9000000 ]
    [ "$(cli PTTL a)" -le 10000000 ]
    http_set 'cache=private%2C+s-maxage=50'
    is b@0 cli GET b
    is 0 cached b
    is b@0 cli GET b
    is "$(printf 'VALUE b 0 3\nb@0\nEND\nVA 3\nb@0')" memcache 'get b' 'mg b v'
    is "$(printf 'a@0\nb@0\n')" cli MGET a b
    is 6 http_count get
    http_set cache=no-store+max-age=5
    http_set cache=max-age=0
    is c@0 cli GET c
    is 0 cached c
    http_set 'hold=1&cache=no-store'
    is "100 d@0" crowd 100 d http_set hold=0
    is 1 http_count get d
}

@test "HTTP: the key gets the tags of the answer" {
    start_http
    start_node --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000
    http_set 'fields=Cache-Tag:red,%20big'
    is item:1@0 cli GET item:1
    http_set 'fields=Cache-Groups:%22red%22;x=1,%20%22a,%20b%22'
    is item:2@0 cli GET item:2
    http_set fields=
    is item:3@0 cli GET item:3
    is OK cli INVALIDATE TAG big 'a, b'
    for i in 1 2 3; do
        is "item:$i@0" cli GET "item:$i"
    done
    is 2 http_count get item:1
    is 2 http_count get item:2
    is 1 http_count get item:3
}

got()
{
    [ "$(http_count get "$1")" -ge "$2" ]
}

# The node learns from the answer that the value has this tag.
@test "HTTP: if a tag is dropped while a value with this tag is being loaded, the value is loaded again" {
    start_http
    start_node --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000
    http_set 'hold=1&fields=Cache-Tag:red'
    cli GET item:1 >"$BATS_TEST_TMPDIR/got" 3>&- &
    STARTED+=("$!")
    eventually got item:1 1
    is OK cli INVALIDATE TAG red
    http_set hold=0
    eventually test -s "$BATS_TEST_TMPDIR/got"
    is item:1@0 cat "$BATS_TEST_TMPDIR/got"
    is 2 http_count get item:1
    is item:1@0 cli GET item:1
    is 2 http_count get item:1
}

@test "HTTP: stale-while-revalidate returns the old value at once, and loads a new one" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000 --origin-refresh-beta 0
    http_set 'cache=max-age=1%2C+stale-while-revalidate=6000'
    is a@0 cli GET a
    eventually is 0 cached a
    http_set 'hold=1&cache=max-age=6000'
    is a@0 cli GET a # the origin has not answered yet
    http_set 'hold=0&delay=1000'
    asked_twice() { [ "$(http_count get a)" = 2 ]; }
    eventually asked_twice
    eventually is 1 cached a
    is 2 http_count get a

    # After INVALIDATE, readers do not get the old value. They wait for the new one.
    cli INVALIDATE a
    started=$(date +%s%N)
    is a@0 cli GET a
    [ "$(ms_since "$started")" -ge 900 ]
}

@test "HTTP: errors, garbage, and answers that are too long" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000 retries 2 \
        --origin-breaker-failures 1000 --origin-retry-base-ms 1 --max-item-size 1mb
    http_set status=503
    cli GET a | grep 'ORIGIN http://.*: it answered with status 503'
    is 3 http_count get a # two retries
    http_set status=403
    cli GET b | grep 'it answered with status 403'
    is 1 http_count get b # the origin has refused the request, so there are no retries
    http_set 'status=0&garbage=1'
    cli GET c | grep ORIGIN
    http_set 'garbage=0&length=2000000'
    cli GET d | grep 'longer than max-item-size'
    is 1 http_count get d
    http_set 'status=403' # the body of an error is not used
    cli GET d | grep 'it answered with status 403'
    http_set 'status=0&length=500000'
    [ "$(cli GET e | wc -c)" = 500001 ]
    cli CONFIG SET origin "* http://127.0.0.1:$HTTP_PORT/items/{key} timeout 200"
    freeze "$HTTP_PID"
    cli GET f | grep 'it took too long'
    kill -CONT "$HTTP_PID"
    http_set 'length=0'
    eventually is g@0 cli GET g
}

@test "HTTP: compressed answers are unpacked" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000 --max-item-size 1mb
    http_set 'gzip=1&fields=Content-Encoding:gzip'
    is a@0 cli GET a
    http_set 'length=100000'
    [ "$(cli GET b | tr -d '\n')" = "$(printf '%100000s' '' | tr ' ' x)" ]
    http_set 'length=2000000'
    cli GET c | grep 'longer than max-item-size'
    http_set 'length=0&fields=Content-Encoding:compress'
    cli GET d | grep '^ORIGIN'
    http_set 'gzip=0&fields=Content-Encoding:utf-8' # this is not a compression, and is common
    is e@0 cli GET e
    is "$(printf 'VALUE f 0 3\nf@0\nEND')" memcache 'get f'
}

@test "HTTP: no message shows the user, the password or the query of the URL" {
    start_http
    http_set status=405
    start_node --slowlog-log-slower-than 0 --origin 'a:*' "http://me:secret@127.0.0.1:$HTTP_PORT/items/{key}?t=secret" write behind timeout 60000
    cli MONITOR >"$BATS_TEST_TMPDIR/monitor" 3>&- &
    STARTED+=("$!")
    eventually grep -q OK "$BATS_TEST_TMPDIR/monitor"
    {
        cli CONFIG SET slowlog-max-len 100 origin "a:* http://you:secret@127.0.0.1:$HTTP_PORT/items/{key}?t=secret write behind timeout 60000"
        cli CONFIG SET origin "a:* http://you:sec/secret@127.0.0.1/{key}"
        cli GET a:1
        cli SET a:2 x
        memcache 'get a:3' 'stats herd'
        eventually figure_is writes_lost 1
        cli INFO everything
        cli SLOWLOG GET 100
    } >"$BATS_TEST_TMPDIR/shown"
    grep "^ORIGIN http://127.0.0.1:$HTTP_PORT/items/{key}?...: it answered" "$BATS_TEST_TMPDIR/shown"
    grep -q event=origin_write_lost "$LOG"
    cli SET last 1
    eventually grep -q '"last"' "$BATS_TEST_TMPDIR/monitor"
    [ -z "$(grep -a -e secret -e you: "$BATS_TEST_TMPDIR/shown" "$BATS_TEST_TMPDIR/monitor" "$LOG")" ]
}

@test "HTTP: 202 and 206 are errors, and Cache-Control limits the use of old values" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" ttl 1000 grace 600000 retries 0 timeout 60000 \
        --origin-refresh-beta 0 --origin-breaker-failures 1000
    for status in 202 206; do
        http_set "status=$status"
        cli GET a | grep "^ORIGIN .* status $status: "
    done
    http_set 'status=0&fields=Expires:0'
    is a@0 cli GET a
    is 0 cached a

    http_set 'fields=Cache-Control:max-age=1,must-revalidate'
    is b@0 cli GET b
    http_set 'fields=Cache-Control:max-age=1,stale-if-error=600'
    is c@0 cli GET c
    http_set 'fields=&status=500'
    eventually is 0 cached b c
    cli GET b | grep '^ORIGIN .* status 500'
    is c@0 cli GET c
}

@test "HTTP: loads and delayed writes respect Retry-After" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" write behind timeout 60000 \
        --origin-breaker-failures 1000 --origin-retry-base-ms 1 --origin-retry-max-ms 1
    http_set 'status=503&pause=4'
    printf '%s\r\n' 'GET a' 'GET b' 'SET c 1' QUIT | nc -w 60 127.0.0.1 "$PORT" >"$BATS_TEST_TMPDIR/answers"
    grep '^-ORIGIN .* status 503' "$BATS_TEST_TMPDIR/answers"
    grep '^-ORIGIN .* asked to be left alone' "$BATS_TEST_TMPDIR/answers"
    grep '^+OK' "$BATS_TEST_TMPDIR/answers"
    refused_thrice() { [ "$(figure retry_after)" -ge 3 ]; }
    eventually refused_thrice
    http_set 'status=0&pause=0'
    eventually figure_is writes 1
    cli GET b | grep '^b@'
    is 0 http_count early
}

@test "a redis origin that sends garbage causes errors, and takes no memory" {
    PIPE_PORT=$(free_port)
    python3 - "$PIPE_PORT" "$BATS_TEST_TMPDIR/up" 3>&- <<'END' &
import socket, sys, threading
s = socket.socket()
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("127.0.0.1", int(sys.argv[1])))
s.listen(100)
open(sys.argv[2], "w").write("1")
def serve(c):
    while data := c.recv(65536):
        if b"array" in data:
            c.sendall(b"*1000000000\r\n")
        elif b"long" in data:
            c.sendall(b"$900000000\r\n")
            try:
                while True:
                    c.sendall(b"x" * 65536)
            except OSError:
                return
        else:
            c.sendall(b"\x00\xffgarbage\r\n\r\n")
while True:
    threading.Thread(target=serve, args=(s.accept()[0],), daemon=True).start()
END
    STARTED+=("$!")
    eventually test -e "$BATS_TEST_TMPDIR/up"
    start_node --origin '*' "redis://127.0.0.1:$PIPE_PORT" timeout 3000 retries 1 --max-item-size 1mb
    before=$(rss_kb)
    for key in x array long; do
        cli GET "$key" | grep '^ORIGIN redis://'
    done
    sanitized || [ "$(rss_kb)" -lt $((before + 20000)) ]
    is PONG cli PING
}

# ---- before a key expires ----

# bats test_tags=extended
@test "a key that clients read is loaded again before it expires" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" ttl 3 timeout 60000 --origin-refresh-beta 300
    http_set delay=300
    is a@0 cli GET a
    # From now on, no reader has to wait, although the key expires again and again. The exception is a process that
    # freezes at the wrong moment. So a run may fail, but not three runs in which this process did not freeze.
    spells=$(python3 - "$PORT" <<'END'
import socket, sys, time
s = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
faults = 0
for spell in range(1, 11):
    end = time.time() + 7
    longest = stood_still = 0
    while time.time() < end:
        began = time.time()
        s.sendall(b"GET a\r\n")
        assert s.recv(100) == b"$3\r\na@0\r\n"
        longest = max(longest, time.time() - began)
        slept = time.time()
        time.sleep(0.005)
        stood_still = max(stood_still, time.time() - slept)
    if longest < 0.25:
        break
    faults += stood_still < 0.05
    if faults == 3:
        sys.exit("three readers have waited, the last one for %.2f s" % longest)
else:
    sys.exit("a reader has waited for %.2f s" % longest)
print(spell)
END
    )
    [ "$(http_count get a)" -ge 3 ]
    [ "$(http_count get a)" -le $((20 * spells)) ]
    is 1 http_count peak
    [ "$(figure refreshes)" -ge 2 ]
}

# ---- writes ----

@test "write through: the origin gets the value first, and then the cache" {
    start_redis
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write through ttl 10000 timeout 60000
    is OK cli SET item:1 one
    is one origin GET item:1
    is one cli GET item:1
    [ "$(cli TTL item:1)" -gt 9000 ]
    is OK cli SET item:1 other EX 5000
    [ "$(origin TTL item:1)" -gt 4000 ]
    is "$(printf 'STORED\nHD\nVALUE item:2 0 3\ntwo\nEND')" \
        memcache 'set item:2 0 0 3' two 'ms item:3 3' abc 'get item:2'
    is "$(printf 'two\nabc')" origin MGET item:2 item:3
    is 2 cli DEL item:1 item:2 item:9
    is 1 origin EXISTS item:1 item:2 item:3
    is "$(printf 'DELETED\nNOT_FOUND\nNF')" memcache 'delete item:3' 'delete item:3' 'md item:3'
    is 0 origin EXISTS item:3
    is OK cli SET other 1
    is 1 cli DEL other

    cli INCR item:4 | grep 'ORIGIN .*only SET'
    cli SET item:4 1 NX | grep 'ORIGIN .*only SET'
    cli DEL item:4 other | grep 'ORIGIN .*cannot be in one request'
    memcache 'set item:4 7 0 1' x | grep 'SERVER_ERROR origin .*flags'
    memcache 'incr item:4 1' | grep 'SERVER_ERROR origin .*only plain'
    is "$(printf 'VALUE item:5 0 1\n5\nEND')" memcache 'incr item:4 1 noreply' 'set item:5 0 0 1 noreply' 5 'get item:5'
    is 5 origin GET item:5
    is "$(printf '+OK\n-ORIGIN redis://127.0.0.1:%s: a transaction cannot wait for it to be written\n-EXECABORT Transaction discarded because of previous errors.\n+OK' "$ORIGIN_PORT")" \
        inline MULTI 'SET item:4 1' EXEC
    is 0 origin EXISTS item:4
}

@test "write through: if the origin fails or hangs, nothing is stored" {
    start_redis
    start_node --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write through timeout 60000 retries 1 \
        --origin-breaker-failures 1000
    is OK cli SET item:1 one
    origin CONFIG SET maxmemory 1
    cli SET item:1 two | grep 'ORIGIN .*OOM'
    is one cli GET item:1
    origin CONFIG SET maxmemory 0
    cli CONFIG SET origin "item:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 300 retries 1"
    freeze "$ORIGIN_PID"
    cli SET item:1 three | grep 'ORIGIN .*it took too long'
    memcache 'set item:1 0 0 4' four | grep '^SERVER_ERROR origin .*it took too long'
    is 0 cached item:1
    kill -CONT "$ORIGIN_PID"
    eventually is OK cli SET item:1 five
    is five origin GET item:1
    stop_redis
    cli SET item:1 six | grep '^ORIGIN'
    is 0 info blocked_clients
}

@test "write through: clients may disconnect or stop waiting before the origin answers" {
    local first rule
    start_redis
    first=$ORIGIN_PID rule="a:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000 retries 0"
    ORIGIN_PORT=
    start_redis
    start_node --threads 2 --origin "$rule; b:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000 retries 0"
    is OK cli SET a:1 one
    is OK cli SET b:1 one
    freeze "$first" "$ORIGIN_PID"

    # These clients disconnect. Their requests end with the writes, because a client may close only its sending half.
    for i in 1 2 3; do
        redis-cli -h 127.0.0.1 -p "$PORT" SET "a:$i" two 3>&- &
        eventually is "$i" writers_waiting # on a busy machine, redis-cli may need a second to start
        kill "$!"
    done

    # After CLIENT UNBLOCK, the result of the old write must not become the reply to the next one.
    mkfifo "$BATS_TEST_TMPDIR/in"
    nc 127.0.0.1 "$PORT" <"$BATS_TEST_TMPDIR/in" >"$BATS_TEST_TMPDIR/out" 3>&- &
    STARTED+=("$!")
    exec 9>"$BATS_TEST_TMPDIR/in"
    printf 'CLIENT ID\r\nSET a:4 two\r\n' >&9
    eventually is 4 writers_waiting
    eventually test -s "$BATS_TEST_TMPDIR/out"
    cli CLIENT UNBLOCK "$(head -1 "$BATS_TEST_TMPDIR/out" | tr -dc 0-9)"
    eventually grep -q 'ORIGIN .*not known' "$BATS_TEST_TMPDIR/out"
    printf 'SET b:1 two\r\n' >&9
    eventually is 4 writers_waiting
    kill -KILL "$first" # ends the old writes
    eventually is 1 writers_waiting
    figure_is failures 4
    kill -CONT "$ORIGIN_PID"
    eventually grep -qx '+OK.' "$BATS_TEST_TMPDIR/out"
    is 0 writers_waiting
    is two cli GET b:1
    is two origin GET b:1
    exec 9>&-
}

@test "write through: a finished write is answered, even during CLIENT PAUSE and after the user has lost the right" {
    start_redis
    start_node --origin "a:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000"
    is OK cli ACL SETUSER bob on nopass '~*' +@all
    freeze "$ORIGIN_PID"
    printf 'AUTH bob x\nSET a:1 one\n' | cli >"$BATS_TEST_TMPDIR/told" 3>&- &
    STARTED+=("$!")
    eventually is 1 writers_waiting
    is OK cli ACL SETUSER bob -set
    is OK cli CLIENT PAUSE 3600000 ALL
    kill -CONT "$ORIGIN_PID"
    eventually is "$(printf 'OK\nOK')" cat "$BATS_TEST_TMPDIR/told"
    is one origin GET a:1
}

@test "write through: a request is refused if some of its keys have no origin" {
    local keys
    start_redis
    start_node --origin "a:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000"
    is OK cli SET a:1 one
    for keys in "a:1 x" "x a:1" "x a:1 y"; do
        cli DEL $keys | grep "cannot be in one request"
    done
    is one cli GET a:1
}

@test "write through: DEL works for keys of several nodes, and later requests get their own replies" {
    local rule
    start_redis
    rule="a:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000"
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --origin "$rule"
    seq -f 'SET a:%.0f one' 20 | at 0 >/dev/null
    is 20 origin DBSIZE
    {
        echo DEL a:{1..20}
        echo MGET x y
        echo EXEC
        echo PING
    } | at 0 >"$BATS_TEST_TMPDIR/told"
    is "$(printf '20\n\n\nERR EXEC without MULTI\n\nPONG')" cat "$BATS_TEST_TMPDIR/told"
    is 0 origin DBSIZE
}

# takes_over I N: node I has more than N of the 1024 parts of the key space, with all their items.
takes_over()
{
    [ "$(info_at "$1" cluster_granules_held)" -gt "$2" ] && is 0 info_at "$1" cluster_granules_pulling
}

@test "write through: if a key moves during a write, its new node has the new value" {
    local rule n writers=()
    start_redis
    rule="a:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000 in-flight 100"
    start_cluster 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --origin "$rule"
    seq -f 'SET a:%.0f old' 60 | at 0 >/dev/null
    freeze "$ORIGIN_PID"
    for n in {1..60}; do
        command redis-cli -p "${PORTS[0]}" SET "a:$n" new >>"$BATS_TEST_TMPDIR/told" 3>&- &
        writers+=("$!")
    done
    STARTED+=("${writers[@]}")
    start_member 2 --cluster-forward-timeout 60000 --cluster-hold-ms 60000 --origin "$rule"
    eventually takes_over 2 200 # keys that are being written have to stay until then
    kill -CONT "$ORIGIN_PID"
    wait "${writers[@]}"
    is 60 grep -c OK "$BATS_TEST_TMPDIR/told"
    seq -f 'GET a:%.0f' 60 | at 2 >"$BATS_TEST_TMPDIR/read"
    is 60 grep -c new "$BATS_TEST_TMPDIR/read"
}

@test "write through: after many writes of one key, the cache has the value of the origin" {
    start_redis
    start_node --threads 2 --origin '*' "redis://127.0.0.1:$ORIGIN_PORT" write through timeout 60000
    for w in 1 2 3 4 5 6; do
        for i in $(seq 200); do echo "SET key writer$w-$i"; done | cli >/dev/null 3>&- &
        STARTED+=("$!")
        writers="${writers:-} $!"
    done
    wait $writers
    is "$(origin GET key)" cli GET key
    is 1200 figure writes
}

@test "write behind: the client gets its reply at once, and the origin gets the last value when it is back" {
    start_redis
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write behind timeout 300 ttl 100 \
        --origin-breaker-open-ms 100 --origin-retry-max-ms 100
    is OK cli SET item:0 zero
    eventually is zero origin GET item:0
    stop_redis
    for i in $(seq 100); do echo "SET item:1 v$i"; done | cli | sort -u | grep -x OK
    is "$(printf 'STORED\nVALUE item:2 0 3\ntwo\nEND')" memcache 'set item:2 0 0 3' two 'get item:2'
    is 1 cli DEL item:0
    is v100 cli GET item:1
    [ "$(figure writes_coalesced)" -ge 90 ]

    # If a key is no longer in the cache, the node answers from the writes that wait.
    cli FLUSHALL
    is v100 cli GET item:1
    is "" cli GET item:0

    start_redis
    eventually is v100 origin GET item:1
    eventually is two origin GET item:2
    eventually is 0 queue_bytes
    is 0 figure writes_lost
}

@test "write behind: a key moves to a new node only after its waiting writes" {
    wait_for_nodes
    start_redis
    stop_redis
    rule=(--origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write behind timeout 300)
    write_all() { printf "SET item:%d $1\r\n" {1..30} | at 0 | uniq -c | grep -q ' 30 OK'; }
    start_cluster 1 "${rule[@]}"
    write_all first
    start_member 1 "${rule[@]}"
    eventually takes_over 1 400
    write_all second
    start_redis
    none_wait() { [[ $(at 0 INFO all; at 1 INFO all) != *"origin_write_queue_bytes:"[1-9]* ]]; }
    eventually none_wait
    is "     30 second" eval 'origin MGET $(printf "item:%d " {1..30}) | uniq -c'
    eventually together 2 # these keys had to stay until now
}

@test "while an origin refuses writes, write behind keeps them, and write through returns the error" {
    start_redis
    start_node --origin "behind:* redis://127.0.0.1:$ORIGIN_PORT write behind timeout 60000;
        through:* redis://127.0.0.1:$ORIGIN_PORT write through timeout 60000 retries 0" --origin-breaker-open-ms 100
    write_while() # TEXT: writes the text while the origin refuses writes with this error
    {
        for i in $(seq 8); do is OK cli SET "behind:$i" "$1"; done
        cli SET through:1 "$1" | grep -q "^ORIGIN redis://.*: it answered: $1 "
        is "$1" cli GET behind:8
    }
    read_all() { origin MGET behind:1 behind:2 behind:3 behind:4 behind:5 behind:6 behind:7 behind:8 | uniq -c; }

    origin REPLICAOF 127.0.0.1 "$(free_port)"
    write_while READONLY
    is "" cli GET behind:0 # reads still work
    origin REPLICAOF NO ONE
    eventually is "      8 READONLY" read_all

    origin CONFIG SET min-replicas-to-write 1
    write_while NOREPLICAS
    origin CONFIG SET min-replicas-to-write 0
    eventually is "      8 NOREPLICAS" read_all

    origin CONFIG SET requirepass secret # as when somebody changes the password
    origin -a secret --no-auth-warning CLIENT KILL TYPE normal SKIPME yes
    write_while NOAUTH
    origin -a secret --no-auth-warning CONFIG SET requirepass ""
    eventually is "      8 NOAUTH" read_all

    eventually is 0 queue_bytes
    is 0 figure writes_lost
    [ "$(figure writes_postponed)" -ge 2 ]
    is closed figure breaker
    grep -q 'event=origin_takes_no_write .*reason="it answered: READONLY' "$LOG"
    eventually is OK cli SET through:1 again
}

@test "write behind over HTTP: temporary errors lose no write, and the log names a write that is refused for good" {
    start_http
    start_node --origin '*' "http://127.0.0.1:$HTTP_PORT/items/{key}" write behind timeout 60000 \
        --origin-breaker-open-ms 100 --origin-retry-max-ms 100
    for status in 401 403 404 409 423 507; do
        local postponed
        postponed=$(figure writes_postponed)
        http_set "status=$status"
        is OK cli SET "k$status" "$status"
        tried() { [ "$(figure writes_postponed)" -gt "$postponed" ]; }
        eventually tried
        http_set status=0
        eventually is 0 queue_bytes
        is "$status" http_get "/items/k$status"
    done
    is 0 figure writes_lost

    http_set status=413
    is OK cli SET long x
    eventually figure_is writes_lost 1
    grep -q 'event=origin_write_lost .*key="long" reason="it answered with status 413"' "$LOG"
}

@test "write behind: after the rule has changed, new writes go to the new origin" {
    start_redis
    start_node --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" write behind timeout 300
    old=$ORIGIN_PID
    freeze "$old"
    is OK cli SET item:1 v1
    is OK cli SET item:1 v2
    ORIGIN_PORT=
    start_redis
    is OK cli CONFIG SET origin "item:* redis://127.0.0.1:$ORIGIN_PORT write behind"
    is OK cli SET item:1 v3
    kill -CONT "$old"
    eventually is v3 origin GET item:1
    eventually is 0 queue_bytes
}

@test "write behind: if too many writes wait, further ones are refused" {
    start_node --origin '*' "redis://127.0.0.1:$(free_port)" write behind --origin-write-queue-limit 64kb
    value=$(printf '%30000s' x)
    is OK cli SET a "$value"
    is OK cli SET b "$value"
    cli SET c "$value" | grep 'ORIGIN .*too many writes wait'
    is 1 figure writes_refused
    is 0 cached c
    kill -TERM "$PID"
    do_not_wait
    eventually gone "$PID"
    grep -q 'event=origin_write_lost .*key="a"' "$LOG"
    grep -q 'event=origin_writes_left writes=2' "$LOG"
}

@test "write behind: a stopping node first sends the writes that wait" {
    start_redis
    start_node --origin '*' "redis://127.0.0.1:$ORIGIN_PORT" write behind --shutdown-timeout 600 \
        --origin-breaker-open-ms 100 --origin-retry-max-ms 100
    is OK cli SET warm 1
    eventually is 1 origin GET warm
    stop_redis
    for i in $(seq 50); do echo "SET k$i v$i"; done | cli | sort -u | grep -x OK
    kill -TERM "$PID"
    start_redis
    wait "$PID"
    is v1 origin GET k1
    is v50 origin GET k50
    is 50 origin DBSIZE
}

@test "if the node cannot remember that a key does not exist, readers still get a miss" {
    start_redis
    start_node --threads 2 --origin '*' "redis://127.0.0.1:$ORIGIN_PORT" timeout 60000 --herd-negative-max-items 0
    freeze "$ORIGIN_PID"
    is "100 (none)" crowd 100 none kill -CONT "$ORIGIN_PID"
    is 1 origin_gets
}

# ---- guards ----

@test "the origin gets no requests for keys that are not in the guard" {
    start_redis
    origin MSET item:1 one item:2 two
    start_node --threads 2 --origin 'item:*' "redis://127.0.0.1:$ORIGIN_PORT" guard names negative-ttl 0 timeout 60000

    # Without the filter, the origin gets all requests.
    is one cli GET item:1
    is "" cli GET item:9
    is 2 origin_gets
    is 0 info origin_guarded

    cli BF.MADD names item:1 item:2
    for i in $(seq 3 102); do echo "GET item:$i"; done | cli | grep -v '^$' && return 1
    is two cli GET item:2
    is "$(printf 'VALUE item:1 0 3\none\nEND\nEND\nEN')" memcache 'get item:1 item:7' 'get item:8' 'mg item:9 v'
    is "$(printf '\ntwo\n')" cli MGET item:10 item:2
    is "" cli -n 3 GET item:77
    [ "$(info origin_guarded)" -ge 104 ]
    [ "$(origin_gets)" -le 5 ]
    [ "$(info origin_guard_passed)" -ge 1 ]

    # RENAME replaces the filter as a whole. A key that is missing or is not a Bloom filter guards nothing.
    cli BF.ADD next item:3
    origin SET item:3 three
    cli RENAME next names
    is three cli GET item:3
    is two cli GET item:2
    origin SET item:4 four
    is "" cli GET item:4
    cli SET names text
    is four cli GET item:4
    cli DEL names
    origin SET item:5 five
    is five cli GET item:5
}

@test "a node of a cluster cannot have a guard, because the guard would hide keys that other nodes write" {
    refused --cluster-enabled yes --origin 'a:*' "redis://127.0.0.1:1" guard names
    [ "$status" -ne 0 ]
    [[ $output == *"a node of a cluster can have no guard"* ]]
    start_node --cluster-enabled yes --cluster-port "$(free_port)" --cluster-link-port "$(free_port)" \
        --cluster-client-port "$(free_port)" --cluster-config-file "$BATS_TEST_TMPDIR/state"
    cli CONFIG SET origin "a:* redis://127.0.0.1:1 guard names" | grep 'can have no guard'
    is OK cli CONFIG SET origin "a:* redis://127.0.0.1:1"
}

@test "a guard contains the names of keys that clients write through this node" {
    start_redis
    start_node --threads 2 --origin 'a:*' "redis://127.0.0.1:$ORIGIN_PORT" guard names write through negative-ttl 0 \
        timeout 60000 \
        --origin 'b:*' "redis://127.0.0.1:$ORIGIN_PORT" guard names write behind negative-ttl 0 timeout 60000
    cli BF.RESERVE names 0.0001 100
    is "" cli GET a:1
    is OK cli SET a:1 one
    is STORED memcache 'set a:2 0 0 3' two
    is OK cli SET b:1 three
    is "1 1 1" echo $(cli BF.MEXISTS names a:1 a:2 b:1)
    cli FLUSHDB
    cli BF.MADD names a:1 a:2 b:1
    eventually is three origin GET b:1
    is one cli GET a:1
    is two cli GET a:2
    is three cli GET b:1

    # If the filter is full, the write is refused, because nobody could read the key afterwards.
    cli DEL names
    cli BF.RESERVE names 0.0001 1 NONSCALING
    is OK cli SET a:3 x
    cli SET a:4 x | grep 'ORIGIN .*guard'
    cli SET b:4 x | grep 'ORIGIN .*guard'
    memcache 'set a:4 0 0 1' x | grep 'SERVER_ERROR origin .*guard'
    is 0 origin EXISTS a:4 b:4
    is 1 cli DEL a:3
    is 0 origin EXISTS a:3
    # Without the filter, no name has to be added.
    cli DEL names
    is OK cli SET a:4 x
    is 0 cli EXISTS names
    is x origin GET a:4
}

@test "loads from an origin respect the limit of fetches in herd-protect" {
    needs python3
    start_http
    http_set 'delay=20'
    start_node --herd-protect 'item:* park 600000 lease 600000 fetches 3' \
        --origin 'item:*' "http://127.0.0.1:$HTTP_PORT/items/{key}" timeout 60000
    keys=$(printf 'item:%d ' $(seq 40))
    # shellcheck disable=SC2086
    cli MGET $keys >"$BATS_TEST_TMPDIR/one" 3>&- &
    # shellcheck disable=SC2086
    cli MGET $keys | sed 's/@.*//' | diff - <(printf 'item:%d\n' $(seq 40))
    wait $!
    is 40 http_count get
    is 3 http_count peak
    cli INFO herd | grep '^herd_rule0:.*fetches_now=0,fetches_limit=3,'
}
