package submit

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestSafety(t *testing.T) {
	type step struct {
		status api.JobStatus
		want   string
	}
	early, failing := api.JobStatus{Uncommitted: true, Copies: 1}, api.JobStatus{Uncommitted: true, Copies: 1, CommitError: "no room"}
	for name, steps := range map[string][]step{
		"quick":    {{early, ""}, {api.JobStatus{Copies: 2}, ""}},
		"slow":     {{early, ""}, {early, "depends on this node"}, {early, ""}, {api.JobStatus{Copies: 2}, "now safe"}},
		"one copy": {{early, ""}, {early, "depends on this node"}, {api.JobStatus{Copies: 1}, "only one copy"}},
		"failing":  {{failing, "no room"}, {failing, ""}, {api.JobStatus{Copies: 2}, "now safe"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var safety Safety
				for i, s := range steps {
					s.status.Job, s.status.Stewards = protocol.JobID([]byte("job")), []peer.ID{"a", "b"}
					if got := safety.Observe(s.status); !strings.Contains(got, s.want) || s.want == "" && got != "" {
						t.Errorf("step %d says %q, want %q", i, got, s.want)
					}
					time.Sleep(warnAfter)
				}
			})
		})
	}
}
