"""The live page of the job scheduler shows its gauges and its commands, and a client's text stays text.

    program-page.py URL [FOLDER FOR PICTURES]
"""
import importlib
import sys

# That module has no annotations.
Browser = importlib.import_module("browser").Browser
PAGE, PICTURES = sys.argv[1:3]

with Browser(height=1200) as browser:
    browser.open(PAGE)
    for table, cells in (("gauges", "open jobs|5"), ("gauges", "<b>bold</b>|0.5"), ("gauges", "pending timers|4"), ("commands", "add|5|0|")):
        rows = f"[...document.querySelectorAll('#{table} tr')].map(row => [...row.cells].map(cell => cell.textContent).join('|'))"
        if not browser.wait(f"{rows}.some(row => row.startsWith('{cells}'))", 60):
            sys.exit(f"{table} lacks {cells!r}: {browser.evaluate(rows)!r}")
    if browser.evaluate("document.getElementById('service').hidden"):
        sys.exit("the service's figures are hidden")
    if PICTURES:
        browser.picture(f"{PICTURES}/service.png")
