"""Drops the files and row groups of a table in which no row can meet some conditions; see filters.

DuckDB evaluates everything. A condition on the names of files and directories is evaluated as it is, once for
each file. A comparison with a constant is evaluated for the least and greatest value of each row group. Anything
else, and anything that fails, may be true.
"""

from __future__ import annotations

import re

import duckdb

from . import exchange, filters, hive, syntax
from .binder import Binder
from .exchange import Column, literals, quoted
from .row_groups import ParquetTable
from .syntax import Node
from .tables import Table

_EXACT = r"U?(TINY|SMALL|BIG)INT|U?INTEGER|DECIMAL\(\d+,\d+\)"
_FLOATING = "FLOAT|DOUBLE"
_PLAIN_TIME = "DATE|TIMESTAMP(_MS|_NS)?"
_ZONED_TIME = "TIMESTAMP WITH TIME ZONE"

# The types of columns, and the types of the constants for which DuckDB's cast of the column keeps its order.
# A string literal takes the type of the column.
_COMPARABLE = {
    _EXACT: _EXACT,
    _FLOATING: f"{_EXACT}|{_FLOATING}",
    _PLAIN_TIME: _PLAIN_TIME,
    _ZONED_TIME: f"{_PLAIN_TIME}|{_ZONED_TIME}",
    "VARCHAR": "VARCHAR",
}
_LITERAL = "a string literal"

_OPERATORS = {
    "COMPARE_EQUAL": "=",
    "COMPARE_LESSTHAN": "<",
    "COMPARE_LESSTHANOREQUALTO": "<=",
    "COMPARE_GREATERTHAN": ">",
    "COMPARE_GREATERTHANOREQUALTO": ">=",
}
_MIRRORED = str.maketrans("<>", "><")

_UNKNOWN = "true"


def prune(binder: Binder, table: Table, conditions: list[Node]) -> Table:
    """Returns a table that has at least the rows that meet the conditions. It may be the same one."""
    if table.depends_on_positions:
        return table
    try:
        return _Pruner(binder, table).prune(conditions)
    except duckdb.Error:  # the tasks report it if the query has the same error
        return table


class _Pruner:
    """Translates conditions on rows to conditions on files and row groups, which are never NULL."""

    def __init__(self, binder: Binder, table: Table) -> None:
        self._binder, self._table = binder, table
        self._columns = [column._replace(name=f"{filters.COLUMN}{i}") for i, column in enumerate(table.columns)]
        self._constants: dict[int, str] = {}  # the value of each column that is the same in all rows of a file
        for i, column in enumerate(table.columns):
            if table.is_name(column):
                self._constants[i] = "files.name"
            elif table.hive.types.get(column.name) == column.type:
                self._constants[i] = f"directories.{quoted(column.name)}"
        self._uses_constants = False
        self._bounded: dict[int, Column] = {}  # the columns whose statistics the translation uses

    def prune(self, conditions: list[Node]) -> Table:
        table = self._table
        possible = " AND ".join(map(self._possible, conditions))
        if not self._uses_constants and not self._bounded:
            return table
        evaluator = self._binder.evaluator()
        evaluator.execute(f"CREATE OR REPLACE TEMP TABLE files AS {self._files()}")
        if self._uses_constants:
            unknown = ["1 AS one"]
            for i, column in self._bounded.items():
                unknown += [f"NULL::{column.type} AS {name}{i}" for name in ("low", "high")]
                unknown += [f"NULL::BOOLEAN AS {name}{i}" for name in ("has_nulls", "has_values")]
            query = f"SELECT position FROM temp.files, (SELECT {', '.join(unknown)}) WHERE {possible} ORDER BY 1"
            kept = [index for (index,) in evaluator.execute(query).fetchall()]
            table = table if len(kept) == len(table.kept) else table.only(kept)
        if self._bounded and table.kept:
            assert isinstance(table, ParquetTable)
            rows = f"temp.files JOIN ({table.statistics(self._bounded)}) ON name = file_name"
            query = f"SELECT position, row_group_id FROM {rows} WHERE NOT ({possible})"
            if dropped := set(evaluator.execute(query).fetchall()):
                table = table.only_groups([g for g in table.groups if (g.file, g.number) not in dropped])
        return table

    def _files(self) -> str:
        """Returns a query for each file's position, name and constant columns."""
        table = self._table
        files = [table.files[index] for index in table.kept]
        lists = {
            "position": str(list(table.kept)),
            "name": literals(file.name for file in files),
            "directory": literals(map(hive.stand_in, files)),
        }
        rows = f"(SELECT {', '.join(f'unnest({values}) AS {name}' for name, values in lists.items())}) AS files"
        items = ["files.position", "files.name"]
        if self._uses_constants:
            items += [f"{value} AS {self._columns[i].name}" for i, value in self._constants.items()]
        if self._uses_constants and table.hive.types:
            rows += f" LEFT JOIN ({table.hive.query}) AS directories ON files.directory = {hive.STAND_IN}"
        return f"SELECT {', '.join(items)} FROM {rows}"

    def _possible(self, condition: Node) -> str:
        if condition["class"] == "CONJUNCTION":
            operator = " AND " if condition["type"] == "CONJUNCTION_AND" else " OR "
            return f"({operator.join(map(self._possible, condition['children']))})"
        used = {_position(reference) for reference in syntax.expressions(condition, "COLUMN_REF")}
        if used <= self._constants.keys():
            return self._for_files(condition)
        return self._for_groups(condition) if isinstance(self._table, ParquetTable) else _UNKNOWN

    def _for_files(self, condition: Node) -> str:
        text = self._binder.text({**condition, "alias": ""})
        query = f"SELECT 1 FROM ({exchange.empty(self._columns)}) WHERE {text}"
        # A function such as struct_pack takes the names of its arguments, and these have changed.
        if not self._binder.binds(query) or f'"{filters.COLUMN}' in self._binder.meaning(query):
            return _UNKNOWN
        self._uses_constants = True
        return f"coalesce(TRY(coalesce(CAST({text} AS BOOLEAN), false)), true)"

    def _for_groups(self, condition: Node) -> str:
        kind = condition["type"]
        if kind in _OPERATORS:
            left, operator, right = condition["left"], _OPERATORS[kind], condition["right"]
            if syntax.contains(right, "COLUMN_REF"):
                left, operator, right = right, operator.translate(_MIRRORED), left
            return self._compared(left, [(operator, right)], " AND ")
        if kind == "COMPARE_BETWEEN":
            return self._compared(condition["input"], [(">=", condition["lower"]), ("<=", condition["upper"])], " AND ")
        if kind == "COMPARE_IN":
            value, *items = condition["children"]
            return self._compared(value, [("=", item) for item in items], " OR ")
        if kind in ("OPERATOR_IS_NULL", "OPERATOR_IS_NOT_NULL"):
            if (i := self._with_statistics(condition["children"][0])) is None:
                return _UNKNOWN
            self._bounded[i] = self._table.columns[i]
            return f"coalesce({'has_nulls' if kind == 'OPERATOR_IS_NULL' else 'has_values'}{i}, true)"
        return _UNKNOWN

    def _compared(self, value: Node, comparisons: list[tuple[str, Node]], conjunction: str) -> str:
        """Translates comparisons of a value, each with an operator and a constant."""
        if (i := self._with_statistics(value)) is None:
            return _UNKNOWN
        column = self._table.columns[i]
        constants = [constant for _, constant in comparisons]
        if syntax.contains(constants, "COLUMN_REF") or not self._are_comparable(column, constants):
            return _UNKNOWN
        self._bounded[i] = column
        is_floating = re.fullmatch(_FLOATING, column.type)
        low, high = f"nullif(low{i}, 'NaN')" if is_floating else f"low{i}", f"high{i}"
        within, for_nan = [], []
        for operator, constant in comparisons:
            text = f"({self._binder.text(constant)})"
            sides = {"<": f"{low} {operator} {text}", ">": f"{high} {operator} {text}"}
            within.append(sides.get(operator[0], f"({low} <= {text} AND {high} >= {text})"))
            for_nan.append(f"'NaN'::{column.type} {operator} {text}")
        test = conjunction.join(within)
        if is_floating:  # statistics omit NaN, which is the greatest value
            test = f"({test}) OR ({conjunction.join(for_nan)})"
        return f"(coalesce(has_values{i}, true) AND coalesce(TRY({test}), true))"

    def _with_statistics(self, value: Node) -> int | None:
        """Returns the position of the column that a value is, if its statistics are of use."""
        inner = value
        casts = []
        while inner["class"] == "CAST":
            casts.append(inner)
            inner = inner["child"]
        if inner["class"] != "COLUMN_REF":
            return None
        table, i = self._table, _position(inner)
        assert isinstance(table, ParquetTable)
        column = table.columns[i]
        if self._types([{**cast, "child": syntax.constant(0)} for cast in casts]) - {column.type}:
            return None
        is_ordered = any(re.fullmatch(pattern, column.type) for pattern in _COMPARABLE)
        return i if is_ordered and table.has_statistics(column) else None

    def _are_comparable(self, column: Column, constants: list[Node]) -> bool:
        """Reports whether each constant keeps the order of a column, and has the same value alone as among all."""
        types = self._types(constants)
        allowed = next(others for own, others in _COMPARABLE.items() if re.fullmatch(own, column.type))
        if len(types) > 1 and not all(re.fullmatch(_EXACT, kind) for kind in types):
            return False
        return all(kind == _LITERAL or re.fullmatch(allowed, kind) for kind in types)

    def _types(self, constants: list[Node]) -> set[str]:
        others = [{**node, "alias": ""} for node in constants if node.get("literal", {}).get("kind") != "STRING"]
        types = {_LITERAL} if len(others) < len(constants) else set()
        if others:
            columns = self._binder.binds(self._binder.select(others))
            types.update([column.type for column in columns] if columns else ["unknown"])
        return types


def _position(reference: Node) -> int:
    return int(reference["column_names"][0].removeprefix(filters.COLUMN))
