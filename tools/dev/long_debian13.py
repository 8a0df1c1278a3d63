#!/usr/bin/env python3
# tools/dev/long_debian13.py: `dev long debian13`; README's commands in a minimal Debian 13, as a user with sudo.
"""The system is kept in build/debian13, so a second run compiles only what changed. It has no micromamba."""

import os
import shutil
import subprocess
import sys

import packages
from long_suite import ROOT, succeeds

SYSTEM = ROOT / "build/debian13"
SOURCE = "home/builder/millrace"
USER_ID = 1000
# Behind a proxy, the downloads need this machine's certificate authorities and settings.
AUTHORITIES = "usr/local/share/ca-certificates"
PASSED_ON = ("CMAKE_BUILD_PARALLEL_LEVEL", "http_proxy", "https_proxy", "no_proxy")
NO_SERVICE = "! find /etc/systemd/system /etc/rc?.d | grep -E 'krb5|prometheus'"
# The mounts end with the command, so that removing the directory never reaches this machine's /dev.
# Kafka finds a directory's free space only below a mount point.
ENTER = (
    'mount --bind "$0" "$0" && mount --rbind /proc "$0/proc" && mount --rbind /dev "$0/dev" && exec chroot "$0" "$@"'
)


def make_system() -> bool:
    if (SYSTEM / "etc/sudoers.d/builder").exists():
        return True
    shutil.rmtree(SYSTEM, ignore_errors=True)
    SYSTEM.parent.mkdir(exist_ok=True)
    options = ["--variant=minbase", "--include=sudo", "--dpkgopt=force-unsafe-io"]
    if not succeeds("mmdebstrap", *options, "trixie", str(SYSTEM)):
        return False
    if not succeeds("chroot", str(SYSTEM), "useradd", "--create-home", f"--uid={USER_ID}", "builder"):
        return False
    shutil.copy("/etc/hosts", SYSTEM / "etc/hosts")
    if os.path.isdir(f"/{AUTHORITIES}"):
        shutil.copytree(f"/{AUTHORITIES}", SYSTEM / AUTHORITIES, dirs_exist_ok=True)
    (SYSTEM / "etc/sudoers.d/builder").write_text("builder ALL=(ALL) NOPASSWD: ALL\n")
    return True


def copy_source() -> None:
    """With the files' times, and without touching the copy's build directory."""
    copy = SYSTEM / SOURCE
    copy.mkdir(exist_ok=True)
    for old in copy.iterdir():
        if old.name != "build":
            shutil.rmtree(old) if old.is_dir() else old.unlink()
    shutil.copytree(
        ROOT,
        copy,
        symlinks=True,
        dirs_exist_ok=True,
        ignore=lambda folder, _: ["build"] if folder == str(ROOT) else ["__pycache__"],
    )
    subprocess.run(["chown", "-R", f"{USER_ID}:{USER_ID}", str(copy)], check=True)


def as_builder(script: str) -> bool:
    print(f"\nDebian 13 $ {script}", flush=True)
    user = ["setpriv", f"--reuid={USER_ID}", f"--regid={USER_ID}", "--init-groups", "--reset-env"]
    variables = [f"{name}={os.environ[name]}" for name in PASSED_ON if name in os.environ]
    variables.append("NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt")
    shell = ["env", *variables, "sh", "-ec", f"cd /{SOURCE}; {script}"]
    return succeeds("unshare", "--mount", "sh", "-c", ENTER, str(SYSTEM), *user, *shell)


def main() -> int:
    if os.geteuid() != 0:
        sys.exit("dev: the part debian13 needs root for its chroot; run it with sudo")
    packages.ensure("chroot")
    if not make_system():
        return 1
    copy_source()
    passed = (
        as_builder("tools/dev/dev run --once")
        and as_builder("apt-get install --simulate --no-install-recommends $(tools/dev/dev setup --list) >/dev/null")
        and as_builder("tools/dev/dev test")
        and as_builder(NO_SERVICE)
    )
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
