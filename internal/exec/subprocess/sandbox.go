package subprocess

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/workspace"
)

// Hints that follow the standard error of a confined command that failed.
const (
	networkHint = "hint: the sandbox on this node denied network access; request it with --network\n"
	accessHint  = "hint: this command ran in a sandbox, where it can write only to its working directory, $HOME and $TMPDIR; " +
		"the node's owner can open other paths with --sandbox-read and --sandbox-write\n"
)

// denialTexts are how programs report EACCES and EPERM, in the C.UTF-8 locale of commands. The first
// letter is omitted because its case varies.
var denialTexts = [][]byte{[]byte("ermission denied"), []byte("peration not permitted")}

// openBox returns the sandbox of the current command, which releaseTaskDir closes. The caller must
// hold s.mu.
func (s *server) openBox(t *childTask) (_ *sandbox.Box, err error) {
	if s.box == nil {
		if s.box, err = sandbox.Open(t.spec.Sandbox, s.folder); err != nil {
			return nil, fmt.Errorf("preparing the sandbox: %w", err)
		}
	}
	return s.box, nil
}

// closeBox closes the current command's sandbox, if it has one. The caller must hold s.mu.
func (s *server) closeBox() {
	if s.box != nil {
		s.box.Close()
		s.box = nil
	}
}

// launch starts a command, in a sandbox if its task has one. The caller must hold s.mu.
func (s *server) launch(c *command) error {
	spec := &c.t.spec
	if spec.Sandbox == nil {
		return c.cmd.Start()
	}
	box, err := s.openBox(c.t)
	if err != nil {
		return err
	}
	for _, variable := range box.Env() {
		name, _, _ := strings.Cut(variable, "=")
		if _, set := LookupEnv(spec.Env, name); !set {
			c.cmd.Env = append(c.cmd.Env, variable)
		}
	}
	c.cmd.Env = append(c.cmd.Env, folderVar+"="+spec.Folder)
	c.denials = &denials{box: box, to: c.outputs[1]}
	c.outputs[1] = c.denials
	return box.Start(c.cmd)
}

// asCommand calls f with no more access to files than the current command has. Whatever reads the
// command's files must use it, because they may be links to the node's.
func (s *server) asCommand(t *childTask, f func() error) error {
	if t.spec.Sandbox == nil {
		return f()
	}
	s.mu.Lock()
	box, err := s.openBox(t)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return box.Do(f)
}

// denials watches a confined command's standard error for signs that the sandbox stopped it. The
// kernel reports Landlock's denials only to the system's audit log.
type denials struct {
	box  *sandbox.Box
	to   io.Writer
	seen atomic.Bool
}

func (d *denials) Write(b []byte) (int, error) {
	if !d.seen.Load() && slices.ContainsFunc(denialTexts, func(text []byte) bool { return bytes.Contains(b, text) }) {
		d.seen.Store(true)
	}
	return d.to.Write(b)
}

// explain adds a hint if the command failed after a denial. A nil d does nothing.
func (d *denials) explain(state *os.ProcessState) {
	switch {
	case d == nil || state.Success():
	case d.box.NetworkDenied():
		fmt.Fprint(d.to, networkHint)
	case d.seen.Load():
		fmt.Fprint(d.to, accessHint)
	}
}

// removeTaskDirs removes a command's directory and the private directory of its sandbox. The pool
// tries again when it closes.
func removeTaskDirs(folder string) {
	_ = workspace.RemoveAll(folder)
	_ = workspace.RemoveAll(sandbox.PrivateDir(folder))
}
