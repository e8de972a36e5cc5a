package access

import (
	"errors"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestNames(t *testing.T) {
	manifests := map[protocol.CID]*protocol.Manifest{}
	names := Names{
		Self:     alice,
		Manifest: func(st api.JobStatus) (*protocol.Manifest, error) { return manifests[st.Job], nil },
		Peers: func() []api.Peer {
			return []api.Peer{{ID: alice, Name: "alice"}, {ID: bob, Name: "bob"}, {ID: carol, Name: "pc"}, {ID: dave, Name: "pc"}}
		},
	}
	add := func(signer, claimed peer.ID, name string, state protocol.State) protocol.CID {
		job := protocol.JobID([]byte{byte(len(manifests))})
		manifests[job] = &protocol.Manifest{Submitter: signer, Name: name}
		names.Jobs = slices.Insert(names.Jobs, 0, api.JobStatus{Job: job, Submitter: claimed, Name: name, State: state})
		return job
	}
	add(alice, alice, "web", protocol.StateRunning)
	own := add(alice, alice, "web", protocol.StateRunning)
	add(alice, alice, "web", protocol.StateFailed)
	bobs := add(bob, bob, "web", protocol.StateRunning)
	add(dave, alice, "web", protocol.StateRunning)
	path := add(alice, alice, "./run.sh", protocol.StateFinal)
	carols := add(carol, carol, "lab", protocol.StateRunning)

	for text, want := range map[string]protocol.CID{
		"web": own, "alice/web": own, "bob/web": bobs, "./run.sh": path, carol.String() + "/lab": carols,
		bobs.String()[:20]: bobs, bobs.String()[40:]: bobs,
	} {
		if got, err := names.Resolve(text); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]error{
		"lab": api.ErrUnknownJob, "bob/lab": api.ErrUnknownJob, "nobody/web": api.ErrUnknownJob, "b": api.ErrUnknownJob,
		"pc/lab": api.ErrInput, "": api.ErrInput,
	} {
		if got, err := names.Resolve(text); !errors.Is(err, want) {
			t.Errorf("%q: got %s, %v; want %v", text, got, err, want)
		}
	}
}

func TestRetries(t *testing.T) {
	m := shared()
	for who, trusted := range map[peer.ID]bool{alice: true, bob: true, carol: false, dave: false} {
		next := &protocol.Manifest{Submitter: who, Retry: &protocol.Retry{Job: request.Job}, Access: Inherit(m, who)}
		if got := Succeeds(next, request.Job, m); got != trusted {
			t.Errorf("a retry by %s: got trusted = %t", who, got)
		}
		if got := RightOf(next, alice) == RightShell && RightOf(next, carol) == RightPort; got != trusted {
			t.Errorf("a retry by %s has the access %+v", who, next.Access)
		}
		if Succeeds(next, protocol.JobID(nil), m) {
			t.Error("it succeeds another job too")
		}
	}
}

func TestCheck(t *testing.T) {
	everyone := []string{api.Everyone}
	ok(t, Check(shared().Access))
	ok(t, Check(protocol.Access{ShareShell: everyone}))
	for _, bad := range []protocol.Access{
		{Port: -1}, {Port: 1 << 16}, {SharePort: everyone}, {ShareShell: []string{"bob"}},
		{ShareShell: slices.Repeat(everyone, MaxShares+1)},
	} {
		if Check(bad) == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}
