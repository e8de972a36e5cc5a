//go:build linux && (amd64 || arm64)

package sandbox

import "golang.org/x/sys/unix"

// maxRestarts limits the threads in restarts. One that was killed never repeats its call.
const maxRestarts = 256

// restarts holds, by thread, a call that took effect but lost its answer to a signal; see Layers.Interruptible.
// Running it again would deliver a datagram twice, or leak a socket.
type restarts map[uint32]*call

// restartable has the number of arguments of each such call.
var restartable = map[int32]int{unix.SYS_SOCKET: 3, unix.SYS_SENDMSG: 3, unix.SYS_SENDTO: 6}

func (r restarts) expect(c *call) {
	if restartable[c.number] == 0 {
		return
	}
	if len(r) >= maxRestarts {
		clear(r)
	}
	r[c.thread] = c
}

// resume reports whether c repeats such a call, and then gives it that call's value.
func (r restarts) resume(c *call) bool {
	first := r[c.thread]
	if first == nil || first.number != c.number {
		return false
	}
	delete(r, c.thread)
	for i := range restartable[c.number] {
		if first.args[i] != c.args[i] {
			return false
		}
	}
	c.value = first.value
	return true
}
