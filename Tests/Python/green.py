"""green.py ADDRESS: greenlets share a client of the counter, and one that waits does not stop the others."""
import importlib
import sys

importlib.import_module("gevent.monkey").patch_all()
gevent, trireme = importlib.import_module("gevent"), importlib.import_module("trireme")

with trireme.Client(trireme.Settings(sys.argv[1], connect_timeout=60)) as client:
    waiting = gevent.spawn(next, client.subscribe(client.read().position))
    gevent.sleep(0.01)
    calls = [gevent.spawn(client.submit, (1).to_bytes(8, "little")) for _ in range(200)]
    assert len({call.get().value for call in calls}) == 200
    trireme.Hold(sys.argv[1], "green", bound_bytes=1 << 20).keep(waiting.get().position)
