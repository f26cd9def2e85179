"""Rejects edits of wire.proto that would break older nodes. See docs/internals/protocol.md."""
import pathlib
import subprocess

import pytest
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field, FileDescriptorSet

PEERS = pathlib.Path(__file__).resolve().parents[2] / "src/peers"
SCHEMA = (PEERS / "wire.proto").read_text()
LOCKED = [line for line in (PEERS / "wire.lock").read_text().splitlines() if line[0] != "#"]


def describe(field):
    kind = field.type_name.rpartition(".")[2] or Field.Type.Name(field.type)[5:].lower()
    if field.label == Field.LABEL_REPEATED:
        kind = "repeated " + kind
    elif field.HasField("oneof_index"):
        kind = "optional " + kind
    return f"{field.number} {field.name} {kind}"


def problems_of(schema, folder):
    """Returns the differences between `schema` and wire.lock."""
    (folder / "wire.proto").write_text(schema)
    subprocess.run(["protoc", "-o", "parsed", "wire.proto"], cwd=folder, check=True)
    parsed = FileDescriptorSet.FromString((folder / "parsed").read_bytes()).file[0]
    lines = [f"{enum.name} {value.number} {value.name}"
             for enum in parsed.enum_type for value in enum.value]
    reserved = []
    for message in parsed.message_type:
        assert not message.nested_type and not message.enum_type, "use top-level types, and no maps"
        lines += [f"{message.name} {describe(field)}" for field in message.field]
        reserved += [f"{message.name} {number} " for numbers in message.reserved_range
                     for number in range(numbers.start, numbers.end)]
    return ([f"incompatible change: {line}" for line in LOCKED
             if line not in lines and not line.startswith(tuple(reserved))] +
            [f"append to wire.lock: {line}" for line in lines if line not in LOCKED])


@pytest.mark.quick
def test_the_schema_keeps_every_published_field(tmp_path):
    problems = problems_of(SCHEMA, tmp_path)
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("before, after, is_compatible", [
    ("uint64 counter = 2;", "uint64 counter = 3;", False),
    ("uint64 counter = 2;", "fixed64 counter = 2;", False),
    ("uint64 counter = 2;", "", False),
    ("optional Mode", "Mode", False),
    ("GAP_HELD = 3;", "GAP_HELD = 9;", False),
    ("uint64 counter = 2;", "reserved 2;", True),
    ("uint64 counter = 2;", "uint64 counter = 2; bool added = 9;", True),
])
def test_edits_are_classified(tmp_path, before, after, is_compatible):
    problems = problems_of(SCHEMA.replace(before, after), tmp_path)
    assert is_compatible != any(problem.startswith("incompatible") for problem in problems)
