package task

import (
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// This file, tabs.go, locale.go and lastline.go implement compatibility with Hadoop Streaming. They
// apply only to jobs whose manifest enables it (see protocol.Manifest.Streaming), so that older
// jobs keep their original behavior.

const (
	// linger is how long a command's background processes may keep printing after it exits. It is
	// long enough to finish sorting, and short enough for a waiting user.
	linger = time.Minute
	// lingerEach is the same for the commands of "meshnode each", where exceeding it is not a
	// failure. A command may leave a server running, as under GNU parallel, which does not wait at
	// all.
	lingerEach = 2 * time.Second
)

// WithHome adds the node user's HOME to env, unless env sets it. The command's working directory
// remains private to the task.
func WithHome(env []string) []string {
	if home, err := os.UserHomeDir(); err == nil && !setsAny(env, "HOME") {
		return append(slices.Clip(env), "HOME="+home)
	}
	return env
}

// setsAny reports whether env sets any of the variables.
func setsAny(env []string, variables ...string) bool {
	return slices.ContainsFunc(env, func(e string) bool {
		name, _, _ := strings.Cut(e, "=")
		return slices.Contains(variables, name)
	})
}

// isStreaming reports whether p runs with Hadoop Streaming semantics.
func (a *assignment) isStreaming(p *protocol.Program) bool {
	return a.w.Manifest.Streaming() && isSubprocess(p) && !p.Errands
}

// exited reports whether err is a non-zero exit of the program itself.
func exited(err error) bool {
	var failed *Failed
	return errors.As(err, &failed) && failed.Kind == protocol.FailExit
}
