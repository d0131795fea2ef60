#!/usr/bin/env bats
# corral-sim: traces from which it could draw wrong conclusions, and the advice that it gives.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
}

sim() { "$CORRAL_BIN/corral-sim" --quiet "$@"; }

# zipf READS KEYS: prints the numbers of keys whose popularity follows Zipf's law.
zipf() { awk -v reads="$1" -v keys="$2" 'BEGIN { srand(1); while (reads--) print int(exp(rand() * log(keys))) }'; }

# within LIMIT A B: checks that two numbers differ by at most LIMIT.
within() { awk -v most="$1" -v a="$2" -v b="$3" 'BEGIN { print a, b; exit !(a != "" && b != "" && a - b <= most && b - a <= most) }'; }

@test "costs give the same result in milliseconds and in seconds" {
    zipf 20000 2000 >keys
    result() # SEPARATOR SLOW QUICK
    {
        { echo "key$1cost" && awk -v OFS="$1" -v slow="$2" -v quick="$3" '{ print $1, $1 % 10 ? quick : slow }' keys; } |
            sim - --sizes 10% --policies lru,cost | grep -v '^read in'
    }
    expected=$(result , 300 2)
    [[ $expected == *'take cost: '* ]]
    is "$expected" result , 0.300 0.002
    is "$expected" result ';' 0,3 0,002
    is "$expected" result , 3e-7 2E-9
    run -1 sim - <<<$'key;cost\na;1.250'
    [[ $output == *'stdin:2: column 2: a cost that has thousands or decimals'* ]]
}

@test "a column named host is not part of the key if it names the visitor" {
    visits() { seq 2000 | awk -v format="$1" '{ printf format "\n", $1 % 250, $1 % 7, $1 % 10 ? 200 : 404 }'; }
    pages() { sim - --policies lru --sizes 1mb | sed -n '1s/^[^,]*, \(.* keys\).*/\1/p'; }
    seven='1800 requests (1800 reads), 7 distinct keys'
    is "$seven" pages < <(visits '{"host":"10.0.0.%d","method":"GET","path":"/%d","code":%d}')
    is "$seven" pages < <(visits '{"host":"2001:db8::%x","method":"GET","path":"/%d","code":%d}')
    is "$seven" pages < <(visits '{"host":"pc%d.example.net","user":"-","method":"GET","path":"/%d","code":%d}')
    is "$seven" pages < <(echo host,logname,method,url,response && visits 'pc%d.example.net,-,GET,/%d,%d')
    # If another column names the visitor, the host is the site.
    is '1800 requests (1800 reads), 1575 distinct keys' pages < <(echo remote,host,user,method,url,status,size &&
        visits '::1,www%d.example.net,-,GET,/%d,%d' | awk '{ print $0 "," NR }')
    # If nothing tells, the user must decide.
    run -1 sim - < <(echo host,url,status && visits 'pc%d,/%d,%d')
    [[ $output == *"--columns 'host=host', and if not, --columns 'host=-'" ]]
    # If the first rows do not contradict the guess, the result still warns.
    { echo host,url,status,size && visits 'pc%d.example.net,/%d,%d' | awk '{ print $0 "," NR }'; } |
        sim - --policies lru | grep 'about 2[0-9][0-9] different hosts. If these are visitors, '
    # Without a method, a code is the status only if its values are those of HTTP.
    is "$seven" pages < <(echo n,url,code && visits '%d,/%d,%d')
    is '2000 requests (2000 reads), 7 distinct keys' pages < <(echo code,url,n && visits '%d,/%d,%d' | sed 's/404$/200/')
}

# figure POLICY COLUMN: prints a column of out/report.csv for the first size.
figure() { awk -F, -v policy="$1" -v name="$2" 'NR == 1 { while ($++c != name); } $1 == policy { print $c; exit }' out/report.csv; }

@test "a sample has the missed bytes and the origin work of the whole trace" {
    { echo key,size,cost && zipf 200000 50000 | sed 's/$/,1000,3/'; } >trace
    sim trace --sizes 10% --policies lru --sample 0.1 --out out
    # All keys are alike, so the three ratios are equal, although the sample lacks the most popular keys.
    within 0.001 "$(figure lru miss_ratio)" "$(figure lru byte_miss_ratio)"
    within 0.001 "$(figure lru miss_ratio)" "$(figure lru origin_work)"
}

@test "the advice leaves few misses that more memory would save" {
    zipf 300000 3000 | sed 's/.*/0 & 100000/' >trace
    sim trace --policies default,lru --out out | tee table
    grep -E '^ +0.10% .* 100.00%$' table
    grep -E '^With .*: 0\.[0-9] % of reads miss.* Set maxmemory to 2[0-9][0-9]mb\.$' table
    grep -E '^ +maxmemory +misses with [a-z0-9]+ \(default\) +best policy +its misses$' table
    grep -E '^> +2[0-9][0-9]mb ' table
    [ "$(grep -cE '^[ >] +[0-9]+mb ' table)" = 8 ]
    not grep 'too short' table
    # A node accepts the lines.
    grep '^maxmemory' table >corral.conf
    is 2 grep -c . corral.conf
    "$CORRAL_BIN/corrald" corral.conf --version
    grep -q '<pre>maxmemory 2' out/report.html
}

@test "a short trace gets ranges that contain the result of a long one, and no size is promised" {
    zipf 400000 20000 | sed 's/.*/0 & 20000/' >long
    head -n 10000 long | sim - --maxmemory 128mb --policies lru --out out | tee table
    grep '^The trace is too short for 128mb' table
    not grep 'Set maxmemory\|^maxmemory\|change almost nothing' table
    grep -q '<p class="warning">The trace is too short' out/report.html
    sim long --maxmemory 128mb --policies lru --out out >warm
    not grep 'too short for' warm
    awk -v warm="$(figure lru miss_ratio)" '/^[ >] +128mb .* to / { found = $3 < 100 * warm && 100 * warm < $5 } END { exit !found }' <(tr -d % <table)
}

@test "a full cache that is still learning which keys are popular counts as not warm" {
    zipf 30000 100000 | sim - --sizes 2000 --warm-up 50% --policies s3fifo | grep '^The trace is too short'
    zipf 30000 100000 | sim - --sizes 2000 --warm-up 50% --policies lru | not grep 'too short for'
}

@test "the warm-up is not counted" {
    { seq 100 && seq 100 && seq 100 && seq 100; } >loop
    misses() { sim loop --policies lru --out out "$@" >/dev/null && tail -n 1 out/report.csv | cut -d, -f4,5; }
    is 200,0 misses
    is 400,100 misses --sizes 100
    is 320,20 misses --sizes 100 --warm-up 20%
    is 400,100 misses --warm-up 0
    for wrong in '--warm-up 50' '--warm-up x' '--maxmemory 1mb' '--maxmemory 10%' '--maxmemory 1gb --sizes 5'; do
        read -ra words <<<"$wrong"
        run -2 sim loop "${words[@]}"
    done
}

@test "the default, LRU, LFU and ARC have their own colours in the report" {
    zipf 3000 300 | sim - --out out
    default=$("$CORRAL_BIN/corrald" --sample-config | sed -n 's/^#maxmemory-policy allkeys-//p')
    for name in "c0\".*>$default (default)" 'c1".*>lru' 'c2".*>lfu' 'c3".*>arc' 'grey".*>fifo'; do
        grep -q "^<path class=\"lead\".*class=\"name $name<" out/miss_ratio.svg
    done
}

# monitor: turns lines of the form "SECONDS WORD..." into the output of MONITOR.
monitor() { awk 'BEGIN { print "OK" } { printf "%.6f [0 127.0.0.1:50000]", 1700000000 + $1; for (i = 2; i <= NF; i++) printf " \"%s\"", $i; print "" }'; }

# reads_and_misses SIZE: simulates standard input with LRU.
reads_and_misses() { sim - --sizes "$1" --by objects --policies lru --warm-up 0 --out out >/dev/null && tail -n 1 out/report.csv | cut -d, -f4,5; }

@test "the write after a miss takes effect only in a cache that has missed, too" {
    # The server evicts a, and gets it again with a new TTL. In a larger cache, the first TTL applies.
    printf '%s\n' '0 GET a' '0 SETEX a 10 v' '1 GET b' '1 SET b v' '8 GET a' '8 SETEX a 10 v' '12 GET a' | monitor >log
    is 4,3 reads_and_misses 1 <log
    is 4,3 reads_and_misses 2 <log
    is 1 figure lru expired
}

@test "a session that is written after each read does not expire" {
    for second in {0..40..2}; do printf '%s\n' "$second GET s" "$second SET s v EX 10"; done | monitor >log
    is 21,1 reads_and_misses 5 <log
}

@test "a deleted or expired key misses until it is written" {
    printf '%s\n' '0 SET a v' '1 DEL a' '2 GET a' '3 GET a' '9 SET a v PX 500' '9.3 GET a' '9.7 GET a' '10 GET a' | monitor >log
    is 5,4 reads_and_misses 5 <log
}

@test "a MONITOR log may have long lines, any line ends, and a last line that is cut off" {
    { echo "0 SET a $(printf '%03000000d' 1)" && echo '1 MGET a b' && echo '2 FLUSHALL' && echo '3 GET c'; } | monitor | head -c -3 >log
    sed 's/^/+/; s/$/\r/' log >from_nc
    { printf '\377\376' && iconv -t UTF-16LE log; } >from_powershell
    for file in log from_nc from_powershell; do
        sim $file --policies lru --warm-up 0 >table
        grep "^$file: monitor, 3 requests (2 reads), 2 distinct keys, 5.72 MiB, 2 rows " table
        grep '^1 requests such as FLUSHALL' table
    done
}

# recording FACT...: prints a recording of a node with room for 10 values, which reads 20 keys in turn.
recording()
{
    printf '%s\n' '# corral record' time_ms,op,key,size,ttl_ms,packed '# server=corral' '# policy=allkeys-lru' '# maxmemory=20971520'
    seq 0 999 | awk '{ print $1 "0,get,k" $1 % 20 ",,,\n" $1 "1,set,k" $1 % 20 ",1200000,," }'
    printf '# %s\n' reads_written=1000 reads=1000 "$@"
}

@test "a recording is simulated at the node's maxmemory and at twice as much, and checked against the node" {
    recording misses=500 | sim - --policies lru | tee table
    grep -E '^ +\(now\) 20mb +100.0% ' table
    grep -E '^> +40mb +0.0% ' table
    grep '^The node itself counted 100.0% misses. Simulating its maxmemory and policy gives 100.0%' table
    grep '^maxmemory ' table
    recording misses=250 hits=250 | sim - --policies lru | tee table
    grep '^The simulation does not match the recorded server' table
    not grep '^maxmemory \|Set maxmemory' table
    recording misses=250 hits=250 | grep -v k1, | sim - --policies lru | grep '^The recording was cut or changed'
}

@test "there is no advice for an application that does not store what it has missed" {
    { printf '%s\n' '# corral record' '# server=redis' '# reads_written=1000' '# hits=300' '# misses=200'
      seq 1000 | awk '{ print $1 ",get,k" $1 % 20 ",,," }'; } | sim - --policies lru | tee table
    grep 'but the trace shows a miss for only 0.0% of the reads' table
    not grep '^maxmemory \|Set maxmemory' table
}

@test "values that pack differently keep their own sizes in a larger cache" {
    # The node holds the last keys, which pack to a tenth. The first ones do not pack at all.
    { printf '%s\n' '# corral record' '# server=corral' '# policy=allkeys-lru' '# maxmemory=10485760' '# packed=0.1'
      seq 2000 | awk '{ print $1 ",set,k" $1 ",50000,," ($1 > 1000 ? 5000 : 50000) }'; } >trace.csv
    sim trace.csv --policies lru | grep '^values are packed: each item takes 0.5[45]'
}

@test "a recording that a spreadsheet has saved gives the same result, and two are refused" {
    recording misses=500 >trace.csv
    result() { sim - --policies lru | grep -v '^read in'; }
    expected=$(result <trace.csv)
    is "$expected" result < <(sed '/^#/s/$/,,,,,/; s/$/\r/' trace.csv | tr , ';')
    is "$expected" result < <(sed 's/[^,]\+/"&"/g' trace.csv)
    run -1 sim - < <(sed 's/size,ttl_ms/ttl_ms,size/' trace.csv)
    [[ $output == *'stdin:2: column 4: a recording has the columns '* ]]
    run -1 sim - < <(cat trace.csv trace.csv)
    [[ $output == *'a second recording begins here'* ]]
    run -1 sim trace.csv trace.csv
    [[ $output == *'cannot be read together'* ]]
}

# recorded FACT...: simulates the rows of standard input as a recording of 10 s, and writes the result to `table`.
recorded()
{
    { echo '# corral record' && awk '{ print } /,(get|miss),/ { n++ } END { print "# reads_written=" n "\n# reads=" n }' &&
        printf '# %s\n' seconds=10 maxmemory=134217728 "$@"; } | sim - --policies lru --out out | tee table
}

@test "a cache without misses is not shrunk for a trace that has seen little of it" {
    rare() { seq 20000 | awk -v every="$1" '{ print $1 ",get,k" ($1 % every ? $1 % 10 : $1) ",2000,," }'; }
    facts=(server=memcached hits=10000 keys=41000 held=82000000 census_keys=3000 unused=0.99)
    rare 150 | recorded "${facts[@]}"
    grep 'too short to tell how much memory is enough' table
    not grep '^maxmemory \|Set maxmemory' table
    for every in 1500 99999; do
        rare $every | recorded "${facts[@]}"
        grep -x 'maxmemory 1[0-2][0-9]mb' table
    done
}

@test "one point of misses is a mismatch at 99% hits" {
    seq 2000 | awk '{ print $1 ",get,k" $1 % 10 ",,," }' | recorded server=corral policy=allkeys-lru hits=990 misses=10
    grep '^The simulation does not match' table
}

@test "there is no advice for collections that grow" {
    { seq 1000 | awk '{ print $1 ",change,k" $1 % 10 ",1000,,\n" $1 ",get,other,,," }' && echo 1000,census,k1,100000,,; } | recorded server=redis hits=500
    grep 'The trace lacks 99% of the bytes in the census' table
    not grep '^maxmemory ' table
    seq 1000 | awk '{ print $1 ",get,k" $1 % 7 ",,," } $1 % 20 == 0 { print $1 ",change,k" $1 % 7 ",1000,," }' | recorded server=redis hits=500
    grep 'the application adds to a collection that exists' table
    not grep '^maxmemory ' table
    seq 1000 | sed 's/$/,get,k,,,/' | recorded server=redis hits=500 field_reads=1000
    grep 'reads single fields' table
    not grep '^maxmemory ' table
}

@test "deletes that memcached has logged as reads are inferred, and the table has the database queries" {
    # A miss, its fill, a hit, a delete, and a delete of the missing key.
    seq 400 | sed 's/.*/&,miss,k,,,\n&,set,k,100,,\n&,get,k,100,,\n&,get,k,100,,\n&,miss,k,,,/' >rows
    recorded server=memcached hits=200 misses=200 hidden_deletes=400 missed_deletes=400 <rows
    grep -E '\(now\) 128mb +lru +50.0% +40$' table
    grep '^maxmemory ' table
    recorded server=memcached hits=200 misses=200 false_reads=400 <rows
    not grep '^maxmemory ' table
}

@test "a hit after the end of a TTL shows that gat has renewed it" {
    { echo 0,set,k,100,5000, && seq 100 | sed 's/.*/&000,get,k,100,,/'; } | recorded server=memcached hits=50
    is 0 figure lru misses
}

@test "conditional writes and TTLs take effect only if their condition holds" {
    is 2,2 reads_and_misses 5 < <(printf '%s\n' '0 DEL a' '1 SET a v XX' '2 GET a' '3 SET b v XX' '4 GET b' | monitor)
    is 1,1 reads_and_misses 5 < <(printf '%s\n' '0 INCR a' '0 EXPIRE a 10 NX' '8 EXPIRE a 10 NX' '9 EXPIRE a 10 LT' '12 GET a' | monitor)
    is 1,0 reads_and_misses 5 < <(printf '%s\n' '0 SET a v' '0 EXPIRE a 1 XX' '0 EXPIRE a 1 GT' '5 GET a' | monitor)
}

@test "all values of the census have the same weight, wherever they are in the trace" {
    seq 1000 | awk '{ print $1 ",get,k" $1 ",1000,," } $1 <= 100 { print $1 ",census,k" $1 ",1000,," ($1 < 100 ? 500 : 100) }' |
        recorded server=memcached | grep 'each item takes 0.5'
}

@test "values that were not seen are assumed to pack a little worse, if the seen ones differ" {
    # census PACKED PACKED: has each tenth of 1000 keys, with these two sizes in turn.
    census() { seq 1000 | awk -v a="$1" -v b="$2" '{ print $1 ",get,k" $1 ",1000,," } $1 % 10 == 0 { print $1 ",census,k" $1 ",1000,," ($1 % 20 ? a : b) }'; }
    census 400 400 | recorded server=memcached | grep 'each item takes 0.4 '
    census 100 700 | recorded server=memcached | grep 'each item takes 0.4[23]'
}
