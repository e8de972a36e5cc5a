"""The programs that the tests run inside ranks: rank.py FUNCTION ARGUMENT..."""

import errno
import os
import socket
import sys
import urllib.error
import urllib.request

CHUNK = 1 << 20
socket.setdefaulttimeout(90)


def describe() -> None:
    """Prints what engines look at to find their address."""
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.connect(("192.0.2.1", 9))  # this sends nothing
    name = socket.gethostname()
    print(name, socket.gethostbyname(name), udp.getsockname()[0], os.environ["GLOO_SOCKET_IFNAME"])


def count(port: str) -> None:
    """Answers each connection to this rank's address with the number of its bytes."""
    server = socket.create_server((socket.gethostname(), int(port)))
    print("listening", flush=True)
    buffer = bytearray(CHUNK)
    while True:
        with server.accept()[0] as conn:
            total = 0
            while size := conn.recv_into(buffer):
                total += size
            conn.sendall(str(total).encode())


def send(host: str, port: str, mebibytes: str, pause: str = "") -> None:
    """Prints the answer of count, or why it cannot connect. With pause, it first waits for a line."""
    try:
        conn = socket.create_connection((host, int(port)))
    except OSError as e:
        print(errno.errorcode.get(e.errno or 0, e))
        return
    if pause:
        print("connected", flush=True)
        sys.stdin.readline()
    chunk = bytes(CHUNK)
    for _ in range(int(mebibytes)):
        conn.sendall(chunk)
    conn.shutdown(socket.SHUT_WR)
    print(conn.recv(100).decode())


def receive_datagram(port: str) -> None:
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", int(port)))
    print("listening", flush=True)
    data, (source, _) = udp.recvfrom(CHUNK)
    print(source, len(data))


def send_datagram(host: str, port: str, size: str) -> None:
    socket.socket(type=socket.SOCK_DGRAM).sendto(bytes(int(size)), (host, int(port)))
    print("sent")


def fetch(url: str) -> None:
    """Prints the proxy's status for a URL, whether or not no_proxy covers it."""
    del os.environ["no_proxy"], os.environ["NO_PROXY"]
    try:
        print(urllib.request.urlopen(url).status)
    except urllib.error.HTTPError as e:
        print(e.code)


globals()[sys.argv[1]](*sys.argv[2:])
