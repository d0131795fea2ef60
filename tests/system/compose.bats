#!/usr/bin/env bats
# compose stops and starts a single node and a whole cluster, with the files of the manual. podman runs the containers.
# bats file_tags=extended

KEYS=1000

setup()
{
    load helper
    needs podman
    needs docker-compose
    needs nsenter
    [ "$(id -u)" = 0 ] || skip "only root can give podman a network of its own"
    PROJECT=$BATS_TEST_TMPDIR/shop
    mkdir "$PROJECT"
    start_podman
    build_image
}

# All processes, networks and mounts end with the first process of their namespaces. Images and volumes are in
# BATS_TEST_TMPDIR.
teardown()
{
    if [ -z "${BATS_TEST_COMPLETED:-}" ] && [ -n "${FIRST:-}" ]; then
        compose logs --no-color >&2 || true
        tail "$BATS_TEST_TMPDIR/podman.log" >&2
    fi
    [ -z "${FIRST:-}" ] || kill -KILL "$FIRST"
    stop_all
}

# Starts a podman that knows only the containers of this test.
start_podman()
{
    local runtime

    runtime=$(type -P runc) || skip "runc is not installed" # crun needs either cgroups v1 or v2, not both
    mkdir "$BATS_TEST_TMPDIR"/{containers,networks,tmp}
    # By default, podman raises these limits, and needs more rights for it than root may have here.
    printf '%s\n' '[containers]' 'default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]' \
        '[network]' 'network_backend = "netavark"' "network_config_dir = \"$BATS_TEST_TMPDIR/networks\"" \
        '[engine]' 'runtime = "runc"' 'cgroup_manager = "cgroupfs"' 'events_logger = "file"' \
        '[engine.runtimes]' "runc = [\"$runtime\"]" >"$BATS_TEST_TMPDIR/containers.conf"
    # shellcheck disable=SC2016
    CONTAINERS_CONF=$BATS_TEST_TMPDIR/containers.conf STORAGE_DRIVER=vfs TMPDIR=$BATS_TEST_TMPDIR/tmp \
        unshare --mount --net --pid --fork --kill-child --mount-proc bash -c '
        mount -t tmpfs none /run && mount -t tmpfs none /dev/shm && mkdir -p /var/lib/containers /run/lock &&
            mount --bind "$1" /var/lib/containers && ip link set lo up || exit 1
        podman system service --time 0 unix:///run/podman.sock &
        wait' - "$BATS_TEST_TMPDIR/containers" >"$BATS_TEST_TMPDIR/podman.log" 2>&1 3>&- &
    STARTED+=("$!")
    eventually first_process "$!" || skip "there are no namespaces here"
    PATIENCE_MS=20000 eventually inside podman --remote --url unix:///run/podman.sock info ||
        skip "podman does not run here: $(tail -n 1 "$BATS_TEST_TMPDIR/podman.log")"
}

first_process() # PID
{
    read -r FIRST <"/proc/$1/task/$1/children" || [ -n "$FIRST" ] # there is no line end
}

# Runs a command beside the containers, in the folder with the compose file.
inside()
{
    nsenter -t "$FIRST" -m -n -p --wd="$PROJECT" env CONTAINERS_CONF="$BATS_TEST_TMPDIR/containers.conf" STORAGE_DRIVER=vfs \
        TMPDIR="$BATS_TEST_TMPDIR/tmp" DOCKER_HOST=unix:///run/podman.sock COMPOSE_HTTP_TIMEOUT=600 "$@" 3>&-
}

compose()
{
    inside docker-compose "$@"
}

# Builds the image like the Containerfile, but the programs come from here, and their libraries from this machine.
build_image()
{
    local root=$BATS_TEST_TMPDIR/image/root library

    mkdir -p "$root"/{etc/corral,tmp,var/lib,usr/bin,usr/lib,usr/lib64}
    ln -s usr/bin usr/lib usr/lib64 "$root"
    cp "$CORRAL_BIN"/{corrald,corral} "$(type -P chmod)" "$(type -P install)" "$root/usr/bin"
    cp -L /bin/sh "$root/usr/bin/sh"
    # The image has no ld.so.conf, so all libraries go where the loader looks anyway.
    ldd "$root"/usr/bin/* | grep -o '/[^ :]*' | grep -v "^$root" | sort -u | while read -r library; do
        if [[ ${library##*/} == ld-* ]]; then
            install -D "$library" "$root$library"
        else
            cp -L "$library" "$root/usr/lib"
        fi
    done
    printf '%s\n' root:x:0:0::/: corrald:x:100:101::/: >"$root/etc/passwd"
    printf '%s\n' root:x:0: corrald:x:101: >"$root/etc/group"
    {
        printf '%s\n' 'FROM scratch' 'COPY root /'
        sed -n '/^RUN printf/,$p' "$CORRAL_ROOT/server/deploy/Containerfile"
    } >"$BATS_TEST_TMPDIR/image/Containerfile"
    inside podman build --layers=false --network none -t corral "$BATS_TEST_TMPDIR/image" >"$BATS_TEST_TMPDIR/build.log" 2>&1 || {
        cat "$BATS_TEST_TMPDIR/build.log" >&2
        ! grep -E 'runc|OCI|cgroup' "$BATS_TEST_TMPDIR/build.log" ||
            skip "podman cannot run containers here: $(tail -n 1 "$BATS_TEST_TMPDIR/build.log")"
        return 1
    }
}

# Makes a new image, so that compose replaces the containers.
upgrade()
{
    inside podman build --layers=false -t corral - <<<$'FROM corral\nLABEL version=2'
    compose up -d
}

ask()
{
    inside redis-cli -a "$PASSWORD" --no-auth-warning "$@"
}

store_keys()
{
    seq "$KEYS" | sed 's/.*/SET key& value&/' | ask --pipe | grep -x "errors: 0, replies: $KEYS"
}

has_all()
{
    # shellcheck disable=SC2046
    ask MGET $(seq "$KEYS" | sed 's/^/key/') | cmp - <(seq "$KEYS" | sed 's/^/value/')
}

# memcached clients log in with a `set`.
is_cached() # KEY VALUE
{
    printf 'set login 0 0 %d\r\nmemcached %s\r\nget %s\r\nquit\r\n' $((${#PASSWORD} + 10)) "$PASSWORD" "$1" |
        inside nc -N -w 60 127.0.0.1 11211 | grep -x "$2"$'\r'
}

# bats test_tags=long
@test "a cluster of compose.yaml has all its keys after down and up, and after an upgrade" {
    cp "$CORRAL_ROOT/server/deploy/compose.yaml" "$PROJECT"
    # The first lines of the file say how to start it.
    sed -n 's/^#   //p' "$PROJECT/compose.yaml" | sed '/up -d$/q' >"$BATS_TEST_TMPDIR/begin"
    grep -q '^docker compose up -d' "$BATS_TEST_TMPDIR/begin"
    inside bash -e -c 'docker() { if [ "$1" = compose ]; then docker-compose "${@:2}"; else podman "$@"; fi; }; . "$1"' - \
        "$BATS_TEST_TMPDIR/begin"
    PASSWORD=$(sed -n 's/^PASSWORD=//p' "$PROJECT/.env")
    eventually store_keys
    eventually is_cached key7 value7
    # The other services find the nodes by this name.
    is PONG inside podman exec "$(inside podman ps --quiet --filter name=corral-2)" corral -h corral -a "$PASSWORD" ping
    for round in 1 2; do
        compose down
        compose up -d
        eventually has_all
    done
    inside nc -N -w 60 127.0.0.1 11211 <<<"get key7" | grep unauthenticated
    printf '%s\n' MEMCACHED_NETWORKS=10.0.0.0/8 'MEMCACHED_KEYS=key7*' >>"$PROJECT/.env"
    upgrade
    eventually has_all
    inside nc -N -w 60 127.0.0.1 11211 <<<"get key7" | grep value7
    inside nc -N -w 60 127.0.0.1 11211 <<<"get key8" | grep 'no permission'
}

@test "a single node of INSTALL.md has all its keys after down and up, and after an upgrade" {
    sed -n '/^```yaml/,/^```$/{ /^```$/q; /^```/d; p }' "$CORRAL_ROOT/docs/INSTALL.md" >"$PROJECT/compose.yaml"
    printf '%s\n' 'services: {cache: {ports: ["6379:6379", "11211:11211"]}}' >"$PROJECT/compose.override.yaml"
    PASSWORD=secret
    compose up -d
    eventually store_keys
    eventually is_cached key7 value7
    compose down
    compose up -d
    eventually has_all
    upgrade
    eventually has_all
}
