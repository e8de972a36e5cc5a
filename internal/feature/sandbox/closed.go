package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// Closed is a program in the node's search path that commands cannot run.
type Closed struct {
	Program string
	Needs   string // the path that the owner would have to open
}

// barrier returns the hidden entry at or above a path, or else the path.
func (p *Policy) barrier(path string) string {
	if i := slices.IndexFunc(p.Hidden, func(hidden string) bool { return pathset.Within(path, hidden) }); i >= 0 {
		return p.Hidden[i]
	}
	return path
}

// refuse makes closed programs fail with an explanation. A shell would otherwise skip them, and silently run
// another program of the same name. It keeps a script for each in dir, which comes first in the search path.
func (p *Policy) refuse(closed []Closed, dir string) error {
	if len(closed) == 0 {
		return os.RemoveAll(filepath.Dir(dir))
	}
	p.Read = append(p.Read, dir)
	p.Path = dir + string(filepath.ListSeparator) + p.Path
	errs := []error{os.MkdirAll(dir, 0o700)}
	wanted := map[string]bool{}
	for _, c := range closed {
		message := fmt.Sprintf("meshnode: %s cannot run in this node's sandbox; the node's owner can allow it with --sandbox-read %s",
			c.Program, shellword.Quote(c.Needs))
		script := "#!/bin/sh\nprintf '%s\\n' '" + strings.ReplaceAll(message, "'", `'\''`) + "' >&2\nexit 126\n"
		path, draft := filepath.Join(dir, filepath.Base(c.Program)), dir+".new"
		wanted[path] = true
		if old, _ := os.ReadFile(path); string(old) != script {
			errs = append(errs, os.WriteFile(draft, []byte(script), 0o700), os.Rename(draft, path)) // a command may be running it
		}
	}
	for _, path := range pathset.Matching(dir, "*") {
		if !wanted[path] {
			errs = append(errs, os.Remove(path))
		}
	}
	return errors.Join(errs...)
}
