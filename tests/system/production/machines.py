"""Copies of this machine, each with its own files and address. The caller needs its own namespaces, and they end with it."""
import shutil
import subprocess
from pathlib import Path

BOOT = """
mkdir "$1" && mount -t tmpfs none "$1" && cd "$1"
mkdir changes work root
mount -t overlay overlay -o lowerdir=/,upperdir=changes,workdir=work root
mount -t proc proc root/proc
mount --rbind /dev root/dev
for directory in run mnt usr/local/sbin; do mount -t tmpfs -o mode=755 none "root/$directory"; done
rm -f root/var/lib/man-db/auto-update  # indexing the manual pages takes longer than everything else
exec chroot root sh -c 'echo up; exec sleep infinity'
"""


class Machine:
    def __init__(self, address, is_here=False):
        """The first machine must be here: it shares the caller's network, and has the bridge."""
        self.address = address
        self.first = subprocess.Popen(["unshare", "-m" if is_here else "-mn", "sh", "-ec", BOOT, "-", address],
                                      stdout=subprocess.PIPE)
        assert self.first.stdout.readline() == b"up\n"
        pid = self.first.pid
        self.root = Path(f"/proc/{pid}/root")
        self.home = self.root / "mnt"
        link = "eth0 type bridge" if is_here else f"to{pid} up master eth0 type veth peer name eth0 netns {pid}"
        subprocess.run(["ip", "link", "add", *link.split()], check=True)
        self.run(f"ip address add {address}/16 dev eth0; ip link set eth0 up; ip link set lo up")

    def install(self, package=None):
        if package:
            shutil.copy(package, self.home)
            self.run("dpkg -i corral_*.deb")
        shutil.copy(Path(__file__).with_name("systemctl"), self.root / "usr/local/sbin")
        self.run("mkdir -p /etc/cron.d")

    def run(self, script, code=0, **variables):
        """Returns the output of a script that must end with this exit code."""
        done = subprocess.run(["nsenter", f"-t{self.first.pid}", "-m", "-n", "-r", "-w", "bash", "-ec", f"cd /mnt\n{script}"],
                              env={"PATH": "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin", **variables}, text=True, timeout=200,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == code, f"{self.address}: {script}\n{done.stdout}"
        return done.stdout
