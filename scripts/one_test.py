"""Builds and runs one test in the build `light`: scripts/test one NAME.

NAME is the first of these that matches:

- a Python test file, with or without `::FUNCTION`;
- a CTest test or a test program, such as `catalog_test`;
- a GoogleTest suite or test, as `Suite`, `Suite.name` or `name`;
- a Python test function, such as `test_ranged_and_conditional_reads`.

Exits with 0 if the test passes, 1 if the test or the build fails, and 2 if no test has that name.
"""
import difflib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

BUILD = Path("build/light")
PYTHON_TESTS = ("tests", "pg/tests", "python/tests")


def build_step(label, *command):
    """Runs a command as one line of progress, and exits if the command fails."""
    script = '. scripts/steps.sh && run_step "$@"'
    if subprocess.run(["bash", "-c", script, "bash", label, BUILD / "one.log", *command]).returncode:
        sys.exit(1)


def build(targets):
    if targets:
        build_step(f"Building {', '.join(sorted(targets))}",
                   "cmake", "--build", BUILD, "--parallel", str(os.cpu_count()), "--target", *targets)


def configure():
    """Configures the build, and returns CMake's description of each program by its name."""
    api = BUILD / ".cmake/api/v1"
    (api / "query").mkdir(parents=True, exist_ok=True)
    (api / "query/codemodel-v2").touch()
    build_step("Configuring", "cmake", "--preset", "light", "-DGODWIT_TESTS=ON")
    targets = [json.loads(path.read_text()) for path in (api / "reply").glob("target-*.json")]
    return {target["name"]: target for target in targets if target["type"] == "EXECUTABLE"}


def path_of(program):
    return BUILD / program["artifacts"][0]["path"]


def ctest_commands():
    """Returns the command line of each CTest test by its name."""
    files = (path.read_text() for path in BUILD.rglob("CTestTestfile.cmake"))
    return dict(re.findall(r"^add_test\((?:\[=\[)?(\w+)\S* (.*)\)$", "".join(files), re.M))


def google_tests(programs):
    """Yields the program, the suite and the name of each GoogleTest test."""
    for program in programs.values():
        for source in (Path(each["path"]) for each in program["sources"]):
            if source.name.endswith("_test.cc"):
                for suite, name in re.findall(r"^TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)", source.read_text(), re.M):
                    yield program["name"], suite, name


def python_tests():
    """Yields the file and the name of each Python test function."""
    for path in (path for folder in PYTHON_TESTS for path in Path(folder).rglob("test_*.py")):
        for name in re.findall(r"^\s*(?:async )?def (test_\w+)", path.read_text(), re.M):
            yield path, name


def run_pytest(arguments, programs):
    """Builds the programs that the tests' files name, and starts Ceph if it is installed and needed."""
    text = "".join(Path(each.partition("::")[0]).read_text() for each in arguments if ".py" in each)
    named = {name for name in programs if "_" in name and name in text}
    build({"python_test_programs", *named})
    pytest = [sys.executable, "-B", "-m", "pytest", f"--build={BUILD}", *arguments]
    ceph_tests = [*pytest, "--collect-only", "-m", "ceph"]
    if shutil.which("radosgw") and subprocess.run(ceph_tests, capture_output=True).returncode == 0:
        pytest.insert(0, "tests/support/with_rgw.sh")
    return subprocess.run(pytest).returncode


def run(name):
    """Runs the test. Returns a true value if it fails."""
    programs = configure()
    if ".py" in name and Path(name.partition("::")[0]).is_file():
        return run_pytest([name], programs)

    commands = ctest_commands()
    if name in programs and name.endswith("_test"):
        build({name})
        return subprocess.run([path_of(programs[name])]).returncode
    if name in commands:
        build({each for each, program in programs.items() if f'{path_of(program)}"' in commands[name]})
        return subprocess.run(["ctest", "--test-dir", BUILD, "--output-on-failure", "-R", f"^{name}$"]).returncode

    cpp = list(google_tests(programs))
    if found := [each for each in cpp if name in (each[1], each[2], f"{each[1]}.{each[2]}")]:
        owners = {program for program, _, _ in found}
        build(owners)
        # A parameterised test is called PREFIX/Suite.name/VARIANT.
        patterns = ":".join(f"{suite}.{test}:*/{suite}.{test}/*" for _, suite, test in found)
        return sum(subprocess.run([path_of(programs[each]), f"--gtest_filter={patterns}"]).returncode != 0
                   for each in sorted(owners))

    python = list(python_tests())
    if files := sorted({str(path) for path, each in python if each == name}):
        return run_pytest([*files, "-k", name], programs)

    known = {*commands, *(each[2] for each in cpp), *(each[1] for each in python)}
    similar = sorted(each for each in known if name in each)[:5] or difflib.get_close_matches(name, known)
    print(f"test: no test is called '{name}'", *(f"Did you mean {each}?" for each in similar), sep="\n", file=sys.stderr)
    sys.exit(2)


if __name__ == "__main__":
    sys.exit(1 if run(sys.argv[1]) else 0)
