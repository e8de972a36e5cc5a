"""What Python evaluates only on first use: type aliases, and annotations since 3.14. See also lazy_imports.

Such a value refers to its whole module, so it cannot be sent or hashed as it is. It is evaluated first.
"""

from __future__ import annotations

import contextlib
import functools
import sys
import types
from typing import TYPE_CHECKING, Any

from . import lazy_imports

if TYPE_CHECKING:
    import inspect


def annotations_of(owner: Any) -> dict[str, Any]:
    """Returns the annotations of a function or class. A name that is undefined becomes a ForwardRef."""
    if sys.version_info < (3, 14):
        return vars(owner).get("__annotations__", {}) if isinstance(owner, type) else owner.__annotations__
    with contextlib.suppress(Exception):
        return dict(owner.__annotations__)

    import annotationlib  # imported late, since few annotations need it

    with contextlib.suppress(Exception):
        return annotationlib.get_annotations(owner, format=annotationlib.Format.FORWARDREF)
    return {}  # they cannot be evaluated, as with "Name" | None


def is_alias(value: Any) -> bool:
    """Reports whether a value was made by a type statement."""
    return type(value).__name__ == "TypeAliasType"


def value_of(alias: Any) -> Any:
    """Returns what a type alias stands for. A name that is undefined becomes a ForwardRef."""
    return evaluate(alias, "__value__", "evaluate_value")


def evaluate(owner: Any, attribute: str, evaluator: str) -> Any:
    """Returns an attribute such as __bound__. If it has an undefined name, the evaluator makes that a ForwardRef."""
    if sys.version_info < (3, 14):
        return getattr(owner, attribute)
    with contextlib.suppress(NameError):
        return getattr(owner, attribute)

    import annotationlib

    return annotationlib.call_evaluate_function(getattr(owner, evaluator), annotationlib.Format.FORWARDREF)


def alias(name: str, holder: list[Any]) -> Any:
    """Returns a type alias of the main module. It reads holder[0] on first use, so that it can refer to itself."""
    namespace = {"__name__": "__main__", "_holder": holder}
    exec(f"type {name} = _holder[0]", namespace)
    return namespace[name]


def constructed_alias(kind: Any, name: str, value: Any, parameters: tuple[Any, ...]) -> Any:
    """Returns a type alias of the main module. The constructor takes the alias's module from the calling function."""

    def construct(kind: Any, name: str, value: Any, parameters: tuple[Any, ...]) -> Any:
        return kind(name, value, type_params=parameters)

    in_main = types.FunctionType(construct.__code__, {"__name__": "__main__"})
    return in_main(kind, name, value, parameters)


def is_forward_reference(value: Any) -> bool:
    return type(value) is getattr(sys.modules.get("annotationlib"), "ForwardRef", None)


def reduce(obj: Any) -> Any:
    """Reduces a lazy import, a ForwardRef or an __annotate__ function, or returns NotImplemented."""
    if type(obj) is lazy_imports.TYPE:
        value = lazy_imports.if_loaded(obj)
        return lazy_imports.reduce(obj) if value is obj else (_same, (value,))
    if is_forward_reference(obj):
        module = obj.__forward_module__ or getattr(obj.__owner__, "__module__", None)
        return _forward_reference, (type(obj), obj.__forward_arg__, module, obj.__forward_is_class__)
    if type(obj) is types.FunctionType and obj.__name__ == "__annotate__":  # which update_wrapper copies
        return functools.partial, (_evaluated, _call_annotate(obj))
    return NotImplemented


def with_annotations(cls: type, reduced: Any) -> Any:
    """Adds a class's annotations to the reduce value from cloudpickle, which drops them unless they have been used."""
    if not isinstance(reduced, tuple) or len(reduced) != 6 or not vars(cls).get("__annotate_func__"):
        return reduced
    create, args, (attributes, slots), *rest = reduced
    return create, args, ({**attributes, "__annotations__": annotations_of(cls)}, slots), *rest


def _call_annotate(annotate: Any) -> dict[str, Any]:
    def owner() -> None:
        pass

    owner.__annotate__ = annotate  # type: ignore[attr-defined, unused-ignore]
    return annotations_of(owner)


def _same(value: Any) -> Any:
    return value


def _evaluated(annotations: dict[str, Any], format: int) -> dict[str, Any]:
    return dict(annotations)


def _forward_reference(kind: Any, text: str, module: str | None, is_class: bool) -> Any:
    return kind(text, module=module, is_class=is_class)


def signature(function: Any, follow_wrapped: bool = True) -> inspect.Signature:
    """Is like inspect.signature, but accepts annotations with undefined names."""
    import inspect  # imported late, since most workers do not need it

    if sys.version_info < (3, 14):
        return inspect.signature(function, follow_wrapped=follow_wrapped)
    with contextlib.suppress(Exception):
        return inspect.signature(function, follow_wrapped=follow_wrapped)

    from annotationlib import Format

    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING)
