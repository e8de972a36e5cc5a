"""Remote functions, actor classes and their handles.

The decorator returns a plain function or class with the attributes remote and options. Workers then get
it by name, and in its present version, as they get any other function or class of the program.
"""

from __future__ import annotations

import functools
import inspect
from typing import Any, NoReturn

from . import _detached, _options, _session, _signatures, _unsupported, _worker
from ._refs import ObjectRef

_DEFAULT_RETRIES = 3

# The attribute in which the decorator method leaves its options.
METHOD_OPTIONS = "__ray_options__"

# The options of each method of an actor, and its parameters. A durable actor of an earlier release lacks those.
Methods = dict[str, dict[str, Any]]


class _StandIn(type):
    """The type of a decorated class, which has the attributes of the original in __wrapped__, but no instances."""

    # Calls search a class's ordinary attributes for changes, so it has none of its own.
    remote = property(lambda cls: cls.__actor_class__.remote)
    options = property(lambda cls: cls.__actor_class__.options)
    bind = property(lambda cls: _bind)

    def __new__(cls, name: str, bases: tuple[type, ...], namespace: dict[str, Any]) -> _StandIn:
        if any(isinstance(base, _StandIn) for base in bases):
            raise TypeError(f"{name} cannot derive from an actor's class: derive both from a class without remote")
        return super().__new__(cls, name, bases, namespace)

    def __call__(cls, *args: Any, **kwargs: Any) -> NoReturn:
        _refuse_call(cls.__name__)

    def __getattr__(cls, name: str) -> Any:
        is_special = name.startswith("__") and name.endswith("__")  # it would describe the original to pickle
        if is_special or "__wrapped__" not in vars(cls):
            raise AttributeError(f"type object {cls.__name__!r} has no attribute {name!r}")
        return getattr(cls.__wrapped__, name)

    def __instancecheck__(cls, instance: Any) -> bool:
        return isinstance(instance, cls.__wrapped__)


def decorate(original: Any, options: dict[str, Any]) -> Any:
    if not callable(original):
        raise TypeError(f"remote must decorate a function or a class, not {type(original).__name__}")
    return _class_for(original, options) if isinstance(original, type) else _function_for(original, options)


def _class_for(original: type, options: dict[str, Any]) -> Any:
    names = {name: getattr(original, name) for name in ("__module__", "__qualname__", "__doc__")}
    target: Any = _StandIn(original.__name__, (), {**names, "__wrapped__": original})
    target.__actor_class__ = ActorClass(target, options)
    return target


def _function_for(original: Any, options: dict[str, Any]) -> Any:
    name = getattr(original, "__name__", type(original).__name__)

    def target(*args: Any, **kwargs: Any) -> NoReturn:
        _refuse_call(name)

    functools.update_wrapper(target, original, updated=())
    remote = RemoteFunction(target, options)
    vars(target).update(remote=remote.remote, options=remote.options, bind=_bind)
    return target


def _refuse_call(name: str) -> NoReturn:
    raise TypeError(f"{name} cannot be called directly: use {name}.remote()")


class RemoteFunction:
    def __init__(self, target: Any, options: dict[str, Any]) -> None:
        _check_function(target.__wrapped__)
        self._target, self._options = target, _options.check(options, _options.TASK)
        self._reserve = _options.reservation(self._options, False)

    def options(self, **options: Any) -> RemoteFunction:
        """Returns the function with other options."""
        return RemoteFunction(self._target, {**self._options, **options})

    def remote(self, *args: Any, **kwargs: Any) -> Any:
        """Starts a task, and returns a reference to its result, or a list of num_returns references."""
        _check_arguments(self._target, args, kwargs)
        options = {"name": self._target.__name__, **self._options}
        retries = options.get("max_retries", _DEFAULT_RETRIES)
        return _submit(_worker.run_function, self._target, args, kwargs, options, retries, reserve=self._reserve)


class ActorClass:
    def __init__(self, target: Any, options: dict[str, Any]) -> None:
        self._target, self._options = target, _options.check(options, _options.ACTOR)
        self._methods: Methods = {}
        for name in dir(target.__wrapped__):
            member = inspect.getattr_static(target.__wrapped__, name, None)
            function = getattr(member, "__func__", member)
            if _is_method(name, function):
                _check_function(function, generators=True)
                self._methods[name] = {
                    "max_task_retries": self._options.get("max_task_retries", 0),
                    "parameters": _parameters(member, function),
                    **getattr(function, METHOD_OPTIONS, {}),
                }

    def options(self, **options: Any) -> ActorClass:
        """Returns the class with other options."""
        return ActorClass(self._target, {**self._options, **options})

    def remote(self, *args: Any, **kwargs: Any) -> ActorHandle:
        """Starts an actor. It runs until kill, the end of the program, or the end of its last handle."""
        _check_arguments(self._target, args, kwargs)
        client, options, kind = _session.client(), self._options, self._target.__name__
        name, reuse = options.get("name", ""), options.get("get_if_exists", False)
        if options.get("lifetime") == "detached":
            descriptor = _detached.create(self._target, args, kwargs, options, self._methods)
            return ActorHandle(kind, descriptor.methods, descriptor)
        reserve = _options.reservation(options, True)
        creation, held = client.prepare(
            _worker.construct, self._target, args, kwargs, 1, name=kind, retries=0, reserve=reserve
        )
        while not client.ask("create", creation, options.get("max_restarts", 0), name, (kind, self._methods)):
            if not reuse:
                raise ValueError(f"the name {name!r} is taken: use get_actor, or get_if_exists=True")
            if (found := find(name)) is not None:
                return found
        del held
        return ActorHandle(kind, self._methods, ObjectRef(client, creation.number))


class ActorHandle:
    """Calls an actor's methods, as in handle.method.remote(). Tasks and other actors can be given it."""

    def __init__(self, kind: str, methods: Methods, actor: ObjectRef | _detached.Descriptor) -> None:
        self._kind, self._methods, self._actor = kind, methods, actor

    def __getattr__(self, name: str) -> ActorMethod:
        if name not in vars(self).get("_methods", ()):
            raise AttributeError(f"the actor {vars(self).get('_kind')} has no method {name!r}")
        return ActorMethod(self, name, self._methods[name])

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ActorHandle) and self._actor == other._actor

    def __hash__(self) -> int:
        return hash(self._actor if isinstance(self._actor, ObjectRef) else self._actor.name)

    def __reduce__(self) -> Any:
        return ActorHandle, (self._kind, self._methods, self._actor)

    def __repr__(self) -> str:
        return f"Actor({self._kind}, {self._actor.hex() if isinstance(self._actor, ObjectRef) else self._actor.name})"


class ActorMethod:
    def __init__(self, handle: ActorHandle, name: str, options: dict[str, Any]) -> None:
        self._handle, self._name, self._options = handle, name, options

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        raise TypeError(f"an actor's method cannot be called directly: use {self._name}.remote()")

    def options(self, **options: Any) -> ActorMethod:
        """Returns the method with other options."""
        return ActorMethod(self._handle, self._name, {**self._options, **_options.check(options, _options.METHOD)})

    def remote(self, *args: Any, **kwargs: Any) -> Any:
        """Calls the method after this process's earlier calls, and returns references as a task does."""
        actor, options = self._handle._actor, {"name": f"{self._handle._kind}.{self._name}", **self._options}
        _signatures.check(options["name"], options.get("parameters"), args, kwargs)
        if not isinstance(actor, ObjectRef):
            return _detached.call(actor, self._name, args, kwargs, options)
        (number,) = _session.client().numbers([actor])
        retries = options["max_task_retries"]
        runner = _worker.run_retried_method if retries else _worker.run_method
        return _submit(runner, self._name, args, kwargs, options, retries, actor=number)


def find(name: str) -> ActorHandle | None:
    """Returns this program's actor with a name, or else the mesh's durable one."""
    client = _session.client()
    if (found := client.ask("find", name)) is not None:
        number, (kind, methods) = found
        return ActorHandle(kind, methods, ObjectRef(client, number))
    descriptor = _detached.find(name)
    return descriptor and ActorHandle(name, descriptor.methods, descriptor)


def kill(handle: ActorHandle, no_restart: bool) -> None:
    client = _session.client()
    if isinstance(handle._actor, ObjectRef):
        client.send("kill", *client.numbers([handle._actor]), not no_restart)
    else:
        _detached.kill(handle._actor, no_restart)


def is_dead(handle: ActorHandle) -> bool:
    """Reports whether an actor has died, and will not restart."""
    if not isinstance(handle._actor, ObjectRef):
        return _detached.find(handle._actor.name) is None
    client = _session.client()
    return bool(client.ask("is_dead", *client.numbers([handle._actor])))


def _submit(runner: Any, target: Any, args: Any, kwargs: Any, options: Any, retries: int, **fields: Any) -> Any:
    client, returns = _session.client(), options.get("num_returns", 1)
    submission, held = client.prepare(
        runner, target, args, kwargs, returns, name=options["name"], retries=retries, **fields
    )
    client.send("submit", submission)
    del held
    refs = [ObjectRef(client, submission.number + index) for index in range(returns)]
    return refs if returns > 1 else refs[0]


def _bind(*args: Any, **kwargs: Any) -> NoReturn:
    _unsupported.refuse("bind")


def _check_arguments(target: Any, args: Any, kwargs: Any) -> None:
    _signatures.check(target.__name__, _signatures.of(target.__wrapped__), args, kwargs)


def _is_method(name: str, function: Any) -> bool:
    """An async __call__ is left out, so that the other methods of its class remain usable."""
    if name == "__call__" and (inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)):
        return False
    return name not in vars(object) and inspect.isroutine(function)


def _parameters(member: Any, function: Any) -> _signatures.Parameters:
    if not inspect.isfunction(function):  # another descriptor may bind it in any way
        return None
    return _signatures.of(function, bound=not isinstance(member, staticmethod))


def _check_function(function: Any, generators: bool = False) -> None:
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        _unsupported.refuse("async methods")
    if inspect.isgeneratorfunction(function) and not generators:  # a class may have some for its own use
        _unsupported.refuse("generators")
