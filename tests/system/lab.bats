#!/usr/bin/env bats
# corral-sim without a trace: the built-in workloads that `make lab` runs.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
}

sim() { "$CORRAL_BIN/corral-sim" "$@"; }

# misses WORKLOAD POLICY: prints the number of misses in the only size of the report in out/.
misses() { awk -F, -v policy="$2" '$1 == policy { print $5 }' "out/$1/report.csv"; }

@test "the workloads compare LRU, LFU, ARC and the default with the optimum, and are labelled as synthetic" {
    sim --workload all --out out >table
    grep '^Miss ratios on synthetic workloads' table
    grep -E '^workload +cache +lru +lfu +arc +adaptive +optimum$' table
    grep -q synthetic out/report.html
    is 50 grep -c '<polyline' out/report.html # five policies in five pictures, for screens and for phones
    for workload in zipf scans loop shift sizes; do
        grep -E "^$workload +10%( +[0-9.]+%[* ]?){5}$" table
        grep -q "href=\"$workload/report.html\"" out/report.html
        grep -q '"format": "synthetic"' "out/$workload/report.json"
        not grep -q maxmemory "out/$workload/report.html"
    done
}

# bats test_tags=extended
@test "each workload has the effect for which it is named" {
    sim --workload all --sizes 10% --policies lru,lfu,arc,gdsf,optimum --out out
    [ "$(misses zipf lfu)" -lt "$(misses zipf lru)" ]
    [ $(($(misses scans lru) - $(misses zipf lru))) -gt $(($(misses scans arc) - $(misses zipf arc))) ]
    is 500000 misses loop lru
    [ "$(misses loop belady)" -lt 460000 ]
    [ "$(misses shift lru)" -lt "$(misses shift lfu)" ]
    [ "$(misses sizes gdsf)" -lt $(($(misses sizes arc) * 3 / 4)) ]
    [ "$(misses sizes beladysize)" -lt "$(misses sizes gdsf)" ]
}

# bats test_tags=extended
@test "a seed repeats its result, and another seed gives another one" {
    with_seed() { sim --workload zipf --sizes 10% --policies lru --seed "$@" | grep '^lru'; }
    is "$(with_seed 7)" with_seed 7 --threads 1
    [ "$(with_seed 7)" != "$(with_seed 8)" ]
}

@test "policies can be typed as papers write them" {
    sim --workload Loop --sizes 10 --policies 'LRU, S3-FIFO,W-TinyLFU,2Q,ALLKEYS-ARC,wtinylfu-doorkeeper' --out out
    is 'policy lru s3fifo wtinylfu twoq arc wtinylfu-doorkeeper' eval 'cut -d, -f1 out/report.csv | xargs'
    for wrong in lr lruu '' allkeys-; do
        run -2 sim --workload loop --policies "$wrong"
    done
}

@test "a wrong or missing workload gets a message that says what to do" {
    run -2 sim
    [[ $output == *'try --workload all'* ]]
    run -2 sim --workload zipf,scan
    [[ $output == *'no such workload'* ]]
    run -2 sim trace --workload zipf
    [[ $output == *'not both'* ]]
}
