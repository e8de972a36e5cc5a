"""Echoes on HOST at $PORT. To the request "?", it answers with its port and the interface that it is bound to."""

import os
import socket
import sys
import threading


def echo(conn: socket.socket) -> None:
    with conn:
        while data := conn.recv(4096):
            conn.sendall(description if data == b"?" else data)


host, port = sys.argv[1], int(os.environ["PORT"])
server = socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET, backlog=1024)
device = server.getsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, 16).rstrip(b"\0")
description = b"%d %s" % (port, device)
print("listening", flush=True)
while True:
    threading.Thread(target=echo, args=(server.accept()[0],), daemon=True).start()
