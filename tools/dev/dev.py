#!/usr/bin/env python3
# tools/dev/dev.py: what `dev` does, command by command.
"""Each command sets itself up when something is missing, shows progress, and says in one line what
failed. Python's standard library only."""
import argparse
import concurrent.futures
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import xml.etree.ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools" / "dev"))
import binary_needs  # noqa: E402
import build_progress  # noqa: E402
import lint  # noqa: E402
import long_suite  # noqa: E402
import packages  # noqa: E402
import resources  # noqa: E402
import skips  # noqa: E402
import test_summary  # noqa: E402
import version  # noqa: E402
from floors import FLOORS  # noqa: E402

# CPU-minutes on a 2 GHz Xeon, with an empty ccache. docs/testing.md has the method.
BROKER_MINUTES, WORKER_MINUTES, TEST_PROGRAM_MINUTES, TEST_MINUTES = 23, 2, 16, 26
READY_SECONDS = 30
OUTPUT_BYTES_KEPT = str(1 << 20)  # of a test that passed: its skips are read from there
FAILURE_LINES = 15  # of each failure, repeated at the end of a run
# format: cpack's generator, the file that it makes, and the package sets that it needs
PACKAGE_FORMATS = {"deb": ("DEB", "millrace*.deb", ["package"]), "rpm": ("RPM", "millrace-*.rpm", ["rpm"]),
                   "tar": ("TGZ", "millrace-*.tar.gz", [])}
TEST_SETS = ("build", "test")
LONG_SETS = (*TEST_SETS, "package", "rpm", "long")


def say(text):
    print(f"dev: {text}", file=sys.stderr, flush=True)


def fail(text, code=1):
    say(text)
    sys.exit(code)


def run(command, what, **options):
    """Runs a command with its output on the terminal; ends dev with one line when it fails."""
    command = [str(part) for part in command]
    options.setdefault("cwd", ROOT)
    code = subprocess.run(command, check=False, **options).returncode
    if code != 0:
        fail(f"{what} failed (exit {code}): {' '.join(command)}", code if 0 < code < 126 else 1)


def configure(preset, werror=False):
    """`werror` stays set in the build directory: changing it compiles everything again."""
    folder = ROOT / "build" / preset
    presets, applied = (ROOT / "CMakePresets.json").read_text(), folder / "applied_presets.json"
    is_current = (folder / "build.ninja").exists() and applied.exists() and applied.read_text() == presets
    if is_current and (folder / "without_worker.txt").exists():  # Arrow may be within reach by now
        fetch = [sys.executable, ROOT / "tools/dev/pinned_arrow.py", os.uname().machine]
        is_current = subprocess.run(fetch, capture_output=True, check=False).returncode != 0
    if not is_current or (werror and "MILLRACE_WERROR:BOOL=ON" not in (folder / "CMakeCache.txt").read_text()):
        say(f"configuring build/{preset}")
        run(["cmake", "--preset", preset, "-Wno-dev", "--log-level=WARNING",
             *(["-DMILLRACE_WERROR=ON"] if werror else [])], f"configuring build/{preset}")
        applied.write_text(presets)
    return folder


def minutes_here(cpu_minutes, at_once):
    return f"about {max(2, round(cpu_minutes / at_once))} minutes"


def build(preset, targets=(), werror=False):
    """Configures when needed and builds; returns the build folder."""
    packages.ensure("build", say=say)
    folder = configure(preset, werror)
    say(f"building build/{preset}" + (f": {' '.join(targets)}" if targets else ""))
    if code := build_progress.build(folder, list(targets), resources.compilers(folder)):
        fail(f"building build/{preset} failed (exit {code})")
    return folder


def fetch_kafkas():
    """The oracle, and the older releases that tests name: no download is to count against a test's time."""
    older = {release for script in (ROOT / "tests/interop").glob("*.py")
             for release in re.findall(r'^OLDER_KAFKA = "(.+)"', script.read_text(), re.M)}
    for release in ("", *sorted(older)):
        run([ROOT / "tools/dev/kafka", "prepare"], "Apache Kafka", env={**os.environ, "MILLRACE_KAFKA_VERSION": release})


def fetch_for_tests(long):
    if long:
        fetch_kafkas()
    run([sys.executable, ROOT / "tests/interop/fetch_programs.py", *(["--long"] if long else [])],
        "installing the clients and servers of the tests")


def targets_of(folder):
    return subprocess.run(["ninja", "-C", str(folder), "-t", "targets", "all"], capture_output=True,
                          text=True, check=False).stdout


def say_failures(report):
    """The end of a run is what gets read; what failed stands thousands of lines above."""
    for test in xml.etree.ElementTree.fromstring(report).iterfind("testcase[@status='fail']"):
        lines = test.findtext("system-out", "").splitlines()
        begins = [at for at, line in enumerate(lines) if re.match(r"FAIL |--- FAIL|.*: Failure$", line)]
        for at in begins[:3] or [max(0, len(lines) - FAILURE_LINES)]:
            print(f"\n{test.get('name')}:", *(line[:300] for line in lines[at:at + FAILURE_LINES]), sep="\n    ")


def say_skips(report, strict):
    """Lists the tests that did not run; False when `strict` and one of them is not expected."""
    skipped = skips.skips_in(report)
    unexpected = skips.unexpected(skipped, skips.EXPECTED.read_text()) if strict else []
    for skip in skipped:
        print(f"{'UNEXPECTED skip' if skip in unexpected else 'skipped'}: {skip}", flush=True)
    if unexpected:
        say(f"unexpected skips: make these tests run, or list their skips in {skips.EXPECTED.relative_to(ROOT)}")
    return not unexpected


def ctest(folder, *selections, strict_skips=False):
    """Runs ctest with each list of arguments in turn, and sums them up."""
    path, reports, code = folder / "Testing/report.xml", [], 0
    for arguments in selections:
        path.unlink(missing_ok=True)
        command = ["ctest", "--test-dir", str(folder), "--output-on-failure", "--no-tests=error",
                   "--output-junit", str(path), "--test-output-size-passed", OUTPUT_BYTES_KEPT,
                   "--no-label-summary", "-j", str(resources.tests_at_once()), *arguments]
        code = subprocess.run(command, cwd=ROOT, check=False).returncode or code
        if not path.exists():
            return code or 1
        reports.append(path.read_text(errors="replace"))
    for report in reports:
        say_failures(report)
    expected = [say_skips(report, strict_skips) for report in reports]
    print(*test_summary.lines(reports), sep="\n", flush=True)
    return code or (0 if all(expected) else 1)


def selects_long_tests(folder, pattern):
    listed = subprocess.run(["ctest", "--test-dir", str(folder), "-N", "-R", pattern, "-L", "long"],
                            capture_output=True, text=True, check=False).stdout
    return bool(os.environ.get("MILLRACE_LONG")) or "Total Tests: 0" not in listed


def announce_tests(folder):
    parts = {"millrace": BROKER_MINUTES, "millrace-table": WORKER_MINUTES, "tests/sim/millrace_sim": TEST_PROGRAM_MINUTES}
    if unbuilt := sum(minutes for program, minutes in parts.items() if not (folder / program).exists()):
        say("the tests need Debian packages; the missing ones are listed below, and none enables a service")
        say("Apache Kafka, Azurite, MinIO, Helm and Python clients take 2.5 GB in ~/.cache/millrace and build/")
        say(f"at 2 GHz, the build takes {minutes_here(unbuilt, resources.compilers(folder))}")
    say(f"at 2 GHz, the tests take {minutes_here(TEST_MINUTES, resources.machine().jobs(resources.TEST_BYTES))}")


# ---- commands ---------------------------------------------------------------------------------

def command_setup(options):
    sets = ["build"] if options.minimal else [*LONG_SETS, "lint", "fuzz", "extra"]
    if options.list:
        print(*(package for package, _, _ in packages.rows(*sets) if package not in packages.UNPACKED))
        return
    packages.ensure(*sets, say=say)
    if not options.minimal:
        fetch_for_tests(long=True)
    say("all required packages are installed")


def command_build(options):
    folder = build(options.preset, werror=options.werror)
    say(f"built {(folder / 'millrace').relative_to(ROOT)}")


def make_packages(formats):
    """The packages of build/release."""
    packages.ensure("build", *(name for one in formats for name in PACKAGE_FORMATS[one][2]), say=say)
    folder = build("release", ["programs"])
    made = []
    for generator, pattern, _ in map(PACKAGE_FORMATS.get, formats):
        for old in folder.glob(pattern):
            old.unlink()
        cpack = ["cpack", "-G", generator, "--config", folder / "CPackConfig.cmake", "-B", folder]
        run(cpack, "packaging", cwd=folder, stdout=subprocess.DEVNULL)
        if generator != "TGZ" and "\nmillrace-table: " in targets_of(folder):
            run([*cpack, "-D", "CPACK_MILLRACE_TABLE=ON"], "packaging", cwd=folder, stdout=subprocess.DEVNULL)
        made += sorted(folder.glob(pattern))
    return made


def command_package(options):
    unknown = [name for name in options.formats if name not in PACKAGE_FORMATS]
    if unknown:
        fail(f"unknown format '{unknown[0]}'; the formats are: {' '.join(PACKAGE_FORMATS)}", 2)
    for made in make_packages(options.formats or list(PACKAGE_FORMATS)):
        say(f"built {made.relative_to(ROOT)}")
    if more := binary_needs.beyond_baseline(ROOT / "build/release/millrace"):
        say(f"these packages need {', '.join(more)}. For packages that also run on older systems, build on Debian 12.")


def command_install(options):
    if options.prefix:
        folder = build("release", ["programs"])
        run(["cmake", "--install", folder, "--strip", "--prefix", options.prefix], "installation",
            stdout=subprocess.DEVNULL)
        say(f"installed {options.prefix}/bin/millrace")
        return
    debs = [str(made) for made in make_packages(["deb"])]
    command = ["apt-get", "install", "-y", "-q", "--reinstall", "--allow-downgrades",
               "-o", "Dpkg::Options::=--force-confold", *debs]
    sudo = packages.as_root()
    if sudo is None:
        fail(f"installing needs root, and sudo is not installed. Run this as root:\n  apt-get install {' '.join(debs)}")
    run([*sudo, *command], "installation")


def command_test(options):
    if options.floor:
        if options.floor not in FLOORS:
            fail(f"unknown library '{options.floor}'; the libraries are: {' '.join(FLOORS)}", 2)
        folder = build(options.preset, [f"millrace_{options.floor}_test"], options.werror)
        sys.exit(ctest(folder, ["-R", f"^unit_{options.floor}$"]))
    if options.quick:
        packages.ensure("build", "quick", say=say)
        sys.exit(ctest(build(options.preset, werror=options.werror), ["-L", "quick"]))
    if options.strict_skips and not options.only and not shutil.which("micromamba"):
        fail("the tests with MinIO and Helm need micromamba, which apt does not provide. Install it, or omit --strict-skips.", 2)
    if not options.only:
        announce_tests(ROOT / "build" / options.preset)
    packages.ensure(*TEST_SETS, say=say)
    long = selects_long_tests(configure(options.preset, options.werror), options.only or "^$")
    if long:
        packages.ensure(*LONG_SETS, say=say)
    with concurrent.futures.ThreadPoolExecutor(1) as beside:  # it waits for the network, the build for the cores
        fetched = beside.submit(fetch_for_tests, long)
        folder = build(options.preset, werror=options.werror)
        fetched.result()
    selections = [["-R", options.only]] if options.only else [["-L", "quick"], ["-LE", "quick|long|lint"]]
    sys.exit(ctest(folder, *selections, strict_skips=options.strict_skips))


def command_long(options):
    unknown = [part for part in options.parts if part not in long_suite.PARTS]
    if unknown:
        fail(f"unknown part '{unknown[0]}'; the parts are: {' '.join(long_suite.PARTS)}", 2)

    def seeds():
        simulator = build("release", ["millrace_sim"]) / "tests/sim/millrace_sim"
        return long_suite.seeds_pass(simulator, options.first_seed, options.seeds)
    sys.exit(0 if long_suite.run(options.parts or long_suite.PARTS, seeds) else 1)


def command_tidy(_):
    sys.exit(subprocess.run([sys.executable, ROOT / "tools/dev/tidy.py"], check=False).returncode)


def command_lint(options):
    packages.ensure("build", "lint", say=say)
    build("release", ["millrace_wire_messages"])
    sys.exit(lint.main(0, not options.no_analyzer, [pathlib.Path(name).resolve() for name in options.files]))


def command_fmt(options):
    packages.ensure("lint", say=say)
    files = [pathlib.Path(name).resolve() for name in options.files] or lint.new_files(lint.FORMATTED_SINCE)
    version.copy()
    if not lint.run_formatters(files, check=False):
        fail("a formatter failed")


def command_sim(options):
    folder = build(options.preset, ["millrace_sim"])
    run([folder / "tests/sim/millrace_sim", *options.arguments], "sim")


def command_interop(options):
    packages.ensure(*LONG_SETS, say=say)
    fetch_kafkas()
    arguments = ["--broker", options.broker]
    if options.broker == "millrace":
        folder = build("release", ["programs"])
        arguments += ["--millrace", str(folder / "millrace")]
    scripts = [script for script in sorted((ROOT / "tests/interop").glob("[0-9]*.py"))
               if (options.name or "") in script.stem]
    if not scripts:
        fail(f"no interop test named '{options.name}'", 2)
    failed = [script.stem for script in scripts
              if subprocess.run([sys.executable, script, *arguments], check=False).returncode]
    print(f"{len(scripts) - len(failed)} passed, {len(failed)} failed")
    if failed:
        fail("interop failed: " + " ".join(failed))


def command_conformance(_):
    packages.ensure("build", "test", say=say)
    run([ROOT / "tools/dev/kafka", "prepare"], "Apache Kafka")
    sys.exit(ctest(build("release", ["wire_roundtrip"]), ["-R", "^conformance", "-V"]))


def build_fuzzers(wanted):
    packages.ensure("build", "fuzz", say=say)
    folder = configure("fuzz")
    names = [line.split(":")[0] for line in targets_of(folder).splitlines()
             if re.match(r"(?!cmake_)\w+_fuzz: phony", line)]
    unknown = [name for name in wanted if name not in names]
    if unknown or not names:
        fail(f"unknown fuzz harness '{' '.join(unknown)}'; the harnesses are: {' '.join(names)}", 2)
    names = list(wanted) or names
    build("fuzz", names)
    return folder, names


def command_fuzz(options):
    folder, names = build_fuzzers(options.names)
    each = max(1, options.seconds // len(names))
    for name in names:
        say(f"{name}: {each} s")
        corpus = folder / "corpus" / name
        corpus.mkdir(parents=True, exist_ok=True)
        kept = ROOT / "tests/fuzz/corpus" / name
        # What it says of coverage and dictionaries matters only beside a finding.
        done = subprocess.run(
            [str(folder / "tests/fuzz" / name), f"-max_total_time={each}", "-timeout=10",
             "-rss_limit_mb=1024", "-verbosity=0", "-print_final_stats=0",
             f"-artifact_prefix={folder}/", str(corpus), *([str(kept)] if kept.is_dir() else [])],
            cwd=ROOT, capture_output=True, check=False)
        if done.returncode != 0:
            sys.stderr.write(done.stderr.decode(errors="replace"))
            fail(f"{name} failed (exit {done.returncode}); the failing input is in {folder}")
    say(f"{len(names)} harnesses ran without a failure")


def command_bench(options):
    packages.ensure("build", "test", say=say)
    if "guard" not in options.arguments:
        run([ROOT / "tools/dev/kafka", "prepare"], "Apache Kafka")
    folder = build("release", ["programs", "millrace_load", "millrace_group_load", "millrace_connect_load",
                               "millrace_balancer_bench", "millrace_dedup_bench"])
    run([sys.executable, ROOT / "tests/bench/bench.py", "--build", folder, *options.arguments], "bench", cwd=None)


def command_chaos(options):
    packages.ensure("build", "test", say=say)
    folder = build("release", ["programs"])
    run([sys.executable, ROOT / "tests/chaos/chaos.py", "--millrace", folder / "millrace",
         *options.arguments], "chaos")


def command_sweep(options):
    packages.ensure("build", "test", say=say)
    folder = build("release", ["programs", *(["millrace-blind"] if "--blind" in options.arguments else [])])
    run([sys.executable, ROOT / "tests/chaos/sweep.py", "--millrace", folder / "millrace",
         *options.arguments], "sweep")


def command_races(_):
    packages.ensure(*LONG_SETS, say=say)
    folder = build("tsan", ["millrace", "millrace-table", "millrace_load", "millrace_group_load"])
    run([sys.executable, ROOT / "tests/chaos/races.py", "--build", folder], "races")


def command_cluster(options):
    binary = build("release", ["programs"]) / "millrace"
    # This process becomes the cluster's: Ctrl-C and signals go where they belong.
    racks = [] if "--racks" in options.words else ["--racks", "3x3"]
    os.execv(binary, [str(binary), "dev", "--brokers", str(options.brokers), *racks,
                      *options.words])


def command_demo(options):
    if options.arguments[:1] in (["pipeline"], ["migrate"]):
        packages.ensure("build", "test", say=say)
        script = ROOT / f"tests/demo/{options.arguments[0]}.py"
        run([sys.executable, script, "--millrace", build("release", ["programs"]) / "millrace",
             *options.arguments[1:]], "demo")
        return
    folder = build("release", ["millrace"])
    run([sys.executable, ROOT / "tools/dev/demo.py", "--millrace", folder / "millrace",
         *options.arguments], "demo")


def command_golden(options):
    folder = build("dev")
    environment = {**os.environ, "MILLRACE_GOLDEN_UPDATE": "1"} if options.update else dict(os.environ)
    run(["ctest", "--test-dir", folder, "-L", "unit", "--output-on-failure"], "golden",
        env=environment)
    run(["git", "--no-pager", "diff", "--stat", "--", "tests/golden"], "git diff")


# ---- dev run ----------------------------------------------------------------------------------

def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def wait_until_listening(process, port):
    deadline = time.monotonic() + READY_SECONDS
    while time.monotonic() < deadline:
        if process.poll() is not None:
            fail(f"the broker exited with code {process.returncode} before it was ready")
        try:
            socket.create_connection(("127.0.0.1", port), timeout=1).close()
            return
        except OSError:
            time.sleep(0.02)
    fail(f"the broker did not listen on port {port} within {READY_SECONDS} s")


def round_trip(binary, port):
    """Create, produce, consume through the socket, printed as a user would type it."""
    server, message = f"localhost:{port}", "hello from millrace"

    def step(shown, arguments, text=None):
        print(f"\n$ {shown}", flush=True)
        done = subprocess.run([str(binary), *arguments, "-b", server], input=text, text=True,
                              capture_output=True, timeout=READY_SECONDS, check=False)
        print((done.stdout + done.stderr).rstrip(), flush=True)
        if done.returncode != 0:
            fail(f"the round trip failed at '{shown}' (exit {done.returncode})")
        return done.stdout

    step("millrace topic create first-light", ["topic", "create", "first-light"])
    step(f"echo '{message}' | millrace produce first-light", ["produce", "first-light"], message + "\n")
    got = step("millrace consume first-light -n 1", ["consume", "first-light", "-n", "1"])
    if message not in got:
        fail("the round trip failed: the consumed record differs from the produced one")
    print("\nThe round trip succeeded: create, produce, consume.", flush=True)


def require_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except (OSError, OverflowError):
            fail(f"port {port} is in use or not allowed; stop the program that listens on it, or use --port N", 3)


def build_worker(folder):
    """While the broker runs: it looks for millrace-table when a table or a schema needs it. False if a compiler failed."""
    if (reason := folder / "without_worker.txt").exists():
        say(f"tables and schemas are not available, because millrace-table cannot be built: {reason.read_text().strip()}")
        say("everything else works; the next `dev run` tries again")
        return True
    say("the broker accepts records; building millrace-table, for tables and schemas")
    if build_progress.build(folder, ["programs"], resources.compilers(folder)) != 0:
        say("tables and schemas are not available, because the build of millrace-table failed")
        return False
    return True


def command_run(options):
    port = options.port or (0 if options.once else 9092)
    require_free(port)  # before the build, too, which may take long
    folder = ROOT / "build/release"
    binary = folder / "millrace"
    if not binary.exists():
        say(f"at 2 GHz, the first build of the broker takes {minutes_here(BROKER_MINUTES, resources.compilers(folder))}; "
            "later builds compile only what changed")
    # A broker must not meet the millrace-table of an earlier build.
    build("release", ["programs" if (folder / "millrace-table").exists() else "millrace"])
    port = port or free_port()
    require_free(port)
    data = ROOT / f"build/run-{port}"
    shutil.rmtree(data, ignore_errors=True)  # of a run that was killed
    console_port = options.console_port or (options.once and free_port())
    console = ["--override", f"admin.listeners=http://127.0.0.1:{console_port}"] if console_port else []
    # Its own session: Ctrl-C reaches dev, which stops the broker and removes the directory.
    process = subprocess.Popen([binary, "dev", "--data", data, "--port", str(port), *console], cwd=ROOT,
                               start_new_session=True)
    for ending in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(ending) != signal.SIG_IGN:
            signal.signal(ending, lambda number, _: sys.exit(128 + number))
    try:
        wait_until_listening(process, port)
        round_trip(binary, port)
        if not (folder / "millrace-table").exists() and not build_worker(folder) and options.once:
            sys.exit(1)
        if (folder / "millrace-table").exists():
            say("tables and schemas are ready")
        if not options.once:
            print(f"\nThe broker is listening on localhost:{port}. Its data is in {data}.\n"
                  "Press Ctrl-C to stop the broker and delete the data.", flush=True)
            if process.wait() != 0:
                fail(f"the broker exited with code {process.returncode}")
    except KeyboardInterrupt:
        print()
    finally:
        stop(process)
        shutil.rmtree(data, ignore_errors=True)
    if options.once and process.returncode not in (0, -signal.SIGTERM):
        fail(f"the broker did not stop cleanly (exit {process.returncode})")


def stop(process):
    if process.poll() is None:
        process.terminate()
        try:
            process.wait(READY_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def parser():
    top = argparse.ArgumentParser(prog="dev", description="Build, test, run and measure Millrace")
    commands = top.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def add(name, function, text):
        sub = commands.add_parser(name, help=text, description=text)
        sub.set_defaults(function=function)
        return sub

    def add_werror(sub):
        sub.add_argument("--werror", action="store_true",
                         help="Treat compiler warnings as errors, as CI does; stays set in the build directory")

    setup = add("setup", command_setup, "Install missing packages with apt, and download Apache Kafka for the tests")
    setup.add_argument("--minimal", action="store_true", help="Only the packages needed to build and run the broker")
    setup.add_argument("--list", action="store_true", help="Print the package names and install nothing")
    builder = add("build", command_build, "Build the broker and the tests")
    builder.add_argument("preset", nargs="?", default="release", help="CMake preset (default: release)")
    add_werror(builder)
    add("package", command_package, "Build the .deb, the .rpm and the tarball").add_argument(
        "formats", nargs="*", metavar="FORMAT", help="Only these formats: " + ", ".join(PACKAGE_FORMATS))
    add("install", command_install, "Build the .deb and install it").add_argument(
        "--prefix", metavar="DIR", help="Install below DIR instead, without a package")
    test = add("test", command_test, "Run the tests of CI, or some of them")
    test.add_argument("floor", nargs="?", metavar="LIBRARY", help="Only this library's unit tests")
    test.add_argument("--quick", action="store_true", help="Only unit tests and source checks")
    test.add_argument("--preset", default="release", help="CMake preset (default: release)")
    test.add_argument("--only", metavar="REGEX", help="Only the tests whose names match, including long ones")
    test.add_argument("--strict-skips", action="store_true",
                      help="Fail on a skip that tests/expected_skips.txt does not list, as CI does")
    add_werror(test)
    long = add("long", command_long, "Run the tests that take too long for CI")
    long.add_argument("parts", nargs="*", metavar="PART", help="Only these parts: " + ", ".join(long_suite.PARTS))
    long.add_argument("--seeds", type=int, default=long_suite.SEEDS, help="Number of simulator seeds")
    long.add_argument("--first-seed", type=int, default=random.randrange(1 << 30), help="First seed (default: random)")
    add("tidy", command_tidy, "Check library layering, determinism, shared parts and citations, and print the size report")
    linter = add("lint", command_lint, "Run the linters, type checkers and format checks on newer files")
    linter.add_argument("files", nargs="*", metavar="PATH", help="Only these files or folders")
    linter.add_argument("--no-analyzer", action="store_true", help="Omit clang-tidy's static analyzer, as CI does")
    add("fmt", command_fmt, "Format the named files, or all whose format CI checks").add_argument("files", nargs="*")
    once = add("run", command_run, "Build and start a broker with tables, tiered storage and a schema registry")
    once.add_argument("--once", action="store_true", help="Stop the broker after the round trip")
    once.add_argument("--port", type=int, help="Port of the broker (default: 9092)")
    once.add_argument("--console-port", type=int, help="Port of the console and the registry (default: 9644 if free)")
    sim = add("sim", command_sim, "Run the simulator with the given arguments, such as --seed N")
    sim.add_argument("--preset", default="release", help="CMake preset (default: release)")
    interop = add("interop", command_interop, "Test the broker with real clients and Apache Kafka")
    interop.add_argument("name", nargs="?", help="Only the files whose names contain this text")
    interop.add_argument("--broker", choices=("millrace", "kafka"), default="millrace", help="Broker to test")
    add("conformance", command_conformance, "Compare every message and version with Apache Kafka's classes")
    fuzz = add("fuzz", command_fuzz, "Run libFuzzer on all decoders, or on the named ones")
    fuzz.add_argument("seconds", nargs="?", type=int, default=60, help="Total time (default: 60)")
    fuzz.add_argument("names", nargs="*", help="Only these harnesses")
    add("bench", command_bench, "Compare performance with Apache Kafka (`dev bench [ROW...]`) or with another build "
                                "(`dev bench guard BINARY`)")
    add("chaos", command_chaos, "Kill, stop and disconnect nodes under load, then check every record: "
        "`dev chaos [KILLS | --damage ROUNDS] [--seed N]`")
    add("sweep", command_sweep, "Damage each kind of file of a node in each way, then check all that clients read: "
        "`dev sweep [--sample N] [--seed N]`")
    add("races", command_races, "Run a node with several shards under load with ThreadSanitizer").add_argument(
        "--tsan", action="store_true", help=argparse.SUPPRESS)  # there is no other checker
    cluster = add("cluster", command_cluster, "Start a local cluster: `dev cluster up 3 [--racks 3x3]`")
    cluster.add_argument("verb", choices=("up",))
    cluster.add_argument("brokers", type=int, help="Number of brokers")
    cluster.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)
    add("demo", command_demo, "Show reassignment, the loss of a fault domain and the balancer on nine local brokers; "
        "`dev demo pipeline` shows Spark, de-duplication and a table; `dev demo migrate` shows a move from Kafka 2.4")
    add("golden", command_golden, "Compare test output with the golden files").add_argument(
        "--update", action="store_true", help="Rewrite the golden files")
    return top


if __name__ == "__main__":
    # Everything behind these is their script's.
    passed_on = sys.argv[1:2] in (["bench"], ["chaos"], ["sweep"], ["demo"])
    arguments, rest = parser().parse_known_args(sys.argv[1:2] if passed_on else None)
    rest = sys.argv[2:] if passed_on else rest
    if rest and arguments.command not in ("sim", "bench", "chaos", "sweep", "demo"):
        parser().error(f"unknown arguments: {' '.join(rest)}")
    arguments.arguments = rest
    try:
        arguments.function(arguments)
    except KeyboardInterrupt:
        sys.exit(130)
