"""Looks at the live page while replica 1 is killed, and started again."""
import json
import os
import signal
import subprocess
import sys
import urllib.error
import urllib.request

from browser import Browser

TRIREME, FOLDER, PAGE, PICTURES = sys.argv[1:]


def expect(browser, expression, what):
    if not browser.wait(expression):
        sys.exit(f"{what}; the page says: {browser.evaluate('document.body.innerText')[:1500]}")


def picture(browser, name):
    if PICTURES:
        os.makedirs(PICTURES, exist_ok=True)
        browser.picture(f"{PICTURES}/{name}.png")


def get(path):
    try:
        with urllib.request.urlopen(PAGE + path) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


HEADLINE = "document.getElementById('headline').textContent"
CARD = "document.getElementById('replica-1').textContent"

if get("/healthz") != (200, "ok\n") or get("/nowhere")[0] != 404:
    sys.exit(f"/healthz says {get('/healthz')}, /nowhere {get('/nowhere')}")
with Browser() as browser:
    for dark in (True, False):
        browser.open(PAGE, dark)
        expect(browser, f"{HEADLINE} === 'All 3 replicas serve their clients'", "a whole cluster is not shown as one")
        expect(browser, "/[1-9][0-9,]*of its own/.test(document.getElementById('replica-0').textContent)", "no load is shown")
        picture(browser, "whole-dark" if dark else "whole")
    # On a busy machine a member may not answer in time.
    answers = (json.loads(get("/cluster")[1])["members"][1]["status"] for _ in range(30))
    victim = next(filter(None, answers))["processID"]
    os.kill(victim, signal.SIGKILL)
    expect(browser, f"{HEADLINE} === '2 of 3 replicas serve their clients'", "a killed replica is not missed")
    expect(browser, f"{CARD}.includes('silent')", "the killed replica does not look silent")
    expect(browser, "document.getElementById('survival').textContent.includes('No further replica may fail')", "the quorum's state is not shown")
    expect(browser, "document.getElementById('events').textContent.includes('replica 1 has fallen silent')", "the event is not shown")
    picture(browser, "killed")
    subprocess.run([TRIREME, "cluster", "--data", FOLDER, "--restart", "1"], check=True, stdout=subprocess.DEVNULL)
    expect(browser, f"{HEADLINE} === 'All 3 replicas serve their clients'", "a replica that is back is not shown")
    # The one that the page comes from.
    os.kill(json.loads(get("/status")[1])["processID"], signal.SIGKILL)
    expect(browser, f"{HEADLINE} === 'This replica does not answer any more'", "the page does not notice that its own replica has gone")
    expect(browser, "document.querySelectorAll('#survival a').length === 2", "no way to the other replicas is shown")
    picture(browser, "gone")
