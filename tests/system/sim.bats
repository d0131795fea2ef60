#!/usr/bin/env bats
# corral-sim: the formats that it reads, its errors, and its reports.

sim()
{
    "$CORRAL_BIN/corral-sim" --quiet "$@"
}

# ratio POLICY: prints the miss ratio of this policy at the first size, from a table on standard input.
ratio()
{
    awk -v p="$1" '$1 == p { sub(/\*/, "", $2); print $2; exit }'
}

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
    # 3000 requests for the keys 1 to 50. Two thirds are for random keys, some of them popular. The others use all
    # keys in turn.
    awk 'BEGIN { srand(1); for (i = 0; i < 3000; i++) print i % 3 ? 1 + int(50 * rand() * rand()) : 1 + i % 50 }' >keys
}

@test "the same trace gives the same result in all formats" {
    awk '{ print NR, $1, 10 }' keys >trace.tr
    { echo time,key,size; awk '{ print NR "," $1 ",10" }' keys; } >trace.csv
    awk '{ print NR "\t" $1 "\t10" }' keys >bare.tsv
    awk '{ print $1, 1, 0, NR - 1 }' keys >trace.lis
    awk '{ print NR ",key" $1 ",4,6,1,get,0" }' keys >twitter.csv
    expected=$(sim keys --sizes 10 --policies lru,arc | ratio lru)
    [ -n "$expected" ]
    for trace in trace.tr trace.csv trace.lis twitter.csv; do
        [ "$(sim $trace --sizes 10 --by objects --policies lru | ratio lru)" = "$expected" ]
    done
    [ "$(sim bare.tsv --columns time,key,size --sizes 10 --by objects --policies lru | ratio lru)" = "$expected" ]
    [ "$(sim trace.tr --sizes 100 --policies lru | ratio lru)" = "$expected" ] # room for ten objects of ten bytes
    [ "$(sim - --sizes 10 --policies lru <keys | ratio lru)" = "$expected" ]
    gzip -k keys
    [ "$(sim keys.gz --sizes 10 --policies lru | ratio lru)" = "$expected" ]
    zstd -q keys
    [ "$(sim - --sizes 10 --policies lru <keys.zst | ratio lru)" = "$expected" ]
}

@test "packed values have the effect of a larger cache" {
    awk '{ print NR, $1, 10 }' keys >trace.tr
    for policy in lru arc; do
        is "$(sim trace.tr --sizes 200 --policies lru,arc | ratio $policy)" \
            echo "$(sim trace.tr --sizes 50 --packed 0.25 --policies lru,arc | ratio $policy)"
    done
}

@test "a table gives the same result, whichever program has saved it" {
    { echo time,key,size,op; awk '{ print NR ",user:" $1 "," 1000 + $1 * 100 "," (NR % 7 ? "get" : "set") }' keys; } >plain
    expected=$(sim plain --sizes 10000 --policies lru | sed -n 's/^lru *//p')
    [ -n "$expected" ]
    same()
    {
        [ "$(sim "$1" --sizes 10000 --policies lru | sed -n 's/^lru *//p')" = "$expected" ] || { echo "$1"; sim "$1"; return 1; }
    }
    { printf '\357\273\277' && sed 's/$/\r/' plain; } >windows && same windows
    { printf '\377\376' && sed 's/$/\r/' plain | iconv -t UTF-16LE; } >excel && same excel
    { printf '\376\377' && iconv -t UTF-16BE plain; } >wide && same wide
    tr '\n' '\r' <plain >mac && same mac
    tr , ';' <plain >semicolons && same semicolons
    tr , '\t' <plain >tabs && same tabs
    { echo 'sep=;' && tr , ';' <plain; } >sep && same sep
    sed 's/[^,]*/"&"/g' plain >quoted && same quoted
    sed '1s/.*/Timestamp,Object ID,Object Size (Bytes),OPERATION/; s/get/GET/' plain >named && same named
    { printf 'Requests of Monday,,,\n,,,\n' && sed 's/$/,,/; 5s/^/,,,,,\n\n/' plain; } >titled && same titled
    { cat plain && echo "Total,,$(awk -F, '{ s += $3 } END { print s }' plain),"; } >totals && same totals
    awk -F, '{ print $2 "\t" $3 "\t" $4 "\t" (NR > 1 ? "" : "ttl") }' plain >empty_column && same empty_column
    cat plain plain >both
    sim both --sizes 10000 | grep -q "^both: csv, 6000 requests"
    awk -F, 'NR > 1 { $1 = strftime("%Y-%m-%d %H:%M:%S", 1700000000 + $1, 1) } { print $1 "," $2 "," $3 "," $4 }' plain >dates
    same dates
    dated() # FORMAT FIRST-TIME: writes dates. One of them has only one meaning, which decides for all
    {
        TZ=UTC awk -F, -v OFS=, -v format="$1" -v first="$2" 'NR > 1 { $1 = strftime(format, first + $1) } { print }' plain
    }
    dated '%d.%m.%Y %H:%M:%S' 1700000000 >german && same german
    dated '%d.%m.%Y %H:%M' 1704100000 >first_days && same first_days
    [[ $(sim first_days --sizes 10000 2>&1) == "corral-sim: first_days: its dates have the day first"* ]]
    dated '%m/%d/%Y %I:%M:%S %p' 1699832000 >american && same american
    [[ $(sim american --sizes 10000 2>&1) == "corral-sim: american: its dates have the month first"* ]]
    dated '%d/%b/%Y:%H:%M:%S +0000' 1700000000 >web_server && same web_server
    dated '%d/%m/%Y' 1699100000 >either
    run sim either
    [ "$status" -eq 1 ]
    [[ $output == *"either:2: column 1: is the day first, or the month?"* ]]
    sed '2,$s/\(,[0-9]*\),/\1 bytes,/' plain >units && same units
    awk -F, '{ print $1 "," $2 "," (NR > 1 ? sprintf("%.4f", $3 / 1024) : "Size (KB)") "," $4 }' plain >kilobytes && same kilobytes
    awk -F, '{ print $1 "," $2 "," (NR > 1 ? sprintf("%.4f KiB", $3 / 1024) : $3) "," $4 }' plain >kib && same kib
    awk -F, 'NR > 1 { $3 = substr($3, 1, 1) "." substr($3, 2) } { print $1 ";" $2 ";" $3 ";" $4 }' plain >points
    run sim points
    [ "$status" -eq 1 ]
    [[ "$output" == *"points:2: column 3: a size is expected, bytes as a whole number or like 1.5 KB: "* ]]
}

@test "if a size cannot be read and its column has a unit, all sizes are ignored" {
    printf 'key,Size (KB)\na,"1,214"\nb,\nc,1.250\na,\n' >sizes.csv
    sim sizes.csv --sizes 2mb 2>notes | grep -q ' 4 requests .* 3 distinct keys, 1.19 MiB'
    [ ! -s notes ]
    # Between semicolons, 1,214 may also mean a little more than one. Then the trace is simulated without sizes.
    { echo 'key;Size (KB)' && sed 's/$/;2/' keys && echo '1;1,214' && echo '2;3'; } >two_meanings
    { cat keys && echo 1 && echo 2; } >same_keys
    sim two_meanings --sizes 10 --policies lru 2>notes >table
    [ "$(cat notes)" = 'corral-sim: two_meanings:3002: column 2: all sizes are left out, as this one cannot be used: "1,214"' ]
    [ "$(sed -n 's/^lru *//p' table)" = "$(sim same_keys --sizes 10 --policies lru | sed -n 's/^lru *//p')" ]
}

@test "a total below the sizes is not taken for a request" {
    { echo 'key,Size (MB)' && awk 'NR <= 300 { print $1 ",2.04" }' keys; } >sizes
    for total in 612 612.0 611.9; do
        { cat sizes && echo "Total,$total"; } >total.csv
        sim total.csv --sizes 10mb --policies lru | grep -q ' 300 requests '
    done
    { cat sizes && echo 'Total,2.04'; } >key.csv
    sim key.csv --sizes 10mb --policies lru | grep -q ' 301 requests '
    # Below many rows, the sum is enough. Otherwise, the line must have a known word, or no time.
    { cat sizes && echo 'Összesen,612'; } | sim - --sizes 10mb --policies lru | grep -q ' 300 requests '
    for word in Summe Итого 合計; do
        printf "key;size\na;10\nb;20\n$word;30\n" | sim - --sizes 10 --policies lru | grep -q ' 2 requests '
    done
    printf 'time;key;size\n1;a;10\n2;b;20\nÖsszesen;;30\n' | sim - --sizes 10 --policies lru | grep -q ' 2 requests '
    printf 'key;size\na;10\nb;20\nc;30\n' | sim - --sizes 10 --policies lru | grep -q ' 3 requests '
}

@test "a key in quotes may contain separators, quotes and line ends, and errors still name the right line" {
    expected=$(sim keys --sizes 10 --policies lru | ratio lru)
    { echo time,key,op; awk '{ print NR ",\"a \"\"b\"\",\n\n" $1 "\",get" }' keys; } >lines.csv
    sed 's/$/\r/' lines.csv >windows.csv
    { echo key,size; awk '{ print "\"a,b\n" $1 "\",1" }' keys; } >key_first.csv
    for trace in lines.csv windows.csv key_first.csv; do
        sim $trace --sizes 10 --policies lru >table
        grep -q ' 3000 requests' table
        [ "$(ratio lru <table)" = "$expected" ]
    done
    echo '3001,a,frobnicate' >>lines.csv
    run sim lines.csv
    [[ "$output" == "corral-sim: lines.csv:9002: column 3: an operation is expected"* ]]
}

@test "a quote that is part of a key does not hide other requests" {
    # In searches and sizes in inches, the first and the last quote could enclose one long key.
    { echo '"hello' && seq 1 500 && echo 'tv 24"' && seq 1 100; } >searches
    sim searches --sizes 10 --policies lru | grep -q ' 602 requests .* 502 distinct keys'
    { printf '"hello\ntv 24"\n"hi"\n' && seq 1 97; } >few
    sim few --sizes 10 --policies lru | grep -q ' 100 requests .* 100 distinct keys'
    for separator in , '\t' ';'; do
        { echo key,size && echo '"ab,1' && seq -f %g,1 500 && echo 'x24",1' && echo '"cd,1' && echo 'x32",1'; } | tr , "$separator" >first
        sim first --sizes 10 --policies lru | grep -q ' 504 requests .* 504 distinct keys'
        { echo time,key && echo '1,"ab' && seq -f 2,%g 10 && echo '3,x24"'; } | tr , "$separator" >last
        sim last --sizes 10 --policies lru | grep -q ' 12 requests .* 12 distinct keys'
    done
    # An error in a row must not disappear in a key.
    { echo key,size && echo '"ab,1' && echo broken && echo 'x24",1'; } >broken.csv
    run sim broken.csv
    [[ "$output" == "corral-sim: broken.csv:3: column 1: the line ends before all columns"* ]]
}

@test "traces of object stores: requests without a value are ignored, and operations can be numbers" {
    awk '{ print NR * 1000, "REST." (NR % 7 ? "GET" : "PUT") ".OBJECT", $1, 100 + $1
           if (NR % 10 == 0) print NR * 1000, "REST.HEAD.OBJECT", $1 }' keys >ibm
    awk '{ print NR, $1, 100 + $1, NR % 7 ? "get" : "set" }' keys >plain
    sim plain --columns time,key,size,op --sizes 1000 --policies lru | sed -n 's/^lru *//p' >expected
    [ -s expected ]
    sim ibm --sizes 1000 --policies lru >table
    grep -q "^ibm: ibm, 3000 requests (2572 reads), .* 300 rows without a value passed over" table
    sed -n 's/^lru *//p' table | diff - expected
    not grep -q expired table # no key of this trace can expire
    sim ibm --columns time,op,key,size --sizes 1000 --policies lru | sed -n 's/^lru *//p' | diff - expected
    sed 's/REST.PUT.OBJECT/0/; s/REST.GET.OBJECT/1/; s/REST.HEAD.OBJECT/2/' ibm >numbers
    sim numbers --columns time,op,key,size --ops put,get,head --sizes 1000 --policies lru | sed -n 's/^lru *//p' | diff - expected
    run sim numbers --columns time,op,key,size
    [ "$status" -eq 1 ]
    [[ "$output" == *"numbers:1: column 2: an operation that is a number: say what 0, 1, 2 ... mean"* ]]
}

@test "the logs of web servers and proxies are read as they are" {
    # Every page is read once by GET, HEAD or with the answer 304. Other requests and lines do not count.
    awk 'BEGIN { time = "10/Oct/2023:13:55:36 +0000" }
         { method = NR % 5 ? "GET" : "HEAD"
           status = NR % 7 ? 200 : 304
           size = method == "GET" && status == 200 ? 1000 : 0
           print method, "/p?id=" $1, status, size
           if (NR % 50 == 0)
               print "POST /p?id=" $1 " 200 5\nGET /no" NR " 404 5\nGET /p 301 5\nGET /p?id=" $1 " 206 5" }' keys >requests
    line() { awk -v time='10/Oct/2023:13:55:36' -v q='"' "{ print $1 }" requests; } # FORMAT: prints a log
    line '"10.0.0.1 - - [" time " +0000] " q $1 " " $2 " HTTP/1.1" q " " $3 " " $4 " " q "-" q " " q "M (a, b)" q' >nginx.log
    echo '10.0.0.1 - - [10/Oct/2023:13:55:36 +0000] "\x16\x03" 400 157 "-" "-"' >>nginx.log
    cut -d '"' -f 1-3 nginx.log >common.log
    sed 's/^/a.com:80 /' nginx.log >vhost.log
    sed 's| /p| http://a.com/p|' nginx.log >varnish.log
    line '"Oct 10 13:55:36 lb haproxy[7]: 10.0.0.1:9 [" time ".124] web app/s1 0/0/1/4/5 " $3 " " $4 " - - ---- 1/1/0/0/0 0/0 " q $1 " " $2 " HTTP/1.1" q' >haproxy.log
    sed -i '1i Oct 10 13:55:35 lb haproxy[7]: Proxy web started.' haproxy.log
    line '"{\"ts\":1696946136.25,\"request\":{\"method\":\"" $1 "\",\"host\":\"a.com\",\"uri\":\"" $2 "\",\"headers\":{\"A\":[\"b\"]}},\"size\":" $4 ",\"status\":" $3 "}"' >caddy.log
    sed -i '1i {"level":"info","ts":1696946136.25,"msg":"serving initial configuration"}' caddy.log
    line '"{ \"id\": " NR ", \"time_local\": \"" time " +0000\", \"request\": \"" $1 " " $2 " HTTP/1.1\", \"uri\": \"/index.php\", \"status\": \"" $3 "\", \"body_bytes_sent\": \"" $4 "\" }"' >nginx.json
    { echo time,request_method,url,status,bytes && line 'time "," $1 "," $2 "," $3 "," $4'; } >export.csv
    { echo 'time;path;query;method;status;bytes' && line 'time ";/p;" substr($2, 4) ";" $1 ";" $3 ";" $4'; } >split.csv
    gzip -k nginx.log
    expected=$(sim keys --sizes 10 --policies lru | ratio lru)
    for log in nginx.log common.log vhost.log varnish.log haproxy.log caddy.log nginx.json export.csv split.csv nginx.log.gz; do
        sim "$log" --sizes 10 --by objects --policies lru >table
        is "$expected" ratio lru <table
        grep -q ' 3000 requests (3000 reads), 50 distinct keys, 49 KiB, 24[01] rows without a value passed over$' table
    done
    key='A key is a URL with its query string,'
    sim nginx.log | grep -qx "$key but without its host. Only GET and HEAD with status 200 or 304 count."
    # Without a method or a status, this is no web log. The key is the id, as before.
    printf 'time,id,request,size\n1,a,get,5\n2,b,get,5\n' | sim - | grep -q ' 2 requests (2 reads), 2 distinct keys'
    sim split.csv | grep -q "^$key but without its host. Only"
    for log in vhost.log varnish.log caddy.log; do
        sim $log | grep -q "^$key and its host. Only"
    done
}

@test "the logs of containers and clouds give the same result as that of nginx" {
    log() # FORMAT: prints a log. URL, QUERY and SIZE are replaced
    {
        format=$1 awk '{ line = ENVIRON["format"]; sub(/URL/, "/p?QUERY", line); sub(/QUERY/, "id=" $1, line)
                         sub(/SIZE/, 1000 + 37 * $1, line); print line }' keys
    }
    docker() { sed 's/"/\\"/g; s/.*/{"log":"&\\n","stream":"stdout","time":"'$iso'"}/'; }
    time='[10/Oct/2023:13:55:36 +0000]' iso=2023-10-10T13:55:36.100Z
    log "10.0.0.1 - - $time \"GET URL HTTP/1.1\" 200 SIZE \"-\" \"M\"" >nginx
    log '{"request":{"method":"GET","uri":"URL"},"size":SIZE,"status":200}' >caddy
    docker <nginx >docker.log
    docker <caddy >docker_json.log
    sed "s/^/$iso stdout F /" caddy >kubernetes.log
    sed 's/"/\\"/g; s/.*/{"pod":"a","message":"&"}/' nginx >collector.log
    log "[$iso] \"GET URL HTTP/1.1\" 200 - 0 SIZE 22 21 \"-\" \"M\" \"id\" \"a.com\" \"10.0.0.2:80\"" >envoy.log
    log "0f shop $time 10.0.0.1 - 3E REST.GET.OBJECT p \"GET URL HTTP/1.1\" 200 - SIZE 9 7 6" >s3.log
    log "h2 $iso app/a/1 10.0.0.1:9 10.0.0.2:80 0.0 0.1 0.0 200 200 34 SIZE \"GET https://a.com:443URL HTTP/2.0\"" >alb.log
    log '1696946136.123     80 10.0.0.1 TCP_MISS/200 SIZE GET http://a.comURL - HIER_DIRECT/10.0.0.2 -' >squid.log
    log "$time - 200 200 - GET https a.com \"URL\" [Client 10.0.0.1] [Length SIZE]" >manager.log
    { echo '#Version: 1.0'
      echo '#Fields: date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(Referer) cs(User-Agent) cs-uri-query cs(Cookie)'
      log '2023-10-10 13:55:36 FRA2 SIZE 10.0.0.1 GET a.net /p 200 - M QUERY -' | tr ' ' '\t'; } >cloudfront.log
    result() { sim "$1" --sizes 20kb --policies lru | sed -n '1s/^[^,]*, //p; s/^lru *//p'; }
    expected=$(result nginx)
    [[ $expected == '3000 requests (3000 reads), 50 distinct keys, 95 KiB'* ]]
    for file in *.log; do
        is "$expected" result "$file"
    done
    { seq -f '/docker-entrypoint.sh: step %g' 30 && cat nginx; } | docker >started
    result started | grep -q '^3000 requests .* 95 KiB, 30 rows without a value passed over$'
    sed '2s/ cs(Referer)//' cloudfront.log >chosen
    run sim chosen
    [ "$status" -eq 1 ]
    [[ $output == *"chosen: does not begin with the default fields of CloudFront"* ]]
}

@test "the report names the sizes and columns that it does not have" {
    log() { printf '10.0.0.1 - - [10/Oct/2023:13:55:36 +0000] "GET %s HTTP/1.1" %s %s\n' "$@"; }
    # /a gets its later size, /c the median, and /empty one byte.
    log /a 304 0 /a 200 300 /b 200 200 /c 304 0 /empty 200 0 | sim - --sizes 100% --policies lru --out out >table
    grep -q ' 4 distinct keys, 701 bytes$' table
    grep -qx 'The log has no size for 1 of the keys, .* the median size, 200 bytes.' table
    grep -q 'The log has no size for 1 of the keys' out/report.html
    # The page does not fit, so the 304 cannot have stored it.
    log /a 304 0 /a 304 0 /a 200 300 | sim - --sizes 100 --policies lru >table
    is 1.0000 ratio lru <table
    none='No sizes were found, so all keys count as equally large.'
    log /a 200 'HIT 300' | sim - | grep -qx "$none"
    echo '{"url":"/a","weight":300}' | sim - | grep -qx "$none"
    printf 'key,weight,time,who\na,300,1,b\n' | sim - | grep -qx 'Key: "key". Size: none. Time: "time". Left out (see --columns): "weight", "who".'
    not eval "sim keys | grep 'No sizes\|Left out'"
}

@test "a size at which most reads miss is not recommended while more memory helps" {
    # The bend is at 10 objects.
    sim keys --sizes 1,10,50 --policies lru | grep -q '^With 50 objects .* Set maxmemory to '
    sim keys --sizes 1,5,10 --policies lru >table
    grep -q '^With 10 objects .* Choose a larger cache: --sizes curve shows how large. This one needs a maxmemory of 9mb' table
    # Most keys are read only once, so no cache can do better.
    seq 1000 | awk '{ print } NR % 4 == 0 { print }' | sim - --sizes 10,100 --policies lru | grep -q '^With 10 objects .* 80.0 % of reads miss.* Set maxmemory to '
}

@test "JSON lines are read by the names of their members" {
    awk '{ print "{\"time\":" NR ",\"item\":{\"x\":1},\"key\":\"a\\u0062\\/" $1 "\",\"size\":10,\"op\":\"get\"}" }' keys >trace.json
    sim trace.json --sizes 10 --by objects --policies lru >table
    grep -qx 'trace.json: json, 3000 requests (3000 reads), 50 distinct keys, 500 bytes' table
    is "$(sim keys --sizes 10 --policies lru | ratio lru)" ratio lru <table
    # After many lines, one has a time to live. It expires before the last line.
    { seq -f '{"time":%g,"key":"a"}' 5000 && echo '{"time":5001,"key":"a","op":"set","ttl":10}' && echo '{"time":5050,"key":"a"}'; } >late.json
    sim late.json --sizes 1 --policies lru --out late >table
    grep -q '^late.json: json, 5002 requests (5001 reads), .*, times probably in seconds$' table
    grep -q '^lru,1,[0-9.]*,5001,2,1,' late/report.csv
    refuses()
    {
        run sim "$1"
        [ "$status" -eq 1 ]
        [[ $output == *"$2"* ]]
    }
    sed 's/"key"/"k"/' trace.json >other.json
    refuses other.json "has JSON lines without a member 'key' or 'url': say which member is the key, as in --columns key=name"
    { echo '[' && sed 's/^/ /; s/$/,/' trace.json && echo ']'; } >array.json
    sim array.json | grep -q ' 3000 requests (3000 reads), 50 distinct keys, 500 bytes, 2 rows without a value passed over$'
    { echo '[' && sed 's/,/,\n/g' trace.json && echo ']'; } >lines.json
    refuses lines.json "has JSON, but not one object on each line: take - as the trace, and jq -c '.[]' before a pipe"
    # In a cluster, the part of a key in braces decides about its node.
    sed 's/.*/{user:&}:cart/' keys | sim - | grep -q '^stdin: keys, 3000 requests'
}

@test "blocks at the same place of two disks are two keys" {
    # Two hosts with two disks each. Every block is read once.
    for place in "a,0" "a,1" "b,0" "b,1"; do
        seq -f "128166372003061629,$place,Read,%g,4096,151" 4096 4096 409600
    done >msr.csv
    sim msr.csv --sizes 100% --policies lru --out out >table
    grep -qx 'msr.csv: msr, 400 requests (400 reads), 400 distinct keys, 1.56 MiB' table
    grep -qx 'Columns 2, 3 and 5 together are the key.' table
    grep -q ' Columns 2, 3 and 5 together are the key.</p>' out/report.html
    sim msr.csv --columns -,-,key,op,key | grep -q ' 200 distinct keys$'
    # The columns are compared one by one, and not as a joined text.
    printf 'ab,c\na,bc\nab,c\nc,ab\n' | sim - --columns key,key --sizes 100% | grep -q ' 3 distinct keys$'
}

@test "compressed traces are read in the same way as by gzip and zstd" {
    expected=$(sim keys --sizes 10 --policies lru | ratio lru)
    head -n 1500 keys | zstd -q >first
    tail -n +1501 keys | zstd -q >second
    skip='\120\052\115\030\004\000\000\000abcd' # a frame that zstd must skip: pzstd begins with one
    { printf "$skip" && cat first && printf "$skip" && cat second && printf "$skip"; } >frames
    [ "$(sim frames --sizes 10 --policies lru | ratio lru)" = "$expected" ]
    { head -n 1500 keys | gzip && tail -n +1501 keys | gzip && head -c 300000 /dev/zero; } >zeros
    [ "$(sim zeros --sizes 10 --policies lru | ratio lru)" = "$expected" ]
    echo more >>zeros
    run sim zeros
    [ "$status" -eq 1 ]
    [[ "$output" == *"zeros: something that is not packed follows the gzip data" ]]
    zstd -q --long=30 <keys >long
    run sim long
    [ "$status" -eq 1 ]
    [[ "$output" == *"long: is packed by zstd --long: "*"zstd -dc --long=31 before a pipe" ]]
    [ "$(zstd -dc --long=31 long | sim - --sizes 10 --policies lru | ratio lru)" = "$expected" ]
}

@test "times to live are in seconds, whatever the unit of the times" {
    # The key is stored for 10 s, and read after 5 s and after 15 s.
    printf 'time (ms),key,ttl\n0,a,10\n5000,a,10\n15000,a,10\n' >named
    sim named --sizes 10 --policies lru >table
    grep -q "times in milliseconds" table
    [ "$(ratio lru <table)" = 0.6667 ]
    sed 's/ (ms)//' named >unnamed
    sim unnamed --sizes 10 --policies lru | grep -q "times probably in seconds"
    [ "$(sim unnamed --time-unit ms --sizes 10 --policies lru | ratio lru)" = 0.6667 ]
    run sim named unnamed
    [ "$status" -eq 0 ]
}

# record KEY SIZE: prints a record of oracleGeneral. Both numbers must be below 8.
record()
{
    printf '\001\000\000\000'
    printf "\\00$1\\000\\000\\000\\000\\000\\000\\000\\00$2\\000\\000\\000"
    printf '\377\377\377\377\377\377\377\377'
}

@test "records of size 0 are ignored, as by libCacheSim, unless --size-0 count is set" {
    { record 1 5 && record 2 0 && record 1 5 && record 2 0; } >zero
    sim zero --sizes 100% --policies lru >table
    grep -q "2 requests .* 2 rows without a value passed over" table
    [ "$(ratio lru <table)" = 0.5000 ]
    sim zero --sizes 100% --size-0 count | grep -q "4 requests"
    run sim zero --size-0 maybe
    [ "$status" -eq 2 ]
}

@test "traces in libCacheSim's format oracleGeneral can be read" {
    # u32 time, u64 key, u32 size, i64 next, little endian. The keys are 1, 2 and 1.
    for key in 1 2 1; do
        printf '\001\000\000\000'
        printf "\\00$key\\000\\000\\000\\000\\000\\000\\000\\012\\000\\000\\000"
        printf '\377\377\377\377\377\377\377\377'
    done >trace.oracleGeneral
    [ "$(sim trace.oracleGeneral --sizes 100% --policies lru | ratio lru)" = 0.6667 ]
    head -c 60 trace.oracleGeneral >short
    run sim short
    [ "$status" -eq 1 ]
    [[ "$output" == *"short:3: column 12: the file ends in the middle of a record"* ]]
}

@test "belady has the fewest misses, and lru never hits in a loop" {
    for i in 1 2 3 4 5 6 7 8 9 10; do seq 1 100; done >loop
    sim loop --sizes 99 --policies lru,lirs,belady >table
    [ "$(ratio lru <table)" = 1.0000 ]
    # There are 100 first misses, and then about one in each round, because only 99 keys fit.
    awk -v l="$(ratio lirs <table)" -v b="$(ratio belady <table)" 'BEGIN { exit !(b <= l && l < .2 && b >= .1) }'
}

@test "expired keys, deletes and writes are counted separately" {
    # Key a is stored for 10 s. It is read at 5 (hit), at 20 (expired, stored again for 10 s) and at 21 (hit). Key b
    # is written, read, deleted and read.
    cat >ops.csv <<'END'
time,key,size,op,ttl
0,a,10,set,10
5,a,10,get,0
20,a,10,get,0
21,a,10,get,0
22,b,10,set,0
23,b,10,get,0
24,b,10,delete,0
25,b,10,get,0
END
    sim ops.csv --sizes 1000 --policies lru --out out >table
    grep -q "8 requests (5 reads), 2 distinct keys" table
    [ "$(ratio lru <table)" = 0.4000 ]
    grep -q "misses of expired keys: 0.2000 of reads" table
    grep -q '^lru,1000,[0-9.]*,5,2,1,' out/report.csv
}

@test "with --columns, a first line with unknown names is not a request" {
    { echo When,Article,Weight,What; awk '{ print NR ",a" $1 "," 100 + $1 ",get" }' keys; } >plain
    { printf 'Requests of Monday\n\n'; cat plain; } >titled
    { echo home,1,100,get; tail -n +2 plain; } >without
    for columns in time,key,size,op -,key,- key; do
        sim plain --columns "$columns" --sizes 10 --by objects 2>&1 | grep -q '3000 requests'
        sim titled --columns "$columns" --sizes 10 --by objects 2>&1 | grep -q '3000 requests'
    done
    sim without --columns -,key,- --sizes 10 --by objects | grep -q '3001 requests'
}

@test "with --columns, separators are recognised that also occur in texts and numbers" {
    reads() # COLUMNS KEYS AND SIZES
    {
        sim - --columns "$1" --policies lru | head -n 1 | grep -qx "stdin: csv, 3 requests (3 reads), $2"
    }
    printf '1\tk1\t"1,052"\n2\tk2\t"900"\n3\tk1\t"1,052"\n' | reads time,key,size '2 distinct keys, 1.91 KiB'
    printf '1;k1;"1,052"\n2;k2;"900"\n3;k1;"1,052"\n' | reads time,key,size '2 distinct keys, 1.91 KiB'
    printf '1;k1;1,052\n2;k2;900\n3;k1;1,052\n' | reads time,key,size '2 distinct keys, 1.91 KiB'
    printf '1\ta,b\t9\n2\ta,c\t9\n3\ta,b\t9\n' | reads -,key '2 distinct keys'
    printf '1,5;a;7\n2;b;7\n3,5;b;8\n' | reads -,key '2 distinct keys'
    printf '1,a;b=1,200\n2,a;b=2,200\n3,a;b=1,300\n' | reads time,key,size '2 distinct keys, 500 bytes'
    printf '1 a,b 100\n2 a,c 100\n3 a 100\n' | reads time,key,size '3 distinct keys, 300 bytes'
    printf '2024-01-31 12:00:00,a\n2024-01-31 12:00:00,b\n2024-01-31 12:00:01,a\n' | reads time,key '2 distinct keys'
    printf '1|a|3\n2|b|3\n5|a|3\n' | reads time,key '2 distinct keys'
    printf '1;a;1.5 KB;5\n2;b;1.5 KB;5\n3;a;1.5 KB;5\n' | reads time,key,size,ttl '2 distinct keys, 3.00 KiB, times probably in seconds'
    # The list itself may be copied from a table.
    printf '1,2,3\n1,4,3\n1,5,3\n' | reads $'size\tkey\ttime' '3 distinct keys, 3 bytes'
    printf '1,2,3\n1,4,3\n1,5,3\n' | reads 'size;key;-' '3 distinct keys, 3 bytes'
    # An error in a row does not make another separator more likely.
    run sim - --columns time,key <<<$'2024-01-31 12:00:00,a,9\n2024-01-31 12:00:00,,9\n2024-01-31 12:00:00,a,9'
    [[ $output == "corral-sim: stdin:2: column 2: the key is empty" ]]
}

@test "errors in a trace name the line and the column" {
    refuses()
    {
        run sim "$@"
        [ "$status" -eq 1 ] || return 1
        [[ "$output" == *"$expected"* ]] || { echo "$output"; return 1; }
    }
    printf '1 7 100\n2 8 -5\n' >negative.tr
    expected="negative.tr:2: column 3: a size cannot be negative" refuses negative.tr
    printf 'time,key,size\n1,a,10\n2,b\n' >short.csv
    expected="short.csv:3: column 2: the line ends before all columns" refuses short.csv
    printf 'time,key,op\n1,a,frobnicate\n' >op.csv
    expected="op.csv:2: column 3: an operation is expected" refuses op.csv
    printf '1,2,3\n' >bare.csv
    expected="--columns time,key,-,size" refuses bare.csv
    : >empty
    expected="is empty" refuses empty
    gzip -c keys | head -c 300 >cut.gz
    expected="the compressed data ends too early" refuses cut.gz
    { printf '\377\376\0\0' && iconv -t UTF-32LE keys; } >wide
    expected="wide: is UTF-32: take - as the trace, and iconv -f UTF-32 -t UTF-8 before a pipe" refuses wide
    [ "$(iconv -f UTF-32 -t UTF-8 wide | sim - --sizes 10 --policies lru | ratio lru)" = "$(sim keys --sizes 10 --policies lru | ratio lru)" ]
    expected="No such file" refuses nowhere
    mkdir nothing
    expected="is a directory" refuses nothing
    awk 'BEGIN { for (i = 0; i < 200000; i++) print i }' >many
    printf '1 7 100\n9223372036854775807 8 5\n' >late.tr
    expected="late.tr:2: column 1: a time is expected" refuses late.tr
    printf 'key,count\na,5\nb,5000000\n' >count.csv
    expected="count.csv:3: column 2: a count is expected, at most a million" refuses count.csv
    expected="many:11470: column 1: memory is short after 11469 distinct keys" refuses many --memory 1mb
    expected="look at a share of the keys with --sample 0.01" refuses many --memory 1mb
    run sim many --memory 1mb --sample 0.01 --policies lru
    [ "$status" -eq 0 ]
}

@test "requests are simulated in the order of their times, whatever the order of the files and rows is" {
    awk '{ print NR "," $1 }' keys >rows
    expected=$(sim keys --sizes 10 --policies lru,s3fifo | sed -n 's/^lru *//p; s/^s3fifo *//p')
    same() # FILE...
    {
        sim "$@" --sizes 10 --policies lru,s3fifo >table 2>notes
        grep -q ' 3000 requests .*, sorted by time$' table
        [ ! -s notes ]
        is "$expected" sed -n 's/^lru *//p; s/^s3fifo *//p' table
    }
    { echo time,key && tac rows; } >newest_first.csv && same newest_first.csv
    { echo time,key && sort -t, -k2 rows; } >by_key.csv && same by_key.csv
    { echo time,key && awk -F, '{ print $1 * 7919 % 3001 "," $0 }' rows | sort -n | cut -d, -f2-; } >shuffled.csv && same shuffled.csv
    # Servers log a request when it ends, so neighbours may change places.
    { echo time,key && awk '{ print NR + NR * 7 % 20 "," $0 }' rows | sort -n | cut -d, -f2-; } >jumbled.csv && same jumbled.csv
    { echo time,key && head -n 1500 rows; } >log.1
    { echo time,key && tail -n +1501 rows; } >log
    same log log.1
    for server in 0 1; do
        { echo time,key && awk "NR % 2 == $server" rows; } >"server$server"
    done
    same server0 server1
    sim log.1 log | grep -q ' 3000 requests (3000 reads), 50 distinct keys$'
    sim newest_first.csv --columns -,key | grep -q ' 3000 requests (3000 reads), 50 distinct keys$'
    # What belongs to a key is also taken over in the order of the times: here, its size.
    printf 'time,key,size\n3,a,\n1,a,5\n2,a,7\n' | sim - --sizes 100% | grep -q ' 1 distinct keys, 7 bytes, sorted by time$'
}

@test "a column with durations does not change the order of the rows" {
    # A few requests take much longer than the others.
    { echo time,key && awk '{ print int(1 + 10 / (NR * 7919 % 3001 / 3001 + .001)) "," $1 }' keys; } >took.csv
    sim took.csv --sizes 10 --policies lru >table 2>notes
    [ "$(ratio lru <table)" = "$(sim keys --sizes 10 --policies lru | ratio lru)" ]
    grep -q '^corral-sim: took.csv: its times are in no order, and most of them are small. So they are taken for durations, and the rows keep their order. If they are times, set --time-unit$' notes
    sim took.csv --time-unit ms 2>&1 | grep -q ', sorted by time$'
    { echo "time,key" && awk '{ print 1700000000 + int(1 + 10 / (NR * 7919 % 3001 / 3001 + .001)) "," $1 }' keys; } | sim - 2>&1 | grep -q ', sorted by time$'
}

@test "the output of MONITOR is read as it is" {
    { echo OK; awk '{ print 1700000000 + NR ".123456 [0 127.0.0.1:60866] \"GET\" \"user:" $1 "\""
                      print 1700000000 + NR ".123457 [0 127.0.0.1:60866] \"ping\"" }' keys; } >monitor.log
    [ "$(sim monitor.log --sizes 10 --policies lru | ratio lru)" = "$(sim keys --sizes 10 --policies lru | ratio lru)" ]
}

@test "the output of memcached's watch is read as it is" {
    { echo OK; awk '{ print "ts=1700000000.1 gid=" NR " type=item_get key=k" 10 + $1 " status=found clsid=1 cfd=20 size=7" }' keys; } >watch.log
    sim watch.log --sizes 100 --policies lru >table
    is "$(sim keys --sizes 10 --policies lru | ratio lru)" ratio lru <table
}

# The limit of the shell or the container counts, not the memory of the machine.
# bats test_tags=extended
@test "a thousand million keys in little memory are refused or sampled" {
    ! grep -q -e __asan_init -e __tsan_init "$CORRAL_BIN/corral-sim" || skip "sanitizers need more address space than this test leaves"
    run bash -c "ulimit -v 262144; seq 1 1000000000 | '$CORRAL_BIN/corral-sim' - --quiet"
    [ "$status" -eq 1 ]
    [[ "$output" == "corral-sim: stdin:"*": column 1: memory is short after "*" distinct keys"*"--sample 0.01" ]]
    run bash -c "ulimit -v 262144; seq 1 3000000 | '$CORRAL_BIN/corral-sim' - --quiet --sample 0.1 --policies lru,lirs --threads 2"
    [ "$status" -eq 0 ]
    [[ "$output" == *"a sample of 0.1 of the keys"* ]]
}

@test "the error of a sample is within the stated range" {
    awk 'BEGIN { srand(3); for (i = 0; i < 200000; i++) print 1 + int(20000 * rand() * rand()) }' >large
    whole=$(sim large --policies lru --sizes 2000 | ratio lru)
    sim large --policies lru --sizes 2000 --sample 0.2 >table
    grep -q "a sample of 0.2 of the keys; 95 of 100 such samples come within" table
    error=$(sed -n 's/.* come within \([0-9.]*\) .*/\1/p' table)
    awk -v w="$whole" -v s="$(ratio lru <table)" -v e="$error" \
        'BEGIN { exit !(e > 0 && e < .05 && s - w <= e && w - s <= e) }'
}

@test "the report begins with the recommendation, and names the trace without its folder" {
    for i in 1 2 3 4 5 6 7 8 9 10; do seq 1 100; done >loop
    sim "$PWD/loop" --sizes 99 --policies lru,lirs,belady --out out >table
    head -n 1 table | grep -q '^loop: '
    # With twice the memory, all keys fit, so only the first of ten rounds has misses.
    grep -q '^With 99 objects (99 % of all keys) take lirs: [0-9.]* % of reads miss, [0-9]* % less than with lru. Twice the memory would leave 10.0 %, another [0-9]* % less. Set maxmemory to 9mb if a key and its value take 1 KB.$' table
    sed 's/&nbsp;/ /g' out/report.html | grep -o '<h1>.*\|<p class="answer">.*' >page
    [ "$(sed -n 1p page)" = '<h1>loop</h1>' ]
    [[ "$(sed -n 2p page)" == '<p class="answer">With 99 objects (99 % of all keys) take lirs: '* ]]
    not grep -q "$PWD" out/report.html out/report.json
    # belady knows the future, so it is never recommended.
    not eval "sim loop --sizes 12 --policies belady | grep '^With'"
    # The text must not claim that this is the best of all policies, because only two were simulated.
    sim keys --sizes 10 --policies lru,fifo | grep -q '^With .* take lru: [0-9.]* % of reads miss, and no other simulated policy does better\.'
}

# bats test_tags=extended
@test "the report says how large maxmemory must be" {
    # 100 values of 100,000 bytes, and 19 or 29 bytes for each item. The node itself takes 8 MB, and 1 or 3% stay free.
    for i in 1 2 3; do seq -f '%g,100000' 100; done >rows
    { echo key,size && cat rows; } | sim - --sizes 100% --policies s3fifo | grep -q '^With 9.54 MiB .* Set maxmemory to 18mb\.$'
    { echo key,size && cat rows; } | sim - --sizes 100gb --policies s3fifo | grep -q '^With 100 GiB .* Set maxmemory to 18mb\.$'
    { echo key,size && cat rows; } | sim - --sizes 100 --by objects --policies s3fifo | grep -q '^With 100 objects .* Set maxmemory to 18mb\.$'
    for i in 1 2; do seq 1000000; done >many
    sim many --sizes 1000000 --policies fifo | grep -q '^With 1000000 objects .* Set maxmemory to 1011mb if a key and its value take 1 KB\.$'
    sim many --sizes 1000000 --policies lru | grep -q '^With 1000000 objects .* Set maxmemory to 1041mb if a key and its value take 1 KB\.$'
}

@test "if no policy helps, the report says so" {
    for i in 1 2 3 4 5; do seq 1 2000; done >loop
    sim loop --sizes 0.1%,1%,10% --policies s3fifo,lru --out out >table
    grep -qx 'No policy helps: up to 200 objects (10 % of all keys) nearly 100 % of reads miss. Larger caches may help: try --sizes curve.' table
    grep -q '<p class="answer">No policy helps: ' out/report.html
    not grep -q 'class="choice ' out/report.html
    sim loop --sizes 1000,3000 --policies s3fifo,lru | grep -q '^With 3000 objects (more than all keys) take s3fifo: 20.0 % of reads miss'
    seq 1 2000 | sim - --sizes 2000 | grep -qx 'No policy helps: up to 2000 objects (100 % of all keys) nearly 100 % of reads miss.'
}

@test "the first line describes small traces, several files and sizes of 0 correctly" {
    printf 'time,key,size\n1,a,300\n2,a,300\n3,b,400\n' >small.csv
    cp small.csv second.csv
    sim small.csv second.csv --sizes 500 2>&1 >table | grep -q . && return 1
    grep -qx 'small.csv and 1 more: csv, 6 requests (6 reads), 2 distinct keys, 700 bytes, sorted by time' table
    grep -q '^With 500 bytes (71.4 % of all bytes) take ' table
    sed 's/[34]00$/0/' small.csv | sim - --sizes 1 >table
    grep -qx 'stdin: csv, 3 requests (3 reads), 2 distinct keys' table
    grep -q '^With 1 object (50 % of all keys) take ' table
}

@test "if a trace has no reads or no costs, the report recommends nothing about them" {
    printf 'key,op\na,set\nb,set\na,set\n' >writes.csv
    sim writes.csv --sizes 1 --policies lru,fifo --out out >table
    grep -q '3 requests (0 reads)' table
    [ "$(grep -c '^With\|nan' table)" = 0 ]
    [ "$(grep -c 'class="answer"\|nan' out/report.html)" = 0 ]
    for cost in '' 0; do
        printf 'key,cost\na,%s\na,%s\nb,%s\nb,%s\n' "$cost" "$cost" "$cost" "$cost" >free.csv
        sim free.csv --sizes 1 --policies lru,fifo >table
        grep -q '^With .* take lru: 50.0 % of reads miss' table
        [ "$(grep -c '^origin work' table)" = 0 ]
    done
}

@test "for a trace with costs, the report says how much work is left for the database" {
    # Key b costs nine times as much as key a. Each is read twice, and there is room for one.
    printf 'key,op,cost_ms\na,get,1\na,get,1\nb,get,9\nb,get,9\n' >costs.csv
    sim costs.csv --sizes 1 --policies lru,fifo --out out >table
    grep -q '^With 1 object (50 % of all keys) take lru: 50.0 % of the origin.s work is left' table
    [ "$(awk '/^origin work/ { there = 1 } there && $1 == "lru" { print $2 }' table)" = '0.5000*' ]
    [ "$(sed -n 's/^lru,.*,//p' out/report.csv)" = 0.500000 ]
    [ -s out/origin_work.svg ]
    # One expensive key that misses can be most of the work.
    printf 'key,op,cost\na,get,1\na,get,1\na,get,1\nb,get,7\n' >dear.csv
    [ "$(sim dear.csv --sizes 1 --policies lru | awk '/^origin work/ { there = 1 } there && $1 == "lru" { print $2 }')" = '0.8000*' ]
    printf 'key,cost\na,-3\n' >bad.csv
    run sim bad.csv
    [ "$status" -eq 1 ]
    [[ "$output" == *"bad.csv:2: column 2: a cost is expected"* ]]
}

@test "the report is a single page that loads nothing from the network" {
    sim keys --sizes curve --out out >table
    for file in report.html report.csv report.json miss_ratio.svg reuse.svg popularity.svg; do
        [ -s "out/$file" ]
    done
    not grep -E 'src=|<script|<link|url\(' out/report.html
    [ "$(grep -o 'https\?://[^"]*' out/report.html | sort -u)" = http://www.w3.org/2000/svg ] # the name of the format, not an address
    grep -q 'prefers-color-scheme' out/report.html
    grep -q '>wtinylfu<' out/report.html
    # Each picture comes in two widths, because text that is scaled down for a phone cannot be read. The recommended
    # size is marked.
    for width in 900 420; do
        [ "$(grep -c "viewBox=\"0 0 $width " out/report.html)" = 3 ]
    done
    [ "$(grep -c 'class="choice ' out/report.html)" = 2 ]
    if command -v python3 >/dev/null; then
        python3 -m json.tool out/report.json >/dev/null
        python3 -c 'import sys, xml.dom.minidom as m; [m.parse(f) for f in sys.argv[1:]]' out/*.svg
    fi
}

@test "the name of a trace stays text in the report" {
    cp keys '<img src=x>"&.log'
    sim '<img src=x>"&.log' --sizes 10 --policies lru --out out >table
    grep -q '<h1>&lt;img src=x&gt;"&amp;.log</h1>' out/report.html
    not grep -q '<img' out/report.html
    not grep -q 'img' out/report.csv
    ! command -v python3 >/dev/null || python3 -m json.tool out/report.json >/dev/null
}

@test "the report can be read without colours and without a mouse" {
    { seq 1 6 && seq 1 6 && echo 1; } >few
    sim few --sizes 1,3,6 --policies lru,lirs --out out >table
    # LRU has a mark at each size and at its name.
    [ "$(grep -c 'class="dot c1" d="' out/miss_ratio.svg)" -ge 4 ]
    [ "$(grep -o '<div class="wide"[^>]*>' out/report.html | grep -vc 'tabindex="0" aria-label=')" = 0 ]
    sed -n 's/<[^>]*>/ /g; s/  */ /gp' out/report.html >text
    grep -qx ' 4 to 7 7 53.85 % ' text # 6 reads since the last use of each key, and one more for the first key
    grep -qx ' 1 3 ' text              # the most popular key has 3 reads
    grep -qx ' 6 2 ' text
}

@test "the units of sizes mean the same as for a node" {
    for pair in 1k=1000 1kb=1024 1.5K=1500 2m=2000000 2MiB=2097152 1g=1000000000 1gb=1073741824 1e3=1000; do
        sim keys --sizes "${pair%=*}" --policies lru --out out >table
        grep -q "^lru,${pair#*=}," out/report.csv
    done
    sim keys --maxmemory 100m --policies lru --out out >table
    grep -q '"maxmemory": *100000000\b' out/report.json
}

@test "wrong options are refused" {
    for bad in "--policies mru" "--sizes 5x%" "--sizes 0%" "--sizes 5xb" "--by weight" "--sample 2" "--threads 0" "--frob 1" \
        "--columns time,size" "--format pdf"; do
        run sim keys $bad
        [ "$status" -eq 2 ]
        [[ "$output" == corral-sim:* ]]
    done
    run sim
    [ "$status" -eq 2 ]
    sim --help | grep -q belady
}

# The expected results are those of libCacheSim (aa0fc40) for the traces that bench/EVICTION.md names.
# bats test_tags=extended
@test "belady misses as often as in other simulators" {
    traces=${CORRAL_TRACES:-$CORRAL_ROOT/../shared/traces}
    [ -d "$traces" ] || skip "no $traces: set CORRAL_TRACES to where the traces are"
    misses()
    {
        sim "$traces/$1" --policies belady --by objects --sizes "$2" | ratio belady
    }
    [ "$(misses cloudphysics_w92.tr.zst 489)" = 0.7927 ]
    [ "$(misses cloudphysics_w92.tr.zst 4897)" = 0.6290 ]
    [ "$(misses fixtures/cloudphysics_w92.oracleGeneral.zst 4897)" = 0.6290 ]
    [ "$(misses orm_busy.txt.zst 763)" = 0.1718 ]
    [ "$(misses orm_busy.txt.zst 7634)" = 0.0669 ]
    [ "$(misses scarab_recs.txt.zst 2583)" = 0.4665 ]
    [ "$(misses scarab_recs.txt.zst 25836)" = 0.2497 ]
    [ "$(misses arc_oltp.txt.zst 1868)" = 0.4024 ]
    [ "$(misses arc_oltp.txt.zst 18688)" = 0.2379 ]
    [ "$(misses fixtures/lirs_sprite.txt.zst 70)" = 0.5784 ]
    [ "$(misses fixtures/lirs_sprite.txt.zst 707)" = 0.0864 ]
    [ "$(misses fixtures/lirs_loop.txt.zst 1000)" = 0.0129 ]
}

# near TABLE "POLICY RATIO"...: the results in the table differ by at most .0003
near()
{
    table=$1
    shift
    for expected; do
        awk -v p="${expected% *}" -v r="${expected#* }" \
            '$1 == p { gsub(/\*/, ""); found = 1; off = $2 - r; if (off < 0) off = -off }
             END { exit !(found && off < .00031) }' "$table" || { echo "$expected?"; cat "$table"; return 1; }
    done
}

# The sizes are 64 MiB and a tenth of all bytes. beladysize takes a random sample, so its results are only close to
# the published ones (.7116 and .6034). For arc, the published simulator limits the removed keys that it remembers in
# another way, and gets .8129 and .7688.
# bats test_tags=extended
@test "for sizes in bytes, the miss ratios are those that others have published" {
    traces=${CORRAL_TRACES:-$CORRAL_ROOT/../shared/traces}
    [ -d "$traces" ] || skip "no $traces: set CORRAL_TRACES to where the traces are"
    sim "$traces/cloudphysics_w92.tr.zst" --sizes 64mb >table
    sed '/^by bytes/,$d' table >requests
    sed '1,/^by bytes/d' table >bytes
    near requests "lru .8273" "slru .8073" "s3fifo .8126" "gdsf .8085" "arc .8155"
    near bytes "lru .9747" "s3fifo .9614" "gdsf .9748" "arc .9681" "belady .8676"
    awk -v b="$(ratio beladysize <requests)" 'BEGIN { exit !(b >= .7116 && b < .716) }'
    sim "$traces/cloudphysics_w92.tr.zst" --sizes 202976972 >table
    sed '/^by bytes/,$d' table >requests
    sed '1,/^by bytes/d' table >bytes
    near requests "lru .8097" "s3fifo .7356" "gdsf .7582" "arc .7763"
    near bytes "lru .9518" "s3fifo .8619" "gdsf .9509" "arc .9144" "belady .7320"
    awk -v b="$(ratio beladysize <requests)" 'BEGIN { exit !(b >= .6034 && b < .606) }'
}

@test "--as-served is accepted, and changes nothing" {
    sim keys --sizes 10 >plain
    sim keys --sizes 10 --as-served >served
    diff <(grep -v '^read in' plain) <(grep -v '^read in' served)
}

@test "--out makes the parents of its directory, so the README's command works outside a checkout" {
    printf '%s\n' a b a >keys.txt
    sim keys.txt --policies lru --out obj/lab >/dev/null
    [ -s obj/lab/report.html ]
    run sim keys.txt --policies lru --out keys.txt/below/lab
    [ "$status" -eq 1 ]
}
