#!/usr/bin/env bats
# The keys of sessions are credentials, so the tools print kept keys only on request.

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
    HASH=sha256:$(printf %s session:secret | sha256sum | cut -c 1-16)
}

teardown() { stop_all; }

@test "corral restore names a key by its hash, which --match accepts" {
    start_node --keep 'session:* job*'
    is OK cli MSET session:secret a jobs b
    corral backup backup.corral
    run -1 corral restore backup.corral
    [[ $output == *"\"$HASH\" was skipped"*--show-keys* && $output != *secret* && $output != *jobs* ]]
    run -1 corral restore backup.corral --show-keys 'job*'
    [[ $output == *'"jobs" was skipped'* && $output != *secret* ]]
    run -0 corral restore backup.corral --match "$HASH" --suffix :old
    [[ $output == *"restored as \"$HASH:old\""* && $output != *secret* ]]
    is 1 cli EXISTS session:secret:old jobs:old
    run -0 corral restore backup.corral --match jobs --suffix :old
    [[ $output == *'restored as "jobs:old"'* ]]

    is OK cli ACL SETUSER limited on '>password' '~jobs' +@all
    run -1 corral -u limited -a password restore backup.corral
    [[ $output == *"\"$HASH\" was refused"*NOPERM* && $output != *secret* ]]
}

@test "corral import names cache keys, and hides those that the node does not evict" {
    start_node
    is OK cli MSET session:secret a page:1 b
    local source=127.0.0.1:$PORT

    PORT= MC_PORT=
    start_node --keep 'session:*'
    is OK cli ACL SETUSER limited on '>password' '~other' +@all
    import() { corral -u limited -a password import "$source" "$@"; }
    run -1 import
    [[ $output == *"key $HASH of"* && $output == *"key page:1 of"* && $output != *secret* ]]
    run -1 import --show-keys '*'
    [[ $output == *"key session:secret of"* ]]
    is OK cli CONFIG SET keep '' maxmemory-policy noeviction
    run -1 import
    [[ $output == *"key $HASH of"* && $output != *secret* ]]
}
