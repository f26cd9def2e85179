#!/usr/bin/env python3
"""Checks that the types of calls keep the members of the latest release, in their order.

A member's position is its field number (src/codec/codec.h). `scripts/check` runs the
check. Running this file records the current members, which is a step of each release.
"""
import glob
import re
import subprocess
from collections import defaultdict

LOCK = "src/node/calls/fields.lock"
# The headers that declare calls, and those that define the calls' types.
CALLS = ["src/node/calls/calls.h", "src/node/session/admin.h", "src/daemon/service/shard_calls.h",
         "src/daemon/service/node_calls.h"]
TYPES = ["include/godwit/*.h", "src/daemon/*/*.h", "src/*/interface/*.h", "src/base/severity.h",
         "src/node/calls/*.h", "src/objects/protocol/listing.h", "src/store/store.h",
         "src/world/remote_clock.h", "src/gateway/protocol/audit_record.h"]
# These structs are named in CALLS, but never leave their process.
LOCAL = {"Call", "CallInfo", "CallKind", "NodeCall", "NodeLink", "ServedGroup", "ShardCall",
         "StoreConfig", "WritesKeys"}


def expand(patterns):
    return sorted({path for pattern in patterns for path in glob.glob(pattern)})


def current_members():
    """Returns the members of each struct and enum that the calls use, directly or indirectly."""
    tags = subprocess.run(
        ["ctags-universal", "-x", "--sort=no", "--language-force=c++", "--kinds-c++=met",
         "--_xformat=%p|%s|%N|%t|%C", *expand(CALLS + TYPES)],
        capture_output=True, text=True, check=True).stdout
    members, uses, aliases = defaultdict(list), defaultdict(list), {}
    for kind, scope, name, type_, line in (tag.split("|", 4) for tag in tags.splitlines()):
        if line.startswith("using "):
            aliases[name] = re.findall(r"\w+", type_)
        elif kind in ("struct", "enum") and not line.startswith("static "):
            members[scope].append(name)
            uses[scope] += re.findall(r"\w+", type_)
    code = "".join(open(path, encoding="utf-8").read() for path in expand(CALLS))
    names, found = set(re.findall(r"\w+", re.sub("//.*", "", code))) - LOCAL | {"ErrorMessage"}, {}
    while more := [each for each in members if each not in found and each.split("::")[-1] in names]:
        for scope in more:
            found[scope] = members[scope]
            names.update(uses[scope], *(aliases.get(name, []) for name in uses[scope]))
    return found


def violations():
    """Yields the line number and a message for each released type whose members have moved."""
    current = current_members()
    for number, line in enumerate(open(LOCK, encoding="utf-8"), 1):
        scope, *released = line.split()
        if scope != "#" and current.get(scope, [])[:len(released)] != released:
            yield number, f"{scope} must begin with these members; append new members at its end"


if __name__ == "__main__":
    with open(LOCK, "w", encoding="utf-8") as lock:
        print("# The members of the calls' types at the latest release; see scripts/check_fields.py.", file=lock)
        for scope, names in sorted(current_members().items()):
            print(scope, *names, file=lock)
