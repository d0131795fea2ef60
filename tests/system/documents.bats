#!/usr/bin/env bats
# Compares the manual with the programs. These tests fail if a command, an option, a counter, an event or a module is
# missing in the manual, if a link leads nowhere, or if a command on a page does not do what the page says.

setup()
{
    load helper
    cd "$CORRAL_ROOT" || return 1
    # the manual, and the pages beside the code that have its details
    PAGES=(*.md docs/*.md server/*/*.md server/*/*/*.md cluster/OPERATING.md bench/sim/*.md)
}
teardown() { stop_all; }

# Writes all names of commands in the same way, because they can be CONFIG GET or config|get. Leaves out each HELP.
names()
{
    tr 'A-Z|' 'a-z ' | sed 's/\r$//' | grep -v -e ' help$' -e '^$' | sort -u
}

# column HEAD N: prints the names in column N of the table in REDIS.md whose first column has this head.
column()
{
    awk -F'|' -v head="| $1 |" -v n="$2" 'index($0, head) == 1 { on = 1 } !/^\|/ { on = 0 } on { print $(n + 1) }' docs/REDIS.md |
        grep -o '`[^`]*`' | tr -d '`' | names
}

# missing LIST OTHER TEXT: prints the lines of a list that are not in the other one, and fails if there are any.
missing()
{
    local lost

    lost=$(comm -23 "$1" "$2")
    [ -z "$lost" ] || {
        echo "$3: $lost" >&2
        return 1
    }
}

@test "REDIS.md names all commands that only Corral or only redis 7.0 has" {
    cut -d' ' -f1 tests/wire/redis-7.0/commands.txt | names >"$BATS_TEST_TMPDIR/real"
    start_node
    cli COMMAND LIST | names >"$BATS_TEST_TMPDIR/node"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/node")" -gt 300 ]
    is "$(comm -23 "$BATS_TEST_TMPDIR/real" "$BATS_TEST_TMPDIR/node")" column 'Not here' 1
    is "$(comm -13 "$BATS_TEST_TMPDIR/real" "$BATS_TEST_TMPDIR/node")" column From 2
}

@test "COMMAND DOCS describes subcommands in whole sentences" {
    start_node
    cli COMMAND DOCS 'client|tracking' | grep 'Sets whether this connection gets a message when keys change'
    cli COMMAND DOCS 'hotkeys|get' | grep 'returns the most used keys if hotkeys-top-k is set\.$'
}

@test "OPTIONS.md and COUNTERS.md are up to date, and OPTIONS.md has every option" {
    docs/reference.sh options | diff docs/OPTIONS.md -
    docs/reference.sh counters | diff docs/COUNTERS.md -
    "$CORRAL_BIN/corrald" --sample-config | sed -n 's/^#\([a-z][a-z-]*\) .*/\1/p' | sort >"$BATS_TEST_TMPDIR/node"
    sed -n 's/^`\([a-z-]*\)` |.*/\1/p' docs/OPTIONS.md | sort >"$BATS_TEST_TMPDIR/page"
    missing "$BATS_TEST_TMPDIR/node" "$BATS_TEST_TMPDIR/page" "not named"
    missing "$BATS_TEST_TMPDIR/page" "$BATS_TEST_TMPDIR/node" "named, but not there"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/page")" -gt 100 ]
}

@test "the states in REPLICATION.md are up to date" {
    cluster/granule/write_docs --check
}

@test "TOOL.md is up to date" {
    "$CORRAL_BIN/corral" help --markdown | diff docs/TOOL.md -
}

@test "the charts show the figures of the tables in bench/" {
    needs python3
    bench/charts/draw.py --check
    # The check must notice a new figure.
    cp -r bench/charts bench/apps bench/*.md "$BATS_TEST_TMPDIR"
    sed -i '/^| films, JSON /s/| [0-9]* |/| 12345 |/2' "$BATS_TEST_TMPDIR/MEMORY.md"
    run "$BATS_TEST_TMPDIR/charts/draw.py" --check
    [ "$status" -eq 1 ]
    [[ $output == *"memory.svg differs"* ]]
}

# Prints all words with a hyphen, such as names of options and tools. All of them also stand in the sources, even those
# of other programs.
hyphened()
{
    grep -IohE "$@" | sed 's/^`//; s/^--//; s/[` ]$//' | sort -u
}

@test "all options that a page names exist" {
    hyphened -r --exclude='*.md' '[a-z][a-z0-9]*(-[a-z0-9]+)+' server cluster protocol bench tests Makefile configure \
        >"$BATS_TEST_TMPDIR/sources"
    hyphened '`(--)?[a-z][a-z0-9]*(-[a-z0-9]+)+[` ]' "${PAGES[@]}" >"$BATS_TEST_TMPDIR/pages"
    missing "$BATS_TEST_TMPDIR/pages" "$BATS_TEST_TMPDIR/sources" "named, but not there"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/pages")" -gt 150 ]
}

@test "MOVING.md translates each option of memcached, and the node accepts the result" {
    needs memcached
    sed -n '/^## From memcached/,$p' docs/MOVING.md >"$BATS_TEST_TMPDIR/table"
    for flag in $(memcached -h | sed -n 's/^\(-[A-Za-z]\)[ ,].*/\1/p'); do
        seen=$((seen + 1))
        cut -d'|' -f2 "$BATS_TEST_TMPDIR/table" | grep -q -e "\`$flag[ \`]" || lost="$lost $flag"
    done
    is "" echo "$lost"
    [ "$seen" -gt 30 ]
    grep -o -e '`--[a-z-]* [^`]*`' "$BATS_TEST_TMPDIR/table" | tr -d '`' | while read -r words; do
        words=${words//FILE//dev/null}
        eval "'$CORRAL_BIN/corrald'" "${words//USER/nobody}" --version | grep '^corrald '
    done
}

@test "a node shows every counter that COUNTERS.md names" {
    start_member 0 # some counters are only shown in a cluster
    { cli INFO everything; memcache stats | sed 's/^STAT //; s/ /:/'; } | sed -n 's/^\([a-z0-9_]*\):.*/\1/p' |
        sort -u >"$BATS_TEST_TMPDIR/shown"
    sed -n '/^## Fields/q; s/^\(`[a-z0-9_]*`\) |.*/\1/p; s/^As in memcached: //p' docs/COUNTERS.md | tr -d '`' | tr ' ' '\n' | sort -u >"$BATS_TEST_TMPDIR/page"
    missing "$BATS_TEST_TMPDIR/page" "$BATS_TEST_TMPDIR/shown" "not shown"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/page")" -gt 100 ]
}

@test "ARCHITECTURE.md names every folder" {
    lost=
    for folder in server/*/ server/nodes/*/; do
        grep -q -F -- "\`${folder#server/}\`" ARCHITECTURE.md || lost+=" $folder"
    done
    is "" echo "${lost:-}"
}

@test "LOG.md has every event of the log" {
    find server -name '*.c' -exec cat {} + | tr '\n' ' ' | grep -oE 'log_event\([^,]*, *"[a-z_]+"' |
        grep -oE '[a-z_]+"$' | tr -d '"' | sort -u >"$BATS_TEST_TMPDIR/events"
    grep -o '`[a-z_]*`' docs/LOG.md | tr -d '`' | sort -u >"$BATS_TEST_TMPDIR/page"
    missing "$BATS_TEST_TMPDIR/events" "$BATS_TEST_TMPDIR/page" "not named"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/events")" -gt 60 ]
}

# Runs all commands of a page. A page can exclude a command, and gives the reason (documents/play).
plays()
{
    needs unshare
    needs redis-server
    run "$CORRAL_ROOT/tests/system/documents/play" "$1"
    echo "$output"
    [ "$status" -ne 77 ] || skip "this machine has no namespaces, or no database"
    [ "$status" -eq 0 ]
}

@test "this file plays the commands of every page" {
    for page in $(awk '/^```(sh|console|memcached|python)$/ && previous !~ /^<!-- not run: / { print FILENAME } { previous = $0 }' \
        "${PAGES[@]}" | sort -u); do
        grep -q -F "{ plays $page; }" "$BATS_TEST_FILENAME" || lost="$lost $page"
    done
    # A block without a language would be ignored.
    lost+=$(awk '/^```/ { fences[FILENAME] += $0 == "```" ? 1 : -1 } END { for (page in fences) if (fences[page]) print " " page ":kind" }' \
        "${PAGES[@]}")
    # A note behind the language would show in an editor or a viewer.
    lost+=$(grep -l -E '^```[a-z]+ ' "${PAGES[@]}" || true)
    is "" echo "${lost:-}"
}

# If this fails, say each thing once, or move details to a page beside the code. Do not compress the sentences.
@test "the manual has at most 25,000 words, without its generated tables" {
    words=$(awk 'FILENAME ~ /(OPTIONS|COUNTERS)\.md$/ && /\|/ || FILENAME ~ /TOOL\.md$/ { next } { words += NF } END { print words }' docs/*.md)
    echo "$words words"
    [ "$words" -le 25000 ]
    [ "$words" -gt 10000 ]
}

@test "the table of contents has every page" {
    for page in docs/*.md; do
        grep -q -F "](${page#docs/})" docs/README.md || lost+=" ${page#docs/}"
    done
    is " README.md" echo "$lost"
}

@test "each page that the programs, the alerts and the chart name exists, and so does its heading" {
    grep -rIohE --exclude='*.md' 'docs/[A-Z-]+\.md(#[a-z0-9-]+)?' server cluster protocol bench | sort -u >"$BATS_TEST_TMPDIR/named"
    while IFS='#' read -r page heading; do
        [ -e "$page" ] || lost+=" $page"
        [ -z "$heading" ] || grep -qixE "#+ ${heading//-/[ -]}" "$page" || lost+=" $page#$heading"
    done <"$BATS_TEST_TMPDIR/named"
    is "" echo "${lost:-}"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/named")" -gt 20 ]
}

# Its stampede has the default time limits.
# bats test_tags=alone,extended
@test "the commands of README.md do what it says" { plays README.md; }
@test "the commands of ARCHITECTURE.md do what it says" { plays ARCHITECTURE.md; }
# bats test_tags=extended
@test "the commands of bench/sim/README.md do what it says" { plays bench/sim/README.md; }
# bats test_tags=extended
@test "the commands of bench/sim/POLICIES.md do what it says" { plays bench/sim/POLICIES.md; }
@test "the commands of docs/CLIENTS.md do what it says" { plays docs/CLIENTS.md; }
# bats test_tags=extended
@test "the commands of docs/CLUSTER.md do what it says" { plays docs/CLUSTER.md; }
@test "the commands of docs/DURABILITY.md do what it says" { plays docs/DURABILITY.md; }
@test "the commands of docs/TEAMS.md do what it says" { plays docs/TEAMS.md; }
@test "the commands of docs/FILTERS.md do what it says" { plays docs/FILTERS.md; }
@test "the commands of docs/INSTALL.md do what it says" { plays docs/INSTALL.md; }
# bats test_tags=extended
@test "the commands of docs/INVALIDATION.md do what it says" { plays docs/INVALIDATION.md; }
@test "the commands of docs/MEMCACHED.md do what it says" { plays docs/MEMCACHED.md; }
@test "the commands of docs/MEMORY.md do what it says" { plays docs/MEMORY.md; }
@test "the commands of docs/MOVING.md do what it says" { plays docs/MOVING.md; }
@test "the commands of docs/ORIGINS.md do what it says" { plays docs/ORIGINS.md; }
@test "the commands of docs/REDIS.md do what it says" { plays docs/REDIS.md; }
@test "the commands of docs/SECURITY.md do what it says" { plays docs/SECURITY.md; }
@test "the commands of docs/STAMPEDES.md do what it says" { plays docs/STAMPEDES.md; }
# bats test_tags=extended
@test "the commands of docs/TRACES.md do what it says" { plays docs/TRACES.md; }
@test "the commands of docs/TROUBLESHOOTING.md do what it says" { plays docs/TROUBLESHOOTING.md; }
# bats test_tags=extended
@test "the commands of docs/TUTORIAL.md do what it says" { plays docs/TUTORIAL.md; }
@test "the commands of server/command/README.md do what it says" { plays server/command/README.md; }
@test "the commands of server/journal/README.md do what it says" { plays server/journal/README.md; }
@test "the commands of server/metrics/README.md do what it says" { plays server/metrics/README.md; }
@test "the commands of docs/FRAMEWORKS.md do what it says" { plays docs/FRAMEWORKS.md; }

@test "all links between pages work" {
    # There are hundreds of links, so a single awk reads all pages. It checks the headings, and bash then checks the files.
    awk '/^#+ / {
            name = tolower($0)
            sub(/^#+ /, "", name)
            gsub(/[^a-z0-9 _-]/, "", name)
            gsub(/ /, "-", name)
            headings[FILENAME "#" name] = 1
        }
        {
            for (text = $0; match(text, /\]\([^)]*\)/); text = substr(text, RSTART + RLENGTH)) {
                link = substr(text, RSTART + 2, RLENGTH - 3)
                if (link !~ /^https*:/) links[FILENAME " " link] = 1
            }
        }
        END {
            for (key in links) {
                page = folder = substr(key, 1, index(key, " ") - 1)
                link = substr(key, index(key, " ") + 1)
                sub(/[^\/]*$/, "", folder)
                target = link ~ /^#/ ? page link : folder link
                while (sub(/[^\/.]+\/\.\.\//, "", target));
                print target ~ /#/ && !(target in headings) ? "nowhere" : target, page ":" link
            }
        }' *.md docs/*.md docs/adapters/*.md docs/adapters/*/*.md cluster/*.md server/*/*.md server/*/*/*.md tests/*/*.md bench/*.md bench/*/*.md >"$BATS_TEST_TMPDIR/links"
    while read -r target link; do
        [ -e "${target%%#*}" ] || lost="$lost $link"
    done <"$BATS_TEST_TMPDIR/links"
    is "" echo "${lost:-}"
    [ "$(wc -l <"$BATS_TEST_TMPDIR/links")" -gt 200 ]
}
