#!/usr/bin/env python3
"""browser.py URL [--once] TEXT... - opens a page in Chromium, on wide and narrow screens, light and dark.
With --once, it uses only one of them.

Waits until the page contains all texts. Then prints its HTML, and a line for each element that is cut off or that can
hardly be read. So nobody has to look at the page to notice this. Ends with 1 if a text never appears."""
import json
import os
import subprocess
import sys
import tempfile

SCREENS = [(1280, "light"), (1280, "dark"), (400, "light"), (400, "dark")]
PATIENCE_S = 60
# Without these options, Chromium contacts the servers of its makers at each start.
OFFLINE = ["--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
           "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]

# Contrast as in WCAG 2: 3 is the least for large text, 4.5 for other text.
FAULTS = """(() => {
    const light = c => c.map(v => (v /= 255) <= .03928 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4).reduce((l, v, i) => l + v * [.2126, .7152, .0722][i], 0);
    const colour = text => text.match(/[\\d.]+/g).map(Number);
    const ground = e => { for (; e; e = e.parentElement) { const c = colour(getComputedStyle(e).backgroundColor); if (c.length < 4 || c[3] > 0) return c.slice(0, 3); } return [255, 255, 255]; };
    const found = [];
    for (const e of document.body.querySelectorAll("*")) {
        const box = e.getBoundingClientRect();
        if (!e.checkVisibility() || !box.width || ["SCRIPT", "BUTTON"].includes(e.tagName))
            continue;
        if (box.right > innerWidth + 1 || (e.tagName !== "svg" && e.scrollWidth > e.clientWidth + 1 && e.clientWidth > 0))
            found.push("cut off: " + e.tagName + " " + e.id + " " + e.textContent.slice(0, 40));
        if (![...e.childNodes].some(n => n.nodeType === 3 && n.data.trim()) || e instanceof SVGElement)
            continue;
        const [a, b] = [light(colour(getComputedStyle(e).color).slice(0, 3)), light(ground(e))].sort((x, y) => y - x);
        if ((a + .05) / (b + .05) < 4.5)
            found.push("hard to read: " + e.textContent.slice(0, 40));
    }
    return found;
})()"""


class Browser:
    """Speaks Chromium's DevTools protocol over two pipes, which are its descriptors 3 and 4."""

    def __init__(self, folder):
        to_read, self.to = os.pipe()
        self.of, to_write = os.pipe()
        self.number, self.rest = 0, b""

        def connect():
            # First away from 3 and 4, because one of the pipes may be there.
            ends = os.dup(to_read), os.dup(to_write)
            os.dup2(ends[0], 3)
            os.dup2(ends[1], 4)

        self.process = subprocess.Popen(
            ["chromium", "--headless", "--disable-gpu", "--remote-debugging-pipe", "--user-data-dir=" + folder, *OFFLINE,
             *(["--no-sandbox"] if os.geteuid() == 0 else [])],  # root cannot start it otherwise
            preexec_fn=connect, close_fds=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(to_read)
        os.close(to_write)
        page = self.ask("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.ask("Target.attachToTarget", targetId=page, flatten=True)["sessionId"]

    def ask(self, method, **parameters):
        self.number += 1
        request = {"id": self.number, "method": method, "params": parameters}
        if hasattr(self, "session"):
            request["sessionId"] = self.session
        os.write(self.to, json.dumps(request).encode() + b"\0")
        while True:
            message, found, self.rest = self.rest.partition(b"\0")
            if not found:
                more = os.read(self.of, 1 << 16)
                if not more:
                    sys.exit("chromium has ended")
                self.rest = message + more
                continue
            reply = json.loads(message)
            if reply.get("id") == self.number:
                if "error" in reply:
                    sys.exit("%s: %s" % (method, reply["error"]))
                return reply["result"]

    def run(self, script):
        """Returns the value of the script, or waits for it if it is a promise."""
        result = self.ask("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in result:
            sys.exit(json.dumps(result["exceptionDetails"]))
        return result["result"].get("value")


def wait_for(browser, texts):
    """Looks again at each change of the page."""
    return browser.run("""new Promise(done => {
        const missing = () => %s.filter(text => !(document.body || {innerText: ""}).innerText.includes(text));
        const look = () => missing().length || done("");
        new MutationObserver(look).observe(document, {subtree: true, childList: true, characterData: true});
        setTimeout(() => done(missing().join("; ")), %d);
        look();
    })""" % (json.dumps(texts), PATIENCE_S * 1000))


def main():
    url, *texts = sys.argv[1:]
    once = texts[0] == "--once"
    texts = texts[once:]
    wrong = False
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        browser = Browser(folder)
        browser.ask("Page.enable")
        for width, scheme in SCREENS[:1 if once else None]:
            browser.ask("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=width < 800)
            browser.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
            browser.ask("Page.navigate", url=url)
            browser.run("new Promise(done => document.readyState === 'complete' ? done() : addEventListener('load', () => done()))")
            missing = wait_for(browser, texts)
            wrong |= missing != ""
            if missing:
                print("%d %s: never appeared: %s" % (width, scheme, missing))
            for fault in browser.run(FAULTS):
                print("%d %s: %s" % (width, scheme, fault))
        print(browser.run("document.documentElement.outerHTML"))
        browser.process.kill()
        browser.process.wait()
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
