package command

import (
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// lastGrace is how long a process may outlive a command unnoticed, as one does that the command has just signaled.
	lastGrace = 250 * time.Millisecond
	// lastPoll is how often that is checked.
	lastPoll = 5 * time.Millisecond
)

// noteAbandoned records the programs that a successful command has left running, as with &. A daemon, which has left
// the command's session, is meant to outlive its caller, and has no results.
func (c *process) noteAbandoned(state *os.ProcessState) {
	succeeded := state != nil && state.Success() && !c.t.Stopped()
	if !succeeded || c.terminal || c.t.Single != nil {
		return
	}
	running := backgroundPrograms(c.cmd.Process.Pid)
	for deadline := time.Now().Add(lastGrace); len(running) > 0 && time.Now().Before(deadline); {
		time.Sleep(lastPoll)
		running = backgroundPrograms(c.cmd.Process.Pid)
	}
	slices.Sort(running)
	for _, name := range slices.Compact(running) {
		c.abandoned = append(c.abandoned, strings.ToValidUTF8(name, "?"))
	}
}
