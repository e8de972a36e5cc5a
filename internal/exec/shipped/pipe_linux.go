package shipped

import "golang.org/x/sys/unix"

// pipeSize holds a whole frame of input. With the default of 64 KiB, the node and the worker would
// wake each other several times for each frame.
const pipeSize = 512 << 10

// growPipe enlarges a pipe if the user's quota allows it.
func growPipe(fd int) { _, _ = unix.FcntlInt(uintptr(fd), unix.F_SETPIPE_SZ, pipeSize) }
