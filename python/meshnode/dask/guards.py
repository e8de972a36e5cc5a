"""Checks that a worker adds to Dask's readers and writers, which would otherwise fail silently or obscurely."""

from __future__ import annotations

import functools
import inspect
import sys
from types import ModuleType
from typing import Any, Callable

from .._worker.importer import AfterImport
from ..errors import MeshError
from . import local_files


def install() -> None:
    AfterImport("dask.array.core", functools.partial(_guard, "load_store_chunk", _check_store)).install()
    AfterImport("dask.dataframe.io.hdf", functools.partial(_guard, "_pd_to_hdf", _check_hdf)).install()
    AfterImport("dask.dataframe.io.parquet.arrow", _guard_parquet).install()


def _guard(name: str, check: Callable[..., None], module: ModuleType) -> None:
    """Makes a function of Dask pass its arguments to check first. Tasks refer to it by name."""
    function = getattr(module, name, None)
    if function is None:
        return

    @functools.wraps(function)
    def guarded(*args: Any, **options: Any) -> Any:
        check(*args)
        return function(*args, **options)

    setattr(module, name, guarded)


def _check_store(chunk: Any, target: Any, *rest: Any) -> None:
    if isinstance(target, sys.modules["numpy"].ndarray):
        raise MeshError("dask.array.store would fill a worker's copy of the NumPy array: use compute instead")
    if type(getattr(target, "store", None)).__name__ in ("MemoryStore", "KVStore"):
        raise MeshError("a worker would fill its own copy of the Zarr array, which is in memory: use a mesh:// URL")


def _check_hdf(*args: Any) -> None:
    local_files.check_shared("write an HDF file", "use to_parquet, with a local path or a mesh:// URL")


def _guard_parquet(module: ModuleType) -> None:
    """Makes the errors of read_parquet name the file. Dask takes the schema from the first file, unchecked."""
    engine = module.ArrowDatasetEngine
    if not hasattr(engine, "_read_table"):
        return
    read = engine._read_table.__func__
    signature = inspect.signature(read)

    def read_table(*args: Any, **options: Any) -> Any:
        given = signature.bind(*args, **options).arguments
        path = getattr(given.get("path_or_frag"), "path", given.get("path_or_frag"))
        if getattr(given.get("fs"), "protocol", "") == "mesh":
            path = f"mesh://{str(path).lstrip('/')}"
        try:
            table = read(*args, **options)
        except (module.pa.ArrowException, OSError) as e:
            if type(e) is not OSError and not isinstance(e, module.pa.ArrowException):
                raise  # it is the filesystem's, and has the path
            raise type(e)(f"cannot read the Parquet file {path}: {e}") from e
        if given.get("schema") is not None:
            _check_schema(path, table.schema, given["schema"], given.get("columns") or (), given.get("partitions"))
        return table

    engine._read_table = classmethod(read_table)


def _check_schema(path: Any, found: Any, expected: Any, columns: Any, partitions: Any) -> None:
    """Accepts the types that have a common wider one, such as integers and floats."""
    import pyarrow

    from_directories = {partition.name for partition in partitions or ()}
    wanted, got = (dict(zip(schema.names, schema.types)) for schema in (expected, found))
    for name in columns:
        if name in from_directories or name not in wanted or got.get(name) == wanted[name]:
            continue
        if name not in got:
            raise ValueError(f"the Parquet file {path} lacks the column {name!r}, which the dataset's first file has")
        kinds = [kind.value_type if pyarrow.types.is_dictionary(kind) else kind for kind in (got[name], wanted[name])]
        try:
            pyarrow.unify_schemas([pyarrow.schema([(name, kind)]) for kind in kinds], promote_options="permissive")
        except pyarrow.ArrowException:
            raise ValueError(
                f"the column {name!r} has the type {got[name]} in the Parquet file {path}, but {wanted[name]} in "
                "the dataset's first file: read them separately, or leave the column out"
            ) from None
