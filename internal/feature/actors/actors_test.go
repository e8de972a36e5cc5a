package actors

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/protocol"
)

// fakeMesh maps each actor's name, which is also its register's ID, to the result of a probe.
type fakeMesh map[string]error

func (m fakeMesh) Probe(_ context.Context, id string) error { return m[id] }

// Replicas returns one node for each letter of the name.
func (m fakeMesh) Replicas(_ context.Context, id string) (nodes []peer.ID, err error) {
	for letter := range strings.SplitSeq(id, "") {
		nodes = append(nodes, peer.ID(letter))
	}
	return nodes, m[id]
}

func (m fakeMesh) List(_ context.Context, prefix string) (entries []*protocol.Entry, _ error) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		entries = append(entries, &protocol.Entry{Key: prefix + name, Value: []byte(name)})
	}
	return entries, nil
}

func TestOnlyActorsWithoutAMajorityAreReported(t *testing.T) {
	mesh := fakeMesh{
		"healthy": nil, "killed": consensus.ErrDeleted, "malformed": api.ErrInput,
		"lost": &consensus.NoMajorityError{Replicas: 3, Silent: []peer.ID{"a", "b"}},
	}
	monitor := &Monitor{Keys: mesh, Registers: mesh}
	if got, complete := monitor.Unavailable(t.Context()); !complete || len(got) != 1 || got[0].Name != "lost" {
		t.Errorf("the outages are %+v", got)
	}
	jobs := []api.JobStatus{{Name: "actor lost"}, {Name: "actor lost", State: protocol.StateFinal}, {Name: "actor healthy"}, {Name: "lost"}}
	monitor.Annotate(t.Context(), jobs)
	for i, want := range []string{"its state is unavailable: 1 of 3 replicas respond", "", "", ""} {
		if jobs[i].Waiting != want {
			t.Errorf("job %d is waiting for %q, want %q", i, jobs[i].Waiting, want)
		}
	}
}

func TestActorsThatNeedPortableNodes(t *testing.T) {
	mesh := fakeMesh{"sss": nil, "ssp": nil, "spp": nil, "sp": nil, "ppp": consensus.ErrDeleted}
	monitor := &Monitor{Keys: mesh, Registers: mesh}
	got := monitor.Needing(t.Context(), func(id peer.ID) bool { return id == "p" })
	if want := []string{"sp", "spp"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
