"""The tables and files that the cases in spark_cases read."""

from __future__ import annotations

import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

NAN, INF = float("nan"), float("inf")


def _times(*texts: str | None) -> list[datetime.datetime | None]:
    return [datetime.datetime.fromisoformat(f"{text}+00:00") if text else None for text in texts]


def _dates(*texts: str | None) -> list[datetime.date | None]:
    return [datetime.date.fromisoformat(text) if text else None for text in texts]


def _decimals(*texts: str | None) -> list[Decimal | None]:
    return [Decimal(text) if text else None for text in texts]


_COLUMNS: dict[str, list[Any]] = {
    "id int": [1, 2, 3, 4, 5, 6],
    "g string": ["a", "a", "a", "b", "b", None],
    "i int": [7, -7, 0, None, 125, None],
    "n int": [2, -3, 1, 2, None, 4],  # never zero
    "k int": [1, 0, None, 1, 0, 2],
    "l bigint": [10**10, -15, 0, 25, None, 1700000000],
    "x double": [2.675, -2.5, 0.0, None, 0.125, 1234567.891],
    "y double": [NAN, INF, 1e-5, -1.5e10, None, 1e7],
    "f float": [1.1, -0.5, 0.0, None, 2.5, 100.25],
    "c decimal(10,2)": _decimals("12.35", "-0.05", "0.00", None, "2.50", "12345678.99"),
    "w decimal(38,18)": _decimals("19.99", "-0.125", "1", "1234.5", None, "3"),
    "b boolean": [True, False, None, True, None, False],
    "s string": ["Hello big World", "", None, "  pad\t ", "élan ß-Ünï 日本", "a,b,,c.d_1%"],
    "u string": ["o", "", "x", None, "n", ","],
    "ns string": ["12", "-3", " 7 ", None, "0", "+5"],
    "fs string": ["1.5", "abc", "", "1e3", None, "-.5"],
    "ds string": ["2024-02-29", "2024-1-5", "2023-12-31 23:59:59", None, "2024-07-04T01:02:03.456Z", "1999"],
    "js string": ['{"a": 1, "b": {"c": "x"}, "d": [1, 2.5]}', '{"a": "7", "b": null}', "no", None, "", '{"a": 1.5}'],
    "d date": _dates("2024-01-31", "2024-02-29", "1969-12-31", None, "2023-01-01", "2020-12-31"),
    "ts timestamp": _times(
        "2024-03-10 06:30:05.678",
        "2024-07-01 03:00:00",
        "1969-12-31 23:59:59.500",
        "2024-01-02 17:04:05",
        None,
        "2023-11-05 12:00:00.000123",
    ),
    "a array<int>": [[3, 1, 2, 1], [], None, [None, 2, None], [5], [-1, 7]],
    "z array<int>": [[1, 9], [1], [2], [2, None], None, []],
    "sa array<string>": [["b", "a", ""], [], ["x", None], None, ["o"], ["c", "c"]],
    "m map<string,int>": [{"p": 2, "o": 1}, {}, None, {"o": None}, {"n": -1}, {"q": 0}],
    "r struct<p:int,Q:string>": [(1, "x"), (None, "y"), (1, None), None, (None, None), (2, "")],
}

# The schema and the rows of each table.
TABLES: dict[str, tuple[str, list[tuple[Any, ...]]]] = {
    "t": (", ".join(_COLUMNS), list(zip(*_COLUMNS.values()))),
    "emp": (
        "id int, Name string, dept string, boss int, pay double",
        [
            (1, "Ada", "eng", None, 120.0),
            (2, "Bob", "eng", 1, None),
            (3, "Cy", "ops", 1, 90.5),
            (4, "Di", None, 3, 70.0),
            (5, "Ed", "ops", 3, 90.5),
        ],
    ),
    "dep": ("dept string, Floor bigint", [("eng", 1), ("hr", 2), (None, 3), ("eng", 1)]),
}

_FILES = {
    "loose.csv": "1,1.5,true,2024-01-02,2024-01-02 03:04:05,1.255\n 2,1e3,TRUE,2024-1-2,2024-01-02,x\n"
    '2.5, 2 ,t,01/02/2024,2024-01-02T03:04:05Z,"1,000.5"\n1e3,1_0,1,2024-02-30,2024/01/02 03:04:05, 1\n'
    "0x1F,nan,yes,2024-01-02 03:04,24-01-02,\n+4,2d, true,24-01-02,2024-01-02 3:4:5,1e2\n3000000000,Inf,,2024,,-.5\n",
    "typed.csv": "a, b,a,,big,day,loose,time,flag,mixed\n"
    "1, 2,x,007,12345678901234567890123,2024-01-02,2024-1-2,2024-01-02T03:04:05,true,1\n"
    ',3,"",-1,1,2024-12-31,2024-11-12,2024-01-02 03:04:05.5,FALSE,2.5\n',
    "doubled.csv": '"say ""hi"", then go",1\n',
    "escaped.csv": '"say \\"hi\\", then go",1\nNA,NA\n',
    "loose.json": '{"a": 1, "b": "x", "c": [1], "d": "2024-01-02"}\n{"a": 1.5, "b": 2, "c": [], "e": {"f": true}}\n'
    '{"a": "3", "b": {"k":1}, "c": null, "d": "soon"}\n',
    **{
        f"parts/year={year}/Month={month}/rate={rate}/day={day}/code={code}/part.csv": "v\n1\n"
        for year, month, rate, day, code in (
            (2023, "01", "1", "2023-01-05", "true"),
            (2024, "__HIVE_DEFAULT_PARTITION__", "1.5", "2024-12-05", "a%20b"),
        )
    },
}


def write_files(folder: Path) -> None:
    import pyarrow.parquet

    for name, text in _FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    times = pyarrow.table({"at": [datetime.datetime(2024, 1, 2, 3, 4, 5)]})
    pyarrow.parquet.write_table(times, folder / "local.parquet")
    pyarrow.parquet.write_table(times, folder / "int96.parquet", use_deprecated_int96_timestamps=True)
