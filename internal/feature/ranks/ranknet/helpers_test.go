package ranknet

import (
	"bufio"
	"fmt"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/access/attach"
)

// rank is a running command in a private network.
type rank struct {
	*attach.Task
	t    testing.TB
	stop func() // waits for the end of the run
}

// session is a process inside a rank.
type session struct {
	*attach.Session
	t     testing.TB
	lines *bufio.Reader
}

func (r *rank) shell(text string) *session {
	s := must(r.Start(r.t.Context(), attach.Request{Command: "exec 2>&1; " + text}))
	r.t.Cleanup(func() { s.Close() })
	return &session{Session: s, t: r.t, lines: bufio.NewReader(s.Stdout)}
}

// call starts a function of rank.py.
func (r *rank) call(args ...any) *session {
	return r.shell("exec python3 -S rank.py " + fmt.Sprintln(args...))
}

// want checks the next line of output.
func (s *session) want(line string) *session {
	s.t.Helper()
	if got, _ := s.lines.ReadString('\n'); got != line+"\n" {
		s.Close()
		rest, _ := io.ReadAll(s.lines)
		s.t.Fatalf("got %q, want %q", got+string(rest), line)
	}
	return s
}
