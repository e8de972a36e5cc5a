"""Recognizes text that stands for numbers or dates, or has two spellings of one key.

A function such as order_problem takes the different values in the first rows of a column. It returns the
problem with its remedy, or "".
"""

from __future__ import annotations

import re
import time
import unicodedata
from collections.abc import Iterable, Sequence

from .exchange import literal

_PLAIN_NUMBER = re.compile(r" *[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)? *")
_GROUPED = re.compile(r" *[-+]?[0-9]{1,3}(,[0-9]{3})+(\.[0-9]+)? *")
_DECIMAL_COMMA = re.compile(r" *[-+]?([0-9]+|[0-9]{1,3}(\.[0-9]{3})+)(,[0-9]+)? *")

# A number in any format, such as $9,200.50, (3) or 1 234,5 %.
_NUMBER = re.compile(
    r" *[-+(\u2212$€£¥]* ?(\d+|\d{1,3}([,.' \xa0\u202f]\d{3})+)([.,\uff0e]\d+)?([eE][-+]?\d+)? ?[-)%$€£¥]? *"
)

# The start of a date in any format, such as 2024/1/31, 31.01.2024, 31 Jan 2024 or Jan 31, 2024.
_MONTH = r"(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?"
_DATE = re.compile(
    rf" *(\d{{4}}([-/.])\d\d?\2\d\d?|\d\d?[-/.]\d\d?[-/.]\d{{4}}|\d\d?/\d\d?/\d\d|\d\d?[- ]{_MONTH}[- ]\d\d(\d\d)?"
    rf"|{_MONTH} \d\d?, \d{{4}})(?=$|[ T])",
    re.IGNORECASE,
)
_SHORT_FIRST = re.compile(r" *(\d\d?)[-/. ](\d\d?)[-/. ](\d+)")


def order_problem(name: str, values: Sequence[str]) -> str:
    """Is for a column of text that a query orders or computes with."""
    for kind, matches in (("numbers", _NUMBER.fullmatch), ("dates", _DATE.match)):
        others = [value for value in values if not matches(value)]
        if not values or 2 * len(others) > len(values):
            continue
        if others:
            return f"has {others[0]!r:.40} among {kind}: {null_remedy(others[0])}"
        return _number_problem(name, values) if kind == "numbers" else _date_problem(name, values)
    return ""


def has_order_of_text(values: Sequence[str]) -> bool:
    """Reports whether all values have digits in the same places, and so are in order as text, as 007 and 120 are."""
    if len({re.sub(r"\d", "0", value) for value in values}) != 1:
        return False
    return bool(re.match(r"\d{4}", values[0]) if _DATE.match(values[0]) else re.match(r"[$€£¥]?\d", values[0]))


def key_problem(name: str, values: Sequence[str]) -> str:
    """Is for a column of text by which a query groups or joins."""
    are_dates = bool(values) and all(map(_DATE.match, values))
    return _date_problem(name, values) if are_dates and len(_date_styles(values)) > 1 else ""


def order_misfits(name: str, values: Sequence[str]) -> dict[str, str]:
    """Is for values that have the order of text. It maps the condition for a later one that may not to its remedy."""
    shape = re.sub(r"\d", r"\\pN", _escaped(values[0]))
    return {f"NOT regexp_full_match({name}, {literal(shape)})": "convert it with a cast or strptime"}


def key_misfits(name: str, values: Sequence[str]) -> dict[str, str]:
    """Maps each condition for a later key that is spelled otherwise than some values to its remedy."""
    misfits = {}
    if all(value == value.strip(" ") for value in values):
        misfits[f"prefix({name}, ' ') OR suffix({name}, ' ')"] = "use trim(...)"
    if all(unicodedata.is_normalized("NFC", value) for value in values):
        # Normalizing is slow, and never changes text of only the first 768 characters.
        may_change = rf"regexp_matches({name}, '[^\x00-\x{{2FF}}]')"
        misfits[f"{may_change} AND {name} <> nfc_normalize({name})"] = "use nfc_normalize(...) for its accents"
    if values and all(map(_DATE.match, values)):
        parts = {"Y": r"\d{4}", "0": r"\d\d?", "M": r"\pL+\.?"}
        style = re.sub("[Y0M]", lambda part: parts[part[0]], _escaped(next(iter(_date_styles(values)))))
        misfits[f"NOT regexp_matches({name}, {literal(f'^{style}($|[ T])')})"] = "convert it with strptime"
    return misfits


def _escaped(text: str) -> str:
    """Is like re.escape, for DuckDB's regular expressions."""
    return re.sub(r"[][\\.^$*+?(){}|]", r"\\\g<0>", text)


def twins(values: Iterable[str]) -> str:
    """Describes two keys that differ only in the blanks around them, or in the encoding of their accents."""
    seen: dict[str, str] = {}
    for value in values:
        other = seen.setdefault(unicodedata.normalize("NFC", value.strip(" ")), value)
        if other != value:
            remedy = "nfc_normalize" if other.strip(" ") != value.strip(" ") else "trim"
            return f"has the keys {other!a:.40} and {value!a:.40}, which would not match: use {remedy}(...)"
    return ""


def day_problem(values: Sequence[str]) -> str:
    """Is for a column that DuckDB reads as dates. It must fit only one order of day, month and year."""
    matches = [match for match in map(_SHORT_FIRST.match, values) if match]
    if not matches:
        return ""
    first, second, third = (max(int(match[i]) for match in matches) for i in (1, 2, 3))
    year = "%Y" if len(matches[0][3]) > 2 else "%y"
    fits = {
        f"%d/%m/{year}": first <= 31 and second <= 12,
        f"%m/%d/{year}": first <= 12,
        "%y/%m/%d": year == "%y" and second <= 12 and third <= 31,
    }
    mark = matches[0].string[matches[0].end(1)]
    formats = [literal(text.replace("/", mark)) for text, fit in fits.items() if fit]
    if len(formats) < 2:
        return ""
    option = "timestampformat, which begins with" if ":" in matches[0].string else "dateformat ="
    return f"has dates such as {matches[0].string!r}, in which the day is unclear: pass {option} {' or '.join(formats)}"


def null_remedy(word: str) -> str:
    return f"correct it, or if it means null, use read_csv(..., nullstr = ['', {literal(word[:40])}])"


def _number_problem(name: str, values: Sequence[str]) -> str:
    odd = [value for value in values if not _PLAIN_NUMBER.fullmatch(value)]
    if not odd:
        return f"has numbers that are read as text, such as {max(values, key=len)!r}: cast it to DOUBLE"
    grouped = "use read_csv(..., thousands = ',')"
    comma = "decimal_separator = ','" + (", thousands = '.'" if any("." in value for value in odd) else "")
    if all(_GROUPED.fullmatch(value) and _DECIMAL_COMMA.fullmatch(value) for value in odd):
        return f"has a thousands separator or a decimal comma in {odd[0]!r}: {grouped} or {comma}"
    if all(map(_GROUPED.fullmatch, odd)):
        return f"has a thousands separator in {odd[0]!r}: {grouped}"
    if all(map(_DECIMAL_COMMA.fullmatch, odd)):
        return f"has a decimal comma in {odd[0]!r}: use read_csv(..., {comma})"
    return f"has numbers such as {odd[0]!r}, which is not written like -1234.5: {_conversion(name, values)}"


def _conversion(name: str, values: Sequence[str]) -> str:
    """Says how to convert numbers with one currency sign, such as $9,200.50, or else other numbers."""
    signs = set(re.findall("[$€£¥]", "".join(values)))
    if len(signs) == 1:
        sign = signs.pop()
        bare = f"replace({name}, '{sign}', '')"
        numbers = [value.replace(sign, "") for value in values]
        if all(map(_PLAIN_NUMBER.fullmatch, numbers)):
            return f"use {bare}::DOUBLE"
        casts = []
        if all(_PLAIN_NUMBER.fullmatch(number) or _GROUPED.fullmatch(number) for number in numbers):
            casts.append(f"replace({bare}, ',', '')::DOUBLE")
        if all(map(_DECIMAL_COMMA.fullmatch, numbers)):
            casts.append(f"replace(replace({bare}, '.', ''), ',', '.')::DOUBLE")
        if casts:
            return f"use {' or '.join(casts)}"
    return "convert it with replace and a cast"


def _date_styles(values: Sequence[str]) -> dict[str, list[str]]:
    """Groups some dates by the way in which they are written."""
    styles: dict[str, list[str]] = {}
    for value in values:
        date = _DATE.match(value)
        assert date is not None
        style = re.sub(r"\d+", lambda digits: "Y" if len(digits[0]) == 4 else "0", date[0])
        styles.setdefault(re.sub(_MONTH, "M", style, flags=re.IGNORECASE), []).append(value)
    return styles


def _date_problem(name: str, values: Sequence[str]) -> str:
    styles = list(_date_styles(values).values())
    first = styles[0][0]
    if len(styles) > 1:
        formats = ", ".join(map(_format_of, styles))
        return f"has two spellings of dates, {first!r} and {styles[1][0]!r}: use strptime({name}, [{formats}])"
    return f"has dates that are read as text, such as {first!r}: use strptime({name}, {_format_of(values)})"


def _format_of(values: Sequence[str]) -> str:
    """Returns the formats that fit some dates, joined by "or", or the word FORMAT."""
    formats = []
    for order in ("dmY", "mdY", "Ymd", "dbY", "bdY", "dBY", "BdY"):
        text = _format_in_order(values[0], order)
        if all(_has_format(value, text) for value in values):
            formats.append(literal(text))
    return " or ".join(formats) or "FORMAT"


def _format_in_order(date: str, order: str) -> str:
    """Returns the format of a date whose parts have an order such as dmY. A time of day may follow them."""
    text, *following = re.split(r"\d+|[A-Za-z]{3,}", date)
    return text + "".join(f"%{code}{rest}" for code, rest in zip(order + "HMS", following))


def _has_format(date: str, text: str) -> bool:
    try:
        time.strptime(date, text)
    except ValueError:
        return False
    return True
