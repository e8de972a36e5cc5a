# The entry point of worker.pyz. It must parse on any Python 3, to report a version mismatch.
import os
import shutil
import sys

wanted = sys.argv[1]
found = "%d.%d" % sys.version_info[:2]
if found != wanted:
    other = shutil.which("python" + wanted)
    if other and "MESHNODE_WORKER" not in os.environ:
        os.environ["MESHNODE_WORKER"] = "1"  # prevents a loop if that interpreter is mislabeled
        os.execv(other, [other, *sys.argv])
    problem = "the program runs on Python {}, and {} has {}: install python{} there".format(
        wanted, os.environ.get("MESHNODE_NODE", "this node"), found, wanted
    )
    if "MESHNODE_UV" in os.environ and "MESHNODE_WORKER" not in os.environ and sys.hexversion >= 0x03090000:
        from meshnode._worker.interpreter import restart

        restart(wanted, problem)
    sys.stderr.write(problem + "\n")
    sys.exit(69)

# A job's task names the module to run in place of a pool worker.
__import__(os.environ.pop("MESHNODE_ENTRY", "meshnode._worker.loop"), fromlist=["work"]).work()
