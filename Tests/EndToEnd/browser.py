"""A headless Chromium that a test steers through its debugging pipe: open a page, look into it, take its picture."""
import base64
import fcntl
import json
import os
import shutil
import subprocess
import tempfile
import time


class Browser:
    """Ends with the `with` statement that it is made for."""

    def __init__(self, width=1200, height=1600):
        program = shutil.which("chromium-headless-shell") or shutil.which("chromium")
        if not program:
            raise FileNotFoundError("there is no Chromium here: apt-get install chromium-headless-shell")
        self.folder = tempfile.TemporaryDirectory(prefix="trireme-browser-", ignore_cleanup_errors=True)
        ours_in, its_out = os.pipe()
        its_in, ours_out = os.pipe()

        def hand_over():
            """The browser reads from descriptor 3 and writes to 4. Either may be the other's at first."""
            reading, writing = fcntl.fcntl(its_in, fcntl.F_DUPFD, 100), fcntl.fcntl(its_out, fcntl.F_DUPFD, 100)
            os.dup2(reading, 3)
            os.dup2(writing, 4)

        self.process = subprocess.Popen(
            [program, "--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe", f"--user-data-dir={self.folder.name}",
             f"--window-size={width},{height}", "about:blank"],
            pass_fds=(3, 4), preexec_fn=hand_over, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(its_in)
        os.close(its_out)
        self.input, self.output = os.fdopen(ours_in, "rb"), os.fdopen(ours_out, "wb")
        self.number, self.rest, self.session = 0, b"", None
        target = next(t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page")
        self.session = self.call("Target.attachToTarget", targetId=target["targetId"], flatten=True)["sessionId"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
        self.input.close()
        self.output.close()
        self.folder.cleanup()

    def call(self, method, **parameters):
        """Sends a command of the DevTools protocol, and returns its result."""
        self.number += 1
        message = {"id": self.number, "method": method, "params": parameters}
        if self.session:
            message["sessionId"] = self.session
        self.output.write(json.dumps(message).encode() + b"\0")
        self.output.flush()
        while True:
            while b"\0" not in self.rest:
                more = self.input.read1(1 << 20)
                if not more:
                    raise EOFError("the browser has ended")
                self.rest += more
            answer, self.rest = self.rest.split(b"\0", 1)
            answer = json.loads(answer)
            if answer.get("id") == self.number:
                if "error" in answer:
                    raise RuntimeError(f"{method}: {answer['error']['message']}")
                return answer["result"]

    def open(self, address, dark=False):
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        self.call("Page.navigate", url=address)

    def evaluate(self, expression):
        """The value of a JavaScript expression in the page; None where it throws, as while the page is loading."""
        try:
            result = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        except RuntimeError as error:
            if "navigated" not in str(error):
                raise
            return None
        return None if "exceptionDetails" in result else result["result"].get("value")

    def wait(self, expression, seconds=15):
        """Until an expression is true; returns whether it became so."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.evaluate(expression):
                return True
            time.sleep(0.1)
        return False

    def picture(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))
