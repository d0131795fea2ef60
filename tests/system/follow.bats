#!/usr/bin/env bats
# corral follow deletes keys when their rows change in PostgreSQL.

load follow/program

@test "keys and tags are deleted when their rows change" {
    start_node
    sql "INSERT INTO products VALUES (1, 3, 'tea'), (2, 3, 'milk'), (3, 4, 'oil')"
    follow_and_settle
    fill()
    {
        settle
        cli MSET product:1 a product:2 a product:3 a product:17 a other:1 a
        for i in 3 4 5; do is OK cli SET "page:$i" a TAGS "category-$i"; done
    }
    left() { [ "$(cli --raw KEYS '*[0-9]' | sort | xargs)" = "$1" ]; }

    fill
    sql "UPDATE products SET name = 'green tea' WHERE id = 1"
    eventually left "other:1 page:4 page:5 product:17 product:2 product:3"
    fill
    sql "UPDATE products SET category_id = 5 WHERE id = 3" # both categories have changed
    eventually left "other:1 page:3 product:1 product:17 product:2"
    fill
    sql "UPDATE products SET id = 17 WHERE id = 2"
    eventually left "other:1 page:4 page:5 product:1 product:3"
    fill
    sql "DELETE FROM products WHERE id = 3"
    eventually left "other:1 page:3 page:4 product:1 product:17 product:2"
    fill
    sql "BEGIN; INSERT INTO products VALUES (3, 4, ''); ROLLBACK" "INSERT INTO products VALUES (2, 4, '')"
    eventually left "other:1 page:3 page:5 product:1 product:17 product:3"
    fill
    sql "TRUNCATE products"
    eventually left "other:1"
}

# bats test_tags=extended
@test "a large transaction drops all keys of its tables" {
    start_node
    follow
    is OK cli SET product:7 a
    is OK cli SET page:7 a TAGS category-7
    is OK cli SET other:7 a
    sql "INSERT INTO products SELECT i, i % 9, '' FROM generate_series(1, 50000) i"
    eventually lacks product:7 page:7
    is 1 cli EXISTS other:7
}

# bats test_tags=extended
@test "the command connects again when the database or its node restarts" {
    start_node --save-file "$BATS_TEST_TMPDIR/items"
    follow
    is OK cli SET product:1 a
    postgres_stop
    eventually grep -i -e 'terminating' -e 'closed the connection' "$FOLLOWED"
    postgres_start
    eventually follows 2
    eventually lacks product:1 # nobody knows whether its row has changed meanwhile

    is OK cli SET product:1 a # the node has this key again after its restart
    stop_node
    sql "INSERT INTO products VALUES (1, 3, 'tea')"
    eventually grep 'Keys cannot be deleted: no node answers' "$FOLLOWED"
    frees_log
    start_node --save-file "$BATS_TEST_TMPDIR/items"
    grep event=items_read "$LOG"
    eventually follows 3
    eventually lacks product:1
}

@test "the command connects again while the database still has its old replication slot" {
    start_node
    follow
    local sender result=0

    sender=$(sql "SELECT pid FROM pg_stat_replication")
    freeze "$sender" # it does not notice that its client has gone
    sql "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
         WHERE application_name = 'corral follow' AND backend_type = 'client backend'"
    eventually follows 2 || result=1
    kill -CONT "$sender"
    return "$result"
}

@test "in a cluster, deletes go to another node if one fails" {
    start_cluster 3
    follow
    kill -KILL "${PIDS[0]}"
    use 1
    stored() { [ "$(cli SET "$1" a)" = OK ]; }
    for i in {1..20}; do eventually stored "product:$i"; done
    sql "INSERT INTO products SELECT i, i, '' FROM generate_series(1, 20) i"
    for i in {1..20}; do eventually lacks "product:$i"; done
}

# bats test_tags=extended
@test "keys are deleted only after COMMIT, also if the transaction is long or large" {
    start_node
    follow_and_settle
    coproc psql -qAtX -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres shop 2>&1 3>&-
    transaction() # COMMAND...: executes these commands in the open transaction
    {
        local done

        printf '%s;\n' "$@" "SELECT 'done'" >&"${COPROC[1]}"
        until [ "${done:-}" = done ]; do read -r done <&"${COPROC[0]}"; done
    }

    # PostgreSQL sends the first half of the rows before the end. They are more than 1 MB, but fewer than 10,000.
    transaction "BEGIN" "INSERT INTO products SELECT i, i, repeat('x', 1000) FROM generate_series(1, 3000) i"
    is OK cli SET product:1 a
    is OK cli SET product:9999 a
    sql "INSERT INTO products VALUES (5000, 1, '')" # a later change has arrived, so the earlier ones have, too
    is OK cli SET product:5001 a
    sql "INSERT INTO products VALUES (5001, 1, '')"
    eventually lacks product:5001
    is 2 cli EXISTS product:1 product:9999
    transaction "SAVEPOINT part" "INSERT INTO products SELECT i, i, repeat('x', 1000) FROM generate_series(6000, 9999) i" \
        "ROLLBACK TO part" "COMMIT"
    eventually lacks product:1
    settle

    is OK cli SET product:1 a
    transaction "BEGIN" "UPDATE products SET name = repeat('y', 1000)" "ROLLBACK"
    is OK cli SET product:5001 a
    sql "DELETE FROM products WHERE id = 5001"
    eventually lacks product:5001
    is 1 cli EXISTS product:1
}

@test "a long value in a key is known, even if the log leaves it out" {
    start_node
    sql "ALTER TABLE products REPLICA IDENTITY FULL, ALTER name SET STORAGE EXTERNAL" \
        "INSERT INTO products VALUES (1, 1, repeat('x', 3000))"
    RULE='products: product:{id} name:{name}' follow
    local long

    long=$(printf 'x%.0s' {1..3000})
    is OK cli SET "name:$long" a
    is OK cli SET name:other a
    sql "UPDATE products SET category_id = 2 WHERE id = 1"
    eventually lacks "name:$long"
    is 1 cli EXISTS name:other
}

@test "ALTER TABLE can change all rows, so their keys are dropped" {
    start_node
    follow
    is OK cli MSET product:1 a other:1 a
    sql "ALTER TABLE products ADD COLUMN price int DEFAULT 7"
    eventually lacks product:1
    is OK cli SET product:1 a
    sql "ALTER TABLE products ALTER price TYPE int USING price * 2"
    eventually lacks product:1
    is 1 cli EXISTS other:1
    not follows 2 # it has read the log all the time
}

# bats test_tags=extended
@test "a table may have partitions" {
    start_node
    sql "CREATE TABLE sales (id int, year int, PRIMARY KEY (id, year)) PARTITION BY LIST (year)" \
        "CREATE TABLE sales_1 PARTITION OF sales FOR VALUES IN (1)" \
        "CREATE TABLE sales_2 PARTITION OF sales FOR VALUES IN (2)" "INSERT INTO sales VALUES (7, 1), (8, 2)" \
        "ALTER PUBLICATION corral ADD TABLE sales"
    mistake 'ALTER PUBLICATION corral SET (publish_via_partition_root = true)' --rule 'sales: sale:{id}'
    sql "ALTER PUBLICATION corral SET (publish_via_partition_root = true)"
    follow --rule 'sales: sale:{id}-{year}'
    is OK cli MSET sale:7-1 a sale:8-2 a sale:8-1 a sale:9-1 a
    sql "UPDATE sales SET year = 1 WHERE id = 8" # the row moves to the other partition
    eventually lacks sale:8-2 sale:8-1
    is 2 cli EXISTS sale:7-1 sale:9-1

    sql "CREATE TABLE sales_3 PARTITION OF sales FOR VALUES IN (3)"
    is OK cli SET sale:7-3 a
    sql "INSERT INTO sales VALUES (7, 3)"
    eventually lacks sale:7-3
    is 2 cli EXISTS sale:7-1 sale:9-1
    sql "ALTER TABLE sales_3 REPLICA IDENTITY NOTHING"
    eventually grep 'The log does not say which id and year a row of sales had before' "$FOLLOWED"
    not follows 2 # the new partition alone was no reason to begin again
}

@test "the log is kept for nobody when the command has ended" {
    start_node
    follow
    is 1 sql "SELECT count(*) FROM pg_replication_slots"
    kill -KILL "$FOLLOW"
    no_slots() { [ "$(sql 'SELECT count(*) FROM pg_replication_slots')" = 0 ]; }
    eventually no_slots
}
