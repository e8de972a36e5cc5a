"""Checks the features that need the node from within a sandbox."""

import os

import meshnode


def packaged(_):
    import joblib

    cached = os.path.realpath(joblib.__file__)  # the task's environment links to it
    return os.path.relpath(cached, os.environ["MESHNODE_DIR"]).split(os.sep)[0], os.environ["MESHNODE_SANDBOX"]


@meshnode.cache
def token(_):
    return os.urandom(8)


# The node cannot read this program's packages, so they must be sent.
assert meshnode.submit(packaged, [1], packages=["joblib"]).results() == [("pkgs", "1")]
with meshnode.Pool(1) as pool:
    assert pool.apply(packaged, (1,)) == ("pkgs", "1")
    assert pool.apply(token, (1,)) == token(1)
