#!/usr/bin/env bats
# In which directory a node keeps its files, and what it does beside the files of Redis.

setup()
{
    load helper
    HERE=$(realpath "$BATS_TEST_TMPDIR")
    cd "$HERE" || return
}

teardown() { stop_all; }

option() { cli CONFIG GET "$1" | tail -n 1; }

# start_in_mounts SCRIPT [options]: runs the script in a mount namespace of its own, and then the node.
start_in_mounts()
{
    unshare --mount true || skip "this user cannot make mount namespaces"
    INSIDE=(unshare --mount sh -ec "$1"'; exec "$@"' -)
    start_node "${@:2}"
    INSIDE=()
}

# systemd starts a service in a read-only directory, and names a writable one.
start_as_service() # [options]
{
    mkdir -p root state
    start_in_mounts "mount --bind -o ro root root; cd root; export STATE_DIRECTORY='$HERE/state:/other'" "$@"
}

# bats test_tags=extended
@test "under systemd, backups and the journal go to the state directory" {
    grep -x StateDirectory=corral "$CORRAL_ROOT/server/deploy/corrald.service.in"
    start_as_service --keep 'k:*' --appendonly yes
    is "$HERE/state" option dir
    is OK cli SET k:a 1
    is OK cli SAVE
    [ -s state/backup.corral ]
    kill -KILL "$PID"
    eventually gone "$PID"
    start_as_service --keep 'k:*' --appendonly yes --dir ./
    is 1 cli GET k:a
}

# bats test_tags=extended
@test "under systemd, relative paths and an existing journal stay where they are" {
    mkdir root
    echo 'user anna on nopass' >root/users.acl
    start_as_service --aclfile users.acl
    is "$HERE/root" option dir
    cli ACL USERS | grep -x anna
    stop_node
    touch root/journal.corral
    start_as_service
    is "$HERE/root" option dir
    stop_node
    STATE_DIRECTORY=$HERE/state start_node
    is "$HERE" option dir
}

# bats test_tags=extended
@test "in the image, a relative path into a volume still begins at the root" {
    [[ $HERE != /var/lib/* ]] || skip "the files of this test would be hidden"
    in_image='mount -t tmpfs none /var/lib; mkdir /var/lib/corral; cd /var/lib/corral'
    start_in_mounts "$in_image" --save-file "${HERE#/}/items"
    is / option dir
    is OK cli SET k 1
    stop_node
    [ -s items ]
    start_in_mounts "$in_image" --save-file corral-items
    is /var/lib/corral option dir
}

@test "CONFIG GET dir returns the directory that is in use, and CONFIG REWRITE keeps the option" {
    mkdir data
    echo 'dir data' >conf
    NODE_FILE=(conf)
    start_node
    is "$HERE/data" option dir
    is OK cli CONFIG REWRITE
    is 'dir data' grep ^dir conf
    stop_node
    start_node --dir "$HERE/missing"
    is "$HERE" option dir
    grep -q 'warning event=dir_not_entered' "$LOG"
}

@test "a backup never gets the name of a file of Redis, so Redis still starts there" {
    needs redis-server
    for name in dump.rdb shop_6379.rdb; do
        echo "dbfilename $name" >redis.conf
        NODE_FILE=(redis.conf)
        start_node --keep 'k:*'
        is OK cli SET k:a 1
        is OK cli SAVE
        is "$name.corral" option dbfilename
        corral restore --check "$(option dir)/$(option dbfilename)" | grep '^1 keys'
        corral status | grep "^warning   dbfilename: backups go to $name.corral"
        run -1 corral backup "$name"
        [[ $output == *"ends in .corral" ]]
        [ ! -e "$name" ]
        # Version 0.2.0 has written its backups under this name, and scripts go on copying it.
        mv "$name.corral" "$name"
        for keys in 2 3; do
            is OK cli SET "k:$keys" 1
            is OK cli SAVE
            corral restore --check "$name" | grep "^$keys keys"
            cmp "$name" "$name.corral"
        done
        corral restore --check "$name".corral.old-* | grep '^1 keys'
        rm "$name"
        is OK cli SAVE
        [ ! -e "$name" ]
        stop_node
    done
    redis-server redis.conf --bind 127.0.0.1 --port "$PORT" >redis.log 3>&- &
    STARTED+=("$!")
    eventually is OK cli SAVE
    stop_node "$!"

    # A script that copies the file of Redis after SAVE would archive old data.
    cp "$name" before
    start_node --keep 'k:*'
    cli SAVE | grep 'is no backup; set dbfilename'
    cmp "$name" before
}

@test "a node without any option warns beside the data of Redis that it will not persist" {
    echo REDIS0011 >dump.rdb
    mkdir appendonlydir
    start_node
    grep -q 'warning event=redis_file_ignored path="dump.rdb"' "$LOG"
    grep -q 'warning event=redis_file_ignored path="appendonlydir"' "$LOG"
    corral status | grep '^warning   save-file: Redis saves its keys by default'
    is OK cli CONFIG SET save ''
    not grep save-file <(corral status)
}

# A node that changes its user cannot start itself again, so the tool does it.
# bats test_tags=extended
@test "corral restart finds the configuration of a command that begins with redis-server" {
    [ "$(id -u)" = 0 ] || skip "only root can start a node that changes its user"
    printf '%s\n' 'maxclients 77' 'dir /' >redis.conf
    NODE_FILE=(redis-server redis.conf)
    start_node --user nobody
    corral restart --all
    STARTED+=("$(info process_id)")
    [ "${STARTED[-1]}" != "$PID" ]
    is 77 option maxclients
}

@test "a node of a cluster keeps its id beside the nodes.conf of Redis, or in one that it has already written" {
    start_cluster 1 --cluster-config-file nodes.conf
    id=$(at 0 CLUSTER MYID)
    stop_node "${PIDS[0]}"
    [ ! -e nodes.conf ]
    echo "$(printf %040d 7) :0@0 myself,master - 0 0 0 connected" | tee before >nodes.conf
    start_member 0 --cluster-config-file nodes.conf
    is "$id" at 0 CLUSTER MYID
    stop_node "${PIDS[0]}"
    cmp nodes.conf before
    mv nodes.conf.corral nodes.conf
    start_member 0 --cluster-config-file nodes.conf
    is "$id" at 0 CLUSTER MYID
    [ ! -e nodes.conf.corral ]
}
