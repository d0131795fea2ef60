#!/usr/bin/env python3
"""picture.py FILE [MINUTES] - takes the picture of the status page for the manual (docs/status.png).

Three nodes from bin/ start empty, and fill up under a cache-aside load with a few stampedes. After ten minutes, Chromium
takes the top of the page. Everything runs in a network namespace, so that the default ports are free."""
import base64
import subprocess
import sys
import tempfile
from pathlib import Path

from browser import Browser, wait_for

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.process import Process  # noqa: E402

BIN = Path(__file__).resolve().parents[3] / "bin"
WIDTH = 1120
RATES = [2600, 3000, 3600, 4200, 4000, 3300, 2900, 3200, 3800, 4100]  # requests per second, each for one minute
CLUSTER = "corral up 3 --http-port 8080 --maxmemory 64mb --threads 1 --herd-protect page:*"
STAMPEDES = "corral-load herd --key-prefix page: --clients 150 --think-ms 300 --keys 12 --update-rate 2 --seconds 3600"
READERS = ("corral-load --key-prefix product: --keys 200000 --distribution zipf:1.1 --value-size 4000 --values random "
           "--ratio 1:0 --fill --connections 32")


def command(line: str) -> list[str]:
    return [str(BIN / line.split()[0]), *line.split()[1:]]


def take_picture() -> bytes:
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        browser = Browser(folder)
        try:
            browser.ask("Page.enable")
            browser.ask("Emulation.setDeviceMetricsOverride", width=WIDTH, height=1200, deviceScaleFactor=1, mobile=False)
            browser.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "light"}])
            browser.ask("Emulation.setScrollbarsHidden", hidden=True)
            browser.ask("Page.navigate", url="http://127.0.0.1:8080/")
            if missing := wait_for(browser, ["All keys are served", "p99 latency"]):
                sys.exit(f"the page never showed: {missing}")
            # The page computes rates from two samples.
            browser.run("new Promise(done => setTimeout(done, 2 * EVERY_MS))")
            height = browser.run("Math.ceil($('nodes').getBoundingClientRect().bottom) + 10")
            clip = {"x": 0, "y": 0, "width": WIDTH, "height": height, "scale": 1}
            return base64.b64decode(browser.ask("Page.captureScreenshot", clip=clip)["data"])
        finally:
            browser.process.kill()
            browser.process.wait()


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    if sys.argv[1] != "--in-namespace":
        sys.exit(subprocess.call(["unshare", "--map-root-user", "--net", sys.executable, __file__, "--in-namespace",
                                  *sys.argv[1:]]))
    file, *minutes = sys.argv[2:]
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Process(*command(CLUSTER)) as cluster:
        cluster.until("the cluster has started", lambda: "one set of keys" in cluster.log())
        with Process(*command(STAMPEDES)):
            for minute in range(int(minutes[0]) if minutes else len(RATES)):
                rate = RATES[minute % len(RATES)]
                subprocess.run(command(f"{READERS} --rate {rate} --seconds 60 --seed {minute + 1}"),
                               stdout=subprocess.DEVNULL, check=True)
            with Process(*command(f"{READERS} --rate {RATES[-1]} --seconds 120 --seed 100")):
                Path(file).write_bytes(take_picture())
        cluster.stop()


if __name__ == "__main__":
    main()
