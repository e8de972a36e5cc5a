package batch

import "golang.org/x/sys/unix"

// countUnread is the request FIONREAD of ioctl(2).
const countUnread = unix.TIOCINQ
