#!/usr/bin/env python3
"""patterns.py GODWIT: each example of docs/patterns.md does what the page says."""
import os
import re
import shlex
import subprocess
import sys
import tempfile

godwit = os.path.abspath(sys.argv[1])
with open(os.path.join(os.path.dirname(__file__), "../../docs/patterns.md"), encoding="utf-8") as file:
    page = file.read()
tree = page.split("```text\n")[1].split("```")[0].split()
examples = re.findall(r"^\| `(--[^|]*)` \| (.*)\|$", page, re.MULTILINE)
assert len(tree) > 5 and len(examples) > 10, "the page has another form than this test reads"


def write(root):
    for name in tree:
        path = os.path.join(root, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as out:
            out.write(root)


def files(root):
    found = [os.path.relpath(os.path.join(at, name), root)
             for at, _, names in os.walk(root) for name in names]
    return {name for name in found if not name.startswith(".godwit/")}


def run(*arguments):
    subprocess.run([godwit, "--quiet", *arguments], check=True)


wrong = 0
with tempfile.TemporaryDirectory() as lab:
    os.environ["XDG_STATE_HOME"] = lab
    os.chdir(lab)
    write("all")
    os.mkdir("none")
    for number, (options, left) in enumerate(examples):
        expected = set(re.findall(r"`([^`]+)`", left))
        copy, old = f"copy{number}", f"old{number}"
        run("sync", *shlex.split(options), "all", copy)
        left_out = set(tree) - files(copy)
        # What is left out is never deleted either.
        write(old)
        run("sync", "--delete", "--allow-empty-source", *shlex.split(options), "none", old)
        if left_out != expected or files(old) != expected:
            wrong += 1
            print(f"{options}\n  the page says {sorted(expected)}\n  left out are {sorted(left_out)}"
                  f"\n  not deleted are {sorted(files(old))}")
sys.exit(1 if wrong else 0)
