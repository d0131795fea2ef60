#!/usr/bin/env bats
# Runs bench/fleet with real client libraries. The runs are too short to judge Corral.
# bats file_tags=extended

setup()
{
    load ../system/helper
    load ../system/fleet/tiny
    needs redis-server
}

@test "fleet: ioredis, cached(), Keyv and cache-manager run" {
    load node_modules
    install_node_modules
    [ ! -e "$BATS_FILE_TMPDIR/why" ] || skip "$(cat "$BATS_FILE_TMPDIR/why")"
    [ "$(working_rows --nodes 1 --servers rule --shapes ioredis,cached,keyv,cache-manager)" = 4 ]
}

@test "fleet: Rails runs" {
    ruby -r active_support -r connection_pool -r redis -e '' || skip 'install ruby-redis, ruby-activesupport and ruby-connection-pool'
    [ "$(working_rows --nodes 1 --servers rule --shapes rails,rails-pool)" = 2 ]
}
