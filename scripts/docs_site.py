"""MkDocs hooks that publish the repository's documents unchanged. See mkdocs.yml.

The site has the layout of the repository, so relative links between its pages need no change. A
link to any other file leads to $GODWIT_REPOSITORY_URL, or without that variable to the checkout.
"""
import html
import logging
import os
import re
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown import Extension
from markdown.treeprocessors import Treeprocessor
from mkdocs.structure.files import File, Files

ROOT = Path(__file__).resolve().parents[1]
PUBLISHED = ["*.md", "docs/**/*.*", "pg/README.md", "pg/docs/**/*.*", "web/icon.svg"]
CONTENTS = "docs/README.md"
log = logging.getLogger("mkdocs.hooks")  # A warning of this logger fails a strict build.


def resolve(page, link):
    """Returns the normalized path to which a relative link on `page` leads."""
    return os.path.normpath(os.path.join(os.path.dirname(page), link))


def navigation():
    """Returns the headings and links of CONTENTS. An item "Label: links" becomes a subsection."""
    tabs, seen = [{"Home": "README.md"}], set()
    for section in (ROOT / CONTENTS).read_text(encoding="utf-8").split("\n## ")[1:]:
        title, *lines = section.splitlines()
        entries = []
        for line in lines:
            links = re.findall(r"\]\(([^)#]+\.md)", line)
            pages = [page for page in dict.fromkeys(resolve(CONTENTS, link) for link in links)
                     if page not in seen]
            seen.update(pages)
            label = re.match(r"- ([^\[:,]+)[:,]", line)
            entries += [{label[1]: pages}] if label else pages
        # The theme would show a page after a subsection as a part of that subsection.
        tabs.append({title: sorted(entries, key=lambda entry: isinstance(entry, dict))})
    return tabs


class SourceLinks(Extension, Treeprocessor):
    """Redirects the links to files that the site does not contain."""

    page = files = base_url = None  # on_page_markdown sets these.

    def extendMarkdown(self, md):
        md.treeprocessors.register(self, "source_links", 1)  # MkDocs checks links at priority 0.

    def run(self, root):
        for link in root.iter("a"):
            url = urlsplit(link.get("href"))
            path = resolve(self.page, url.path)
            if url.scheme or not url.path or path in self.files or not (ROOT / path).exists():
                continue
            link.set("href", f"{self.base_url}/{path}#{url.fragment}".rstrip("#"))


source_links = SourceLinks()


def on_config(config):
    config.nav = navigation()
    config.markdown_extensions.append(source_links)


def on_files(files, config):
    theme = [file for file in files if not file.abs_src_path.startswith(config.docs_dir + os.sep)]
    paths = sorted(path.relative_to(ROOT) for pattern in PUBLISHED for path in ROOT.glob(pattern))
    return Files(theme + [File(str(path), ROOT, config.site_dir, False) for path in paths])


def on_page_markdown(markdown, page, config, files):
    source_links.page, source_links.files = page.file.src_uri, files
    source_links.base_url = f"{config.repo_url}/blob/HEAD" if config.repo_url else ROOT.as_uri()


def on_page_content(content, **_):
    """Unescapes the pipes in the code of table cells, as GitHub does."""
    return re.sub(r"<td.*", lambda cell: cell[0].replace("\\|", "|"), content)


def on_post_build(config):
    """Reports each link or image of an article that leads to no file or anchor of the site."""
    pages = {str(path): path.read_text(encoding="utf-8")
             for path in Path(config.site_dir).rglob("*.html")}
    for page, text in pages.items():
        article = text.partition("<article")[2].partition("</article>")[0]
        for link in re.findall(r'<(?:a|img) [^>]*?(?:href|src)="([^"]*)"', article):
            url = urlsplit(html.unescape(link))
            target = resolve(page, unquote(url.path)) if url.path else page
            has_anchor = not url.fragment or f'id="{url.fragment}"' in pages.get(target, "")
            if not url.scheme and not (os.path.exists(target) and has_anchor):
                log.warning("%s: broken link '%s'", os.path.relpath(page, config.site_dir), link)
