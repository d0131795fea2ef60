# report-full.awk - the tables of the experiment "full" (full.sh). It uses the samples and functions of report.awk.
#
# The first column is Corral, the second one Corral with `pack no`, and all others are its peers. The variables redis,
# valkey and memcached are their versions. The title of a row with a fixed rate ends with "requests/s".

END {
    label["corral"] = "Corral"
    label["corral_plain"] = "Corral, `pack no`"
    label["redis"] = "redis " redis
    label["memcached"] = "memcached " memcached
    if (valkey != "")
        label["valkey"] = "Valkey " valkey
    print_saturated()
    print_ordinary()
    print_summary()
}

function has_rate(row) {
    return row ~ /requests\/s$/
}

function count_rows(with_rate,    i, n) {
    for (i = 1; i <= row_count; i++)
        n += has_rate(title[i]) == with_rate
    return n
}

function print_head(first, with_plain, last,    j, head, line) {
    head = "| " first " |"
    for (j = 1; j <= column_count; j++)
        if (with_plain || column[j] != "corral_plain")
            head = head " " name_of(column[j]) " |"
    line = head = head last
    gsub(/[^|]+/, "---", line)
    print head
    print line
}

function microseconds(ns) {
    return sprintf(ns < 10000 ? "%.2f" : "%.1f", ns / 1000)
}

function hit_ratio(row, contender,    hits) {
    hits = median(row, contender, "hits")
    return hits > 0 ? hits / (hits + median(row, contender, "misses")) : 0
}

# Returns the cells of all servers for one figure: cpu, hits or latency.
function cells(row, figure, with_plain, unit,    j, text, cell) {
    for (j = 1; j <= column_count; j++) {
        if (figure == "cpu")
            cell = microseconds(median(row, column[j], "cpu"))
        else if (figure == "hits")
            cell = sprintf("%.3f", hit_ratio(row, column[j]))
        else
            cell = sprintf("%.0f / %.0f", median(row, column[j], "p50"), median(row, column[j], "p99"))
        if (with_plain || column[j] != "corral_plain")
            text = text " " cell unit " |"
    }
    return text
}

# Returns the ratio to the peer with which Corral compares worst.
function ratio_to_best(row,    j, ratio, worst) {
    for (j = 3; j <= column_count; j++)
        if ((ratio = paired_ratio(row, "corral/" column[j])) > worst)
            worst = ratio
    return worst
}

function print_saturated(    i) {
    if (count_rows(0) == 0)
        return
    print "**Saturated:** 50 clients always have requests waiting.\n"
    print_head("CPU time per request, us", 1, " Corral / best other server | Corral / `pack no` |")
    for (i = 1; i <= row_count; i++)
        if (!has_rate(title[i]))
            printf "| %s |%s %.2f | %.2f |\n", title[i], cells(title[i], "cpu", 1), ratio_to_best(title[i]),
                paired_ratio(title[i], "corral/corral_plain")
    print ""
}

function print_ordinary(    i) {
    if (count_rows(1) == 0)
        return
    print "**Ordinary load:** single reads at a fixed rate, from a load generator with its own core.\n"
    print_head("Values and rate | Figure", 1, "")
    for (i = 1; i <= row_count; i++) {
        if (!has_rate(title[i]))
            continue
        print "| " title[i] " | CPU time per request, us |" cells(title[i], "cpu", 1)
        print "| | p50 / p99 latency, us |" cells(title[i], "latency", 1)
        print "| | hit ratio |" cells(title[i], "hits", 1)
    }
    print ""
}

function summary_row(row, figure, text, unit) {
    if (row in metric)
        print "| " text " |" cells(row, figure, 0, unit)
}

# This is the table of the project's README.
function print_summary(    ordinary) {
    ordinary = "JSON, 1 KB, 40000 requests/s"
    if (!("JSON, 1 KB: reads" in metric))
        return
    print "**In short:**\n"
    print_head("A full cache with JSON", 0, "")
    summary_row("JSON, 1 KB: reads", "cpu", "CPU time for a request on a busy server, values of 1 KB", " us")
    summary_row("JSON, 1 KB: reads, pipelines of 16", "cpu", "... in pipelines of 16", " us")
    summary_row("JSON, 10 KB: reads", "cpu", "... single requests, values of 10 KB", " us")
    summary_row(ordinary, "cpu", "CPU time at 40,000 requests a second, values of 1 KB", " us")
    summary_row(ordinary, "latency", "... p50 / p99 latency", " us")
    summary_row(ordinary, "hits", "... hit ratio in the same memory", "")
}
