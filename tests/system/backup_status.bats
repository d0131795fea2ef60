#!/usr/bin/env bats
# How an operator learns that a backup has failed or is overdue.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return
}

teardown() { stop_all; }

metric() { curl -s --max-time 60 "http://127.0.0.1:$HTTP_PORT/metrics" | awk -v name="corral_$1" '$1 == name { print $2 }'; }

crash()
{
    kill -KILL "$PID"
    eventually gone "$PID"
}

@test "a failed backup has a metric and a line in corral status until one succeeds" {
    needs_web
    start_node --http-port "$HTTP_PORT" --keep 'k:*'
    is 0 metric backup_last_success_timestamp_seconds
    not grep -i backup <(corral status)
    mkdir backup.corral.new
    cli BGSAVE
    eventually is 1 metric backup_failing
    corral status | grep '^warning   The last backup has failed'
    rmdir backup.corral.new
    is OK cli SAVE
    is 0 metric backup_failing
    is "$(cli LASTSAVE)" metric backup_last_success_timestamp_seconds
    is "backup    last success at $(date -u -d "@$(cli LASTSAVE)" '+%F %T') UTC" grep -i backup <(corral status)
    # Without backup-max-age, the node expects no further backup, and writes no file.
    is "" metric backup_max_age_seconds
    stop_node
    [ ! -e "backup-$PORT.times" ]
}

@test "a backup becomes overdue, and a crash neither hides this nor forgets the last success" {
    needs_web
    start_node --http-port "$HTTP_PORT" --keep 'k:*' --backup-max-age 1
    eventually is 1 metric backup_overdue
    corral status | grep '^warning   A backup is overdue, because none has succeeded for at least'
    eventually grep -q 'warning event=backup_overdue' "$LOG"
    is OK cli CONFIG SET backup-max-age 3600
    is OK cli SAVE
    saved=$(cli LASTSAVE)
    eventually grep -q "^succeeded $saved...$" "backup-$PORT.times"
    crash
    start_node --keep 'k:*' --backup-max-age 3600
    is "$saved" info backup_last_success_time
    is 0 info backup_overdue

    # Three hours later. The second node has never made a backup.
    long_ago=$(((EPOCHSECONDS - 3 * 3600) * 1000))
    for succeeded in "$long_ago" 0; do
        crash
        printf 'succeeded %s\nexpected-since %s\n' "$succeeded" "$long_ago" >"backup-$PORT.times"
        start_node --keep 'k:*' --backup-max-age 3600
        corral status | grep 'A backup is overdue, .* 3 hours'
    done
    is OK cli SAVE
    is 0 info backup_overdue
    is OK cli CONFIG SET backup-max-age 0
    eventually test ! -e "backup-$PORT.times"
}

@test "a damaged file, or times in the future, do not hide an overdue backup" {
    choose_port PORT
    for text in 'succeeded 1x\n\0' 'succeeded 9223372036854775807\nexpected-since 9223372036854775807\n'; do
        printf '%b' "$text" >"backup-$PORT.times"
        start_node --keep 'k:*' --backup-max-age 1
        eventually is 1 info backup_overdue
        stop_node
    done
}

@test "corral status names the other node of a cluster whose backup has failed" {
    start_cluster 2 --keep 'k:*'
    mkdir blocked.new
    is OK at 1 CONFIG SET dbfilename blocked
    only_at 1 SAVE | grep '^ERR the backup has failed'
    PORT=${PORTS[0]}
    shows_it() { corral status | grep "^warning   127.0.0.1:${PORTS[1]}: The last backup has failed"; }
    eventually shows_it
}
