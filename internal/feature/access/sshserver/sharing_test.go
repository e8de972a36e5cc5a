package sshserver

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
)

func TestRetries(t *testing.T) {
	m := shared()
	for who, trusted := range map[peer.ID]bool{alice: true, bob: true, carol: false, dave: false} {
		next := &protocol.Manifest{Submitter: who, Retry: &protocol.Retry{Job: request.Job}, Access: rights.Inherit(roster{}, m, who)}
		if got := rights.Succeeds(roster{}, next, request.Job, m); got != trusted {
			t.Errorf("a retry by %s: got trusted = %t", who, got)
		}
		if got := rights.Of(roster{}, next, alice) == rights.Shell && rights.Of(roster{}, next, carol) == rights.Port; got != trusted {
			t.Errorf("a retry by %s has the access %+v", who, next.Access)
		}
		if rights.Succeeds(roster{}, next, protocol.JobID(nil), m) {
			t.Error("it succeeds another job too")
		}
	}
}

func TestCheck(t *testing.T) {
	everyone := []string{api.Everyone}
	ok(t, rights.Check(shared().Access))
	ok(t, rights.Check(protocol.Access{ShareShell: everyone}))
	for _, bad := range []protocol.Access{
		{Port: -1}, {Port: 1 << 16}, {SharePort: everyone}, {ShareShell: []string{"bob"}},
		{ShareShell: slices.Repeat(everyone, rights.MaxShares+1)},
	} {
		if rights.Check(bad) == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}
