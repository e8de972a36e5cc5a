"""Opens a process pool for "bench race", and prints the Unix time of its first answer in nanoseconds.

Usage: pool_start.py meshnode|multiprocessing|Ray. The imports are timed, so it has only those that it needs.
"""

import importlib
import os
import sys
import time


def increase(x: int) -> int:
    return x + 1


def main(kind: str) -> None:
    result = sys.stdout
    sys.stdout = sys.stderr  # Ray prints its warnings to standard output
    workers, seed = int(os.environ["WORKERS"]), int(os.environ["SEED"])
    module = kind
    if kind == "Ray":
        os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
        importlib.import_module("ray").init(
            num_cpus=workers, include_dashboard=False, log_to_driver=False, _node_ip_address="127.0.0.1"
        )
        module = "ray.util.multiprocessing"

    with importlib.import_module(module).Pool(workers) as pool:
        answer = pool.apply(increase, (seed,))
        answered = time.time_ns()
    if answer != seed + 1:
        raise AssertionError(f"{kind} gave a wrong answer")
    print(answered, file=result)


if __name__ == "__main__":
    main(sys.argv[1])
