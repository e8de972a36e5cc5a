"""What Python evaluates only on first use: annotations since 3.14, and lazy imports since 3.15.

Such a value refers to its whole module, so it cannot be sent or hashed as it is. It is evaluated first.
"""

from __future__ import annotations

import contextlib
import sys
import types
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import inspect

# The type of a global that a lazy import has bound, until its first use. It is None before Python 3.15.
LAZY_IMPORT: Any = getattr(types, "LazyImportType", None)


def load_imports(namespace: Mapping[str, Any], paths: Iterable[tuple[str, ...]]) -> None:
    """Performs the lazy imports along dotted names that begin in a namespace, such as ("xml", "dom", "minidom")."""
    if LAZY_IMPORT is None:
        return
    for root, *attributes in paths:
        with contextlib.suppress(ImportError):  # the code may never get that far
            value = resolved(namespace.get(root))
            for attribute in attributes:
                if not isinstance(value, types.ModuleType):
                    break
                value = _attribute(value, attribute)


def resolved(value: Any) -> Any:
    """Returns what a lazy import stands for, and any other value unchanged. It may raise ImportError."""
    return value.resolve() if type(value) is LAZY_IMPORT else value


def _attribute(module: types.ModuleType, name: str) -> Any:
    """Returns an attribute, or None. It does not call the module's own __getattr__, which may import anything."""
    prefix = f"{module.__name__}.{name}."
    pending: Iterable[str] = tuple(getattr(sys, "lazy_modules", ()))
    is_known = name in vars(module) or any(f"{other}.".startswith(prefix) for other in pending)
    return getattr(module, name, None) if is_known else None


def annotations_of(owner: Any) -> dict[str, Any]:
    """Returns the annotations of a function or class. A name that is undefined becomes a ForwardRef."""
    if sys.version_info < (3, 14):
        return vars(owner).get("__annotations__", {}) if isinstance(owner, type) else owner.__annotations__
    with contextlib.suppress(Exception):
        return dict(owner.__annotations__)

    import annotationlib  # imported late, since few annotations need it

    return annotationlib.get_annotations(owner, format=annotationlib.Format.FORWARDREF)


def is_forward_reference(value: Any) -> bool:
    return type(value) is getattr(sys.modules.get("annotationlib"), "ForwardRef", None)


def reduce_forward_reference(reference: Any) -> Any:
    """Reduces a ForwardRef to its text and its module, without the namespaces in which it was created."""
    module = reference.__forward_module__ or getattr(reference.__owner__, "__module__", None)
    return _forward_reference, (type(reference), reference.__forward_arg__, module, reference.__forward_is_class__)


def _forward_reference(kind: Any, text: str, module: str | None, is_class: bool) -> Any:
    return kind(text, module=module, is_class=is_class)


def signature(function: Any, follow_wrapped: bool = True) -> inspect.Signature:
    """Is like inspect.signature, but accepts annotations with undefined names."""
    import inspect  # imported late, since most workers do not need it

    if sys.version_info < (3, 14):
        return inspect.signature(function, follow_wrapped=follow_wrapped)

    from annotationlib import Format

    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)
