# report.awk - the samples of one section as two tables.
#
#   awk -v columns="redis corral" -v pairs="corral/redis" -f bench/report.awk ROWS SAMPLES
#
# With -v latency=1, the metric is the median latency, and the tables have no CPU time. With
# -v own_tables=1, another program prints the tables, as report-full.awk does.
#
# ROWS:    title TAB metric
# SAMPLES: title TAB round TAB contender TAB the JSON line of corral-load

BEGIN {
    FS = "\t"
    column_count = split(columns, column, " ")
    pair_count = split(pairs, pair, " ")
    label["corral"] = "Corral RESP"
    label["corral_text"] = "Corral text"
    label["corral_meta"] = "Corral meta"
    label["corral_unix"] = "Corral"
    label["corral_epoll"] = "Corral, `io-uring no`"
    label["paused"] = "Corral with pauses"
    label["three"] = "three nodes"
}

NR == FNR {
    title[++row_count] = $1
    metric[$1] = $2
    next
}

{
    cpu[$1, $3, $2] = member($4, metric[$1])
    if ($2 > rounds)
        rounds = $2
    collect($1, $3, "cpu", member($4, metric[$1]))
    collect($1, $3, "user", member($4, "cpu_user_ns"))
    collect($1, $3, "system", member($4, "cpu_system_ns"))
    collect($1, $3, "ops", member($4, "ops_per_second"))
    collect($1, $3, "p50", member($4, "p50_us"))
    collect($1, $3, "p99", member($4, "p99_us"))
    collect($1, $3, "p999", member($4, "p999_us"))
    collect($1, $3, "max", member($4, "max_us"))
    collect($1, $3, "hits", member($4, "hits"))
    collect($1, $3, "misses", member($4, "misses"))
}

END {
    if (!own_tables) {
        print_cpu()
        print ""
        print_rest()
    }
}

function member(json, name,    at) {
    if (!match(json, "\"" name "\":[^,}]*"))
        return ""
    at = RSTART + length(name) + 3
    return substr(json, at, RSTART + RLENGTH - at)
}

function collect(row, contender, what, value) {
    samples[row, contender, what] = samples[row, contender, what] " " value
}

function median_of(text,    n, i, j, t, v) {
    n = split(text, v, " ")
    if (n == 0)
        return 0
    for (i = 2; i <= n; i++) {
        t = v[i] + 0
        for (j = i - 1; j >= 1 && v[j] + 0 > t; j--)
            v[j + 1] = v[j]
        v[j + 1] = t
    }
    return n % 2 ? v[(n + 1) / 2] + 0 : (v[n / 2] + v[n / 2 + 1]) / 2
}

function median(row, contender, what) {
    return median_of(samples[row, contender, what])
}

# Calculates the ratio within each round, and returns the median of these ratios.
function paired_ratio(row, name,    side, r, text) {
    split(name, side, "/")
    for (r = 1; r <= rounds; r++)
        if (cpu[row, side[2], r] > 0)
            text = text " " cpu[row, side[1], r] / cpu[row, side[2], r]
    return median_of(text)
}

function name_of(contender) {
    if (contender in label)
        return label[contender]
    sub(/_unix$/, "", contender)
    gsub(/_/, " ", contender)
    return contender
}

function pair_name(name,    side) {
    split(name, side, "/")
    return name_of(side[1]) " / " name_of(side[2])
}

function print_cpu(    i, j, head, line) {
    head = latency ? "| median latency, us |" : "| server CPU, ns |"
    line = "|---|"
    for (j = 1; j <= column_count; j++) {
        head = head " " name_of(column[j]) " |"
        line = line "---|"
    }
    for (j = 1; j <= pair_count; j++) {
        head = head " " pair_name(pair[j]) " |"
        line = line "---|"
    }
    print head
    print line
    for (i = 1; i <= row_count; i++) {
        line = "| " title[i] " |"
        for (j = 1; j <= column_count; j++)
            line = line sprintf(" %.0f |", median(title[i], column[j], "cpu"))
        for (j = 1; j <= pair_count; j++)
            line = line sprintf(" %.2f |", paired_ratio(title[i], pair[j]))
        print line
    }
}

function print_rest(    i, j, row, hits, asked, spent) {
    print "| case | server | kops/s |" (latency ? "" : " user + system ns |") " hits | p50 us | p99 us | p99.9 us | max us |"
    print "|---|---|---|" (latency ? "" : "---|") "---|---|---|---|---|"
    for (i = 1; i <= row_count; i++)
        for (j = 1; j <= column_count; j++) {
            row = title[i]
            hits = median(row, column[j], "hits")
            asked = hits + median(row, column[j], "misses")
            spent = latency ? "" : sprintf(" %.0f + %.0f |", median(row, column[j], "user"), median(row, column[j], "system"))
            printf "| %s | %s | %.0f |%s %s | %.0f | %.0f | %.0f | %.0f |\n", row, name_of(column[j]),
                median(row, column[j], "ops") / 1000, spent, (asked > 0 ? sprintf("%.0f %%", 100 * hits / asked) : "-"),
                median(row, column[j], "p50"), median(row, column[j], "p99"), median(row, column[j], "p999"),
                median(row, column[j], "max")
        }
}
