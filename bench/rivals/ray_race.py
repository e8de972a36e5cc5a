"""Runs one workload of "bench race" with the module ray or meshnode.ray, and prints the seconds that it took."""

import importlib
import os
import sys
import time

# Ray prints its warnings to standard output.
RESULT, sys.stdout = sys.stdout, sys.stderr

ray = importlib.import_module(sys.argv[1])


@ray.remote
def increase(x: int) -> int:
    return x + 1


@ray.remote
class Counter:
    count = 0

    def increase(self) -> int:
        self.count += 1
        return self.count


def main(workload: str) -> None:
    workers, size = int(os.environ["WORKERS"]), int(os.environ["SIZE"])
    os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
    own = {"_node_ip_address": "127.0.0.1"} if sys.argv[1] == "ray" else {}
    ray.init(num_cpus=workers, include_dashboard=False, log_to_driver=False, **own)
    counter = Counter.remote()
    for _ in range(3):
        ray.get([ray.remote(lambda: time.sleep(0.2)).remote() for _ in range(workers)] + [increase.remote(0)])
    first = ray.get(counter.increase.remote())
    began = time.perf_counter()
    if workload == "trip":
        results = [ray.get(increase.remote(first + i)) for i in range(size)]
    elif workload == "tasks":
        results = ray.get([increase.remote(first + i) for i in range(size)])
    else:
        results = ray.get([counter.increase.remote() for _ in range(size)])
    print(time.perf_counter() - began, file=RESULT)
    if results != [first + i + 1 for i in range(size)]:
        sys.exit("wrong answer")


if __name__ == "__main__":
    main(sys.argv[2])
