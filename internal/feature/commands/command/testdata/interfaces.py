"""Lists the network interfaces, and prints which attempts to change them succeed."""

import ctypes
import fcntl
import socket
import struct
import subprocess

SIOCSIFFLAGS, IFF_UP, RTMGRP_LINK = 0x8914, 1, 1

assert ctypes.CDLL(None).getifaddrs(ctypes.byref(ctypes.c_void_p())) == 0
assert (socket.if_nametoindex("lo"), "lo") in socket.if_nameindex()
assert b"lo:" in subprocess.check_output(["ip", "addr"])

CHANGES = {
    "link": lambda: subprocess.run("ip link set lo up".split(), check=True),
    "address": lambda: subprocess.run("ip addr add 127.0.0.9/8 dev lo".split(), check=True),
    "ioctl": lambda: fcntl.ioctl(socket.socket(), SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP)),
    "announcement": lambda: socket.socket(socket.AF_NETLINK, socket.SOCK_RAW).connect((0, RTMGRP_LINK)),
}
for name, change in CHANGES.items():
    try:
        change()
        print(name)
    except (PermissionError, subprocess.CalledProcessError):
        pass
