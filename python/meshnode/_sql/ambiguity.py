"""Refuses a query whose result would depend on a guess about a table of text.

A column of text such as 9,200 is right for a query that prints or converts it, and wrong for one that orders it. To
learn what a query does, DuckDB binds it with an ENUM in place of each such column. The type follows the column through
aliases and subqueries, and ends at any function that computes another value.
"""

from __future__ import annotations

import functools
import json
import re
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from ..errors import QueryError
from . import layouts, references, spellings, totals
from .binder import Binder
from .exchange import Column, literal, quoted
from .spreadsheets import MAX_SEARCHED
from .stages import Use
from .syntax import MARK, WholeError
from .texts import TextTable

_COMPARISON = re.compile("COMPARE_(LESS|GREATER|(NOT_)?BETWEEN).*")

# The functions that order all their arguments, and those that order the second.
_ORDERING = {"min", "max", "least", "greatest", "median", "quantile", "quantile_disc"}
_ORDERING_BY = re.compile(r"arg_?(min|max).*|(min|max)_by")

# The fields of a plan that hold keys.
_KEYS = ("groups", "partitions", "distinct_targets")

# With these words, a query with LIMIT may show other rows than the first.
_PASSING = {"where", "order", "offset", "join", "group", "distinct", "qualify", "sample"}


class _Text(NamedTuple):
    """A column that DuckDB has detected as text."""

    table: TextTable
    name: str

    def refusal(self, problem: str) -> QueryError:
        return QueryError(f"{self._subject} {problem}; {self._escape}")

    def refuse_later(self, misfits: dict[str, str]) -> None:
        """Makes tasks refuse some values. misfits maps the conditions for them to remedies."""
        for condition, remedy in misfits.items():
            after = f", unlike its first rows: {remedy}; {self._escape}"
            self.table.refuse_later(self.name, condition, f"{self._subject} has ", after)

    @property
    def _subject(self) -> str:
        return f"column {quoted(self.name)} of {self.table.label}"

    @property
    def _escape(self) -> str:
        return f"if it is text, pass types = {{{literal(self.name)}: 'VARCHAR'}}"


def check(binder: Binder, query: str, uses: Sequence[Use], result: list[Column]) -> None:
    """Raises QueryError if the tables of a valid query leave its result in doubt. result has its columns, if known."""
    words = references.words(query)
    shown = {column.name.lower() for column in result}
    for table in _tables(uses):
        if table.may_lack_header and not any(map(layouts.GENERATED_NAME.fullmatch, words)):
            raise _header_refusal(table)
        takes_all = "columns" in words or not result
        used = [c for c in table.detected if takes_all or c.name.lower() in words | shown]
        _check_dates(table, [column.name for column in used if re.match("DATE$|TIMESTAMP", column.type)])
        if table.format == "json":
            _check_late_rows(table, used, result, words)
        else:
            _check_totals(table, query)

    ordered, keys = _ordered_and_keys(binder, query, uses, words)
    for text in ordered:
        values = text.table.texts([text.name])[0] or text.table.later_texts(text.name)
        problem = spellings.order_problem(quoted(text.name), values)
        if problem and not spellings.has_order_of_text(values):
            raise text.refusal(problem)
        if problem:
            text.refuse_later(spellings.order_misfits(quoted(text.name), values))
    earlier: list[str] = []  # which may be the other side of a join
    for text in keys:
        values = text.table.texts([text.name])[0]
        earlier += values
        if problem := spellings.key_problem(quoted(text.name), values) or spellings.twins(earlier):
            raise text.refusal(problem)
        text.refuse_later(spellings.key_misfits(quoted(text.name), values))


def explain(error: str, query: str, uses: Sequence[Use]) -> None:
    """Raises QueryError if a table is the likely cause of an error in binding a query."""
    words = references.words(query)
    for table in _tables(uses) if "not found" in error else ():
        if table.may_lack_header:
            raise _header_refusal(table)
        if table.doubt:
            raise QueryError(table.doubt)
    empty = []
    for text in _texts(uses) if "VARCHAR" in error else ():
        if text.name.lower() not in words:
            continue
        values = text.table.texts([text.name])[0]
        if problem := spellings.order_problem(quoted(text.name), values):
            raise text.refusal(problem)
        if not values:
            empty.append(text)
    if empty:
        names = ", ".join(quoted(text.name) for text in empty)
        raise QueryError(
            f"{empty[0].table.label} has no values for {names} in its first rows, so the types are unknown: "
            "give them, as in read_csv(..., types = {'NAME': 'DOUBLE'})"
        )


def _header_refusal(table: TextTable) -> QueryError:
    return QueryError(
        f"the first row of {table.label} may be a header or data: use read_csv(..., header = true) or false"
    )


def _tables(uses: Sequence[Use]) -> list[TextTable]:
    return list({use.source: None for use in uses if isinstance(use.source, TextTable)})


def _texts(uses: Sequence[Use]) -> list[_Text]:
    tables = (table for table in _tables(uses) if table.format == "csv")
    return [_Text(table, column.name) for table in tables for column in table.detected if column.type == "VARCHAR"]


def _check_dates(table: TextTable, names: list[str]) -> None:
    if not table.options.keys().isdisjoint(("dateformat", "date_format", "timestampformat", "timestamp_format")):
        return
    for name, values in zip(names, table.texts(names)):
        if problem := spellings.day_problem(values):
            raise QueryError(f"column {quoted(name)} of {table.label} {problem}")


def _check_totals(table: TextTable, query: str) -> None:
    """Refuses a row of totals, unless the query filters by its label or by a column that it leaves empty."""
    if not (row := table.totals_row()):
        return
    label = totals.label(list(row.values()))
    deciding = [name for name, value in row.items() if value == label or not value.strip()]
    if references.filter_words(query).isdisjoint(name.lower() for name in deciding):
        column = next(name for name in row if row[name] == label)
        raise QueryError(
            f"the last row of {table.files[0].name}, {label!r}, has the sum of the others: "
            f"remove it, or add WHERE {quoted(column)} IS DISTINCT FROM {literal(label)}"
        )


def _check_late_rows(table: TextTable, used: list[Column], result: list[Column], words: set[str]) -> None:
    """Refuses JSON whose later rows have keys that the result would lack, or fractions that it would round."""
    # DuckDB itself refuses an unknown key if a query reads every column of a single file.
    shows_rows = len(table.files) > 1 and len(used) == len(table.detected) <= len(result)
    shows_objects = all(any("STRUCT" in column.type for column in columns) for columns in (used, result))
    shows_only_start = "limit" in words and _PASSING.isdisjoint(words)
    may_lack_keys = (shows_rows or shows_objects) and not shows_only_start
    may_round = any("INT" in column.type for column in used)
    compare = functools.partial(_compare_all_rows, table, used, shows_rows, shows_objects)
    if may_lack_keys or (may_round and table.bytes <= MAX_SEARCHED):
        compare()
    elif may_round and not (shows_only_start and _takes_few_rows(words)):
        table.check_fractions = functools.cache(compare)


def _takes_few_rows(words: set[str]) -> bool:
    """Reports whether a query with LIMIT calls no function, such as sum, and has no large number."""
    return "(" not in words and all(re.fullmatch(r"\d{1,4}", word) for word in words if word[:1].isdigit())


def _compare_all_rows(table: TextTable, used: list[Column], shows_rows: bool, shows_objects: bool) -> None:
    """Reads all of a JSON table, and refuses it if the used columns then differ from the detected ones."""
    if not (complete := table.columns_of_all_rows()):
        return
    types = {column.name: column.type for column in complete}
    for column in used:
        has_fraction = types.get(column.name, "").count("DOUBLE") > column.type.count("DOUBLE")
        has_new_keys = shows_objects and "STRUCT" in column.type and types.get(column.name) != column.type
        if has_fraction or has_new_keys:
            raise _late_refusal(table, f"other values for the key {quoted(column.name)}")
    late = types.keys() - {column.name for column in table.columns}
    if shows_rows and late:
        raise _late_refusal(table, f"the key {quoted(min(late))}")


def _late_refusal(table: TextTable, what: str) -> QueryError:
    return QueryError(
        f"{table.label} has {what} after its first rows: "
        "use read_json(..., sample_size = -1, maximum_sample_files = -1)"
    )


def _ordered_and_keys(
    binder: Binder, query: str, uses: Sequence[Use], words: set[str]
) -> tuple[list[_Text], list[_Text]]:
    """Returns the columns of text that a query orders, and those by which it groups or joins."""
    marks = {text: f"{MARK}{i}" for i, text in enumerate(_texts(uses))}
    if not marks:
        return [], []
    tables = [(use, use.source) for use in uses if isinstance(use.source, TextTable)]
    try:
        for use, table in tables:
            binder.declare(use.schema, use.name, [_marked(c, marks.get(_Text(table, c.name))) for c in table.columns])
        plan = json.loads(binder.meaning(query))
    except WholeError:
        named = [text for text in marks if text.name.lower() in words]
        return named, named
    finally:
        for use, table in tables:
            binder.declare(use.schema, use.name, table.columns)

    ordered: set[str] = set()
    keys: set[str] = set()
    for node in _nodes(plan):
        ordered.update(map(_mark, _ordered_by(node)))
        keys.update(map(_mark, _keys_of(node)))
    return [text for text in marks if marks[text] in ordered], [text for text in marks if marks[text] in keys]


def _marked(column: Column, mark: str | None) -> Column:
    return column._replace(type=f"ENUM({literal(mark)})") if mark else column


def _mark(expression: dict[str, Any]) -> str:
    values = expression.get("return_type", {}).get("type_info", {}).get("values")
    return str(values[0]) if values else ""


def _nodes(tree: Any) -> Iterator[dict[str, Any]]:
    pending = [tree]
    while pending:
        node = pending.pop()
        if isinstance(node, dict):
            yield node
            pending += node.values()
        elif isinstance(node, list):
            pending += node


def _ordered_by(node: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the expressions whose order a node of a plan uses."""
    if "null_order" in node and "expression" in node:
        return [node["expression"]]
    if _COMPARISON.fullmatch(str(node.get("comparison"))):
        return _sides(node)
    function = node.get("qname", {}).get("path", [""])[-1]
    arguments = node.get("children", [])
    if _COMPARISON.fullmatch(str(node.get("type"))) or function in _ORDERING:
        return list(map(_uncast, arguments))
    return arguments[1:2] if _ORDERING_BY.fullmatch(function) else []


def _keys_of(node: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the expressions by which a node of a plan groups or joins."""
    if node.get("comparison") == "COMPARE_EQUAL":
        return _sides(node)
    if node.get("type") == "COMPARE_EQUAL":
        sides = list(map(_uncast, node.get("children", [])))
        return sides if all(map(_mark, sides)) else []
    if node.get("aggregate_type") == "DISTINCT":
        return list(node.get("children", []))
    return [key for field in _KEYS for key in node.get(field, [])]


def _sides(condition: dict[str, Any]) -> list[dict[str, Any]]:
    return [_uncast(condition[side]) for side in ("left", "right") if side in condition]


def _uncast(expression: dict[str, Any]) -> dict[str, Any]:
    """Removes the cast with which DuckDB compares an ENUM as text."""
    is_cast = expression.get("type") == "OPERATOR_CAST" and expression["return_type"]["id"] == "VARCHAR"
    operand: dict[str, Any] = expression["children"][0] if is_cast else expression
    return operand
