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
