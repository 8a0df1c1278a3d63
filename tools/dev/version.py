# tools/dev/version.py: copies the version of CMakeLists.txt into the files that cannot read it from there.
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
NUMBER = r"\d+\.\d+\.\d+"
# Each pattern matches what stands before the number.
COPIES = {
    "docker/helm/Chart.yaml": r"^(?:version|appVersion): ",
    "docs/install.md": r"millrace(?:-table)?[-_]",
}


def current() -> str:
    (number,) = re.findall(rf"^project\(millrace VERSION ({NUMBER})", (ROOT / "CMakeLists.txt").read_text(), re.M)
    return str(number)


def copy() -> None:
    for name, before in COPIES.items():
        path = ROOT / name
        path.write_text(re.sub(f"({before}){NUMBER}", rf"\g<1>{current()}", path.read_text(), flags=re.M))
