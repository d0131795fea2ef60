#!/usr/bin/env bats
# corral-sim says which columns and members it has used, and refuses a trace that has two plausible readings.
# shellcheck disable=SC2016 # the formats are programs for awk

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
    awk 'BEGIN { srand(1); for (i = 0; i < 600; i++) print i % 3 ? 1 + int(50 * rand() * rand()) : 1 + i % 50 }' >keys
    EXPECTED=$(sim keys | grep -m 1 '^lru')
}

sim() { "$CORRAL_BIN/corral-sim" --sizes 10 --by objects --policies lru --threads 1 "$@"; }

# table HEADER FORMAT: writes the same rows to trace.csv and trace.json. In the format, k is the key.
table()
{
    awk -v header="$1" "BEGIN { OFS = \",\"; print header } { k = \$1; print $2 }" keys >trace.csv
    awk -F, 'NR == 1 { split($0, names); next }
             { for (i = 1; i <= NF; i++) printf "%s\"%s\":\"%s\"", (i > 1 ? "," : "{"), names[i], $i >"trace.json"
               print "}" >"trace.json" }' trace.csv
}

# both STATUS TEXT [OPTION]...: both files give this exit code and this text.
both()
{
    for file in trace.csv trace.json; do
        status=0
        output=$(sim "$file" "${@:3}" 2>&1) || status=$?
        echo "$output"
        [[ $status == "$1" && $output == *"$2"* ]] || return 1
        [[ -z ${SAME:-} || $output == *'(600 reads), 50 distinct keys'*"$EXPECTED"* ]] || return 1
    done
}

# reads TEXT [OPTION]...: both files have the same reads as `keys`.
reads() { SAME=yes both 0 "$@"; }
refuses() { both 1 "$@"; }

@test "the result names the columns that were used, and those that were left out" {
    table 'time,<who>,path,request_query,verb,response,bytes_sent' 'NR, "a", "/" int(k / 7), "p=" k % 7, "GET", 200, 99'
    reads 'Key: "path", "request_query". Size: "bytes_sent". Time: "time". Method: "verb". Status: "response". Left out (see --columns): "<who>".' --out out
    grep -q 'Left out (see --columns): "&lt;who&gt;"' out/report.html
    { seq -f '{"key":"a%g","note":"a text that fills the first lines"}' 12000 && echo '{"key":"a","size":9,"late":1}'; } >late.json
    sim late.json | grep -qx 'Key: "key". Size: "size". Time: none. Left out (see --columns): "note", "late".'
    table "$(seq -s, -f c%g 40),key" "$(seq -s, 40), k"
    reads 'Key: "key".'
}

@test "files may have their columns in different orders, and other names are shown" {
    printf 'vhost,path,query\na.org,/,b=1\n' >one.csv
    printf 'args,uri,vhost\nb=1,/,a.org\n' >two.csv
    sim one.csv one.csv two.csv >result
    grep -q ' 1 distinct keys' result
    is 2 grep -c 'Key: ' result
    grep -q '^In two.csv: Key: "args", "uri", "vhost"' result
}

@test "--columns chooses columns by their names" {
    table 'key,shop,Product,length,ttl' 'NR, k % 2, int(k / 2), 2, "never"'
    reads '100 KiB' --columns key=shop,key=product --columns 'size_kb=length,ttl=-'
    refuses 'has no column or member "weight"' --columns key=shop,size=weight,ttl=-
    refuses '--columns key=name' --columns key=nothing
    for bad in size= size=a,size=b key=a,size weight=a; do
        run sim trace.csv --columns $bad
        [ "$status" -eq 2 ]
    done
    run sim trace.json --columns key
    [[ $status == 1 && $output == *'--columns takes by name'* ]]
    table 'path,page,status' '"/", k, 200 "\n/", NR, 404'
    reads 'Key: "page"' --columns key=page
    sim trace.csv --columns -,key,status | grep -q '(600 reads)'
    table cache_key,url,result 'k, "/", 200 "\n" NR, "/", 404'
    reads 'Key: "cache_key"' --columns status=result
}

@test "a column that may belong to the key is not left out in silence" {
    table path,qs '"/" int(k / 7), "p=" k % 7'
    refuses "If so, say --columns 'query=qs', and if not, --columns 'query=-'"
    reads '' --columns query=qs
    both 0 ' 8 distinct keys' --columns query=-
    table path,params.page '"/" int(k / 7), k % 7'
    refuses query=params.page
    table uri,full_url '"/index.php", "/" k'
    refuses url=full_url
    reads '' --columns url=full_url
    table key,url,status '"secret" NR % 2, "/" k, 200'
    refuses "'url=url', and if not, --columns 'key=key'"
    table path,domain,bytes '"/" int(k / 2), k % 2 ? "a.org" : "b.org", 100 + k'
    refuses host=domain
    table object,id '"user", k'
    refuses key=id
    # These change nothing, or belong to something else.
    table url,qs,referer_url,hostname,cookie,query_time,bytes '"/?p=" k, "p=" k, "/" NR, "web-" NR % 3 ".a.org", "id=" NR, NR, k'
    reads 'Key: "url".'
    table uri,request.proto,ServiceURL,proxy_url '"/" k, "HTTP/" NR % 2, "http://b" NR % 3, "http://10.0.0." NR % 3 "/" k'
    reads 'Key: "uri".'
}

@test "host is a part of the key only if it names the site" {
    table host,clientip,path '"web-" NR % 4, "192.0.2.1", "/" k'
    refuses "--columns 'host=-'"
    reads 'Key: "path".' --columns host=-
    both 0 'Key: ' --columns host=host
    [[ $output != *' 50 distinct keys'* ]]
    for host in '"web-" NR % 4 ".a.org"' 'NR % 2 ? "anna" : "ben"' 'sprintf("%c%c.a.org", 97 + NR % 26, 97 + NR % 7)'; do
        table host,path,bytes "$host"', "/" k, k'
        refuses host=-
    done
    table host,vhost,clientip,path '"web-" NR % 4, "a.org", "192.0.2.1", "/" k'
    reads 'Left out (see --columns): "host"'
    table host,path '"web-1", "/" k'
    reads 'Left out (see --columns): "host"'
    table host,path 'k % 2 ? "a.org" : "b.org", "/" int(k / 2)'
    reads 'Size: none. Time: none.'
    table host,path,bytes '"shop" k % 2 ".org", "/" int(k / 2), k'
    reads 'Size: "bytes"'
    { echo host,path && seq -f web-1,/%g 2500 && echo web-2,/1; } >joined.csv
    run sim joined.csv
    [[ $status == 1 && $output == *'joined.csv:2502: column 1: a second name'* ]]
}

@test "columns that decide what counts, and how much, are not left out in silence" {
    table key,command 'k, "get\n" k, "set"'
    refuses op=command
    table url,how '"/" k, "GET\n/" NR, "POST"'
    refuses method=how
    reads '' --columns method=how
    table url,result '"/" k, "200\n/" NR, 404'
    refuses status=result
    table url,code '"/" k, "200\n/" NR, 404'
    reads 'Status: "code"'
    table url,status '"/" k, "info"'
    refuses 'has no HTTP status'
    table url,size,response_size '"/" k, 30, 5000'
    refuses size=response_size
    table url,method,status '"/" k, NR == 9 ? "GET." : "GET", 200'
    refuses 'a method like GET is expected'
    table url,method,status '"/" k, " GET ", " 200"'
    reads ''
}

@test "of two columns with one meaning, the one whose values fit is used" {
    table time,timestamp,key 'NR * 7919 % 101, 1700000000 + NR, k'
    reads 'Time: "timestamp"'
    table request,path,status,status_code '"r" NR, "/" k, "info", 200'
    reads 'Key: "path". Size: none. Time: none. Status: "status_code".'
    echo '{"message":"loaded","key":"a.pem"}' >>trace.json
    reads 'Key: "path"'
}

@test "days and minutes are not taken for seconds" {
    # The key lives for ten minutes, and is read after five and after fifteen.
    printf 'time,key,ttl\n46093.5,a,600\n46093.503472,a,600\n46093.510417,a,600\n' >days.csv
    run sim days.csv
    [[ $status == 1 && $output == *'--time-unit s or --time-unit days' ]]
    sim days.csv --time-unit days | grep -q '^lru *0.6667'
    sim days.csv --time-unit s | grep -q '^lru *0.3333'
    printf 'time (h),key,TTL (min)\n12,a,10\n12.0833,a,10\n12.25,a,10\n' | sim - | grep -q '^lru *0.6667'
    # Without times to live, the unit only matters if the rows must be sorted.
    table time,key 'sprintf("%.6f", 46093 + NR / 1000), k'
    reads ''
    tac trace.json >newest_first.json
    run sim newest_first.json
    [[ $status == 1 && $output == *'--time-unit days' ]]
    sim newest_first.json --time-unit days | grep -qxF "$EXPECTED"
    table 'time,key,ttl (weeks)' 'NR, k, 1'
    refuses 'has an unknown unit'
    table time,key,ttl '1700000000 + NR, k, 1700000060 + NR'
    refuses 'looks like times of expiry'
    table time,key,ttl 'int(1 + 10 / (NR * 7919 % 601 / 601 + .001)), k, 60'
    refuses 'its times look like durations'
}
