# tiny.bash - short runs of bench/fleet.

FLEET=$BATS_TEST_DIRNAME/../../bench/fleet

tiny_fleet()
{
    "$FLEET/run" --bin "$CORRAL_BIN" --queries 20 --warm-up 0 --seconds 2 --ttl 1 --rate 40 --processes 3 \
        --servers redis,rule --together 20 "$@" 3>&-
}

# working_rows ARGUMENTS...: counts the rows without a failed request. They must also have queries, but fewer than an
# application without a cache, which sends about seven for each cold key.
working_rows()
{
    tiny_fleet "$@" | awk -F '|' '{ print | "cat >&2" } NR > 2 && $9 >= 1 && $9 < 5 && $16 == 0 { n++ } END { print n + 0 }'
}
