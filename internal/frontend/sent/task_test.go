package sent

import (
	"context"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

func TestIsProject(t *testing.T) {
	for name, tt := range map[string]struct {
		places []shellcmd.Place
		want   bool
	}{
		"plain script": {nil, false},
		"project":      {[]shellcmd.Place{{Name: ".", Path: "/lab"}}, true},
		"Slurm script": {[]shellcmd.Place{{Name: ".", Path: "/lab", Own: new(shellcmd.Origin)}}, false},
	} {
		task := NewTask(nil)
		task.command = &shellcmd.Command{Places: tt.places}
		if got, err := task.IsProject(); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
		if got := task.HasSamePaths(); got != (name != "plain script") {
			t.Errorf("%s: HasSamePaths returned %t", name, got)
		}
	}
}

func TestReturns(t *testing.T) {
	for _, tt := range []struct {
		dir, returned string
		want          bool
	}{
		{"", "out/clone/.git", true},
		{"", "out/clone", true},
		{"", "out", true},
		{"", "out/clone/.git/HEAD", true},
		{"", "out/clone/.git/refs/*", true},
		{"", "out/clone/README", false},
		{"", "out/clo", false},
		{"", "out/*", false},
		{"", "out/clone/**", false},
		{"", shellcmd.Everything, false},
		{"", ".", false},
		{"out/clone", "out/clone/**", false},
		{"out/clone", "out", false}, // as for --return ..
	} {
		task := NewTask(nil)
		task.command = &shellcmd.Command{Dir: tt.dir, Returns: []string{tt.returned}, Patterns: true}
		if got := task.Returns("out/clone/.git"); got != tt.want {
			t.Errorf("%q in %q: got %t", tt.returned, tt.dir, got)
		}
	}
}

type statuses map[protocol.CID]api.JobStatus

func (s statuses) JobStatus(_ context.Context, job protocol.CID) (api.JobStatus, error) {
	status, isKnown := s[job]
	if !isKnown {
		return status, api.ErrUnknownJob
	}
	return status, nil
}

func TestOwnAttempts(t *testing.T) {
	jobs := statuses{
		"own":                    {Submitter: "self"},
		"own retry":              {Submitter: "self", RetryOf: "own"},
		"own second retry":       {Submitter: "self", RetryOf: "own retry"},
		"foreign retry":          {Submitter: "other", RetryOf: "own"},
		"retry of a foreign one": {Submitter: "self", RetryOf: "foreign retry"},
		"retry of a removed one": {Submitter: "self", RetryOf: "removed"},
		"loop":                   {Submitter: "self", RetryOf: "loop"},
	}
	own := map[protocol.CID]bool{"own": true, "own retry": true, "own second retry": true}
	for job, status := range jobs {
		if _, got := Attempts(t.Context(), jobs, status, "self"); got != own[job] {
			t.Errorf("%s: got %t", string(job), got)
		}
	}
}
