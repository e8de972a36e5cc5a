# The entry point of worker.pyz. It must parse on any Python 3, to report a version mismatch.
import gc
import os
import sys

RESTARTED = "restarted"  # as in _wire.frames

wanted = sys.argv[1]
found = "%d.%d" % sys.version_info[:2]
problem = ""
if found != wanted:
    import shutil
    import subprocess

    other = None if "MESHNODE_WORKER" in os.environ else shutil.which("python" + wanted)
    null = subprocess.DEVNULL
    # pyenv has a command for each installed version, which fails unless that version is selected.
    if other and subprocess.call([other, "-V"], stdin=null, stdout=null, stderr=null) == 0:
        os.environ["MESHNODE_WORKER"] = "1"  # prevents a loop if that interpreter is mislabeled
        os.execv(other, [other, *sys.argv])
    remedy = "run the program on Python %s, or install python%s there" % (found, wanted)
    if "MESHNODE_UV" not in os.environ:
        remedy = "install uv on the program's machine, so that pools and jobs can send their Python; or " + remedy
    node = os.environ.get("MESHNODE_NODE", "this node")
    problem = "the program runs on Python %s, and %s has %s: %s" % (wanted, node, found, remedy)
# Most workers spare themselves the import. See Offer and MANIFEST in interpreters.
fitting = ('["",', '["%s",' % sys.base_prefix)
replaceable = problem or not os.environ.get("MESHNODE_PYTHON", fitting[0]).startswith(fitting)
replaceable = replaceable or os.path.exists(os.path.join(sys.base_prefix, ".meshnode-links"))
if replaceable and os.environ.get("MESHNODE_WORKER") != RESTARTED and sys.hexversion >= 0x03090000:
    from meshnode._worker.interpreter import restart_if_needed

    restart_if_needed(wanted, problem)
if problem:
    sys.stderr.write(problem + "\n")
    sys.exit(69)
if "MESHNODE_ENTRY" in os.environ:
    os.environ.pop("MESHNODE_WORKER", None)

# A job's task names the module to run in place of a pool worker.
gc.disable()  # imports create many objects and no garbage
entry = __import__(os.environ.pop("MESHNODE_ENTRY", "meshnode._worker.loop"), fromlist=["work"])
gc.enable()
entry.work()
