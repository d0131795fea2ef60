# report-full.awk - the tables of the experiment "full" (full.sh). It uses the samples and functions of report.awk.
#
# The first column is Corral, the second one Corral without io_uring, the third one Corral with `pack no`, and all others
# are its peers. The variables redis, valkey and memcached are their versions. The title of a row with a fixed rate ends
# with "requests/s".

END {
    FIRST_PEER = 4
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

function print_head(first, last,    j, head, line) {
    head = "| " first " |"
    for (j = 1; j <= column_count; j++)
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
function cells(row, figure,    j, text, cell) {
    for (j = 1; j <= column_count; j++) {
        if (figure == "cpu")
            cell = microseconds(median(row, column[j], "cpu"))
        else if (figure == "hits")
            cell = sprintf("%.3f", hit_ratio(row, column[j]))
        else
            cell = sprintf("%.0f / %.0f", median(row, column[j], "p50"), median(row, column[j], "p99"))
        text = text " " cell " |"
    }
    return text
}

# Returns the ratio to the peer with which this node compares worst.
function ratio_to_best(row, node,    j, ratio, worst) {
    for (j = FIRST_PEER; j <= column_count; j++)
        if ((ratio = paired_ratio(row, node "/" column[j])) > worst)
            worst = ratio
    return worst
}

function print_saturated(    i) {
    if (count_rows(0) == 0)
        return
    print "**Saturated:** 50 clients always have requests waiting.\n"
    print_head("CPU time per request, us", " Corral / best other server | the same without io_uring | Corral / `pack no` |")
    for (i = 1; i <= row_count; i++)
        if (!has_rate(title[i]))
            printf "| %s |%s %.2f | %.2f | %.2f |\n", title[i], cells(title[i], "cpu"), ratio_to_best(title[i], "corral"),
                ratio_to_best(title[i], "corral_epoll"), paired_ratio(title[i], "corral/corral_plain")
    print ""
}

function print_ordinary(    i) {
    if (count_rows(1) == 0)
        return
    print "**Ordinary load:** single reads at a fixed rate, from a load generator with its own core.\n"
    print_head("Values and rate | Figure", "")
    for (i = 1; i <= row_count; i++) {
        if (!has_rate(title[i]))
            continue
        print "| " title[i] " | CPU time per request, us |" cells(title[i], "cpu")
        print "| | p50 / p99 latency, us |" cells(title[i], "latency")
        print "| | hit ratio |" cells(title[i], "hits")
    }
    print ""
}

# Returns the node's figure, divided by that of a peer. The figure is cpu, p50, p99 or misses.
function ratio_to(row, node, peer, figure,    theirs) {
    theirs = figure == "misses" ? 1 - hit_ratio(row, peer) : median(row, peer, figure)
    if (theirs <= 0)
        return "-"
    return sprintf("%.2f", (figure == "misses" ? 1 - hit_ratio(row, node) : median(row, node, figure)) / theirs)
}

function summary_row(row, text, figure, node,    j, line) {
    line = "| " row " | " text " |"
    for (j = FIRST_PEER; j <= column_count; j++)
        line = line " " ratio_to(row, node != "" ? node : "corral", column[j], figure) " |"
    print line
}

# The table of the project's README is a part of this one.
function print_summary(    i, j, head) {
    print "**As ratios:** the figure of Corral, divided by that of each other server.\n"
    head = "| Load | Figure |"
    for (j = FIRST_PEER; j <= column_count; j++)
        head = head " " name_of(column[j]) " |"
    print head
    gsub(/[^|]+/, "---", head)
    print head
    for (i = 1; i <= row_count; i++) {
        summary_row(title[i], "CPU time", "cpu")
        summary_row(title[i], "CPU time without io_uring", "cpu", "corral_epoll")
        if (!has_rate(title[i]))
            continue
        summary_row(title[i], "misses", "misses")
        summary_row(title[i], "p50 latency", "p50")
        summary_row(title[i], "p99 latency", "p99")
    }
}
