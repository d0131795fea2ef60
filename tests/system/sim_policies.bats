#!/usr/bin/env bats
# corral-sim for people who develop policies: parameters, policies in C files, and directories of traces.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
    export CFLAGS='-O0 -g0'
    awk 'BEGIN { srand(1); for (i = 0; i < 20000; i++) print int(4000 * rand() ^ 3) }' >keys
}

sim() { "$CORRAL_BIN/corral-sim" --threads 2 "$@"; }

# cell FILE POLICY COLUMN
cell() { awk -F, -v policy="$2" -v column="$3" '$1 == policy { print $column }' "out/$1.csv"; }
misses() { cell report "$1" 5; }

# breaks SOURCE EDIT MESSAGE: the edited policy fails with this message.
breaks()
{
    sed "$2" "$1" >broken.c
    # The program exits at once, perhaps from a signal handler, so it cannot join its other threads.
    TSAN_OPTIONS=${TSAN_OPTIONS:-}:report_thread_leaks=0 run sim keys --sizes 1000 --policies broken.c
    echo "$output"
    [[ $status == [12] && $output == *"broken.c: $3"* ]]
}

@test "each parameter changes the misses, unless it has its default" {
    sim --help | sed -n 's/^  \([a-z0-9]*:[a-z]*=[0-9.]*\) .*(\(.*\) to \(.*\))$/\1 \2 \3/p' >parameters
    [ "$(wc -l <parameters)" -ge 13 ]
    while read -r usual least most; do
        sim keys --sizes 500 --policies "${usual%:*},$usual,${usual%=*}=$least,${usual%=*}=$most" --out out >table
        is "$(misses "${usual%:*}")" misses "$usual"
        [ "$(misses "${usual%=*}=$least")" != "$(misses "${usual%=*}=$most")" ]
    done <parameters
}

@test "a wrong parameter is explained, and a variant is no line for corral.conf" {
    for wrong in small=2 small=nan small= small=0.1x small smal=0.1 ''; do
        run -2 sim keys --policies "s3fifo:$wrong"
        [[ $output == *'s3fifo:small=0.1 '*'(0 to 1)'* ]]
    done
    run -2 sim keys --policies lru:small=1
    [[ $output == *'has no parameters' ]]
    run -2 sim keys --policies s3fifo:small=0.1,promote=1
    [[ $output == *'write a colon'* ]]
    cat keys keys keys keys | sim - --policies S3-FIFO:small=5%:promote=1 >table
    grep '^s3fifo:small=0.05:promote=1 ' table
    grep '^# No node has' table
    not grep '^maxmemory-policy' table
}

@test "a copy of the program takes a policy file to a plot, and leaves no files behind" {
    needs cc
    mkdir tmp
    cp "$CORRAL_BIN/corral-sim" .
    ./corral-sim --example-policy >'my <own>.c'
    TMPDIR=tmp ./corral-sim keys --sizes 500 --policies 'lru,./my <own>.c,./my <own>.c:rate=0' --out out 2>notes
    is "" cat notes
    rmdir tmp
    grep -q '>my__own_.c<' out/miss_ratio.svg
    [ "$(misses my__own_.c)" -lt "$(misses lru)" ]
    [ "$(misses my__own_.c:rate=0)" -ne "$(misses my__own_.c)" ]
}

# bats test_tags=extended
@test "the source of each built-in policy passes the checks, and has the same misses" {
    needs cc
    for source in "$CORRAL_ROOT"/server/evict/policy_*.c; do
        name=${source##*policy_}
        sim keys --sizes 500 --policies "${name%.c},$source" --out out >table
        is "$(misses "${name%.c}")" misses "policy_$name"
    done
}

@test "a policy that breaks a rule is explained" {
    needs cc
    lru=$CORRAL_ROOT/server/evict/policy_lru.c
    sim --example-policy >car.c
    breaks "$lru" 's/return p->list.tail/& + (p->list.count == 1000 ? 9999999 : 0)/' 'victim() returned item 1000'
    [[ $output == *'had 1000 items'*'arriving() weight 1'* ]]
    breaks "$lru" '/nodes\[id\] = 0/d' 'gone() did not set host->nodes['
    breaks "$lru" '/list_reweigh/d' 'check() has failed an assertion'
    breaks "$lru" '/\.linked/d' 'admitted() has crashed'
    breaks car.c 's/id, 1, 0);/& return id;/' 'victim() returned item'
}

# bats test_tags=extended
@test "other mistakes in a policy are explained, too" {
    needs cc
    lru=$CORRAL_ROOT/server/evict/policy_lru.c
    sim --example-policy >car.c
    # The thread sanitizer delivers no timer signal in an empty loop.
    [ "${VARIANT:-}" = tsan ] || breaks "$lru" 's/return p->list.tail/for (;;)/' 'victim() has not returned after'
    breaks "$lru" 's/return p->list.tail/return 1 + lru_victim(p)/' 'victim() has crashed'
    breaks "$lru" 's/return p->list.tail/return 0/' 'victim() returned no item'
    breaks "$lru" 's/return p->list.tail/static int n; return n++ % 3 ? p->list.tail : p->list.head/' 'two caches'
    breaks "$lru" '/list_rename/d' 'moved() did not set'
    breaks "$lru" '/\.victim/d' '.victim is missing'
    breaks "$lru" 's/^const struct evict_type evict_lru/static const struct evict_type mine/' 'defines no policy'
    breaks "$lru" 's/;$//' 'does not compile'
    breaks car.c 's/return 1;/return 2;/' 'arriving() returned queue 2'
    breaks car.c 's/id, 1, 0);/id, 1, 4);/' 'victim() gave an item 4 hits'
    breaks car.c '/wants_hits/d' 'victim() read the hits'
    breaks car.c '/weight\[0\] += weight/d' 'check() has failed'
    CC=./nothing breaks car.c '' 'there is no C compiler'
}

@test "a directory gives the mean and the worst regret of each policy" {
    mkdir -p traces/more
    printf '%s\n' a b a c a >'traces/a "<b> %.txt'         # with room for two, LRU misses 3 reads, and FIFO 4
    printf '%s\n' a b a c b d | gzip >traces/more/other.gz # 5 and 4
    echo 'about, these traces' >traces/README.txt
    ln -s .. traces/more/loop
    ln -s traces/out out
    for _ in 1 2; do # the first report is no trace
        sim traces --sizes 2 --policies fifo,lru,optimum --out traces/out >table
        grep '^Traces: 2\.' table
    done
    is 'optimum,0.000000,0.000000 lru,0.125000,0.250000 fifo,0.166667,0.333333' eval 'sed 1d out/summary.csv | cut -d, -f1-3 | xargs'
    is '"traces/a ""<b> %.txt"' cell summary fifo 8
    grep -E '^lru +12.5% +25.0% .* other.gz, 2 objects$' table
    not grep '<b>' out/report.html
    python3 -c 'import xml.dom.minidom as m; m.parse("out/regret.svg")'

    echo 1,2,3 >traces/unknown.csv
    run -1 sim traces
    [[ $output == *'unknown.csv is left out'*'mean regret'*'have no reads: 1.'* ]]
}

@test "files that are no traces do not lower the mean regret" {
    mkdir traces
    printf '%s\n' a b a c a >traces/cdn.sha1keys.txt
    printf '%s\n' '[ZoneTransfer]' ZoneId=3 | tee traces/desktop.ini >traces/cdn:Zone.Identifier
    sim traces --sizes 2 --policies fifo,lru --out out
    is 0.333333 cell summary fifo 2
}

@test "two policy files with the same name are told apart, and ~ is the home directory" {
    needs cc
    mkdir home
    sim --example-policy | tee mine.c >home/mine.c
    HOME=home sim keys --sizes 500 --policies 'mine.c:rate=2.0,~/mine.c:rate=2.0' >table
    grep '^mine.c:rate=2 ' table
    grep '^home/mine.c:rate=2 ' table
}

@test "the metadata of a policy includes its lists and its ghosts" {
    sim . --sizes 1000 --policies fifo,lru,arc --out out
    [[ $(cell summary fifo 6) == 0.0* && $(cell summary lru 6) == 8.0* ]]
    [ "$(cell traces arc 10)" -gt 18000 ]
}
