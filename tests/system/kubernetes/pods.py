"""pods.py STORY OBJECTS FOLDER - runs the pods of these objects, and uses them as clients would."""
import os
import socket
import ssl
import subprocess
import sys

import redis
import redis.cluster
import redis.sentinel
from kubelet import NAMESPACE, Kubelet, eventually, sh

PASSWORD = '--a "b" $(POD_IP) \\ #c'
os.umask(0o022)
k = Kubelet(sys.argv[2], sys.argv[3])
service = f"{k.name}.{NAMESPACE}.svc"


def client(host, password=PASSWORD, **options):
    return redis.Redis(host, k.port("redis"), password=password, decode_responses=True, socket_timeout=20, **options)


def memcached_get(connection, password, key):
    login = f"any {password}"
    connection.sendall(f"set login 0 0 {len(login)}\r\n{login}\r\nget {key}\r\nquit\r\n".encode())
    return connection.makefile().read().splitlines()[2]


def refuses(check, error):
    try:
        check()
    except error:
        return True
    return False


def manifest():
    key = subprocess.check_output([os.environ["CORRAL_BIN"] + "/corral", "keygen"], text=True)
    k.secrets["corral"] = {"cluster.key": key, "password.conf": "requirepass abc"}
    k.start_all()
    eventually(lambda: client(k.host(1), "abc").info("cluster")["cluster_members_alive"] == 3)
    eventually(lambda: client(service, "abc").set("k", "v") and client(k.host(2), "abc").get("k") == "v")
    assert memcached_get(socket.create_connection((service, k.port("memcached"))), "abc", "k") == "v"
    assert client(service, "abc").config_set("keep", "k*")
    assert redis.Redis(k.host(1), k.port("redis-cluster"), password="abc").save()
    assert client(service, "abc").config_get("dir") == {"dir": "/var/lib/corral"}
    assert refuses(client(service, None).ping, redis.AuthenticationError)


def issue_certificate():
    """Does the work of cert-manager, and returns the file that clients trust."""
    wanted = k.find("Certificate")["spec"]
    names = ",".join("DNS:" + name for name in wanted["dnsNames"])
    sh(f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test \
           -addext 'subjectAltName={names}' -keyout {k.folder}/tls.key -out {k.folder}/tls.crt""")
    k.secrets[wanted["secretName"]] = {name: (k.folder / name).read_text() for name in ("tls.crt", "tls.key")}
    k.secrets[wanted["secretName"]]["ca.crt"] = (k.folder / "tls.crt").read_text()
    return str(k.folder / "tls.crt")


def everything():
    k.secrets["mine"] = {"word": PASSWORD, "other": "for sentinels"}
    trusted = issue_certificate()
    tls = {"ssl": True, "ssl_ca_certs": trusted, "ssl_check_hostname": True}
    k.start_all()
    nodes = [client(k.host(pod), **tls) for pod in k.pods]
    eventually(lambda: all(node.info("cluster")["cluster_members_alive"] == 3 for node in nodes))
    assert nodes[1].config_get("zone") == {"zone": "asia-northeast1-b"}
    assert nodes[1].config_get("keep") == {"keep": "session:* db:1"}
    assert nodes[1].config_get("standby") == {"standby": "kept"}
    assert nodes[1].config_get("maxclients") == {"maxclients": "777"}
    assert refuses(client(service).ping, redis.ConnectionError)
    assert k.execute(0, "corral", "--tls", "--insecure", "status").wait() == 0

    keys = {f"session:{n}": str(n) for n in range(100)}
    eventually(lambda: client(service, **tls).mset(keys))
    secured = ssl.create_default_context(cafile=trusted).wrap_socket(
        socket.create_connection((service, k.port("memcached"))), server_hostname=service)
    assert memcached_get(secured, PASSWORD, "session:7") == "7"
    # These two kinds of clients get the names of the nodes from a node, and the certificate must have them.
    cluster = redis.cluster.RedisCluster(service, k.port("redis-cluster"), password=PASSWORD, decode_responses=True, **tls)
    assert {key: cluster.get(key) for key in keys} == keys
    sentinel = redis.sentinel.Sentinel([(service, k.port("sentinel"))], sentinel_kwargs={"password": "for sentinels", **tls})
    assert sentinel.master_for("mymaster", password=PASSWORD, **tls).get("session:7") == b"7"
    assert sentinel.discover_slaves("mymaster")[0] in [(k.host(pod), k.port("replica")) for pod in k.pods]

    def has_all():
        return client(service, **tls).mget(keys) == list(keys.values())

    k.stop(2)
    k.start(2)
    k.wait_until_ready(2)
    assert has_all()
    k.stop(*k.pods)
    k.start_all()
    eventually(has_all)

    # The volume has room for two dated backups, and is full.
    volume = k.folder / "backups-archive"
    volume.mkdir()
    for name in ("backup-20010101-000000.corral", "backup-20020101-000000.corral", "mine.corral"):
        (volume / name).touch()
    eventually(lambda: k.run_job(k.name + "-backup") == 0)
    older, dated, *others = sorted(file.name for file in volume.iterdir())
    assert (older, others) == ("backup-20020101-000000.corral", ["latest.corral", "mine.corral"])
    assert (volume / dated).read_bytes() == (volume / "latest.corral").read_bytes()
    for pod in k.pods:
        assert client(k.host(pod), **tls).info("persistence")["backup_last_success_time"] > 0
    assert client(service, **tls).config_get("backup-max-age") == {"backup-max-age": "93600"}
    assert client(service, **tls).flushall()
    assert k.run_job(k.name + "-restore") == 0
    assert has_all()

    # A job that fails removes no backup.
    k.secrets["mine"]["word"] = "wrong"
    assert k.run_job(k.name + "-backup") != 0
    assert len(list(volume.iterdir())) == 4


def optional_tls():
    password = k.secrets[k.name + "-auth"]["password"]
    trusted = issue_certificate()
    k.start_all()
    tls = {"ssl": True, "ssl_ca_certs": trusted}
    assert client(service, password).ping()
    assert client(service, password, ssl_certfile=trusted, ssl_keyfile=str(k.folder / "tls.key"), **tls).ping()
    assert refuses(client(service, password, **tls).ping, (redis.ConnectionError, ssl.SSLError))
    assert k.run_job(k.name + "-backup") == 0


def single():
    password = k.secrets[k.name + "-auth"]["password"]
    k.start_all()
    assert client(service, password).set("job:1", "v")
    k.processes[0].kill()
    k.processes[0].wait()
    k.start_all()
    assert client(service, password).get("job:1") == "v"


def rotation():
    secret = k.secrets[k.name + "-auth"]
    first = secret["password"]

    def accept(password):
        return [not refuses(client(k.host(pod), password).ping, redis.RedisError) for pod in k.pods]

    def roll_out():
        for pod in k.pods:
            k.stop(pod)
            k.start(pod)
            k.wait_until_ready(pod)

    k.start_all()
    assert client(service, first).config_set("requirepass", "by command")
    roll_out()  # the pods have no volumes
    assert all(accept("by command")) and not any(accept(first))
    secret["password"] = "by secret"
    roll_out()
    assert all(accept("by secret")) and not any(accept("by command"))


globals()[sys.argv[1]]()
