"""Runs the pods of a rendered StatefulSet and of its CronJobs, as far as a test needs it. It must run as root, in
namespaces of its own.

Each pod gets its own network, a read-only root, its volumes, its variables, its user, and the image's command.
"""
import base64
import os
import re
import subprocess
import time
import urllib.request
from pathlib import Path

import yaml

NAMESPACE = "shop"
PATH = "/programs:/usr/sbin:/usr/bin:/sbin:/bin"


def sh(script):
    subprocess.run(["sh", "-ec", script], check=True)


def eventually(check):
    deadline = time.monotonic() + 60
    while True:
        try:
            result = check()
            if result:
                return result
        except Exception as error:
            result = error
        assert time.monotonic() < deadline, f"never came true: {result!r}"
        time.sleep(0.1)


class Kubelet:
    def __init__(self, objects, folder):
        self.objects = [one for one in yaml.safe_load_all(Path(objects).read_text()) if one]
        self.folder = Path(folder)
        self.set = self.find("StatefulSet")
        self.name = self.set["metadata"]["name"]
        self.spec = self.set["spec"]["template"]["spec"]
        self.container, = self.spec["containers"]
        self.pods = range(self.set["spec"]["replicas"])
        self.secrets = {one["metadata"]["name"]: {key: base64.b64decode(text).decode() for key, text in one["data"].items()}
                        for one in self.objects if one["kind"] == "Secret"}
        self.addresses, self.containers, self.processes, self.starts = {}, {}, {}, 0
        self.hosts = self.folder / "hosts"
        self.hosts.touch()
        self.hosts.chmod(0o644)
        sh(f"""mount -t tmpfs none /run
               mount --bind {self.hosts} /etc/hosts
               ip link set lo up
               ip link add pods type bridge
               ip address add 10.9.0.254/24 dev pods
               ip link set pods up""")

    def find(self, kind, name=None):
        return next(one for one in self.objects if one["kind"] == kind and name in (None, one["metadata"]["name"]))

    def host(self, pod):
        return f"{self.name}-{pod}.{self.set['spec']['serviceName']}.{NAMESPACE}.svc"

    def write_hosts(self):
        assert self.find("Service", self.set["spec"]["serviceName"])["spec"]["publishNotReadyAddresses"]
        lines = [f"{address} {self.host(pod)} {self.host(pod).rsplit('.', 2)[0]}" for pod, address in self.addresses.items()]
        self.hosts.write_text("\n".join(lines + [f"{self.addresses[0]} {self.name}.{NAMESPACE}.svc", ""]))

    def files_of(self, source):
        """Returns the names and contents of the files of a volume."""
        if "projected" in source:
            return {name: text for part in source["projected"]["sources"] for name, text in self.files_of(part).items()}
        if "configMap" in source:
            return self.find("ConfigMap", source["configMap"]["name"])["data"]
        if "secret" in source:
            secret = source["secret"]
            data = self.secrets[secret.get("secretName") or secret["name"]]
            return {item["path"]: data[item["key"]] for item in secret["items"]} if "items" in secret else data
        return {}

    def volume(self, spec, pod, name):
        claims = [claim["metadata"]["name"] for claim in self.set["spec"].get("volumeClaimTemplates", [])]
        source = {} if name in claims else next(one for one in spec["volumes"] if one["name"] == name)
        if "persistentVolumeClaim" in source:
            claims, pod = [name], source["persistentVolumeClaim"]["claimName"]
        folder = self.folder / (f"{name}-{pod}" if name in claims else f"{name}-start{self.starts}")
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, spec["securityContext"]["fsGroup"])
        folder.chmod(0o2775 if name in claims else 0o2777 if "emptyDir" in source else 0o2755)
        for file, text in self.files_of(source).items():
            (folder / file).write_text(text)
            (folder / file).chmod((source.get("projected") or source.get("secret") or {}).get("defaultMode", 0o644))
        return folder

    def variables(self, container, pod):
        fields = {"status.podIP": self.addresses.get(pod), "metadata.name": f"{self.name}-{pod}",
                  "metadata.labels['topology.kubernetes.io/zone']": "asia-northeast1-" + "abc"[pod % 3]}
        sources = {one["name"]: one["valueFrom"] for one in container["env"]}
        return {name: fields[source["fieldRef"]["fieldPath"]] if "fieldRef" in source
                else self.secrets[source["secretKeyRef"]["name"]][source["secretKeyRef"]["key"]]
                for name, source in sources.items()}

    def create(self, spec, pod):
        """Returns the address of a new pod, and the words that run a program in it."""
        container, = spec["containers"]
        self.starts += 1
        net, root = f"pod{self.starts}", self.folder / f"root{self.starts}"
        address, ids = f"10.9.0.{self.starts}", spec["securityContext"]
        sh(f"""ip netns add {net}
               ip link add {net} master pods up type veth peer name eth0 netns {net}
               ip -n {net} address add {address}/24 dev eth0
               ip -n {net} link set eth0 up
               ip -n {net} link set lo up""")
        mounts = {"/usr": "/usr", "/dev": "/dev", "/proc": "/proc", "/etc/hosts": self.hosts,
                  "/programs": os.environ["CORRAL_BIN"]}
        for mount in container["volumeMounts"]:
            mounts[mount["mountPath"]] = self.volume(spec, pod, mount["name"]) / mount.get("subPath", "")
        for target, source in mounts.items():
            place = root / target[1:]
            place.parent.mkdir(parents=True, exist_ok=True)
            place.mkdir() if Path(source).is_dir() else place.touch()
            sh(f"mount --rbind {source} {place}")
        for link in ("lib", "lib64"):
            (root / link).symlink_to("usr/" + link)
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        # The root belongs to root, so the pod's user can write only to volumes.
        return address, ["ip", "netns", "exec", net, "chroot", f"--userspec={ids['runAsUser']}:{ids['runAsGroup']}",
                         f"--groups={ids['fsGroup']}", root, "env", "-C", container["workingDir"]]

    def start(self, pod):
        """As in Kubernetes, each new pod has a new address."""
        self.addresses[pod], self.containers[pod] = self.create(self.spec, pod)
        self.write_hosts()
        containerfile = Path(os.environ["CORRAL_ROOT"], "server/deploy/Containerfile").read_text()
        program, *words = yaml.safe_load(re.search(r"^ENTRYPOINT (.*)", containerfile, re.M)[1])
        variables = self.variables(self.container, pod)
        words += [re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], word) for word in self.container["args"]]
        words += ["--maxmemory", "64mb", "--threads", "1"]  # in place of the container's limits
        self.processes[pod] = self.execute(pod, Path(program).name, *words)

    def execute(self, pod, program, *words):
        return subprocess.Popen([*self.containers[pod], program, *words],
                                env={"PATH": PATH, **self.variables(self.container, pod)})

    def run_job(self, name):
        """Does what `kubectl create job --from=cronjob/NAME` does, and returns the exit code."""
        spec = self.find("CronJob", name)["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        container, = spec["containers"]
        _, inside = self.create(spec, 0)
        return subprocess.run([*inside, *container["command"], *container["args"]], timeout=120,
                              env={"PATH": PATH, **self.variables(container, 0)}).returncode

    def probe(self, pod, kind):
        request = self.container[kind]["httpGet"]
        port = next(one["containerPort"] for one in self.container["ports"] if one["name"] == request["port"])
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return without_proxy.open(f"http://{self.addresses[pod]}:{port}{request['path']}", timeout=10).status == 200

    def wait_until_ready(self, pod):
        eventually(lambda: self.processes[pod].poll() is not None or self.probe(pod, "readinessProbe"))
        assert self.processes[pod].poll() is None, f"pod {pod} has ended"
        assert self.probe(pod, "livenessProbe")

    def start_all(self):
        for pod in self.pods:
            self.start(pod)
        for pod in self.pods:
            self.wait_until_ready(pod)

    def stop(self, *pods):
        for pod in pods:
            self.processes[pod].terminate()
        for pod in pods:
            assert self.processes[pod].wait(self.spec["terminationGracePeriodSeconds"]) == 0

    def port(self, name):
        return next(one["port"] for one in self.find("Service", self.name)["spec"]["ports"] if one["name"] == name)
