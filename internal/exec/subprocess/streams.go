package subprocess

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// startCommand starts a command in its own process group. The caller must call finish.
func (s *server) startCommand(t *childTask, what shell) (*command, error) {
	c := &command{shell: what, t: t, done: make(chan struct{}), over: make(chan struct{})}
	theirs, err := c.pipes()
	defer closeAll(theirs[:])
	if err != nil {
		c.closePipes()
		return nil, fmt.Errorf("creating a pipe: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	launch := func(cmd *exec.Cmd) error {
		c.cmd = cmd
		cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs[0], theirs[1], theirs[2]
		return s.launch(c)
	}
	if what.mayBeDirect {
		cmd := directCommand(&t.spec, &what)
		c.direct = cmd != nil && launch(cmd) == nil
	}
	if !c.direct {
		if err := launch(shellCommand(&t.spec, &what)); err != nil {
			c.closePipes()
			return nil, err
		}
	}
	s.group, c.started = c.cmd.Process.Pid, time.Now()
	return c, nil
}

// pipes creates the three standard streams and returns the command's ends.
func (c *command) pipes() (theirs [3]*os.File, err error) {
	if c.input == nil {
		var w *os.File
		if theirs[0], w, err = newPipe(); err == nil {
			w.Close()
		}
	} else if theirs[0], c.in, err = os.Pipe(); err == nil { // closing it must interrupt a write
		GrowPipe(c.in, pipeSize)
	}
	for i := 0; i < len(c.outs) && err == nil; i++ {
		c.outs[i], theirs[i+1], err = newPipe()
	}
	return theirs, err
}

func closeAll(files []*os.File) {
	for _, f := range files {
		if f != nil {
			f.Close()
		}
	}
}

func (c *command) closePipes() { closeAll([]*os.File{c.in, c.outs[0], c.outs[1]}) }

// finish copies the streams until the shell exits, and kills any remaining descendants. It returns
// the shell's state, and whether all descendants are gone.
func (s *server) finish(c *command) (state *os.ProcessState, clean bool, err error) {
	// No limit but the timeout is checked before the first sample.
	unwatched := firstSample
	if c.limit > 0 {
		unwatched = min(unwatched, c.limit)
	}
	if c.input == nil && s.finishQuickly(c, c.started.Add(unwatched)) {
		state, err = c.cmd.Process.Wait()
		clean = killAll(c.cmd.Process.Pid)
	} else {
		state, clean, err = s.supervise(c)
	}
	c.closePipes()
	if err != nil {
		return nil, clean, err
	}
	c.denials.explain(state)
	// A process inherits the peak of its parent, so only a higher one says anything about the command.
	var own syscall.Rusage
	if usage, ok := state.SysUsage().(*syscall.Rusage); ok && syscall.Getrusage(syscall.RUSAGE_SELF, &own) == nil && usage.Maxrss > own.Maxrss {
		c.peak = max(c.peak, maxResident(usage))
	}
	return state, clean, nil
}

// supervise copies a command's streams and enforces its limits until all of its processes are gone.
func (s *server) supervise(c *command) (state *os.ProcessState, clean bool, err error) {
	GrowPipe(c.outs[0], pipeSize)
	var streams, watcher sync.WaitGroup
	silent := make(chan struct{}) // closed at the end of standard output
	if c.input != nil {
		streams.Go(func() { c.input(c) })
	}
	streams.Go(func() {
		s.copyOutput(c, 0)
		close(silent)
	})
	streams.Go(func() { s.copyOutput(c, 1) })
	watcher.Go(func() { s.watch(c) })

	state, err = c.cmd.Process.Wait()
	close(c.done)
	if c.t.spec.ScriptDir != "" {
		s.emit(frameEnding, encodeEvent(ending{}))
	}
	if err == nil && state.Success() {
		c.await(silent)
	}
	close(c.over)
	watcher.Wait()
	clean = killAll(c.cmd.Process.Pid)
	streams.Wait()
	return state, clean, err
}

// copyOutput copies c.outs[i] to its end.
func (s *server) copyOutput(c *command, i int) {
	for s.copyChunk(c, i) {
	}
}

// copyChunk copies what one read of c.outs[i] returns, and reports whether more may follow.
func (s *server) copyChunk(c *command, i int) bool {
	buf := s.outputs[i][:]
	n, err := c.outs[i].Read(buf)
	if n > 0 {
		_, _ = c.outputs[i].Write(buf[:n]) // see server
	}
	return err == nil
}
