#!/usr/bin/env bats
# Job queues, groups and rate limits of programs that know nothing about clusters, with three nodes. Their requests
# have keys of several nodes.
# bats file_tags=extended

setup()
{
    load ../system/helper
    load clients
    cd "$HERE/queues"
    export C_FORCE_ROOT=1 PYTHONDONTWRITEBYTECODE=1
}

teardown() { stop_all; }

# The producers are connected to one node, and the workers to another one.
on_three_nodes()
{
    serve_cluster
    export WORKER_PORT=${PORTS[1]}
    passes "$@"
}

@test "Celery" {
    python_with celery,redis "python3-celery python3-redis"
    serve_cluster
    REDIS_PORT=${PORTS[1]} "$PYTHON" -m celery -A celery_jobs worker -c 1 -Q first,second -l ERROR >"$BATS_TEST_TMPDIR/worker" 2>&1 3>&- &
    STARTED+=("$!")
    passes "$PYTHON" celery_run.py
}

@test "RQ" {
    python_with rq,redis "python3-rq python3-redis"
    on_three_nodes "$PYTHON" rq_run.py
}

@test "Django Channels, tooz and the reset of a rate limit" {
    python_with channels_redis,tooz,limits "python3-channels-redis python3-tooz python3-limits"
    serve_cluster
    passes "$PYTHON" groups_and_limits.py "${PORTS[@]}"
}

@test "Sidekiq" {
    command -v sidekiq >/dev/null || skip "sidekiq is missing: install ruby-sidekiq"
    serve_cluster --keep db:0
    REDIS_PORT=${PORTS[1]} sidekiq -r ./sidekiq_jobs.rb -q critical -q low >"$BATS_TEST_TMPDIR/worker" 2>&1 3>&- &
    STARTED+=("$!")
    passes ruby sidekiq_run.rb
    done_by_now()
    {
        is 420 redis-cli -p "${PORTS[2]}" GET sum
    }
    eventually done_by_now
    is 0 eval 'grep -c "will evict" "$BATS_TEST_TMPDIR/worker" || true'
}

@test "Sidekiq and Celery find their jobs when a node with appendonly is killed" {
    command -v sidekiq >/dev/null || skip "sidekiq is missing: install ruby-sidekiq"
    python_with celery,redis "python3-celery python3-redis"
    passes "$PYTHON" "$HERE/kills/kills.py" --libraries sidekiq,celery --kills 5 --rate 50 --port "$(free_port)" \
        --corrald "$CORRAL_BIN/corrald"
}

# A queue that the journal recorded as a whole would be written again with each job.
@test "the journal records the long queues of Sidekiq and Celery in steps" {
    command -v sidekiq >/dev/null || skip "sidekiq is missing: install ruby-sidekiq"
    python_with celery,redis "python3-celery python3-redis"
    serve_with_journal
    passes ruby -r ./sidekiq_jobs.rb -e '1000.times { Urgent.perform_async(1); Urgent.perform_in(3600, 1) }'
    passes "$PYTHON" -c 'import celery_jobs; [celery_jobs.add.delay(i, 1) for i in range(200)]'
    are_large queue:critical schedule first
    sidekiq -r ./sidekiq_jobs.rb -q critical >"$BATS_TEST_TMPDIR/sidekiq" 2>&1 3>&- &
    STARTED+=("$!")
    "$PYTHON" -m celery -A celery_jobs worker -c 1 -Q first -l ERROR >"$BATS_TEST_TMPDIR/celery" 2>&1 3>&- &
    STARTED+=("$!")
    eventually is 1000 cli GET sum
    eventually is 0 cli EXISTS first unacked
    is 0 info journal_large_rewrites
}
