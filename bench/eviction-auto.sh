#!/bin/sh
# eviction-auto.sh TRACE... - compares the misses of allkeys-auto with those of the best policy at each cache
# size. Prints a Markdown table with the best policy, and how many more misses allkeys-auto has.
# Needs bin/corral-sim. AUTO_SIZES sets the cache sizes as fractions of the different keys.
set -eu

sizes=${AUTO_SIZES:-0.3%,1%,3%,10%,20%,40%}
policies=adaptive,s3fifo,clock2q,lru,lfu,arc,twoq,slru,lirs,wtinylfu,sieve,auto
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

echo "| trace | $(echo "$sizes" | sed 's/%//g; s/,/ % | /g') % |"
echo "|---$(echo "$sizes" | sed 's/[^,]//g; s/,/|---/g')|---|"
for trace; do
    bin/corral-sim "$trace" --by objects --quiet --sizes "$sizes" --policies "$policies" --out "$out" >"$out/log"
    awk -F, -v name="$(basename "$trace" | sed 's/\..*//')" '
        NR == 1 { next }
        !($2 in known) { known[$2] = 1; order[++n] = $2 }
        $1 == "auto" { auto[$2] = $5; next }
        !($2 in least) || $5 < least[$2] { least[$2] = $5; best[$2] = $1 }
        END {
            printf "| %s |", name
            for (i = 1; i <= n; i++) {
                size = order[i]
                more = sprintf("%+.1f", 100 * (auto[size] / least[size] - 1))
                printf " %s %s %% |", best[size], more + 0 == 0 ? 0 : more
            }
            print ""
        }' "$out/report.csv"
done
