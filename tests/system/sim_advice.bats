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

# within MOST A B: checks that two numbers differ by at most MOST.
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
    # If another column names the visitor, the host is the server.
    is '1800 requests (1800 reads), 1575 distinct keys' pages < <(echo remote,host,user,method,url,status && visits '::1,www%d,-,GET,/%d,%d')
    # If nothing tells, the result asks.
    { echo host,url,status && visits 'pc%d,/%d,%d'; } | sim - --policies lru | grep 'about 2[0-9][0-9] different hosts. If these are visitors, '
    # Without a method, a code can be anything.
    is '2000 requests (2000 reads), 7 distinct keys' pages < <(echo n,url,code && visits '%d,/%d,%d')
}
