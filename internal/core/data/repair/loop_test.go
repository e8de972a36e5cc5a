package repair

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestLoopMakesRequestedCopies(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 6)
		for _, copies := range []int{1, 2, 5} {
			text := fmt.Sprint("pin with ", copies)
			order := r.ranked(cidOf(text))
			pinned := order[0].Write(text)
			r.pin(pinned, copies, order[:3]...)
			result := r.nodes[0].Write(fmt.Sprint("result with ", copies))
			r.addJob(text, 1, job{needed: []scheduler.Item{{Root: result, Copies: copies, Primary: true}}})
			time.Sleep(time.Minute)
			r.wantCopies("a pin", pinned, copies)
			r.wantCopies("a job's result", result, copies)
		}
	})
}

// TestLastCopyIsDuplicated loses two of three holders. The second copy is made at once, and the third
// only after the grace period. Content that is pinned with one copy gets no other.
func TestLastCopyIsDuplicated(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 5)
		root := cidOf("three copies")
		order := r.ranked(root)
		for _, n := range order[:3] {
			n.Write("three copies")
		}
		r.pin(root, 3, order[:3]...)
		var single pins.Pin
		for i := 0; single.CID == ""; i++ {
			if text := fmt.Sprint("one copy ", i); r.ranked(cidOf(text))[0] == order[2] {
				single.CID = order[2].Write(text)
			}
		}
		r.pin(single.CID, 1, order[2])
		time.Sleep(time.Minute)

		r.Kill(order[0].Index)
		r.Kill(order[1].Index)
		time.Sleep(10 * time.Second)
		r.wantCopies("during the grace period", root, 2)
		if short := order[2].loop.LocalShortage(); short == nil || short.Roots != 1 || short.Copies != 2 {
			t.Errorf("the shortage is %+v, want one root with two copies", short)
		}
		time.Sleep(11 * time.Minute)
		r.wantCopies("after the grace period", root, 3)
		r.wantCopies("a pin with one copy", single.CID, 1)
		if short := order[2].loop.LocalShortage(); short != nil {
			t.Errorf("the shortage is %+v after the repair", short)
		}
	})
}

// TestRemovedNodeIsNotAwaited removes a holder that is already offline.
func TestRemovedNodeIsNotAwaited(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 4)
		root := cidOf("three copies")
		order := r.ranked(root)
		for _, n := range order[:3] {
			n.Write("three copies")
		}
		r.pin(root, 3, order[:3]...)
		time.Sleep(time.Minute)
		r.Kill(order[0].Index)
		time.Sleep(time.Minute)
		r.wantCopies("during the grace period", root, 2)
		r.SetRoles(order[0].Index)
		time.Sleep(10 * time.Second)
		r.wantCopies("after the removal", root, 3)
	})
}

// TestAnyHolderDuplicatesLastCopy uses an intermediate result, which no coordinator restores.
func TestAnyHolderDuplicatesLastCopy(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 4)
		r.nodes[0].Write("intermediate")
		root := r.nodes[1].Write("intermediate")
		r.addJob("job", 2, job{needed: []scheduler.Item{{Root: root, Copies: 2}}})
		time.Sleep(time.Minute)
		r.Kill(0)
		time.Sleep(10 * time.Second)
		r.wantCopies("after the loss of a holder", root, 2)
	})
}

func TestInputOfAnUnknownJobIsMissing(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startLab(t, 1, 1)
		server, laptop := r.nodes[0], r.nodes[1]
		job, input := cidOf("job"), laptop.Write("input")
		until := time.Now().Add(48 * time.Hour).Unix()
		q := &protocol.Hold{Roots: []protocol.CID{input}, For: job, Until: until}
		_, err := laptop.Replicas.Hold(t.Context(), laptop.ID, q)
		must(t, err)

		files, jobs, err := laptop.loop.MissingFrom(t.Context(), []peer.ID{server.ID})
		if err != nil || len(files) > 0 || !slices.Equal(jobs, []protocol.CID{job}) {
			t.Errorf("the server lacks the files %v and the jobs %v, %v", files, jobs, err)
		}
	})
}
