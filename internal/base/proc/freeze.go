//go:build unix

package proc

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// freezePause is the time between two looks at processes that have yet to stop.
const freezePause = time.Millisecond

// Frozen is a process and its descendants, all stopped by SIGSTOP. It is not safe for concurrent use.
type Frozen struct {
	// signaled holds handles instead of IDs, so that Thaw cannot hit a process that has reused one.
	signaled map[int]*os.Process
	// witnesses has one stopped thread of each process. SIGCONT wakes all threads, so checking one is enough.
	witnesses map[int]thread
}

// thread is the state of a thread.
type thread struct {
	id       int
	stopped  bool
	switches string // changes whenever the thread has run
}

// Freeze stops a process and all of its descendants, and returns once none of their threads runs. If that takes longer
// than timeout, it lets them continue and fails.
func Freeze(root int, timeout time.Duration) (*Frozen, error) {
	top, err := Read(root)
	if err != nil {
		return nil, err
	}
	below := func() []Process { return Descendants(root) }
	all := func() []Process { return append(below(), top) }

	f := &Frozen{signaled: map[int]*os.Process{}}
	deadline := time.Now().Add(timeout)
	// The root comes last, because a descendant may wait for it in a system call.
	if !f.stop(below, deadline) || !f.stop(all, deadline) {
		f.Thaw()
		return nil, fmt.Errorf("the processes have not stopped within %v", timeout)
	}
	return f, nil
}

// stop signals the listed processes until two passes find the same ones, and none has run in between. A single pass
// could miss a process that was being started.
//
// A process gets its signal only once a parent that precedes it has stopped, because a parent cannot stop during vfork.
func (f *Frozen) stop(list func() []Process, deadline time.Time) bool {
	for f.witnesses = nil; time.Now().Before(deadline); time.Sleep(freezePause) {
		witnesses := map[int]thread{}
		running := map[int]bool{}
		for _, p := range list() {
			threads := liveThreads(p.PID)
			if len(threads) > 0 {
				witnesses[p.PID] = threads[0]
			}
			if slices.ContainsFunc(threads, func(t thread) bool { return !t.stopped }) {
				running[p.PID] = true
			}
			if running[p.PID] && !running[p.Parent] {
				f.signal(p.PID)
			}
		}

		if len(running) == 0 && f.witnesses != nil && maps.Equal(witnesses, f.witnesses) {
			return true
		}
		f.witnesses = witnesses
	}
	return false
}

func (f *Frozen) signal(pid int) {
	if f.signaled[pid] == nil {
		f.signaled[pid], _ = os.FindProcess(pid) // it never fails on Unix
	}
	_ = f.signaled[pid].Signal(syscall.SIGSTOP) // the next pass shows the effect
}

// IsIntact reports whether no process has run or exited since Freeze. Any SIGCONT lets one run, even that of its own timer.
func (f *Frozen) IsIntact() bool {
	for pid, witness := range f.witnesses {
		if now, err := readThread(pid, witness.id); err != nil || now != witness {
			return false
		}
	}
	return true
}

// Thaw lets the processes continue, except for those that were stopped before Freeze. A nil Frozen has none.
func (f *Frozen) Thaw() {
	if f == nil {
		return
	}
	for _, p := range f.signaled {
		_ = p.Signal(syscall.SIGCONT) // it may have been killed
		_ = p.Release()
	}
	clear(f.signaled)
}

// liveThreads returns the threads of a process that have not exited. A zombie may have some.
func liveThreads(pid int) (live []thread) {
	for _, id := range numericEntries(Path(pid, "task")) {
		if t, err := readThread(pid, id); err == nil {
			live = append(live, t)
		}
	}
	return live
}

var errExited = errors.New("the thread has exited")

func readThread(pid, id int) (thread, error) {
	data, err := os.ReadFile(Path(pid, "task/"+strconv.Itoa(id)+"/status"))
	if err != nil {
		return thread{}, err
	}
	status := string(data)
	state, _, _ := strings.Cut(statusValue(status, "State"), " ")
	if state == "Z" || state == "X" {
		return thread{}, errExited
	}
	switches := statusValue(status, "voluntary_ctxt_switches") + " " + statusValue(status, "nonvoluntary_ctxt_switches")
	return thread{id: id, stopped: state == "T", switches: switches}, nil
}
