#!/usr/bin/env bats
# corral follow says at the start what is wrong with the database, the rules or the rights.

load follow/program

@test "mistakes in the rules and in the database are found at the start" {
    start_node
    mistake 'Which keys belong to the rows?'
    mistake 'begins with a table and a colon' --rule 'products product:{id}'
    mistake 'Which keys have the tag:category-{category_id}? Add the beginning' --rule 'products: tag:category-{category_id}'
    mistake 'The database shop has no table product. Did you mean products?' --rule 'product: product:{id}'
    mistake 'The table products has no column categroy_id. Did you mean category_id?' --rule 'products: product:{categroy_id}'
    mistake 'The database shop has no publication other: `CREATE PUBLICATION other FOR TABLE products;`' \
        --rule "$RULE" --publication other

    sql "CREATE TABLE orders (id int, color int)" "CREATE TABLE \"User\" (\"theId\" int PRIMARY KEY)"
    mistake 'The table "User" is not published: `ALTER PUBLICATION corral ADD TABLE "User";`' --rule 'User: user:{theId}'
    mistake 'The table orders has no primary key. Do not publish it yet' --rule 'orders: order:{id}'
    [[ $output != *"ADD TABLE"* ]]
    sql "ALTER TABLE orders ADD PRIMARY KEY (id)"
    mistake 'The table orders is not published: `ALTER PUBLICATION corral ADD TABLE orders;`' --rule 'orders: order:{id}'
    sql "ALTER PUBLICATION corral ADD TABLE orders"
    mistake 'which color a row of orders had before a change: `ALTER TABLE orders REPLICA IDENTITY FULL;`' \
        --rule 'orders: order:{color}'
    sql "CREATE TABLE special_orders () INHERITS (orders)"
    mistake 'The table orders has child tables' --rule 'orders: order:{id}'
    sql "ALTER PUBLICATION corral SET (publish = 'insert')"
    mistake 'leaves out some kinds of changes. Make another one' --rule "$RULE"
    sql "ALTER PUBLICATION corral SET (publish = 'insert, update, delete, truncate')"
    [ "$(sql 'SHOW server_version_num')" -lt 150000 ] || {
        sql "ALTER PUBLICATION corral SET TABLE products WHERE (id > 5)"
        mistake 'The publication corral has only some rows or columns of products. Make another one' --rule "$RULE"
    }
}

@test "a user without rights is told what to do" {
    start_node
    sql "ALTER ROLE cache NOREPLICATION"
    mistake 'The user cache may not read the log: `ALTER ROLE cache REPLICATION;`' --rule "$RULE"
    URL=${URL/shop/shpo} mistake 'database "shpo" does not exist' --rule "$RULE"
    URL=${URL/cache/nobody} mistake 'role "nobody" does not exist' --rule "$RULE"

    sql "ALTER ROLE cache REPLICATION" "REVOKE CONNECT ON DATABASE shop FROM PUBLIC"
    mistake 'permission denied for database "shop"' --rule "$RULE"
    sql "GRANT CONNECT ON DATABASE shop TO PUBLIC"

    is OK cli ACL SETUSER follow on nopass +del '~*'
    CORRAL_USER=follow CORRAL_PASSWORD=x mistake 'The user follow may not use `INVALIDATE`. It needs `+corral +del' --rule "$RULE"
    is OK cli ACL SETUSER follow +invalidate +invalidategroup "+cluster|nodes" +info
    CORRAL_USER=follow CORRAL_PASSWORD=x mistake 'The user follow may not use `CORRAL`' --rule "$RULE" --max-age 10s
}

@test "the settings of the server are checked" {
    start_node
    postgres_stop
    postgres_start -c wal_level=replica
    mistake 'Set `wal_level = logical` in postgresql.conf, and restart PostgreSQL' --rule "$RULE"
    postgres_stop
    postgres_start -c max_replication_slots=1
    sql "SELECT pg_create_logical_replication_slot('old_copy', 'pgoutput')"
    mistake "All 1 replication slots are in use. Raise" --rule "$RULE"
    [[ $output == *"The slot old_copy has no reader now"* ]]
    sql "SELECT pg_drop_replication_slot('old_copy')"
    postgres_stop
    postgres_start -c max_wal_senders=0 -c max_connections=20
    mistake 'Raise `max_wal_senders`, and restart PostgreSQL' --rule "$RULE"
}

# bats test_tags=extended
@test "the server must be the primary one, and no connection pooler" {
    start_node
    postgres_stop
    "${AS_DATABASE_USER[@]}" touch "$POSTGRES_DATA/standby.signal"
    postgres_start
    rm "$POSTGRES_DATA/standby.signal"
    mistake 'This is a standby. Use the address of the primary server itself' --rule "$RULE"
    postgres_stop
    postgres_start

    needs python3
    local port

    port=$(free_port)
    python3 "$BATS_TEST_DIRNAME/follow/pooler.py" "$port" "$POSTGRES_PORT" 3>&- &
    STARTED+=("$!")
    POSTGRES_PORT=$port eventually sql 'SELECT 1'
    URL=${URL/$POSTGRES_PORT/$port} mistake 'This is a connection pooler. Use the address of the primary server itself' --rule "$RULE"
}

@test "an open transaction that delays the start is named" {
    start_node
    local pid

    coproc psql -qAtX -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres shop 2>&1 3>&-
    echo "BEGIN; INSERT INTO products VALUES (1, 1, ''); SELECT pg_backend_pid();" >&"${COPROC[1]}"
    read -r pid <&"${COPROC[0]}"
    run_follow
    eventually grep "belongs to process $pid of the user postgres" "$FOLLOWED"
    not follows 1
    sql "SELECT pg_terminate_backend($pid)"
    eventually follows 1
}
