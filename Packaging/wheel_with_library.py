"""Writes the Python package's wheel with the library in it.

    wheel_with_library.py FOLDER NAME=FILE...
"""
import pathlib
import re
import runpy
import sys

if __name__ == "__main__":
    backend = runpy.run_path(str(pathlib.Path(__file__).parent.parent / "Clients/Python/backend.py"))
    native = {name: pathlib.Path(path).read_bytes() for name, path in (word.split("=", 1) for word in sys.argv[2:])}
    # The library names each version of glibc that it needs. A newer build machine may raise that.
    glibc = max(int(minor) for data in native.values() for minor in re.findall(rb"\0GLIBC_2\.(\d+)", data))
    backend["write_wheel"](sys.argv[1], native, f"manylinux_2_{glibc}")
