package advice

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestIsStuck(t *testing.T) {
	for _, c := range []struct {
		cause   protocol.Cause
		waiting string
		want    bool
	}{
		{protocol.CauseNoNode, "any words", true},
		{protocol.CauseOther, `it waits for job "it is paused"`, false},
		{"", "its tasks are queued", false},
	} {
		if got := IsStuck(api.JobStatus{Cause: c.cause, Waiting: c.waiting}); got != c.want {
			t.Errorf("%q with the cause %q: got %v, want %v", c.waiting, c.cause, got, c.want)
		}
	}
}

func TestCauseOverridesText(t *testing.T) {
	spec := api.JobSpec{Map: api.ProgramSpec{Kind: protocol.Exec, Command: "grep x"}}
	const misleading = "any words\nunknown operation ended with exit status 1"
	for _, c := range []struct {
		cause  protocol.Cause
		status int
		want   string
	}{
		{protocol.CauseOperation, 0, "that node runs an older release"},
		{protocol.CauseExit, 1, "grep exits with status 1"},
		{protocol.CauseExit, 2, "general"},
		{protocol.CauseOther, 0, "general"},
		{"of a later release", 0, "general"},
	} {
		st := api.JobStatus{Cause: c.cause, ExitStatus: c.status, Error: misleading}
		if got := FailedTask(spec, st, "general"); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %d: got %q, want %q", c.cause, c.status, got, c.want)
		}
	}
}

func TestNoCapableNode(t *testing.T) {
	for _, c := range []struct {
		lacks []protocol.Lack
		want  string
	}{
		{[]protocol.Lack{protocol.LackExec}, "native commands run"},
		{[]protocol.Lack{protocol.LackMemory, protocol.LackExec}, "ask for less with --memory"},
		{[]protocol.Lack{protocol.LackOther}, "fix the reason given"},
		{[]protocol.Lack{protocol.LackOther, protocol.LackExec}, "fix the reason given"},
		{[]protocol.Lack{protocol.LackWorkRole}, "invite a node"},
		{[]protocol.Lack{protocol.LackWorkRole, protocol.LackExec}, "native commands run"},
		{[]protocol.Lack{protocol.LackOther, protocol.LackWorkRole}, "fix the reason given"},
		{[]protocol.Lack{protocol.LackSlots}, "ask for less with --cpus"},
	} {
		if got := NoCapableNode(c.lacks); !strings.HasPrefix(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.lacks, got, c.want)
		}
	}
}
