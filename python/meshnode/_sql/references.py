"""Finds the files that a query reads.

This works on tokens, because DuckDB has no syntax tree for some statements, such as PIVOT.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from typing import NamedTuple

import duckdb

# A table follows each of these keywords, and each comma of a FROM clause.
_BEFORE_TABLE = {"from", "join", "pivot", "unpivot", "pivot_wider", "pivot_longer", "summarize", "describe", "table"}
_AFTER_FROM = {"select", "where", "group", "having", "qualify", "window", "order", "limit", "offset", "values", "with"}

_PIVOTS = {"pivot", "pivot_wider"}
_QUERY_STARTS = {"select", "from", "with", *_PIVOTS}

# In the arguments of these functions, FROM precedes a value.
_VALUE_FUNCTIONS = {"extract", "substring", "trim", "overlay"}

_READER = re.compile(r"read_\w+|parquet_\w+|sniff_csv")
_EXTENSION = re.compile(r"\.(parquet|csv|tsv|json|jsonl|ndjson)(\.gz|\.zst)?$", re.IGNORECASE)


class Reference(NamedTuple):
    """A table of files. The fields are SQL."""

    function: str  # or "" if the query names only a path
    paths: str  # an expression for one pattern or a list of them
    options: tuple[tuple[str, str], ...] = ()  # names and values


class Use(NamedTuple):
    """The place of a reference in the bytes of a query."""

    start: int
    end: int
    reference: Reference
    alias: str  # the name by which DuckDB would know the table


class _Token(NamedTuple):
    start: int
    end: int
    text: str

    @property
    def word(self) -> str:
        return self.text.lower()


def format_of(path: str) -> str:
    """Returns parquet, csv or json for the name of such a file, and otherwise ""."""
    extension = match[1].lower() if (match := _EXTENSION.search(path)) else ""
    return {"tsv": "csv", "jsonl": "json", "ndjson": "json"}.get(extension, extension)


def find(query: str) -> Iterator[Use]:
    """Yields the references of a valid query, in order."""
    data = query.encode()
    tokens = _tokens(data)
    in_from: list[bool | None] = [False]  # for each open parenthesis; None within a value function
    expected, i = False, 0
    while i < len(tokens) - 1:
        word, previous = tokens[i].word, tokens[i - 1].word
        if expected and (found := _use(data, tokens, i)):
            use, i = found
            expected = False
            yield use
            continue
        if word in ("(", "[", "{"):
            expected = expected and word == "("
            in_from.append(None if previous in _VALUE_FUNCTIONS else expected)
        elif word in (")", "]", "}"):
            in_from.pop()
            expected = False
        elif word in _BEFORE_TABLE and in_from[-1] is not None and previous not in ("distinct", ".", "as"):
            # The commas of a statement such as UNPIVOT t ON a, b separate columns.
            in_from[-1], expected = word in ("from", "join") or (in_from[-1] and previous != "("), True
        else:
            expected = bool(in_from[-1]) and word in (",", ":", "lateral")
            in_from[-1] = in_from[-1] and word not in _AFTER_FROM
        i += 1


def words(query: str) -> set[str]:
    """Returns the query's tokens, without quotes and in lowercase."""
    return {_unquoted(token.word) for token in _tokens(query.encode())}


def filter_words(query: str) -> set[str]:
    """Is like words, for the tokens that follow WHERE, up to the next clause."""
    found = set()
    is_filter = False
    for token in _tokens(query.encode()):
        if token.word in ("where", "select", "group", "having", "qualify", "order", "limit"):
            is_filter = token.word == "where"
        elif is_filter:
            found.add(_unquoted(token.word))
    return found


def around_pivots(query: str) -> Iterator[str]:
    """Yields a valid query and each of its subqueries, with (SELECT 1) in place of their subqueries that pivot."""
    groups: list[list[str]] = [[]]  # the text so far within each open parenthesis
    for token in _tokens(query.encode())[:-1]:
        if token.text == "(":
            groups.append([])
        elif token.text == ")":
            group = groups.pop()
            own = [piece.lower() for piece in group]
            if own and own[0] in _QUERY_STARTS:
                yield " ".join(group)
                group = group if _PIVOTS.isdisjoint(own) else ["SELECT 1"]
            groups[-1].append(f"({' '.join(group)})")
        else:
            groups[-1].append(token.text)
    yield " ".join(groups[0])


def one_statement(script: str) -> str:
    """Returns a valid script without semicolons, so that it can be nested. Views before its query become a WITH clause.

    Any other statement stays, with its semicolon.
    """
    data = script.encode()
    groups = itertools.groupby(_tokens(data)[:-1], lambda token: token.text == ";")
    statements = [list(tokens) for is_end, tokens in groups if not is_end]

    def text(tokens: list[_Token]) -> str:
        return data[tokens[0].start : tokens[-1].end].decode()

    def opening(pattern: str, tokens: list[_Token]) -> int:
        """Returns the number of leading words that match a pattern."""
        match = re.match(pattern, "".join(f"{token.word} " for token in tokens[:5]))
        return match[0].count(" ") if match else 0

    views = []
    while statements[1:] and (count := opening("create (or replace )?(temp |temporary )?view ", statements[0])):
        view = statements.pop(0)[count:]
        end = [token.word for token in view].index("as")
        views.append(f"{text(view[:end])} AS ({text(view[end + 1 :])})")
    while views and statements[1:] and opening("drop view ", statements[-1]):
        statements.pop()
    first, *others = [text(tokens) for tokens in statements] or [""]
    if views and (count := opening("with (recursive )?", statements[0])):
        first = f"{text(statements[0][:count])} {', '.join(views)}, {text(statements[0][count:])}"
    elif views:
        first = f"WITH {', '.join(views)} {first}"
    return "; ".join([first, *others])


def _tokens(data: bytes) -> list[_Token]:
    """Returns the tokens other than comments, and then an empty one."""
    found = [*duckdb.tokenize(data.decode()), (len(data), None)]
    tokens = []
    for (start, kind), (following, _) in zip(found, found[1:]):
        if kind != duckdb.token_type.comment:
            text = data[start:following].rstrip()
            tokens.append(_Token(start, start + len(text), text.decode()))
    return [*tokens, _Token(len(data), len(data), "")]


def _use(data: bytes, tokens: list[_Token], i: int) -> tuple[Use, int] | None:
    """Returns the reference that starts at a token, and the index of the token after it."""
    first = tokens[i]
    if _READER.fullmatch(first.word) and tokens[i + 1].text == "(":
        (paths, *options), end = _arguments(tokens, i + 1)
        if not paths or any(len(option) < 3 for option in options):
            return None

        def text(span: list[_Token]) -> str:
            return data[span[0].start : span[-1].end].decode()

        named = tuple((_unquoted(option[0].word), text(option[2:])) for option in options)
        return Use(first.start, tokens[end].end, Reference(first.word, text(paths), named), first.word), end + 1
    end = i
    while tokens[end + 1].text == ".":  # as in FROM sales.csv
        end += 2
    path = ".".join(_unquoted(token.text) for token in tokens[i : end + 1 : 2])
    if tokens[end + 1].text == ":":
        return None
    names_file = format_of(path) or "/" in path or first.text.startswith("'")
    if not names_file:
        return None
    name = path.rstrip("/").rpartition("/")[2]
    alias = path if re.search(r"[*?[]", path) else next(filter(None, name.split(".")), path)
    return Use(first.start, tokens[end].end, Reference("", "'" + path.replace("'", "''") + "'"), alias), end + 1


def _arguments(tokens: list[_Token], opening: int) -> tuple[list[list[_Token]], int]:
    """Returns the arguments of a call, and the index of its closing parenthesis."""
    arguments: list[list[_Token]] = [[]]
    depth = 0
    for i in itertools.count(opening + 1):
        text = tokens[i].text
        depth += (text in ("(", "[", "{")) - (text in (")", "]", "}"))
        if depth < 0:
            break
        if depth == 0 and text == ",":
            arguments.append([])
        else:
            arguments[-1].append(tokens[i])
    return [arguments[0], *filter(None, arguments[1:])], i  # a comma may follow the last one


def _unquoted(text: str) -> str:
    return text[1:-1].replace(text[0] * 2, text[0]) if text.startswith(("'", '"')) else text
