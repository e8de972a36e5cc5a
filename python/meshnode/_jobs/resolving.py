"""Asks the node which job a name means, and whether this program may unpickle it.

The rule is the node's; see docs/reference/job-names.md.
"""

from __future__ import annotations

import urllib.parse
from typing import NamedTuple

from .._client import api
from .._system.output import report
from ..errors import MeshError, UnknownJobError

# The length of the ID suffix that top and the web page show.
_SHORT_ID = 8

# The number of recent jobs whose names an error may suggest.
_SUGGESTED_AMONG = 1000

# The roles with which a member can already run code in this program.
_TRUSTED_ROLES = frozenset(("work", "store", "admin"))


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
        if e.code == api.NO_ROUTE:
            return _resolve_on_old_node(text)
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
    """Returns the error for canceling a job whose name was ambiguous."""
    return MeshError(
        f"several other members have a job named {name!r}, or a node that did not answer may have one of yours: "
        "to cancel one, attach MEMBER/NAME or its ID"
    )


def _resolve_on_old_node(text: str) -> Found:
    """Accepts only what needs no choice between members: an ID, or a name of this node or of one trusted member."""
    jobs = api.call("/v1/jobs")  # newest first
    caller = api.call("/v1/status")["id"]
    part = text.lstrip(".…")
    by_id = []
    if len(part) >= _SHORT_ID:
        by_id = [job for job in jobs if job["job"].startswith(part) or job["job"].endswith(part)]
    named = [job for job in jobs if job["name"] == text and not job.get("commands")]
    own = [job for job in named if job["submitter"] == caller]

    restart = UnknownJobError(
        f"the local node is too old to resolve {text!r}: update and restart it, or use a whole ID"
    )
    if not own and ("/" in text or len(by_id) > 1):
        raise restart
    matches = own or by_id or named
    if not matches:
        raise _unknown(text)
    job = matches[0]
    submitter = job["submitter"]
    if any(other["submitter"] != submitter for other in matches):
        raise restart

    explicit = job in by_id and job["job"].startswith(text)
    trusted = submitter == caller or _has_trusted_role(submitter)
    if not explicit and not trusted:
        raise restart
    return Found(job["job"], job["name"], submitter, explicit=explicit, trusted=trusted)


def _has_trusted_role(member: str) -> bool:
    roles = {known["id"]: known["roles"] for known in api.call("/v1/members")}
    return not _TRUSTED_ROLES.isdisjoint(roles.get(member) or ())


def _unknown(text: str, reason: str = "") -> UnknownJobError:
    import difflib  # imported late, since every query and job would wait for it

    names = {job["name"] for job in api.call(f"/v1/jobs?limit={_SUGGESTED_AMONG}") if job.get("items")}
    if reason and text in names:  # the node has refused another member's job, and says how to name it
        return UnknownJobError(reason)
    close = "".join(f"did you mean {name!r}? " for name in difflib.get_close_matches(text, names, 1))
    offline = any(peer["state"] in ("suspect", "dead") for peer in api.call("/v1/peers"))
    where = " on the nodes that are online" if offline else ""
    return UnknownJobError(f"no job{where} has the name or ID {text!r}: {close}meshnode job ls lists all jobs")
