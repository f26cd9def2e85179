"""Extracts the shell commands of the project's documents."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def commands_of(page):
    """Returns the commands of a page's shell blocks, by the heading of their section."""
    sections = {}
    for section in re.split(r"(?m)^##? ", (ROOT / page).read_text(encoding="utf-8")):
        for kind, block in re.findall(r"(?ms)^ *```(console|sh|bash)\n(.*?)^ *```$", section):
            prompt = r"\$ " if kind == "console" else ""
            commands = re.findall(rf"(?m)^ *{prompt}(.+)", block.replace("\\\n", ""))
            sections.setdefault(section.partition("\n")[0], []).extend(commands)
    return sections


def all_commands_of(page):
    return [command for commands in commands_of(page).values() for command in commands]
