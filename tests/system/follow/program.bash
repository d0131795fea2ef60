# program.bash - runs `corral follow` with a PostgreSQL that the test starts itself. It also has the setup and teardown
# of these tests, so a bats file only needs this:
#
#   load follow/program

load follow/postgres

setup_file() { load helper; postgres_prepare; }

# Each test has a new database with a table of products.
setup()
{
    load helper
    [ -z "$POSTGRES_MISSING" ] || skip "$POSTGRES_MISSING"
    rm -f "$POSTGRES_DATA/postgresql.auto.conf"
    postgres_start
    DATABASE=postgres sql "DROP DATABASE IF EXISTS shop WITH (FORCE)" "CREATE DATABASE shop"
    export DATABASE=shop
    sql "CREATE TABLE products (id int PRIMARY KEY, category_id int NOT NULL, name text)" \
        "CREATE UNIQUE INDEX products_corral ON products (id, category_id)" \
        "ALTER TABLE products REPLICA IDENTITY USING INDEX products_corral" \
        "DROP ROLE IF EXISTS cache" "CREATE ROLE cache LOGIN REPLICATION" "CREATE PUBLICATION corral FOR TABLE products"
    URL=postgres://cache@127.0.0.1:$POSTGRES_PORT/shop
    RULE='products: product:{id} tag:category-{category_id} on page:'
    FOLLOWED=$BATS_TEST_TMPDIR/follow.log
}

teardown()
{
    stop_all
    postgres_stop
}

# run_follow [options]: runs the command in the background.
run_follow()
{
    "$CORRAL_BIN/corral" -p "$PORT" follow "$URL" --rule "$RULE" "$@" >>"$FOLLOWED" 2>&1 3>&- &
    FOLLOW=$!
    STARTED+=("$FOLLOW")
}

# follow [options]: the same, and waits until it reads changes.
follow() { run_follow "$@" && eventually follows 1 && eventually drops_all; }

# limited [options]: the same with a limit of 2 s, and waits until the keys are visible.
limited() { run_follow --max-age 2s "$@" && eventually follows "${BEGUN:-1}"; }

follows() # N: it has begun for the Nth time
{
    [ "$(grep -c 'Follows the changes of shop' "$FOLLOWED")" -ge "$1" ]
}

# A value of this key is visible, and was not dropped. A hidden or new value is stored again. This does not mean that the
# node has got its first report: a new value lives for half of the limit anyway.
stored() { [ "$(cli GET "$1")" = a ] || { cli SET "$1" a && [ "$(cli GET "$1")" = a ]; }; }

# Changes a row, and waits until its key is gone.
change() { sql "INSERT INTO products VALUES ($1, 1, '') ON CONFLICT (id) DO UPDATE SET name = random()" && eventually lacks "product:$1"; }

# Keys are deleted a second time when their transaction is visible. A prefix is dropped only then. So `settle` waits for the
# second deletes of all earlier changes. The command must have been started by follow_and_settle.
follow_and_settle()
{
    sql "CREATE TABLE settled (id int PRIMARY KEY)" "ALTER PUBLICATION corral ADD TABLE settled"
    follow --rule 'settled: settled:{id}'
}

settle() { cli SET settled:all a && sql "TRUNCATE settled" && eventually lacks settled:all; }

drops() { grep -c event=follow_dropped "$LOG" || true; }
dropped() { [ "$(drops)" = "$1" ]; }

# At the start, the command drops the old keys. A new key must not come before that.
drops_all()
{
    cli SET product:first 1 && cli SET page:first 1 TAGS category-first &&
        sql "INSERT INTO products VALUES (-1, -1) ON CONFLICT (id) DO UPDATE SET name = 'x'" && eventually lacks product:-1 &&
        cli EXISTS product:first page:first | grep 2
}

# Waits until the database need not keep its present log for any command.
frees_log()
{
    local position

    position=$(sql "SELECT pg_current_wal_lsn()")
    has_freed() { is t sql "SELECT bool_and(confirmed_flush_lsn >= '$position') FROM pg_replication_slots"; }
    eventually has_freed
}

lacks() { [ "$(cli EXISTS "$@")" = 0 ]; }

# mistake TEXT [options]: the command must end with this text.
mistake()
{
    run timeout 60 "$CORRAL_BIN/corral" -p "$PORT" follow "$URL" "${@:2}"
    [ "$status" = 1 ] && [[ $output == *"$1"* ]] || {
        printf 'wanted: %s\n   got: %s\n' "$1" "$output" >&2
        return 1
    }
}
