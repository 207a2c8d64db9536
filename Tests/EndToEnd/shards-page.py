"""The page of a host whose shard 0 is ready, whose shard 1 cannot start, and which lacks shard 2.

    shards-page.py URL [FOLDER FOR PICTURES]
"""
import importlib
import sys

# That module has no annotations.
Browser = importlib.import_module("browser").Browser
PAGE, PICTURES = sys.argv[1:3]

with Browser(height=900) as browser:

    def expect(element: str, text: str) -> None:
        content = f"document.getElementById('{element}').textContent"
        if not browser.wait(f"{content}.includes('{text}')", 60):
            sys.exit(f"{element} lacks {text!r}: {browser.evaluate(content)!r}")

    def picture(name: str) -> None:
        if PICTURES:
            browser.picture(f"{PICTURES}/{name}.png")

    browser.open(PAGE)
    expect("headline", "Host 0: 1 of 2 shards are ready")
    expect("shard-0", "3 of 3")
    expect("shard-1", "If its disk is not mounted")
    expect("shard-2", "on hosts 1, 2, 3")
    expect("events", "shard 1 cannot start")
    picture("host")
    browser.evaluate("document.querySelector('#shard-0 a').click()")
    expect("headline", "Shard 0: All 3 replicas serve their clients")
    picture("shard")
