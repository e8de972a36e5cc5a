"""Programs in Ray's usual patterns. With the import of Ray itself, this script prints the same."""

import collections
import random
import time

import numpy as np

import meshnode.ray as ray
from meshnode.ray.util import ActorPool
from meshnode.ray.util.queue import Empty, Full, Queue


@ray.remote
def add(a, b):
    return a + b


def tree_reduction():
    level = [ray.put(np.full(30_000, i)) for i in range(13)]
    while len(level) > 1:
        level = [add.remote(*level[i : i + 2]) if i + 1 < len(level) else level[i] for i in range(0, len(level), 2)]
    return int(ray.get(level[0]).sum())


@ray.remote
class ParameterServer:
    def __init__(self, size):
        self.weights = np.zeros(size)

    def apply(self, *gradients):
        self.weights -= 0.5 * np.mean(gradients, axis=0)
        return self.weights


@ray.remote
class Trainer:
    def __init__(self, seed):
        self.x = np.random.default_rng(seed).normal(size=(200, 3))
        self.y = self.x @ [1.0, -2.0, 3.0]

    def gradient(self, weights):
        return self.x.T @ (self.x @ weights - self.y) / len(self.y)


def parameter_server():
    server, trainers, weights = ParameterServer.remote(3), [Trainer.remote(i) for i in range(2)], np.zeros(3)
    for _ in range(8):
        weights = server.apply.remote(*[trainer.gradient.remote(weights) for trainer in trainers])
    return ray.get(weights).round(6).tolist()


@ray.remote
def load(i):
    time.sleep(i % 3 / 100)
    return list(range(i))


def pipeline_with_wait():
    total, pending, size = 0, [], ray.remote(lambda items: sum(items))
    for i in range(20):
        if len(pending) == 4:
            (done,), pending = ray.wait(pending)
            total += ray.get(done)
        pending.append(size.remote(load.remote(i)))
    return total + sum(ray.get(pending))


@ray.remote
def quicksort(items):
    if len(items) < 150:
        return sorted(items)
    pivot, *rest = items
    low, high = ray.get([quicksort.remote([x for x in rest if (x >= pivot) == side]) for side in (False, True)])
    return [*low, pivot, *high]


def nested_tasks():
    items = random.Random(1).choices(range(10**6), k=1000)
    return ray.get(quicksort.remote(items)) == sorted(items)


@ray.remote
class Model:
    def __init__(self, weights):
        self.weights = weights

    def predict(self, batch):
        return int((batch @ self.weights).argmax())


def pool_for_inference():
    weights, batches = ray.put(np.arange(20_000) % 7), [np.eye(3, 20_000, i) for i in range(9)]
    pool = ActorPool([Model.remote(weights) for _ in range(2)])
    ordered = list(pool.map(lambda model, batch: model.predict.remote(batch), batches))
    return ordered, sorted(pool.map_unordered(lambda model, batch: model.predict.remote(batch), batches))


@ray.remote(num_returns=3)
def split_words(text):
    return [[word for word in text.split() if len(word) % 3 == i] for i in range(3)]


@ray.remote
def count_words(*parts):
    return sorted(collections.Counter(word for part in parts for word in part).items())


def map_reduce():
    parts = [split_words.remote(text) for text in ("to be or not to be", "that is the question", "a")]
    return ray.get([count_words.remote(*column) for column in zip(*parts)])


@ray.remote
class Log:
    def __init__(self):
        self.items = []

    def append(self, item):
        self.items.append(item)

    def read(self):
        return self.items


@ray.remote
def report(log, number):
    ray.get([log.append.remote((number, step)) for step in range(3)])


def shared_handles():
    log = Log.options(name="log").remote()
    ray.get([report.remote(ray.get_actor("log"), number) for number in range(5)])
    return sorted(ray.get(log.read.remote()), key=lambda item: item[0])


def ordered_calls():
    log = Log.remote()
    for item in (0, load.remote(2), 1, add.remote(load.remote(5), [9]), 2):
        log.append.remote(item)
    return ray.get(log.read.remote())


@ray.remote
class Supervisor:
    def __init__(self):
        self.logs = [Log.remote() for _ in range(2)]

    def spread(self, items):
        for i, item in enumerate(items):
            self.logs[i % 2].append.remote(item)
        return [log.read.remote() for log in self.logs]


def tree_of_actors():
    supervisor = Supervisor.remote()
    return ray.get(ray.get(supervisor.spread.remote("abcde")))


@ray.remote
class Scale:
    UNIT = "kg"
    uses = 0

    class Reading:
        digits = 1

    def __init__(self):
        self.tare = 2

    def tare(self):
        return self.tare

    def __call__(self, weight):
        Scale.uses += 1
        return Scale.label(round(weight - self.tare, Scale.Reading.digits)), Scale.uses, self.uses

    def options(self):
        return type(self).__name__

    @staticmethod
    def label(weight):
        return f"{weight} {Scale.UNIT}"

    @classmethod
    def unit(cls, prefix):
        return prefix + cls.UNIT


def members_of_a_class():
    scale = Scale.remote()
    calls = [scale.__call__.remote(4.26), scale.tare.remote(), scale.options.remote()]
    return ray.get([*calls, scale.label.remote(1), scale.unit.remote("a ")]), Scale.label(3), Scale.unit("")


def bounded_queue():
    def attempt(function, *args, **kwargs):
        try:
            return function(*args, **kwargs)
        except (Empty, Full, ValueError) as e:
            return next(kind.__name__ for kind in (Empty, Full, ValueError) if isinstance(e, kind))

    items = Queue(3)
    found = [attempt(items.get_nowait), attempt(items.get, timeout=0.01), attempt(items.get, timeout=-1)]
    items.put(ray.put("value"))
    found += [attempt(items.put_nowait_batch, batch) for batch in ([1, 2, 3], [None, 2])]
    found += [attempt(items.put, 3, timeout=0.01), len(items), items.full(), attempt(items.get_nowait_batch, 4)]
    return [*found, items.get_nowait_batch(2), items.get(), items.empty()]


def errors():
    found = []
    for ref in (add.remote(add.remote(1, "a"), 2), load.options(max_retries=0).remote(2)):
        try:
            found.append(ray.get(ref))
        except TypeError as e:
            found.append((isinstance(e, ray.exceptions.RayTaskError), str(e.cause)))
    log = Log.remote()
    ray.get(log.read.remote())
    ray.kill(log)
    try:
        while True:
            ray.get(log.read.remote())
    except ray.exceptions.RayActorError:
        return [*found, "dead"]


if __name__ == "__main__":
    ray.init()
    for program in (
        *(tree_reduction, parameter_server, pipeline_with_wait, nested_tasks, pool_for_inference),
        *(map_reduce, shared_handles, ordered_calls, tree_of_actors, members_of_a_class, bounded_queue, errors),
    ):
        print(program.__name__, program(), flush=True)
    ray.shutdown()
