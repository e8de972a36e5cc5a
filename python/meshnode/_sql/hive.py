"""The columns that a table gets from directories such as year=2026.

DuckDB decides whether there are any, and what their types and values are. It is asked about a stand-in for each
directory, so no file of the table is opened.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from . import exchange, scans
from .binder import Binder
from .content import PART
from .exchange import literal, literals
from .files import File
from .syntax import MARK

OPTIONS = {"hive_partitioning", "hive_types", "hive_types_autocast"}

# The column that names a stand-in, and the only column in it.
STAND_IN, _ROW = f"{MARK}directory", f"{MARK}row"


def stand_in(file: File) -> str:
    """Returns the URL that stands for a file's directory. DuckDB also takes a backslash for a separator."""
    directory = re.sub(r"[^/\\]*\Z", "", file.name)
    return f"{PART}hive/{directory}row"


class Hive:
    """The directories of one table. options are those of its reader."""

    def __init__(self, binder: Binder, files: Iterable[File], options: Mapping[str, str]) -> None:
        self.types: dict[str, str] = {}  # by key
        self.query = ""  # for a row for each directory, with STAND_IN and the keys
        urls = dict.fromkeys(map(stand_in, files), b"1\n")
        if not any("=" in url for url in urls):
            return
        binder.filesystem.files.update(urls)
        reading = {name: value for name, value in options.items() if name in OPTIONS}
        reading.update(auto_detect="false", header="false", buffer_size="1024")
        reading.update(columns=exchange.struct({_ROW: "INTEGER"}), filename=literal(STAND_IN))
        self.query = f"SELECT * EXCLUDE ({_ROW}) FROM {scans.call('read_csv', literals(urls), reading)}"
        self.types = {column.name: column.type for column in binder.columns(self.query) if column.name != STAND_IN}

    @property
    def options(self) -> dict[str, str]:
        """The options with which a reader of only some of the files gives them the same columns."""
        return {"hive_types": exchange.struct(self.types)} if self.types else {"hive_partitioning": "false"}
