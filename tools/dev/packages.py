# tools/dev/packages.py: the one list of Debian packages, why each is needed, and how to install them.
"""`build` is enough to build and run the broker. The other sets add what `dev package`, `dev test`, `dev lint`,
`dev bench` and `dev long` need. Only missing packages are installed. Those with a service are unpacked instead."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

MMDEBSTRAP = (
    ("mmdebstrap", "mmdebstrap", "creates minimal Debian systems for tests"),
    ("debian-archive-keyring", "", "verifies the packages of those systems"),
)
GIT = ("git", "git", "lists the tracked files for lint and the documentation tests")
VENV = ("python3-venv", "", "installs Python clients, linters and formatters")
KCAT = ("kcat", "kcat", "an independent command-line client")
YAML = ("python3-yaml", "", "reads YAML files in tests")
# (package in Debian 13 and Ubuntu 24.04, command that makes it unnecessary or "", purpose)
PACKAGES = {
    "build": (
        ("g++", "", "the compiler; GCC 12 or later"),
        ("cmake", "cmake", "configures the build; 3.25 or later"),
        ("make", "make", "runs a build without a preset"),
        ("ninja-build", "ninja", "runs the builds of dev"),
        ("ccache", "ccache", "caches compiled objects"),
        ("lld", "ld.lld", "a fast linker"),
        ("python3", "python3", "runs the code generators and dev"),
        ("libboost-dev", "", "networking and HTTP (Asio, Beast)"),
        ("libspdlog-dev", "", "logging"),
        ("libfmt-dev", "", "text formatting"),
        ("libyaml-cpp-dev", "", "YAML configuration files"),
        ("libcli11-dev", "", "command-line parsing"),
        ("nlohmann-json3-dev", "", "JSON"),
        ("liblz4-dev", "", "lz4 compression"),
        ("libzstd-dev", "", "zstd compression"),
        ("libsnappy-dev", "", "snappy compression"),
        ("zlib1g-dev", "", "gzip compression"),
        ("libre2-dev", "", "regular expressions in subscriptions and listings"),
        ("libpcre2-dev", "", "regular expressions in principal mapping rules"),
        ("libunistring-dev", "", "Unicode case mapping of principal names"),
        ("libssl-dev", "", "TLS and password hashes"),
        ("libcurl4-openssl-dev", "", "HTTPS requests to OAuth issuers; loaded at run time when needed"),
        ("libkrb5-dev", "", "Kerberos authentication; loaded at run time when needed"),
        ("libxxhash-dev", "", "hashes for consumer groups and log compaction"),
        ("libpugixml-dev", "", "XML responses of object stores"),
        ("libprotobuf-dev", "", "Protobuf schemas and values, in millrace-table"),
        ("libprotoc-dev", "", "the header of Protobuf's schema parser"),
        ("python3-pip", "", "downloads Apache's build of Arrow, for millrace-table"),
        ("esbuild", "esbuild", "bundles the web console"),
        ("node-preact", "", "the web console's user interface library"),
        ("libgtest-dev", "", "unit tests"),
    ),
    "package": (
        ("dpkg-dev", "dpkg-shlibdeps", "finds the dependencies of the .deb"),
        ("file", "file", "identifies programs for cpack"),
    ),
    "rpm": (
        ("rpm", "rpmbuild", "builds the .rpm"),
    ),
    "quick": (YAML,),
    "test": (
        GIT,
        ("default-jdk-headless", "javac", "runs Apache Kafka and its clients for comparison"),
        ("maven", "mvn", "downloads Apache Kafka from Maven Central"),
        ("curl", "curl", "runs the HTTP examples of the manual"),
        KCAT,
        ("librdkafka-dev", "", "an independent C client"),
        YAML,
        VENV,
        ("glpk-utils", "glpsol", "computes optimal placements for comparison"),
        ("iproute2", "ip", "creates network namespaces"),
        ("openssl", "openssl", "creates certificates and signed tokens for tests"),
        ("krb5-kdc", "", "runs a Kerberos realm for tests"),
        ("krb5-admin-server", "", "creates the principals of that realm"),
        ("libverto1t64", "", "the event loop of that realm's KDC"),
        ("krb5-user", "kinit", "obtains Kerberos tickets for kcat"),
        ("libsasl2-modules-gssapi-mit", "", "Kerberos authentication for kcat"),
        ("prometheus", "", "scrapes a test cluster"),
        ("promtool", "", "checks metrics and alerts"),
        ("nodejs", "node", "runs Azurite, kafkajs and oidc-provider"),
        ("npm", "npm", "downloads Azurite, kafkajs and oidc-provider"),
        ("dbus-x11", "systemctl", "keeps Chromium from installing systemd on a system without it"),
        ("chromium", "chromium", "runs the web console's tests"),
        ("chromium-sandbox", "", "isolates Chromium where a user cannot create namespaces"),
        ("valgrind", "valgrind", "counts the instructions of produce and fetch requests"),
    ),
    "lint": (
        GIT,
        VENV,
        ("node-typescript", "tsc", "checks the web console's types"),
    ),
    "fuzz": (
        ("clang", "clang++", "builds the fuzzers"),
        ("libclang-rt-dev", "", "run-time libraries of libFuzzer and the sanitizers"),
    ),
    "long": (
        ("golang-go", "go", "builds franz-go, an independent client"),
        ("python3-gssapi", "", "Kerberos authentication for kafka-python"),
        *MMDEBSTRAP,
        ("buildah", "buildah", "builds docker/Dockerfile without a Docker engine"),
        ("systemd", "systemd-analyze", "checks the sandboxing of the systemd unit"),
        ("mandoc", "mandoc", "checks the man pages"),
    ),
    "extra": (
        ("strace", "strace", "counts system calls for dev bench"),
    ),
    "chroot": MMDEBSTRAP,
    "arm64": (
        ("g++-aarch64-linux-gnu", "aarch64-linux-gnu-g++", "the cross compiler"),
        ("qemu-user", "qemu-aarch64", "runs arm64 programs"),
        *MMDEBSTRAP,
        KCAT,
    ),
}
# Debian 12's libboost-dev is 1.74.
NAMES_IN_DEBIAN_12 = {"libboost-dev": "libboost1.81-dev", "libverto1t64": "libverto1", "promtool": "prometheus"}
# Installing the servers among these would enable a service. The tests need only their programs.
UNPACKED = ("krb5-kdc", "krb5-admin-server", "prometheus", "promtool")


def debian_suite():
    """The oldest release of Debian that runs the programs built on this machine."""
    version = pathlib.Path("/etc/debian_version")
    return "bookworm" if version.exists() and version.read_text().startswith(("12.", "bookworm")) else "trixie"


def rows(*sets):
    """The rows of the sets, with the names that this distribution uses."""
    names = NAMES_IN_DEBIAN_12 if debian_suite() == "bookworm" else {}
    found = {names.get(package, package): rest for name in sets for package, *rest in PACKAGES[name]}
    return [(package, *rest) for package, rest in found.items()]


def unpacked_folder(package):
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    return cache / f"millrace/debian-{debian_suite()}" / package


def unpacked_programs():
    """The folders for PATH."""
    return [str(folder) for package in UNPACKED for folder in unpacked_folder(package).glob("usr/*bin")]


def unpack(package):
    """Runs none of the package's scripts. False if it fails."""
    folder = unpacked_folder(package)
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as work:
        script = 'apt-get -qq download "$0" && dpkg-deb --extract ./*.deb files && mv -T files "$1"'
        subprocess.run(["sh", "-c", script, package, folder], cwd=work, capture_output=True, check=False)
    return folder.exists()


def space_needed(names):
    """What apt would install with these packages, in words."""
    answer = subprocess.run(["apt-get", "install", "--no-install-recommends", "--print-uris", "-y", *names],
                            env={**os.environ, "LC_ALL": "C"}, capture_output=True, text=True, check=False).stdout
    found = re.search(r"(\d+) newly installed.*After this operation, (.+?) of additional", answer, re.S)
    return f"{found[1]} packages with their dependencies, {found[2]} on disk" if found else "these packages"


def installed(names):
    """Those of the packages that dpkg calls installed."""
    answer = subprocess.run(["dpkg-query", "-W", "-f", "${Package} ${db:Status-Abbrev}\n", *names],
                            capture_output=True, text=True, check=False)
    return {line.split()[0].split(":")[0] for line in answer.stdout.splitlines()
            if line.split()[1:] == ["ii"]}


def missing(sets):
    wanted = rows(*sets)
    if not shutil.which("dpkg-query"):
        return [package for package, command, _ in wanted if command and not shutil.which(command)]
    have = installed([package for package, _, _ in wanted])
    have |= {package for package in UNPACKED if os.path.exists(unpacked_folder(package))}
    return [package for package, command, _ in wanted
            if package not in have and not (command and shutil.which(command))]


def as_root():
    """The words to put before a command that needs root; None if there is no way."""
    if os.geteuid() == 0:
        return []
    return ["sudo"] if shutil.which("sudo") else None


def ensure(*sets, say=print):
    """Installs what is missing of the sets. If it cannot, it exits and lists what to install."""
    wanted = missing(sets)
    if not wanted:
        return
    why = {package: purpose for package, _, purpose in rows(*sets)}
    for package in wanted:
        how = f"; is only unpacked, into {unpacked_folder(package)}" if package in UNPACKED else ""
        say(f"missing package {package}: {why[package]}{how}")
    if not shutil.which("apt-get"):
        sys.exit("dev: this system has no apt-get. Install the equivalents of these Debian packages: " + " ".join(wanted))
    left = [package for package in wanted if package not in UNPACKED or not unpack(package)]
    if left:  # unpacking also fails while apt's lists are missing or outdated
        install([package for package in left if package not in UNPACKED], say)
    for package in left:
        if package in UNPACKED and not unpack(package):
            sys.exit(f"dev: the package {package} could not be unpacked. For the cause, run: apt-get download {package}")


def install(wanted, say):
    """Updates apt's lists, and installs the packages."""
    by_hand = f"Run this as root, then try again:\n  apt-get update && apt-get install {' '.join(wanted)}"
    sudo = as_root()
    if sudo is None:
        sys.exit(f"dev: installing packages needs root, and sudo is not installed. {by_hand}")
    env = ["env", "DEBIAN_FRONTEND=noninteractive"]
    apt = sudo + env + ["apt-get", "-y", "-q", "-o", "DPkg::Lock::Timeout=300"]
    for command in (apt + ["update"], apt + ["install", "--no-install-recommends", *wanted]):
        if "install" in command:
            say(f"installing {space_needed(wanted)}")
        say("$ " + " ".join(command))
        if subprocess.run(command, stdin=subprocess.DEVNULL, check=False).returncode != 0:
            sys.exit(f"dev: the packages could not be installed. {by_hand}")


if __name__ == "__main__":
    for name in PACKAGES:
        print(f"{name}:")
        for package, _, purpose in rows(name):
            print(f"  {package:28} {purpose}")
