"""MkDocs hooks that add the API references: mkdocstrings for Python, and Doxygen for C++."""
import logging
import os
import re
import subprocess
from pathlib import Path

from griffe.loader import GriffeLoader

ROOT = Path(__file__).resolve().parents[1]
CPP_FOLDER = "docs/reference/cpp"
# Private classes that define methods of public classes.
BASE_CLASSES = ["godwit.stores._items.Items"]
log = logging.getLogger("mkdocs.hooks")  # A warning of this logger fails a strict build.


def public_modules(module):
    """Yields `module` and its public packages. Only `godwit` itself has public plain modules."""
    yield module
    for name, child in sorted(module.members.items()):
        if child.is_alias or not child.is_module or name.startswith("_"):
            continue
        if child.is_init_module or module.parent is None:
            yield from public_modules(child)


def public_objects(module):
    """Yields the classes and functions that `module` defines or exports."""
    exports = module.members.get("base", module).exports or ()
    for name, member in sorted(module.members.items()):
        if name.startswith("_") or (member.is_alias and name not in exports):
            continue
        while member.is_alias:
            member = member.target
        if member.is_class or member.is_function:
            yield member


def python_reference():
    """Returns a section per module. An object that several modules export is described once."""
    loader = GriffeLoader(search_paths=[ROOT / "python"], allow_inspection=False)
    package = loader.load_module("godwit")
    loader.expand_wildcards(package)
    blocks, seen = [], set()
    for module in public_modules(package):
        blocks += [f"## {module.path}", module.docstring.value]
        objects = list(public_objects(module))
        if links := [f"[`{each.name}`](#{each.path})" for each in objects if each.path in seen]:
            blocks.append(f"This module also exports {', '.join(links)}.")
        blocks += [f"::: {each.path}" for each in objects if each.path not in seen]
        seen.update(each.path for each in objects)
    return "\n\n".join([*blocks, "## Base classes", *(f"::: {path}" for path in BASE_CLASSES)])


def link_to_doxygen(markdown):
    """Links each `godwit::Type` to the page that Doxygen generates for it."""
    headers = "".join(path.read_text() for path in ROOT.glob("include/godwit/*.h"))

    def link(name):
        kind = "struct" if f"\nstruct {name[1]} " in headers else "class"
        return f'<a href="cpp/{kind}godwit_1_1{name[1]}.html">{name[0]}</a>'

    index = 'The <a href="cpp/namespacegodwit.html">index</a> lists all types and functions.'
    return re.sub(r"`godwit::(\w+)`", link, markdown) + "\n" + index


def on_page_markdown(markdown, page, **_):
    if page.file.src_uri == "docs/reference/python.md":
        return markdown + "\n" + python_reference()
    return link_to_doxygen(markdown) if page.file.src_uri == CPP_FOLDER + ".md" else markdown


def on_post_build(config):
    environment = {**os.environ, "GODWIT_CPP_REFERENCE": f"{config.site_dir}/{CPP_FOLDER}"}
    doxygen = subprocess.run(["doxygen", "scripts/Doxyfile"], cwd=ROOT, env=environment,
                             capture_output=True, text=True)
    for line in doxygen.stderr.splitlines():
        log.warning("doxygen: %s", line)
    doxygen.check_returncode()
