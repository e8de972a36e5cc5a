"""Asks the node which job a name means, and whether this program may unpickle it.

The rule is the node's; see docs/reference/job-names.md.
"""

from __future__ import annotations

import urllib.parse
from typing import NamedTuple

from .._client import api
from .._system.output import report
from ..errors import MeshError, UnknownJobError

# The number of recent jobs whose names an error may suggest.
_SUGGESTED_AMONG = 1000


class Found(NamedTuple):
    """A job, with the fields of the node's api.ResolvedJob."""

    job: str
    name: str = ""
    submitter: str = ""
    explicit: bool = False
    ambiguous: bool = False
    trusted: bool = False


def resolve(text: str) -> Found:
    """Returns the job with a name or an ID, which is trusted or was named explicitly. It raises UnknownJobError."""
    try:
        answer = api.call("/v1/names/job?" + urllib.parse.urlencode({"job": text, "use": "load"}))
    except api.NodeError as e:
        if e.code == "unknown_job" and "/" not in text:
            raise _unknown(text, reason=str(e)) from None
        if e.code in ("unknown_job", "not_found"):
            raise UnknownJobError(f"{e}: meshnode job ls lists all jobs") from None
        if e.code in ("bad_input", "no_access"):
            raise UnknownJobError(str(e)) from None
        raise
    if "note" in answer:
        report(answer["note"])
    return Found(**{field: answer[field] for field in Found._fields if field in answer})


def ambiguous_cancel(name: str) -> MeshError:
    """Returns the error for canceling another member's job that was attached by its bare name."""
    return MeshError(f"the job named {name!r} is another member's: to cancel it, attach MEMBER/NAME or its ID")


def _unknown(text: str, reason: str = "") -> UnknownJobError:
    import difflib  # imported late, since every query and job would wait for it

    recent = api.call(f"/v1/regions/jobs?limit={_SUGGESTED_AMONG}")["jobs"]
    names = {job["name"] for job in recent if job.get("items")}
    if reason and text in names:  # the node has refused another member's job, and says how to name it
        return UnknownJobError(reason)
    close = "".join(f"did you mean {name!r}? " for name in difflib.get_close_matches(text, names, 1))
    offline = any(peer["state"] in ("suspect", "dead") for peer in api.call("/v1/peers"))
    where = " on the nodes that are online" if offline else ""
    return UnknownJobError(f"no job{where} has the name or ID {text!r}: {close}meshnode job ls lists all jobs")
