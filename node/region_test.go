//go:build e2e

package node

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// twoRegions starts a mesh with the regions "home" and "attic", and waits until they know each other.
func twoRegions(t *testing.T, home, attic int) (atHome, inAttic []*Node) {
	t.Helper()
	atHome = []*Node{startNode(t, nil, Config{Region: "home"})}
	for range home - 1 {
		atHome = append(atHome, startNode(t, atHome[0], Config{Region: "home"}))
	}
	for range attic {
		inAttic = append(inAttic, startNode(t, atHome[0], Config{Region: "attic"}))
	}
	for _, side := range [][]*Node{atHome, inAttic} {
		for _, n := range side {
			waitFor(t, "each node knows its region and the other one", func() bool {
				regions := n.core.Mesh.Regions()
				return n.Status().Neighbours() == len(side)-1 && n.Status().Peers == home+attic-1 &&
					len(n.core.Cluster.Nodes()) == len(side) && len(n.core.Mesh.RegionContacts()) == 1 &&
					!slices.ContainsFunc(regions, func(r region.Info) bool { return r.Members == 0 })
			})
		}
	}
	return atHome, inAttic
}

// split is a split size that gives each task a few lines.
const split = 64

// TestJobSpillsOver overloads a region, so that its coordinator borrows nodes from the other region,
// and then kills the coordinator. Every node must still report the right result.
func TestJobSpillsOver(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 3, 3)
	path, want := writeLines(t, 120)
	job, err := home[0].Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "slow"}, Inputs: []string{path}, Split: split}, nil)
	must(t, err)
	helps := func(st JobStatus) bool {
		return slices.ContainsFunc(attic, func(n *Node) bool { return st.Workers[n.ID()] > 0 })
	}
	var st JobStatus
	waitFor(t, "the other region helps", func() bool {
		st, err = home[0].JobStatus(t.Context(), job)
		return err == nil && helps(st)
	})
	if st.State.Ended() {
		t.Fatal("the job ended before its coordinator was killed")
	}
	first := slices.IndexFunc(home, func(n *Node) bool { return n.ID() == st.Stewards[0] })
	if first < 0 {
		t.Fatalf("%s coordinates a job of another region", st.Stewards[0])
	}
	home[first].Kill()
	rest := slices.Delete(slices.Clone(home), first, first+1)
	st, err = rest[0].Wait(t.Context(), job, nil)
	must(t, err)
	if st.State != protocol.StateFinal || st.Region != "home" {
		t.Fatalf("%s in the region %s: %s", st.State, st.Region, st.Error)
	}
	t.Logf("%d tasks, %d runs: %v", st.Total, st.Executions, st.Workers)
	for _, n := range append(rest, attic...) {
		began := time.Now()
		st, err := n.JobStatus(t.Context(), job)
		must(t, err)
		if took := time.Since(began); st.State != protocol.StateFinal || took > 5*time.Second {
			t.Errorf("%s says after %s that it is %s", n.core.Mesh.Region(), took, st.State)
		}
		var got bytes.Buffer
		_, err = n.Result(t.Context(), job, &got)
		must(t, err)
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s gets another result: %d bytes", n.core.Mesh.Region(), got.Len())
		}
	}
}

// TestJobFindsLabelInOtherRegion submits a job that requires a label that only a node in another
// region has.
func TestJobFindsLabelInOtherRegion(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 2, 1)
	gpu := startNode(t, attic[0], Config{Region: "attic", Labels: []string{"gpu"}})
	waitFor(t, "its region knows it", func() bool { return len(attic[0].core.Cluster.Nodes()) == 2 })
	path, want := writeLines(t, 10)
	job, err := home[1].Submit(t.Context(), JobSpec{
		Map: ProgramSpec{Kind: protocol.Func, Func: "upper"}, Inputs: []string{path}, Split: split,
		Require: protocol.Require{Labels: []string{"gpu"}},
	}, nil)
	must(t, err)
	st, err := home[0].Wait(t.Context(), job, nil)
	must(t, err)
	var got bytes.Buffer
	_, err = home[0].Result(t.Context(), job, &got)
	must(t, err)
	if st.Workers[gpu.ID()] == 0 || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%s by %v: %q", st.State, st.Workers, got.Bytes())
	}
}

// TestQueriesCrossRegions asks a node for another region's job, with its logs and history, and for a
// file stored there.
func TestQueriesCrossRegions(t *testing.T) {
	home, attic := twoRegions(t, 3, 2)
	path, want := writeLines(t, 20)
	job, err := home[0].Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "upper"}, Inputs: []string{path}, Split: split}, nil)
	must(t, err)
	from := attic[1]
	st, err := from.Wait(t.Context(), job, nil)
	must(t, err)
	var got bytes.Buffer
	_, err = from.Result(t.Context(), job, &got)
	must(t, err)
	if st.State != protocol.StateFinal || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%s: %q", st.State, got.Bytes())
	}
	runs := 0
	must(t, from.Logs(t.Context(), job, func(LogEntry) error { runs++; return nil }))
	history, err := from.Explain(t.Context(), job, nil)
	must(t, err)
	if runs != st.Total || history.Now.State != string(protocol.StateFinal) {
		t.Errorf("%d runs of %d tasks, %+v", runs, st.Total, history.Now)
	}
	list, err := from.Jobs(t.Context())
	must(t, err)
	if len(list) != 1 || list[0].Job != job || list[0].Region != "home" {
		t.Errorf("jobs: %+v", list)
	}
	added, err := home[2].Add(t.Context(), path, nil)
	must(t, err)
	got.Reset()
	must(t, from.Cat(t.Context(), added.CID, &got))
	if !bytes.Equal(bytes.ToUpper(got.Bytes()), want) {
		t.Error("a file of another region is not what was added")
	}
	path, _ = writeLines(t, 200)
	job, err = home[0].Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "slow"}, Inputs: []string{path}, Split: split}, nil)
	must(t, err)
	must(t, from.Cancel(t.Context(), job))
	st, err = home[1].Wait(t.Context(), job, nil)
	must(t, err)
	if st.State != protocol.StateCancelled {
		t.Errorf("cancelled from another region, it is %s", st.State)
	}
}

// TestPartsAreFoundAcrossRegions reads a file whose root and parts are each on a different node of
// another region.
func TestPartsAreFoundAcrossRegions(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 3, 1)
	var want []byte
	var parts []storage.Part
	for i, n := range home[1:] {
		text := bytes.Repeat([]byte{byte('a' + i)}, 3<<20) // of several blocks
		c, size, err := storage.Write(t.Context(), n.core.Store, bytes.NewReader(text))
		must(t, err)
		want, parts = append(want, text...), append(parts, storage.Part{CID: c, Size: size})
	}
	root, _, err := storage.Concat(t.Context(), home[0].core.Store, parts)
	must(t, err)
	for _, n := range []*Node{attic[0], home[2]} {
		var got bytes.Buffer
		must(t, n.Cat(t.Context(), root, &got))
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("got %d bytes, want %d", got.Len(), len(want))
		}
	}
}

// TestAddedFileOutlivesItsRegion kills all nodes of the region in which a file was added.
func TestAddedFileOutlivesItsRegion(t *testing.T) {
	home, attic := twoRegions(t, 2, 2)
	path, want := writeLines(t, 20)
	added, err := home[0].Add(t.Context(), path, nil)
	must(t, err)
	waitFor(t, "a copy is made elsewhere", func() bool {
		return slices.ContainsFunc(attic, func(n *Node) bool {
			whole, err := n.core.Store.Complete(t.Context(), added.CID)
			return err == nil && whole
		})
	})
	for _, n := range home {
		n.Kill()
	}
	for _, n := range attic {
		var got bytes.Buffer
		must(t, n.Cat(t.Context(), added.CID, &got))
		if !bytes.Equal(bytes.ToUpper(got.Bytes()), want) {
			t.Error("the content changed")
		}
	}
}
