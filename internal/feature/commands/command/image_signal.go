package command

import (
	"cmp"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// The real-time signals, as glibc and Docker number them.
const (
	firstRealTime = 34
	lastRealTime  = 64
)

// sendStopSignal sends the image's STOPSIGNAL to a running entry point, and reports whether it did. As with Docker,
// no other process gets it: a server's children may give it another meaning.
func (c *process) sendStopSignal() bool {
	if _, isEntry := c.t.Image.entryWords(c.text); !isEntry {
		return false
	}
	signal := parseStopSignal(c.t.Image.StopSignal)
	return signal != syscall.SIGTERM && c.cmd.Process.Signal(signal) == nil
}

// parseStopSignal accepts forms such as SIGQUIT, quit, 3 and SIGRTMIN+3. Anything else means SIGTERM.
func parseStopSignal(text string) syscall.Signal {
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	if signal := unix.SignalNum("SIG" + name); signal != 0 {
		return signal
	}

	base, offset := 0, name
	if rest, found := strings.CutPrefix(name, "RTMIN"); found {
		base, offset = firstRealTime, rest
	} else if rest, found := strings.CutPrefix(name, "RTMAX"); found {
		base, offset = lastRealTime, rest
	}
	n, err := strconv.Atoi(cmp.Or(offset, "0"))
	n += base
	if err != nil || n < 1 || n > lastRealTime {
		return syscall.SIGTERM
	}
	return syscall.Signal(n)
}
