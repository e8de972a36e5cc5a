"""Checks what the Python workers of two sandboxed nodes can do. A third node has --allow-exec."""

import os
import socket
import sys

import meshnode
from meshnode import node
from meshnode.session import Options, Session

key, port = sys.argv[1], int(sys.argv[2])


def where(_=None):
    return os.environ["MESHNODE_NODE"], os.environ.get("MESHNODE_SANDBOX"), os.environ["MESHNODE_DIR"]


def nested(lock, pipe):
    with lock, meshnode.Pool() as pool:
        pipe.send((where(), meshnode.cpu_count(), set(pool.map(where, range(20), 1))))


def request(line):
    with node.connect_running().socket as connection:
        connection.sendall(line.encode() + b" HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}")
        return connection.makefile().readline().split()[1]


def send_host_file():
    connection = node.connect_running()
    del os.environ["MESHNODE_SANDBOX"]  # the client then names the file instead of reading it
    try:
        Session(connection, Options("cat key", {"key": key}), {}, {})
    finally:
        os.environ["MESHNODE_SANDBOX"] = "1"


def connect():
    socket.create_connection(("127.0.0.1", port)).close()


def nested_with_network():
    meshnode.Pool(1, network=True).apply(connect)


def error_of(pool, function, *args):
    try:
        pool.apply(function, args)
    except Exception as e:
        return str(e)
    raise AssertionError(f"{function} succeeded")


with meshnode.Pool(1, nodes=["a"]) as pool:
    assert pool.apply(os.getenv, ["CALLER_RATE"]) == "5"
    assert "looks like a credential" in error_of(pool, os.getenv, "CALLER_TOKEN")
    assert pool.apply(os.getcwd) != os.getcwd()
    assert "--sandbox-read" in error_of(pool, open, key)
    assert "network=True" in error_of(pool, connect)
    assert "send their contents" in error_of(pool, send_host_file)
    assert "cannot give it" in error_of(pool, nested_with_network)
    for line in ("POST /v1/invite", "POST /v1/add", "POST /v1/jobs", "POST /v1/drain", "GET /v1/secrets"):
        assert pool.apply(request, (line,)) == "403", line
    assert pool.apply(request, ("GET /v1/status",)) == "200"

    ours, theirs = meshnode.Pipe()
    pool.apply(nested, (meshnode.Lock(), theirs))
    parent, slots, workers = ours.recv()
    assert slots == 4, "nested work must not use the node with --allow-exec"
    for worker in workers:
        assert worker == parent or worker[:2] == ("b", "1"), worker

with meshnode.Pool(1, nodes=["b"], network=True) as pool:
    pool.apply(connect)
