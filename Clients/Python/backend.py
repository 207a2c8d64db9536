"""Packs the package for pip (PEP 517). Unlike setuptools, it needs no download and writes nothing into the checkout."""
import base64
import hashlib
import io
import pathlib
import platform
import re
import tarfile
import zipfile

ROOT = pathlib.Path(__file__).parent
# Python 3.10 has no tomllib.
PROJECT = dict(re.findall(r'^([\w-]+) = "(.*)"$', (ROOT / "pyproject.toml").read_text(), re.M))
NAME = f"{PROJECT['name']}-{PROJECT['version']}"
METADATA = (
    f"Metadata-Version: 2.2\nName: {PROJECT['name']}\nVersion: {PROJECT['version']}\nSummary: {PROJECT['description']}\n"
    f"Requires-Python: {PROJECT['requires-python']}\nLicense: Apache-2.0\nClassifier: Typing :: Typed\n").encode()


def _files(*patterns: str) -> dict[str, bytes]:
    return {str(path.relative_to(ROOT)): path.read_bytes() for pattern in patterns for path in sorted(ROOT.glob(pattern))}


def _record(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def write_wheel(directory: str, native: dict[str, bytes], system: str = "linux") -> str:
    """`native` has libraries and their notices by name. With any, the wheel suits only machines like this one."""
    files, info, tag = _files("trireme/*.py", "trireme/py.typed"), f"{NAME}.dist-info", "py3-none-any"
    if native:
        files.update({f"trireme/{name}": data for name, data in native.items()})
        tag = f"py3-none-{system}_{platform.machine()}"
    files[f"{info}/METADATA"] = METADATA
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: trireme\nRoot-Is-Purelib: {str(not native).lower()}\nTag: {tag}\n".encode()
    files[f"{info}/RECORD"] = ("".join(_record(*file) for file in files.items()) + f"{info}/RECORD,,\n").encode()
    path = pathlib.Path(directory, f"{NAME}-{tag}.whl")
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as wheel:
        for name, data in files.items():
            wheel.writestr(name, data)
    return path.name


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    return write_wheel(wheel_directory, {})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    path = pathlib.Path(sdist_directory, f"{NAME}.tar.gz")
    with tarfile.open(path, "w:gz") as archive:
        for name, data in {**_files("trireme/*.py", "trireme/py.typed", "backend.py", "pyproject.toml"), "PKG-INFO": METADATA}.items():
            member = tarfile.TarInfo(f"{NAME}/{name}")
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return path.name
