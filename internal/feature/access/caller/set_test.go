package caller

import (
	"context"
	"testing"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/protocol"
)

func TestDelegateLastsWhileItIsUsedAndValid(t *testing.T) {
	job := protocol.JobID([]byte("job"))
	s := NewSet(&locate.Finder{}, lifetime.NewGroup())
	valid, end := context.WithCancel(t.Context())
	defer end()
	d := &delegate{Caller: s.owner, valid: valid}
	check := func(when string, want bool) {
		t.Helper()
		if got := s.retire(job); got != want || want != (s.jobs[job] == nil) {
			t.Fatalf("%s: retired = %t, and %d delegates remain", when, got, len(s.jobs))
		}
	}

	s.jobs[job] = d
	s.acquire(job)
	check("in a call", false)
	check("in a long call", false)
	s.release(d)
	check("just after a call", false)
	s.release(s.acquire(job))
	check("after a call between two checks", false)
	check("idle", true)

	s.jobs[job] = d
	s.acquire(job)
	end()
	check("ended in a call", true)
}
