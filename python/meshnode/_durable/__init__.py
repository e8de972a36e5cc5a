"""Durable named actors; see docs/reference/durable-actors.md.

A key maps an actor's name to a register, which has the actor's state (record). A durable job runs
the holder, the process that has the instance (holder, instance). Callers reach it over pipes (caller).
"""

from .caller import Caller, Descriptor
from .instance import method_of, transient
from .names import create, find, kill
from .record import DeadError

__all__ = ["Caller", "DeadError", "Descriptor", "create", "find", "kill", "method_of", "transient"]
