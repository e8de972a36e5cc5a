package subprocess

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/workspace"
)

// A child that runs confined commands serves one sandbox.Policy.Domain. It has a directory of its own, which
// holds the folder of its current command and that command's other directories.

// hintWindow is how much of a confined command's standard error is searched for denials.
const hintWindow = 16 << 10

// openBox returns the sandbox of the current command, which releaseTaskDir closes. The caller must
// hold s.mu.
func (s *server) openBox(t *childTask) (_ *sandbox.Box, err error) {
	if s.box == nil {
		if s.box, err = s.helper.Open(t.spec.Sandbox, s.folder); err != nil {
			s.box = nil
			removeSiblings(s.folder)
			return nil, fmt.Errorf("preparing the sandbox: %w", err)
		}
	}
	return s.box, nil
}

// closeBox closes the current command's sandbox, if it has one. The caller must hold s.mu.
func (s *server) closeBox() {
	if s.box != nil {
		s.usedNode = s.usedNode || s.box.UsedNode()
		s.box.Close()
		s.box = nil
		removeSiblings(s.folder)
	}
}

// removeSiblings removes everything beside a confined command's folder. The pool tries again when the child exits.
func removeSiblings(folder string) {
	parent := filepath.Dir(folder)
	_ = os.Chmod(parent, 0o700) // the command may have changed that
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if e.Name() != filepath.Base(folder) {
			_ = workspace.RemoveAll(filepath.Join(parent, e.Name()))
		}
	}
}

// ownDir returns the directory that holds all files of a task.
func (spec *taskSpec) ownDir() string {
	if spec.Sandbox != nil {
		return filepath.Dir(spec.Folder)
	}
	return spec.Folder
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
	c.denials = &denials{box: box, to: c.outputs[1], printed: stream.NewHeadTail(hintWindow)}
	c.outputs[1] = io.MultiWriter(c.denials.printed, c.outputs[1])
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

// denials keeps a confined command's standard error, in which it may report that the sandbox stopped it.
type denials struct {
	box     *sandbox.Box
	printed *stream.HeadTail
	to      io.Writer
}

// explain adds hints if the command failed after a denial. A nil d does nothing.
func (d *denials) explain(state *os.ProcessState) {
	if d == nil || state.Success() {
		return
	}
	if hints := d.box.Hints(string(d.printed.Bytes())); hints != "" {
		fmt.Fprint(d.to, hints)
	}
}
