#!/usr/bin/env bats
# corral follow does no harm to the database or to kept keys, and stops where it cannot see all changes.

load follow/program

says() { grep -F -e "$1" "$FOLLOWED"; }
# lasts KEY [options of redis-cli]: stores a value that the node keeps for good, and not only for half of the limit.
lasts() { cli "${@:2}" SET "$1" a && is -1 cli "${@:2}" TTL "$1"; }
has_decided() { follows 1 || gone "$FOLLOW"; }

# obey RULE: runs each statement that the command advises, until it follows or has no more advice. After each one, the
# rows of the table must still be writable. $ADVICE has the statements, and $FOLLOWED the last message.
obey()
{
    local advice table=${1%%:*}

    ADVICE=
    for _ in {1..5}; do
        : >"$FOLLOWED"
        RULE=$1 run_follow --publication "${PUBLICATION:-corral}"
        eventually has_decided
        kill "$FOLLOW" 2>/dev/null || true
        advice=$(grep -o '`[^`]*`' "$FOLLOWED" | tr -d '`') || true
        sql "${advice:-SELECT}" "UPDATE $table SET id = 3 - id" "BEGIN; DELETE FROM $table; ROLLBACK"
        [ -n "$advice" ] || return 0
        ADVICE+=$advice
    done
    return 1
}

# bats test_tags=extended
@test "the command confirms no commit in place of a synchronous standby" {
    start_node
    sql "INSERT INTO products VALUES (1, 1, '')"
    limited
    frees_log

    standbys() { sql "SET synchronous_commit = local" "ALTER SYSTEM SET synchronous_standby_names = '$1'" "SELECT pg_reload_conf()"; }
    standbys '*'
    eventually says 'Does it wait for a synchronous standby'
    run env PGAPPNAME=writer timeout 2 psql -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres shop -c "UPDATE products SET name = 'x'"
    [ "$status" = 124 ]
    is async sql "SELECT sync_state FROM pg_stat_replication"
    mistake 'would take this command for a synchronous standby' --rule "$RULE"
    standbys 'ANY 1 (a, "Corral follow")'
    mistake 'would take this command for a synchronous standby' --rule "$RULE"
}

# bats test_tags=extended
@test "writes work after each statement that the command advises" {
    start_node
    local generated='twice int GENERATED ALWAYS AS (color * 2) STORED'

    table() { sql "CREATE TABLE $1 ($2) ${3:-}" "INSERT INTO $1 (id, color) VALUES (1, 5)"; }
    table keyless 'id int, color int'
    obey 'keyless: k:{id}'
    follows 1
    is 'ALTER TABLE keyless REPLICA IDENTITY FULL;ALTER PUBLICATION corral ADD TABLE keyless;' echo "$ADVICE"

    table deferred 'id int PRIMARY KEY DEFERRABLE, color int'
    sql "INSERT INTO deferred VALUES (2, 5)" # the UPDATE swaps the two keys
    PUBLICATION=second obey 'deferred: k:{id}'
    follows 1

    table included 'id int, color int, PRIMARY KEY (id) INCLUDE (color)'
    obey 'included: k:{color}'
    follows 1
    [[ $ADVICE == *'included REPLICA IDENTITY FULL'* ]]

    sql "CREATE TABLE sales (id int PRIMARY KEY, color int NOT NULL) PARTITION BY LIST (id)" \
        "CREATE TABLE sales_1 PARTITION OF sales FOR VALUES IN (1)" "CREATE TABLE sales_2 PARTITION OF sales DEFAULT" \
        "INSERT INTO sales VALUES (1, 5)"
    obey 'sales: k:{color}'
    follows 1
    PUBLICATION=third obey 'sales: k:{id}'
    follows 1
    mistake 'sales_1 is a partition, and the publication reports its rows as those of sales' --rule 'sales_1: k:{id}'
    sql "CREATE TABLE loose (id int) PARTITION BY LIST (id)"
    obey 'loose: k:{id}'
    says 'has no primary key that new partitions can use'

    table computed "id int PRIMARY KEY, color int, $generated"
    obey 'computed: k:{color}'
    says 'because of the generated column twice'
    mistake 'The column twice of computed is generated' --rule 'computed: k:{twice}'

    if [ "$(sql 'SHOW server_version_num')" -ge 150000 ]; then
        table listed 'id int PRIMARY KEY, color int'
        sql "CREATE PUBLICATION of_others FOR TABLE listed (id)"
        obey 'listed: k:{color}'
        says 'because a publication has only some of the columns'
    fi

    table logbook 'id int, color int'
    sql "CREATE PUBLICATION inserts FOR TABLE logbook, products WITH (publish = 'insert')"
    PUBLICATION=inserts obey 'products: k:{id}'
    sql "UPDATE logbook SET id = 2"

    sql 'CREATE ROLE "the Reader" LOGIN' 'CREATE ROLE rds_replication'
    URL=${URL/cache/the%20Reader} obey 'included: k:{id}'
    follows 1
}

# bats test_tags=extended
@test "PostgreSQL 18 accepts updates of tables with generated columns after the advice" {
    [ "$(sql 'SHOW server_version_num')" -ge 180000 ] || skip "set PG_BIN to the programs of PostgreSQL 18 or later"
    start_node
    sql "CREATE TABLE stored (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED)" \
        "CREATE TABLE computed (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) VIRTUAL)" \
        "ALTER TABLE stored REPLICA IDENTITY FULL" "ALTER TABLE computed REPLICA IDENTITY FULL"
    obey 'stored: k:{id}'
    says 'The replica identity of stored contains the generated column twice. Do not publish it yet'
    sql "ALTER PUBLICATION corral SET (publish_generated_columns = stored)"
    obey 'computed: k:{id}'
    says 'The replica identity of computed contains the generated column twice'
    obey 'stored: k:{twice}'
    : >"$FOLLOWED"
    follow --rule 'stored: k:{twice}'
    is OK cli MSET k:2 a k:4 a
    sql "INSERT INTO stored VALUES (1)"
    eventually lacks k:2
    is 1 cli EXISTS k:4
}

@test "keys of no changed row stay: kept ones, and those beside bytes that are not UTF-8" {
    start_node --keep 'product:session:*'
    is OK cli SET product:session:abc a
    mistake 'all keys that begin with product:, but the option keep names product:session:*' --rule "$RULE" --max-age 2s
    is a cli GET product:session:abc
    is max-age eval 'cli CONFIG GET max-age | xargs'

    DATABASE=postgres sql "DROP DATABASE shop" "CREATE DATABASE shop ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0"
    sql "CREATE TABLE products (id int PRIMARY KEY, category_id int, name text)" "ALTER TABLE products REPLICA IDENTITY FULL" \
        "CREATE PUBLICATION corral FOR TABLE products"
    follow --delete-kept
    is OK cli MSET product:1 a product:17 a
    sql "INSERT INTO products VALUES (17, 1, E'caf\xe9')"
    eventually lacks product:17
    is a cli GET product:1
    not says 'corral:'
}

# bats test_tags=extended
@test "the command follows a table that takes the name, and stops when the log lacks rows" {
    start_node
    sql "DROP PUBLICATION corral" "CREATE PUBLICATION corral FOR ALL TABLES WITH (publish_via_partition_root = true)" \
        "CREATE TABLE sales (id int PRIMARY KEY) PARTITION BY LIST (id)" "CREATE TABLE sales_1 PARTITION OF sales FOR VALUES IN (1)" \
        "CREATE TABLE sales_2 (id int PRIMARY KEY)" "CREATE SCHEMA other"
    RULE='products: product:{id}' run_follow --max-age 1s --rule 'sales: sale:{id}'
    eventually dropped 1
    local change begun=2

    sql "CREATE TABLE next (LIKE products INCLUDING ALL)" "ALTER TABLE products RENAME TO old; ALTER TABLE next RENAME TO products"
    eventually dropped 2
    eventually lasts product:1
    sql "INSERT INTO products VALUES (1, 1, '')"
    eventually lacks product:1

    for change in 'ALTER TABLE sales ATTACH PARTITION sales_2 FOR VALUES IN (2)' 'TRUNCATE sales_1' 'DROP TABLE sales_1'; do
        eventually lasts sale:1
        sql "$change"
        eventually lacks sale:1
    done

    stops() # CHANGE MESSAGE REPAIR
    {
        sql "$1"
        eventually says "$2"
        sql "$3"
        eventually follows $((++begun))
    }
    stops 'ALTER TABLE products SET UNLOGGED' 'products is an unlogged' 'ALTER TABLE products SET LOGGED'
    stops 'CREATE TABLE child () INHERITS (products)' 'products has child tables' 'DROP TABLE child'
    stops 'CREATE UNLOGGED TABLE rest PARTITION OF sales DEFAULT' 'rest is an unlogged' 'DROP TABLE rest'
    stops 'CREATE TABLE other.products (id int PRIMARY KEY)' 'for example public.products and other.products' 'DROP TABLE other.products'
}

# bats test_tags=extended
@test "a command reports only for its own rules and its own database" {
    start_node
    limited
    eventually dropped 1
    local conflict='reports as shop too, but it has other rules or follows another database'

    mistake "$conflict" --max-age 2s --rule "$RULE price:{id}"
    DATABASE=postgres sql "DROP DATABASE IF EXISTS staging" "CREATE DATABASE staging"
    DATABASE=staging sql "CREATE TABLE products (id int PRIMARY KEY, category_id int)" "ALTER TABLE products REPLICA IDENTITY FULL" \
        "CREATE PUBLICATION corral FOR TABLE products"
    URL=${URL/shop/staging} mistake "$conflict" --max-age 2s --name shop --rule "$RULE"
    is 1 drops

    # The limit gets keys that the command does not know. Its user can neither read nor set options.
    kill "$FOLLOW"
    is OK cli ACL SETUSER follow on nopass +corral +del +invalidate +invalidategroup "+cluster|nodes" +info '~*'
    BEGUN=2 CORRAL_USER=follow CORRAL_PASSWORD=x limited
    is OK cli CONFIG SET max-age 'shop 2s product: page: price:'
    eventually says 'has no limit for exactly these keys of shop'
    is_hidden() { [[ $(info follow0) == *,hidden=1,* ]]; }
    eventually is_hidden

    kill "$FOLLOW"
    RULE="$RULE price:{id} stock:{id}" run_follow --max-age 2s
    has_limit() { [ "$(cli CONFIG GET max-age | xargs)" = 'max-age shop 2s product: page: price: stock:' ]; }
    eventually has_limit
    eventually lasts stock:1
}

# bats test_tags=extended
@test "keys are dropped after a restore, and hidden while two primary servers run" {
    start_node
    local copy=$BATS_FILE_TMPDIR/copy second

    second=$(free_port)
    postgres_stop
    cp -a "$POSTGRES_DATA" "$copy"
    postgres_start
    URL="postgres://cache@127.0.0.1:$POSTGRES_PORT,127.0.0.1:$second/shop?target_session_attrs=primary" limited
    eventually says "127.0.0.1:$second does not answer"
    sql "SELECT pg_switch_wal()" # the log gets far ahead of the copy
    eventually dropped 1
    eventually lasts product:1
    postgres_stop
    POSTGRES_DATA=$copy postgres_start
    eventually dropped 2
    lacks product:1

    local old=$POSTGRES

    STARTED+=("$old")
    "${AS_DATABASE_USER[@]}" touch "$POSTGRES_DATA/standby.signal"
    POSTGRES_PORT=$second postgres_start
    eventually lasts product:1
    POSTGRES_PORT=$second is t sql "SELECT pg_promote()"
    eventually says "127.0.0.1:$second is a primary server too"
    eventually lacks product:1
    kill -INT "$old"
    eventually lasts product:1
    POSTGRES_PORT=$second change 1

    # The old primary server comes up for a moment, and the operator stops it.
    STARTED+=("$POSTGRES")
    eventually gone "$old"
    eventually lasts product:1
    POSTGRES_DATA=$copy postgres_start
    eventually says "127.0.0.1:$POSTGRES_PORT is a primary server too"
    eventually lacks product:1
    postgres_stop
    eventually lasts product:2
    lacks product:1 # it may have come from the old server
}

@test "keys may be in another database, and have the values as PostgreSQL prints them" {
    start_node
    local long

    long=$(printf 'x%.0s' {1..64})
    mistake 'the beginning of a key has 63 bytes at most' --max-age 2s --rule "products: $long{id}"
    mistake 'DB index is out of range' --db 200 --rule "$RULE"
    is OK cli -n 1 SET other a
    mistake 'If you mean database 1, name it with --db' --rule 'none: k:{id}'

    sql "CREATE TABLE slots (free bool, at timestamptz, price numeric(5, 2), PRIMARY KEY (free, at, price))" \
        "ALTER PUBLICATION corral ADD TABLE slots"
    is OK cli SWAPDB 1 2 # the store has other numbers than the clients
    is OK cli SET product:1 a
    PGTZ=UTC limited --db 1 --rule 'slots: slot:{free}/{at}/{price}'
    local slot='slot:t/2030-01-31 12:00:00+00/5.00'

    eventually dropped 1
    eventually lasts "$slot" -n 1
    sql "INSERT INTO slots VALUES (true, '2030-01-31T13:00+01', 5)"
    is_gone() { is 0 cli -n 1 EXISTS "$1"; }
    eventually is_gone "$slot"
    eventually lasts product:1 -n 1
    kill "$FOLLOW"
    eventually is_gone product:1
    is a cli GET product:1
}
