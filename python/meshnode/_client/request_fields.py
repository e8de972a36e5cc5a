"""Keeps a request from a node that would ignore one of its fields; see docs/reference/http-api.md."""

from __future__ import annotations

import fnmatch
import functools
from typing import Any, Callable

from ..errors import MeshError

# The header that asks a node to refuse unknown fields. A node that can do so sends it too.
STRICT = "X-Meshnode-Strict: true"

# Only the first release lacks this route, and the wrong method keeps it from having an effect.
_PROBE = b"HEAD /v1/resume HTTP/1.1\r\nHost: meshnode\r\n\r\n"

# The fields of the two releases that predate that header. It is a copy of lenientFields in
# internal/server/localapi/route, which describes the format. A new field must not be added.
_LENIENT = """
/v1/jobs /v1/plan: name stages map reduce combine inputs files as_they_are whole csv partitions split timeout memory
/v1/jobs /v1/plan: log_limit output copies mode policy require env expire keep
/v1/jobs /v1/plan: +content +record +items +idle_timeout +secrets +after
stages: name kind inputs split record pieces sample as_they_are text csv apart tasks from beside width steps
stages: partitions by pairs packed combine text_only portable_splits +zero_terminated +skip_hidden
map reduce combine steps: kind path command errands func args +resident +platform
policy: strategy queue priority retries at_once delay_ns once keep_going memo speculate wait_for_node
policy: +tries +script +job_slots +no_backups +verify +spot_check
require reserve: cores memory labels +milli_gpus +gpu_memory +resources +nodes +network
/v1/jobs/*/retry: script files after timeout memory resume
/v1/calls: command files func name workers once process require node here inside +commands +secrets +reserve
/v1/calls: +contents
/v1/fs/lock /v1/fs/retain: op path holder epoch roots full
/v1/fs/write info: path kind cid size mode mod_time target copies by conflict_of holders copies_wanted new +base
base: cid strict keep_mode
/v1/fs/*: path to all mode mod_time info offset length put holders follow job new
put: copies force keep_link
/v1/add /v1/files/*/get /v1/jobs/*/parts: path keep
/v1/pin /v1/pins /v1/unpin /v1/find: cid copies keep
/v1/kv/*: key value old absent delete
/v1/collect /v1/scrub /v1/check: MinAge All DryRun rate
/v1/drain /v1/pause: stay now force last timeout_ns for
/v1/invite /v1/invitations/revoke /v1/members/remove: roles for nodes id compromised with_invited
/v1/peers /v1/ipfs/*: addr cid from wait
/v1/secrets/*: name value
"""


def check(route: str, body: Any, ask: Callable[[bytes], bytes]) -> None:
    """Raises MeshError if the node would ignore a field. ask sends a request and returns the response's header."""
    if not _ignored(route, body, first=True):
        return
    head = ask(_PROBE)
    if STRICT.encode() not in head and (name := _ignored(route, body, first=head.split()[1] == b"404")):
        raise MeshError(f"the node runs an older release, and would ignore the field {name!r}: update and restart it")


@functools.cache
def _known() -> dict[str, list[str]]:
    known: dict[str, list[str]] = {}
    for line in _LENIENT.splitlines():
        owners, _, fields = line.partition(":")
        for owner in owners.split():
            known.setdefault(owner, []).extend(fields.split())
    return known


def _fields_of(owner: str) -> list[str]:
    """Returns the fields of a route, or of an object in a request."""
    known = _known()
    if owner in known or not owner.startswith("/"):  # only routes have patterns, which are slow to compile
        return known.get(owner, [])
    return next((fields for route, fields in known.items() if "*" in route and fnmatch.fnmatch(owner, route)), [])


def _ignored(owner: str, value: Any, first: bool) -> str:
    """Returns a field that the first or second release would ignore, or the empty string."""
    if not isinstance(value, (dict, list, tuple)):
        return ""
    known = _fields_of(owner)
    if not known:  # the keys are data, or the node will not find the route
        return ""
    if not isinstance(value, dict):
        return next(filter(None, (_ignored(owner, element, first) for element in value)), "")
    for key, field in value.items():
        understood = key in known or (not first and f"+{key}" in known)
        if _is_set(field) and not understood:
            return str(key)
        if name := _ignored(key, field, first):
            return f"{key}.{name}"
    return ""


def _is_set(value: Any) -> bool:
    return any(map(_is_set, value.values())) if isinstance(value, dict) else bool(value)
