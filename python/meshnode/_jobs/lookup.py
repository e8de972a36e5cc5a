"""Finds a durable job and its retries.

A retry is a job of its own, whose header names the attempt that it continues. The mesh's list of
jobs is the only index, so there is nothing to update when a job is submitted or expires.
"""

from __future__ import annotations

import difflib
from typing import Any

from .._client import api
from ..errors import UnknownJobError
from .attempt import Attempt

# The length of the ID suffix that top and the web page show.
_SHORT_ID = 8


def title(name: str, retry: int) -> str:
    """Returns the name under which the mesh lists an attempt."""
    return f"{name} (retry {retry})" if retry else name


def find(text: str) -> list[Attempt]:
    """Returns the attempts of the newest job with a name, or of the job with an ID, oldest first."""
    jobs = api.call("/v1/jobs")  # newest first
    named = [job for job in jobs if job["name"] == text]
    end = text.lstrip(".…")
    by_id = [job for job in jobs if len(end) >= _SHORT_ID and (job["job"].startswith(text) or job["job"].endswith(end))]
    if not named and len(by_id) > 1:
        raise UnknownJobError(f"{text!r} matches {len(by_id)} jobs: use a whole ID")
    for job in named or by_id:
        if (attempt := _open(job)) is not None:
            attempts = [attempt]
            while attempts[0].number:
                attempts.insert(0, Attempt(attempts[0].header["continues"]))
            return attempts + later(attempt, jobs)
    if named or by_id:
        raise UnknownJobError(f"the job {text!r} was not started by meshnode.submit: use meshnode job result")
    names = {job["name"] for job in jobs if job.get("items")}
    close = "".join(f"did you mean {name!r}? " for name in difflib.get_close_matches(text, names, 1))
    offline = any(peer["state"] in ("suspect", "dead") for peer in api.call("/v1/peers"))
    where = " on the nodes that are online" if offline else ""
    raise UnknownJobError(f"no job{where} has the name or ID {text!r}: {close}meshnode job ls lists all jobs")


def later(attempt: Attempt, jobs: list[dict[str, Any]] | None = None) -> list[Attempt]:
    """Returns the retries that follow an attempt. If two continue the same attempt, the newer one counts."""
    jobs = jobs or api.call("/v1/jobs")
    chain = [attempt]
    while True:
        wanted = title(attempt.header["name"], chain[-1].number + 1)
        candidates = (_open(job) for job in jobs if job["name"] == wanted)
        following = next((c for c in candidates if c and c.header.get("continues") == chain[-1].id), None)
        if following is None:
            return chain[1:]
        chain.append(following)


def _open(job: dict[str, Any]) -> Attempt | None:
    """Returns None for a job of another kind."""
    try:
        return Attempt(job["job"])
    except api.NodeError as e:
        if e.code == "bad_input":  # it has no record
            return None
        raise
