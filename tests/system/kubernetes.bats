#!/usr/bin/env bats
# The Helm chart and the plain manifest. A real API server judges the objects. There is no kubelet, so
# kubernetes/kubelet.py runs the pods.
# bats file_tags=extended

setup()
{
    load helper
    CHART=$CORRAL_ROOT/server/deploy/chart
    EVERYTHING=(-f "$BATS_TEST_DIRNAME/kubernetes/everything.yaml")
    SINGLE=(--set 'replicas=1,appendonly=true,persistence.enabled=true,keep={job:*}')
    BACKUPS=backup.enabled=true,backup.volume.persistentVolumeClaim.claimName=archive
    # helm and kubectl must not find a real cluster of the person who runs the tests.
    export KUBECONFIG=$BATS_TEST_TMPDIR/kubeconfig HOME=$BATS_TEST_TMPDIR
    unset KUBERNETES_SERVICE_HOST "${!HELM_@}"
    cd "$BATS_TEST_TMPDIR" || return
}

teardown()
{
    local pid

    # An API server takes up to a minute to stop, and nothing of its state is needed.
    for pid in "${CONTROL_PLANE[@]}"; do
        kill -KILL "$pid" 2>/dev/null || true
    done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 5 "$BATS_TEST_TMPDIR"/*.log || true
    stop_all
}

# Debian does not have these programs, so they may be missing even with MISSING_FAILS.
wants()
{
    local program

    for program; do
        type -P "$program" >/dev/null || skip "it needs $program, which conda-forge has (see .ci/run)"
    done
}

render()
{
    helm template cache "$CHART" --namespace shop "$@"
}

count_seeds() # COMMAND...
{
    "$@" | grep '^ *cluster-seeds' | grep -o ' [a-z-]*-[0-4]\.[a-z-]*-nodes' | sort -u | wc -l
}

# run_pods STORY OBJECTS: see kubernetes/pods.py. All its processes end with it.
run_pods()
{
    python3 -c 'import redis, yaml' || skip "python3-redis or python3-yaml is not installed"
    needs ip
    ! sanitized || skip "the pods have no place for the reports of a sanitizer"
    unshare --mount --net ip link add pods type bridge || skip "this user cannot make network namespaces"
    CORRAL_BIN=$CORRAL_BIN CORRAL_ROOT=$CORRAL_ROOT PYTHONDONTWRITEBYTECODE=1 \
        unshare --mount --net --pid --fork --kill-child --mount-proc \
        python3 "$BATS_TEST_DIRNAME/kubernetes/pods.py" "$1" "$2" "$BATS_TEST_TMPDIR" 3>&-
}

in_background()
{
    "$@" >"$1.log" 2>&1 3>&- &
    CONTROL_PLANE+=("$!")
}

# The operators are not here, so their kinds are defined without a schema.
define_kind() # GROUP KIND
{
    kubectl create -f - <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ${2,,}s.$1}
spec:
  group: $1
  scope: Namespaced
  names: {kind: $2, plural: ${2,,}s}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
END
}

# Starts etcd, an API server and the controllers of StatefulSets and Jobs. The namespace shop allows only restricted pods.
start_control_plane()
{
    local port token=$RANDOM$RANDOM$RANDOM$RANDOM

    port=$(free_port 3)
    openssl genrsa -out accounts.key 2048
    echo "$token,tester,1,system:masters" >tokens.csv
    in_background etcd --data-dir etcd --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port" \
        --listen-peer-urls "http://127.0.0.1:$((port + 1))" --initial-advertise-peer-urls "http://127.0.0.1:$((port + 1))" \
        --initial-cluster "default=http://127.0.0.1:$((port + 1))"
    in_background kube-apiserver --etcd-servers "http://127.0.0.1:$port" --bind-address 127.0.0.1 --secure-port $((port + 2)) \
        --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/24 \
        --cert-dir certificates --token-auth-file tokens.csv --authorization-mode RBAC --service-account-issuer test \
        --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
        --feature-gates PodTopologyLabelsAdmission=true
    (umask 077 && cat >"$KUBECONFIG") <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://127.0.0.1:$((port + 2))", certificate-authority: $PWD/certificates/apiserver.crt}}]
users: [{name: test, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: shop}}]
current-context: test
END
    eventually curl -sf --noproxy '*' --cacert certificates/apiserver.crt -H "Authorization: Bearer $token" \
        "https://127.0.0.1:$((port + 2))/readyz"
    in_background kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false \
        --controllers statefulset,job,serviceaccount
    kubectl create namespace shop
    kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted
    define_kind cert-manager.io Certificate
    define_kind monitoring.coreos.com ServiceMonitor
    define_kind monitoring.coreos.com PrometheusRule
}

has_pods() # APP COUNT
{
    [ "$(kubectl get pods -l "app=$1" -o name | wc -l)" = "$2" ]
}

was_refused() # APP
{
    kubectl get events --field-selector "involvedObject.name=$1" | grep 'violates PodSecurity "restricted'
}

# bats test_tags=long
@test "an API server with Pod Security restricted accepts the chart and the manifest, and creates their pods" {
    wants helm kubectl etcd kube-apiserver kube-controller-manager
    start_control_plane
    helm install lax "$CHART" --set podSecurityContext.seccompProfile=null
    helm install plain "$CHART"
    helm install single "$CHART" "${SINGLE[@]}"
    helm install cache "$CHART" "${EVERYTHING[@]}"
    kubectl apply --validate=strict --warnings-as-errors -f "$CORRAL_ROOT/server/deploy/kubernetes.yaml"
    render "${EVERYTHING[@]}" --set fullnameOverride=strict | kubectl create --dry-run=server --validate=strict --warnings-as-errors -f -
    eventually has_pods plain-corral 3
    eventually has_pods single-corral 1
    eventually has_pods cache-corral 3
    eventually has_pods corral 3
    eventually was_refused lax-corral
    has_pods lax-corral 0

    # The pods of the jobs are restricted, too, and no Service sends clients to them.
    for task in backup restore; do
        kubectl create job --warnings-as-errors --from="cronjob/cache-corral-$task" "$task-now"
    done
    eventually has_pods cache-corral-backup 2
    has_pods cache-corral 3

    # A pod gets the zone of its machine.
    kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Node",
        "metadata": {"name": "machine", "labels": {"topology.kubernetes.io/zone": "asia-northeast1-a"}}}'
    kubectl create --raw /api/v1/namespaces/shop/pods/cache-corral-0/binding -f - <<<'{"apiVersion": "v1", "kind": "Binding",
        "metadata": {"name": "cache-corral-0"}, "target": {"kind": "Node", "name": "machine"}}'
    is asia-northeast1-a kubectl get pod cache-corral-0 -o 'jsonpath={.metadata.labels.topology\.kubernetes\.io/zone}'

    # An upgrade keeps the random secrets, and cannot turn a cluster into a single node.
    secrets=$(kubectl get secret plain-corral-auth -o 'jsonpath={.data}')
    helm upgrade plain "$CHART" --set replicas=4
    is "$secrets" kubectl get secret plain-corral-auth -o 'jsonpath={.data}'
    eventually has_pods plain-corral 4
    run -1 helm upgrade plain "$CHART" --set replicas=1
    [[ $output == *"a single node and a cluster"* ]]

    # Only the value `voters` changes the number of seeds.
    helm upgrade plain "$CHART" --set replicas=5 | grep 'Set voters=5'
    is 3 count_seeds helm get manifest plain
    helm install large "$CHART" --set replicas=5
    helm upgrade large "$CHART" --set replicas=6
    is 5 count_seeds helm get manifest large
    run -1 helm upgrade large "$CHART" --set replicas=4,voters=3
    [[ $output == *"five voters need five pods"* ]]
    helm upgrade large "$CHART" --set replicas=5,voters=3
    helm upgrade large "$CHART" --set replicas=4
    is 3 count_seeds helm get manifest large
}

@test "the pods of the plain manifest are a cluster" {
    run_pods manifest "$CORRAL_ROOT/server/deploy/kubernetes.yaml"
}

# bats test_tags=long
@test "the pods of the chart serve all kinds of clients with TLS, keep their keys when they are replaced, and have backups" {
    wants helm
    render "${EVERYTHING[@]}" >objects.yaml
    run_pods everything objects.yaml
}

@test "the chart can admit clients without TLS, and demand certificates from the others" {
    wants helm
    render --set replicas=1,tls.enabled=true,tls.issuer.name=ours,tls.allowPlain=true,tls.authClients=true \
        --set "keep={a*},$BACKUPS" >objects.yaml
    run_pods optional_tls objects.yaml
}

@test "the single pod of the chart has its kept keys after a crash" {
    wants helm
    render "${SINGLE[@]}" >objects.yaml
    run_pods single objects.yaml
}

# bats test_tags=long
@test "the pods of the chart keep a password from CONFIG SET, until their Secret is rotated" {
    wants helm
    render >objects.yaml
    run_pods rotation objects.yaml
}

@test "the plain manifest is what make manifest writes" {
    wants helm
    "$CORRAL_ROOT/server/deploy/plain-manifest" | diff "$CORRAL_ROOT/server/deploy/kubernetes.yaml" -
}

@test "the chart has the version of the programs" {
    version=$("$CORRAL_BIN/corrald" --version | cut -d ' ' -f 2)
    grep -x "version: $version" "$CHART/Chart.yaml"
    grep -x "appVersion: \"$version\"" "$CHART/Chart.yaml"
}

@test "the chart names five seeds from five pods on, unless the cluster may already run" {
    wants helm
    while read -r values seeds; do
        is "$seeds" count_seeds render --set "$values"
    done <<'END'
replicas=3 3
replicas=4 3
replicas=5 5
replicas=9 5
replicas=5,voters=3 3
replicas=5,clusterKey.secret=mine 3
replicas=5,clusterKey.secret=mine,voters=5 5
END
    is 3 count_seeds render --set replicas=5 --is-upgrade
}

@test "the chart warns of standby without persistence" {
    wants helm
    while read -r values warnings; do
        helm install cache "$CHART" --dry-run=client --set "$values" >notes
        [ "$(grep -c 'standby is set, but persistence is not' notes)" = "$warnings" ]
    done <<'END'
standby=kept 1
standby=kept,persistence.enabled=true 0
standby=false 0
END
}

@test "the chart admits memcached clients without a password only if it trusts their network, and only to their keys" {
    wants helm
    not grep trusted <(render)
    render --set 'memcached.trustedNetworks={127.0.0.0/8,fd00::/8},memcached.trustedKeys={page:*,user:*}' |
        grep -E '^ *(memcache-trusted-|user )' >corral.conf
    NODE_FILE=("$PWD/corral.conf")
    start_node --requirepass secret
    is $'STORED\nEND\nCLIENT_ERROR no permission' memcache "set page:1 0 0 1" x "get user:1" "get session:1"
    is $'STORED\nEND' memcache "set login 0 0 16" "memcached secret" "get session:1"
}

@test "the chart refuses values that cannot work" {
    wants helm
    while IFS='|' read -r values reason; do
        run -1 render --set "$values"
        [[ $output == *"$reason"* ]] || { echo "$values: $output"; false; }
    done <<END
replicas=2|two nodes stop serving
replica=5|replica
replicas=4,voters=5|five voters need five pods
replicas=5,voters=4|voters
appendonly=true,persistence.enabled=true,keep={a*}|appendonly needs replicas: 1
appendonly=true,replicas=1,keep={a*}|persistence.enabled
appendonly=true,replicas=1,persistence.enabled=true,config=maxmemory-policy volatile-lru|either keep or
standby=yes,replicas=1|standby needs
tls.enabled=true|needs either
tls.secret=mine|tls.enabled is false
tls.enabled=true,tls.secret=mine,fullnameOverride=a-name-of-thirty-characters-ab|is too long
monitoring.alerts=true|needs monitoring.serviceMonitor
$BACKUPS|backup.enabled needs keep
backup.enabled=true,keep={a*}|backup.volume must outlive
$BACKUPS,keep={a*},password.secret=mine,password.key=a.conf|Set backup.password.secret
$BACKUPS,keep={a*},backup.schedule=0 3 * * 0|raise backup.maxAgeSeconds
END
}

@test "with noeviction, the chart needs no keep for backups and appendonly" {
    wants helm
    render --set "$BACKUPS,config=maxmemory-policy noeviction" | grep '^kind: CronJob'
    render --set 'replicas=1,appendonly=true,persistence.enabled=true,config=maxmemory-policy noeviction' | grep 'appendonly yes'
}

@test "the alerts of the chart are valid, and see only the nodes of their release" {
    wants helm
    needs promtool
    render "${EVERYTHING[@]}" --show-only templates/monitoring.yaml | sed -n '/^  groups:/,/^---/s/^  //p' >rules.yml
    promtool check rules rules.yml
    is "$(grep -c 'alert:' "$CHART/monitoring/alerts.yml")" grep -c 'alert:' rules.yml
    grep -F 'up{job="cache-corral",namespace="shop"} == 0' rules.yml
    grep -F 'rate(corral_oom_refused_total{job="cache-corral",namespace="shop"}[5m])' rules.yml
    # A metric that has labels in alerts.yml would get two selectors, and promtool would refuse it.
    not grep -F 'job="corral"' rules.yml
}
