"""Counts words with GNU parallel, when told to.

    python3 parallel_rival.py CASE INPUT OUT WORKERS

prints ready; then, for each line that it reads, runs the mesh's own mapper over each
file of the folder INPUT, WORKERS at once, sorts what they print, has the mesh's reducer
write the result to OUT, and prints how many seconds that took. The two programs lie
beside OUT.
"""
import os
import subprocess
import sys
import time

COUNT = """parallel -j "$3" './map <{}' ::: "$1"/* | sort -s -t '\t' -k 1,1 | ./reduce >"$2" """


def main() -> None:
    _, path, out, workers = sys.argv[1:]
    path, out = os.path.abspath(path), os.path.abspath(out)
    subprocess.run(["parallel", "--version"], stdout=subprocess.DEVNULL, check=True)
    print("ready", flush=True)
    for _ in sys.stdin:
        began = time.monotonic()
        subprocess.run(["sh", "-c", COUNT, "sh", path, out, workers], cwd=os.path.dirname(out),
                       env=dict(os.environ, LC_ALL="C"), stdin=subprocess.DEVNULL, check=True)
        print(time.monotonic() - began, flush=True)


if __name__ == "__main__":
    main()
