"""Corrections to the way cloudpickle sends a class by value.

cloudpickle creates an empty class and then sets its attributes. That loses slots and the data of
enum members, and it runs hooks such as __init_subclass__ whose effects the pickle already contains.
"""

from __future__ import annotations

import contextlib
import enum
import operator
import pickle
import sys
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

# Attributes of an enum member that the enum machinery sets.
_MEMBER_OWN = {"_value_", "_name_", "__objclass__", "_sort_order_", "_inverted_"}


def reduce_ctypes(cls: Any) -> Any:
    """Returns a reduce value for a class that ctypes has made and no module exports, or None for any other class."""
    ctypes: Any = sys.modules.get("ctypes")
    if ctypes is None:
        return None
    for base in (ctypes.Structure, ctypes.Union, ctypes.Array, ctypes._SimpleCData):
        if cls is type(base):
            return type, (base,)
    if cls.__bases__ == (ctypes.Array,) and cls is cls._type_ * cls._length_:
        return operator.mul, (cls._type_, cls._length_)
    return None


def correct(cls: type, reduced: Any) -> Any:
    """Returns a better version of cloudpickle's reduce value for a class."""
    if not isinstance(reduced, tuple) or len(reduced) != 6:
        return reduced  # pickled by name
    create, args, (attributes, slots), _, _, set_state = reduced
    members: dict[str, dict[str, Any]] = {}
    if issubclass(cls, enum.Enum):
        values = {name: member._value_ for name, member in cls.__members__.items()}  # with aliases
        args = (*args[:3], values, *args[4:])
        attributes = {name: value for name, value in attributes.items() if name not in values}
        members = {name: _member_state(member) for name, member in cls.__members__.items()}
    else:
        namespace = {**args[3], "__qualname__": cls.__qualname__}
        sets_slots = any(base is NamedTuple for base in args[2])
        if isinstance(vars(cls).get("__slots__"), (str, tuple, list, dict)) and not sets_slots:
            namespace["__slots__"] = vars(cls)["__slots__"]
        args = (*args[:3], namespace, *args[4:])
        # Setting _fields_ on a ctypes structure creates its field descriptors again.
        attributes = {name: value for name, value in attributes.items() if type(value).__name__ != "CField"}
    state = set_state, (attributes, slots), members
    return _create, (create, args, type(cls), cls.__bases__), state, None, None, _fill


def _member_state(member: Any) -> dict[str, Any]:
    mixin = type(member)._member_type_
    if mixin in (int, str, bytes, float) and mixin.__eq__(member, member._value_) is not True:
        raise pickle.PicklingError(f"cannot pickle {type(member)}: its members differ from their values")
    return {name: value for name, value in vars(member).items() if name not in _MEMBER_OWN}


def _create(create: Callable[..., type], args: Any, metaclass: type, bases: tuple[type, ...]) -> type:
    hooks = [(ancestor, "__init_subclass__") for base in bases for ancestor in base.__mro__]
    hooks += [(ancestor, name) for ancestor in metaclass.__mro__ for name in ("__prepare__", "__new__", "__init__")]
    with _without([(owner, name) for owner, name in hooks if _sent_by_value(owner)]):
        return create(*args)


def _fill(cls: Any, state: Any) -> None:
    set_state, attributes, members = state
    set_state(cls, attributes)
    for name, values in members.items():
        vars(cls[name]).update(values)


def _sent_by_value(cls: type) -> bool:
    return cls.__module__ == "__main__" or "<locals>" in cls.__qualname__


@contextlib.contextmanager
def _without(attributes: list[tuple[type, str]]) -> Iterator[None]:
    """Removes attributes from classes for the duration of the block."""
    removed = []
    try:
        for owner, name in attributes:
            if name in vars(owner):
                removed.append((owner, name, vars(owner)[name]))
                type.__delattr__(owner, name)
        yield
    finally:
        for owner, name, value in removed:
            type.__setattr__(owner, name, value)
