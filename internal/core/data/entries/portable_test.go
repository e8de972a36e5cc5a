package entries

import (
	"errors"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// newMorning returns one of three laptops that are the replicas of a path, and a server that alone has it.
func newMorning(t *testing.T, path string) (laptop, server *Entries, created *protocol.Entry) {
	t.Helper()
	nodes, region := newRegion(t, 4)
	created = file(path, 1, nodes[0].cfg.ID)
	replicas := replicasOf(created.Bucket(), region.alive)
	region.portables = scheduler.Portables{}
	for _, e := range nodes {
		must(t, e.local.coverage.set([]int{created.Bucket()}, true))
		if slices.Contains(replicas, e.cfg.ID) {
			laptop, region.portables[e.cfg.ID] = e, true
		} else {
			server = e
		}
	}
	store(t, server, created)
	return laptop, server, created
}

func TestListDirAsksTheMirror(t *testing.T) {
	laptop, server, created := newMorning(t, "/d/night")
	if all, err := laptop.ListDir(t.Context(), "/d/"); err != nil || all[created.Key] == nil {
		t.Errorf("the listing is %v, %v", all, err)
	}

	members, s := laptop.cfg.Live(), shardOf(created.EntryName)
	l := laptop.client.gather(t.Context(), protocol.List{Space: protocol.SpaceFiles}, replicasOf(s.bucket, members))
	if err := l.covers(s, members, []peer.ID{server.cfg.ID}); !errors.Is(err, scheduler.ErrNotReached) {
		t.Errorf("without the mirror's answer, the error is %v", err)
	}
}

func TestReaderWithoutRoleCatchesUp(t *testing.T) {
	laptop, _, created := newMorning(t, "/d/night")
	laptop.cfg.MayWrite = func(protocol.Space) error { return errors.New("it lacks the role") }
	if got, err := laptop.Read(t.Context(), created.EntryName); err != nil || got == nil || got.Stamp != created.Stamp {
		t.Errorf("the entry is %+v, %v; want the server's own record", got, err)
	}
}
