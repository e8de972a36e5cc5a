"""Gives tables the virtual columns that a query uses.

A reader of files has columns such as filename, which a name can mean although * omits them. The view that
stands for the reader cannot hide a column, so it gets one only if the query may mean it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ..errors import QueryError
from . import joins, references, syntax
from .binder import Binder
from .exchange import Column
from .stages import Use
from .syntax import MARK, Node, WholeError
from .tables import Table

_NAMES = ("filename", "file_row_number", "file_index")


def reveal(binder: Binder, text: str, views: Collection[Use]) -> None:
    """Adds columns to the tables and their views. It raises QueryError if the query would then select them too."""
    mentioned = references.words(text).intersection(_NAMES)
    if not mentioned:
        return
    tables = dict.fromkeys(view.source for view in views if isinstance(view.source, Table))
    try:
        query = binder.parse(text)
    except WholeError:  # it has a PIVOT, which groups by all other columns
        hidden = [column for table in tables for column in table.virtual(sorted(mentioned))]
        if hidden and binder.binds(text) is None:
            raise _refusal(hidden[0].name) from None
        return
    for table in tables:
        own = [view for view in views if view.source is table]
        readers = list(_readers(query, own))
        wanted = [name for name in _NAMES if any(_names(select, alias, name) for select, alias in readers)]
        columns = table.virtual(wanted)
        if not columns:
            continue
        if not any(_expands(select, alias) for select, alias in readers):
            table.reveal(columns)
            _declare(binder, own, table.columns)
            continue
        # A name means one of the columns if the query's meaning depends on what they are called.
        meanings = []
        for prefix in ("", MARK):
            _declare(binder, own, [*table.columns, *(c._replace(name=prefix + c.name) for c in columns)])
            meanings.append(binder.meaning(text).replace(MARK, "") if binder.binds(text) else None)
        _declare(binder, own, table.columns)
        if meanings[0] != meanings[1]:
            raise _refusal(columns[0].name)


def _readers(query: Node, views: list[Use]) -> Iterator[tuple[Node, str]]:
    """Yields each SELECT that has one of some views in its FROM clause, and the view's lowercase alias there."""
    keys = {(view.schema, view.name.lower()) for view in views}
    for select in syntax.walk(query):
        for table, _ in joins.leaves(select["from_table"], []) if "from_table" in select else ():
            table = table.get("source", table)  # of a PIVOT
            if (table.get("schema_name") or "main", table.get("table_name", "").lower()) in keys:
                yield select, syntax.alias_of(table).lower()


def _names(select: Node, alias: str, name: str) -> bool:
    """Reports whether anything in a SELECT has the form of a reference to a column of a table."""
    for node in syntax.walk({**select, "cte_map": None}):
        path = node.get("column_names") or node.get("qualified_name", {}).get("path", [])[:-1]
        if [part.lower() for part in path] in ([name], [alias, name]):
            return True
        if name in map(str.lower, node.get("using_columns", ())):
            return True
    return False


def _expands(select: Node, alias: str) -> bool:
    """Reports whether a SELECT may use the columns of a table without naming them."""
    for node in syntax.walk(list({**select, "modifiers": None}.values()), syntax.is_query):  # ORDER BY ALL is a star
        is_star = node.get("class") == "STAR" and node["relation_name"].lower() in ("", alias)
        if is_star or node.get("class") == "POSITIONAL_REFERENCE":
            return True
        if node.get("ref_type") == "NATURAL" or syntax.is_table(node, "PIVOT"):
            return True
    return any(syntax.name_of(node) == alias for node in syntax.walk(select))


def _declare(binder: Binder, views: list[Use], columns: list[Column]) -> None:
    for view in views:
        binder.declare(view.schema, view.name, columns)


def _refusal(name: str) -> QueryError:
    return QueryError(
        f"a query that selects all columns of a table, as * does, cannot also use its virtual column {name}: "
        "name the columns, or make it a real one, as in read_csv(..., filename = true)"
    )
