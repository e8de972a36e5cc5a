"""MkDocs hooks that turn Markdown written for GitHub into a site that needs no network."""

from __future__ import annotations

import logging
import os
import posixpath
import re
from collections import Counter
from fnmatch import fnmatch
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent

# The pages outside docs/, and their places in the site.
ROOT_PAGES = {
    "README.md": "index.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "bench/METHODS.md": "methods.md",
}

# The scripts that the theme would otherwise load from another host, and their files in node_modules.
MERMAID = "assets/mermaid.js"
SCRIPTS = {
    MERMAID: "@mermaid-js/tiny/dist/mermaid.tiny.js",  # version 12 is unreadable in the dark theme
    "assets/iframe-worker.js": "iframe-worker/shim/index.js",
}

# Code matches too, so that nothing in it is taken for a link.
CODE_OR_LINK = re.compile(
    r"(?P<ticks>`+).+?(?P=ticks)"
    r"|\[(?P<text>(?:`[^`]*`|[^][`])*)\]\((?P<path>[^\s():#]+)(?P<anchor>#[^\s()]*)?\)",
    re.DOTALL,
)
COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
SHORT_CODE = re.compile(r"<code>(?=[^<\n]{1,32}</code>)")  # what fits on a phone's line
TABLE_CELL = re.compile(r"<(t[dh])\b.*?</\1>")

log = logging.getLogger("mkdocs.hooks")
anchors: Counter[str] = Counter()  # those of the page that is being rendered


def github_anchor(heading: str, separator: str) -> str:
    """Returns the anchor that GitHub gives the next heading of the page."""
    anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)
    earlier = anchors[anchor]
    anchors[anchor] += 1
    if earlier:
        return f"{anchor}{separator}{earlier}"
    return anchor


def library(name: str) -> str:
    directory = os.environ.get("MESHNODE_SITE_LIBRARIES")
    if not directory:
        raise PluginError("the site's scripts are not installed; build it with: bash .ci/site/build")
    return Path(directory, name).read_text(encoding="utf-8")


def source_page(path: str, files: Files, config: MkDocsConfig) -> str:
    """Adds a page that shows a source file, and returns its place in the site."""
    uri = f"source/{path.lstrip('.')}.md"  # many servers hide names that start with a dot
    if files.get_file_from_path(uri) is None:
        source = ROOT / path
        code = source.read_text(encoding="utf-8")
        content = f"# `{path}`\n\n``````{source.suffix.lstrip('.')}\n{code}\n``````\n"
        files.append(File.generated(config, uri, content=content, inclusion=InclusionLevel.NOT_IN_NAV))
    return uri


def relink(origin: str, page: File, files: Files, config: MkDocsConfig) -> None:
    """Points the links of a page, whose path in the repository is origin, at their places in the site."""

    def replace(link: re.Match[str]) -> str:
        if link["ticks"]:
            return link[0]
        text = link["text"]
        path = posixpath.normpath(posixpath.join(posixpath.dirname(origin), link["path"]))
        if not (ROOT / path).exists():
            log.warning("%s links to %s, which does not exist", origin, path)
            return text
        if (ROOT / path).is_dir():
            if path.endswith(text.strip("`")):
                return f"`{path}/`"
            return f"{text} (`{path}/`)"

        anchor = link["anchor"] or ""
        if path in ROOT_PAGES:
            target = ROOT_PAGES[path] + anchor
        elif path.startswith("docs/"):
            target = path.removeprefix("docs/") + anchor
        else:
            target = source_page(path, files, config)
        return f"[{text}]({get_relative_url(target, page.src_uri)})"

    page.content_string = CODE_OR_LINK.sub(replace, page.content_string)


def on_config(config: MkDocsConfig) -> None:
    config.mdx_configs["toc"]["slugify"] = github_anchor


def on_files(files: Files, config: MkDocsConfig) -> None:
    pages = {f"docs/{page.src_uri}": page for page in files.documentation_pages()}
    for path, uri in ROOT_PAGES.items():
        pages[path] = File.generated(config, uri, abs_src_path=str(ROOT / path))
        files.append(pages[path])
    for origin, page in pages.items():
        relink(origin, page, files, config)

    for uri, name in SCRIPTS.items():
        files.append(File.generated(config, uri, content=library(name)))
    files.append(File.generated(config, "assets/site.css", abs_src_path=str(HERE / "site.css")))

    (worker,) = (file for file in files if fnmatch(file.src_uri, "assets/javascripts/workers/search.*.js"))
    worker.content_string = library("lunr/lunr.min.js") + "\n" + (HERE / "search.js").read_text(encoding="utf-8")


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> None:
    anchors.clear()
    for pattern, weight in config.extra["search_weights"].items():
        if fnmatch(page.file.src_uri, pattern):
            page.meta["search"] = {"boost": weight, "exclude": weight == 0}
            break


def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    # The search takes a comment before the title for a section.
    html = COMMENT.sub("", html).lstrip()
    # In a table, GitHub unescapes a pipe even inside code.
    html = TABLE_CELL.sub(lambda cell: cell[0].replace("\\|", "|"), html)
    html = SHORT_CODE.sub('<code class="short">', html)
    if '<pre class="mermaid">' in html:
        html += f'<script src="{get_relative_url(MERMAID, page.url)}"></script>'
    return html
