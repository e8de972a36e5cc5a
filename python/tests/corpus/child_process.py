"""A worker resembles a child process. The test sets TZ and PYTHONHASHSEED."""

import multiprocessing as mp
import signal
import subprocess
import sys
import time


def describe():
    subprocess.run(["echo", "from a subprocess"], check=True)
    name = mp.current_process().name
    return time.localtime(0).tm_hour, hash("word"), "PoolWorker-" in name, mp.parent_process().name


def wait_for_sigterm(ready):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
    ready.set()
    for _ in range(6000):
        time.sleep(0.1)  # Python holds back a signal that arrives just before a sleep until that sleep ends


def announce(queue):
    queue.put("initialized")


if __name__ == "__main__":
    with mp.Pool(1) as pool:
        print(pool.apply(describe), flush=True)

    ready = mp.Event()
    process = mp.Process(target=wait_for_sigterm, args=(ready,), name="sleeper")
    process.start()
    ready.wait()
    print([child.name for child in mp.active_children()])
    process.terminate()
    process.join()
    print(process.exitcode, mp.active_children())

    queue = mp.Queue()
    with mp.Pool(2, announce, (queue,)):
        print(queue.get(), queue.get())
