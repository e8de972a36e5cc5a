"""Takes the result of a finished job: into a local database, or to a file or a directory."""

from __future__ import annotations

import functools
import os
import posixpath
import shutil
import tempfile

import duckdb

from .._client import api
from .._files import local_files
from .._system.streams import remove_with
from ..errors import QueryError
from ..spark import _paths, _saving
from ..spark._paths import Location
from ..spark.job import Job
from . import content, exchange, references
from .exchange import literal
from .task import Output

_OPTIONS = {"parquet": "FORMAT parquet", "csv": "FORMAT csv", "json": "FORMAT json"}
_COMPRESSIONS = {".gz": "gzip", ".zst": "zstd"}


class Target:
    """A file or a directory to which a query writes. options are further options of COPY."""

    def __init__(self, path: _paths.Path, kind: str | None = None, options: str = "") -> None:
        text = os.fspath(path)
        self.location: Location = _paths.locate(text)
        self.is_directory = text.endswith("/")
        self.format = kind or references.format_of(text) or ("parquet" if self.is_directory else "")
        if self.format not in _OPTIONS:
            raise QueryError(
                f"cannot tell in which format to write {text}: end it with .csv, .json or .parquet, "
                "or with / for a directory"
            )
        self._options = [_OPTIONS[self.format], *filter(None, [options])]
        if compression := _COMPRESSIONS.get(os.path.splitext(text)[1].lower()):
            self._options.append(f"COMPRESSION {compression}")
        if self.format == "csv" and ".tsv" in os.path.basename(text).lower():
            self._options.append("DELIMITER " + literal("\t"))

    @property
    def needs_one_task(self) -> bool:
        """Whether the files of several tasks cannot simply be concatenated."""
        return self.format == "parquet" and not self.is_directory

    @property
    def output(self) -> Output:
        is_one_csv_file = self.format == "csv" and not self.is_directory
        return Output(", ".join(self._options), ", HEADER false" if is_one_csv_file else "")

    def check(self) -> None:
        """Raises OSError if the result could not be written."""
        if self.is_directory:
            _saving.check_absent(self.location)
        elif (entry := _paths.look_up(self.location)) and entry.is_directory:
            raise IsADirectoryError(f"{self.location} is a directory: name a file, or a new directory that ends with /")
        elif not self.location.shared and os.path.exists(self.location.path) and not os.path.isfile(self.location.path):
            raise QueryError(f"{self.location} is not a regular file: print the result instead")

    def save(self, job: Job) -> None:
        """Writes the result of a job. A file is replaced at once."""
        path = self.location.path
        if self.is_directory:
            _saving.save(self.location, f".{self.format}", job)
        elif self.location.shared:
            api.finish("/v1/fs/mkdir", {"path": posixpath.dirname(path), "mode": 0o755, "all": True})
            api.finish("/v1/fs/result", {"job": job.id, "path": path})
        else:
            path = os.path.realpath(path)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with tempfile.TemporaryDirectory(prefix=".meshnode-", dir=os.path.dirname(path)) as directory:
                with open(f"{directory}/result", "wb") as file:
                    file.writelines(api.read(f"/v1/jobs/{job.id}/result"))
                if os.path.exists(path):
                    shutil.copymode(path, file.name)
                os.replace(file.name, path)


@functools.cache
def _database(process: int) -> duckdb.DuckDBPyConnection:
    """Returns the database in which a process reads all results. That takes no tables, and nothing is spilled."""
    connection, _ = content.connect(temp_directory="")
    return connection.execute("SET GLOBAL parquet_metadata_cache = false")


class Rows:
    """The result of a job in local files, which last as long as this object."""

    def __init__(self, job: Job) -> None:
        directory = tempfile.mkdtemp(prefix="meshnode-sql-")
        remove_with(self, directory)
        api.call(f"/v1/jobs/{job.id}/parts", {"path": local_files.destination(f"{directory}/parts")})
        parts = sorted((entry.path for entry in os.scandir(f"{directory}/parts")), key=lambda path: (len(path), path))
        self._connection = content.cursor(_database(os.getpid()))
        self._query = exchange.described(self._connection, parts)
        self.relation: duckdb.DuckDBPyRelation = self._connection.sql(self._query)

    def copy(self, path: str, options: str) -> None:
        """Writes the rows to a local file, with options of COPY."""
        self._connection.execute(f"COPY ({self._query}) TO {literal(path)} ({options})")
