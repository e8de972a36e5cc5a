"""Finds a durable job and its retries.

A retry is a job of its own, whose header names the attempt that it continues. The mesh's list of
jobs is the only index, so there is nothing to update when a job is submitted or expires. Any member
can write such a name and header, so the submitter of every attempt is checked before it is read.
"""

from __future__ import annotations

import urllib.parse

from .._client import api
from .._client.times import timestamp
from .._system.output import report_once
from ..errors import MeshError, UnknownJobError
from .attempt import Attempt
from .resolving import Found, resolve


def title(name: str, retry: int) -> str:
    """Returns the name under which the mesh lists an attempt."""
    return f"{name} (retry {retry})" if retry else name


def attempts(found: Found) -> list[Attempt]:
    """Returns all attempts of a job, oldest first."""
    attempt = _open(found.job)
    if attempt is None:
        text = found.name or found.job
        raise UnknownJobError(f"the job {text!r} was not started by meshnode.submit: use meshnode job result")
    chain = [attempt]
    while chain[0].number:
        earlier = chain[0].header["continues"]
        if not found.explicit and not resolve(earlier).trusted:
            raise UnknownJobError(
                f"{found.name!r} continues another member's job, and loading it would let that member "
                f"run code in this program: if you trust it, use the ID {earlier}"
            )
        chain.insert(0, Attempt(earlier))
    return chain + later(chain)


def later(known: list[Attempt]) -> list[Attempt]:
    """Returns the retries that follow the known attempts. If two continue the same attempt, the newer one counts."""
    chain = list(known)
    while True:
        wanted = title(known[-1].header["name"], chain[-1].number + 1)
        following = _following(chain, _jobs_after(chain[-1], wanted))
        if following is None:
            return chain[len(known) :]
        chain.append(following)


def _jobs_after(attempt: Attempt, name: str) -> list[str]:
    """Returns the jobs of a name, newest first. It raises MeshError if a retry of the attempt may be missing."""
    found = api.call("/v1/regions/jobs?" + urllib.parse.urlencode({"name": name}))
    gap = found.get("missing_before")
    if gap and timestamp(attempt.status()["started"] or "") <= timestamp(gap):
        raise MeshError(f"job {attempt.id} may have a retry on nodes that are out of reach: see meshnode peer ls")
    return [job["job"] for job in found["jobs"]]


def _following(chain: list[Attempt], candidates: list[str]) -> Attempt | None:
    """Returns the first of the candidates that continues the chain, and whose submitter may do so."""
    for found in map(resolve, candidates):
        submitters = (resolve(attempt.id).submitter for attempt in chain)
        if not found.trusted and found.submitter not in submitters:
            report_once(
                ("untrusted", found.job),
                f"warning: ignoring job {found.job}, which an untrusted member named {found.name!r}: "
                "to load it, attach that ID",
            )
            continue
        retry = _open(found.job)
        if retry is not None and retry.header.get("continues") == chain[-1].id:
            return retry
    return None


def _open(job: str) -> Attempt | None:
    """Returns None for a job of another kind."""
    try:
        return Attempt(job)
    except api.NodeError as e:
        if e.code == "bad_input":  # it has no record
            return None
        raise
