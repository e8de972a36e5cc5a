package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// startIn starts a node in a region of the inviter's mesh, or founds a mesh.
func startIn(t *testing.T, inviter *Node, region string, more Config) *Node {
	t.Helper()
	cfg := more
	cfg.Dir, cfg.Listen, cfg.Region, cfg.Testing = t.TempDir(), []string{"/ip4/127.0.0.1/tcp/0"}, region, true
	if cfg.Slots == 0 {
		cfg.Slots = 1
	}
	if cfg.Funcs == nil {
		cfg.Funcs = map[string]Func{"upper": upper, "slow": slow}
	}
	if inviter != nil {
		token, err := inviter.Invite(InviteOptions{})
		must(t, err)
		cfg.Join = token
	}
	n, err := New(cfg)
	must(t, err)
	ran := make(chan error, 1)
	go func() { ran <- n.Run(context.Background()) }()
	t.Cleanup(func() { n.Kill() })
	select {
	case <-n.Ready():
	case err := <-ran:
		t.Fatal(err)
	case <-time.After(30 * time.Second):
		t.Fatalf("not ready: regions %+v, members %+v, connected to %v", n.mesh.Regions(), n.mesh.Members(), n.mesh.Host().Network().Peers())
	}
	return n
}

// twoRegions are nodes of one mesh in the regions "home" and "attic", which have
// heard of each other.
func twoRegions(t *testing.T, home, attic int, more Config) (atHome, inAttic []*Node) {
	t.Helper()
	atHome = []*Node{startIn(t, nil, "home", more)}
	for range home - 1 {
		atHome = append(atHome, startIn(t, atHome[0], "home", more))
	}
	for range attic {
		inAttic = append(inAttic, startIn(t, atHome[0], "attic", more))
	}
	for _, side := range [][]*Node{atHome, inAttic} {
		for _, n := range side {
			waitFor(t, "a region knows its members and of the other one", func() bool {
				regions := n.mesh.Regions()
				return n.Status().Neighbours() == len(side)-1 && n.Status().Peers == home+attic-1 && len(n.liveNodes()) == len(side) && len(n.mesh.Doors()) == 1 &&
					!slices.ContainsFunc(regions, func(r mesh.RegionInfo) bool { return r.Members == 0 })
			})
		}
	}
	return atHome, inAttic
}

func slow(ctx context.Context, in io.Reader, out, log io.Writer) error {
	select {
	case <-time.After(300 * time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}
	return upper(ctx, in, out, log)
}

// lines writes a file of so many lines and what upper makes of it.
func lines(t *testing.T, n int) (path string, want []byte) {
	t.Helper()
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "line %d of the input\n", i)
	}
	path = filepath.Join(t.TempDir(), "input")
	must(t, os.WriteFile(path, []byte(text.String()), 0o600))
	return path, bytes.ToUpper([]byte(text.String()))
}

// split gives jobs of lines one task for some of them.
const split = 64

// TestJobSpillsOver fills a region of two slots with far more work: nodes of the
// other region come to help, also after the first steward, which borrowed them,
// has died; the answer is right, and every node of the mesh can say so.
func TestJobSpillsOver(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 3, 3, Config{})
	path, want := lines(t, 120)
	job, err := home[0].Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "slow"}, Inputs: []string{path}, Split: split}, nil)
	must(t, err)
	helps := func(st JobStatus) bool {
		return slices.ContainsFunc(attic, func(n *Node) bool { return st.Workers[n.id] > 0 })
	}
	var st JobStatus
	waitFor(t, "the other region helps", func() bool {
		st, err = home[0].JobStatus(t.Context(), job)
		return err == nil && helps(st)
	})
	if st.State.Ended() {
		t.Fatal("it ended before anything could happen to it")
	}
	first := slices.IndexFunc(home, func(n *Node) bool { return n.id == st.Stewards[0] })
	if first < 0 {
		t.Fatalf("%s stewards a job of another region", st.Stewards[0])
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
			t.Errorf("%s says after %s that it is %s", n.mesh.Region(), took, st.State)
		}
		var got bytes.Buffer
		_, err = n.Result(t.Context(), job, &got)
		must(t, err)
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s gets another result: %d bytes", n.mesh.Region(), got.Len())
		}
	}
}

// TestJobFindsWhatItsRegionLacks submits a job whose label only a node of
// another region has.
func TestJobFindsWhatItsRegionLacks(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 2, 1, Config{})
	gpu := startIn(t, attic[0], "attic", Config{Labels: []string{"gpu"}})
	waitFor(t, "its region knows it", func() bool { return len(attic[0].liveNodes()) == 2 })
	path, want := lines(t, 10)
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
	if st.Workers[gpu.id] == 0 || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%s by %v: %q", st.State, st.Workers, got.Bytes())
	}
}

// TestEverythingReachesAcrossRegions asks a node for a job, its logs and story,
// and a file, of another region that it has nothing of.
func TestEverythingReachesAcrossRegions(t *testing.T) {
	home, attic := twoRegions(t, 3, 2, Config{})
	path, want := lines(t, 20)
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
	story, err := from.Explain(t.Context(), job, nil)
	must(t, err)
	if runs != st.Total || story.Now.State != string(protocol.StateFinal) {
		t.Errorf("%d runs of %d tasks, %+v", runs, st.Total, story.Now)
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
	path, _ = lines(t, 200)
	job, err = home[0].Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "slow"}, Inputs: []string{path}, Split: split}, nil)
	must(t, err)
	must(t, from.Cancel(t.Context(), job))
	st, err = home[1].Wait(t.Context(), job, nil)
	must(t, err)
	if st.State != protocol.StateCancelled {
		t.Errorf("cancelled from another region, it is %s", st.State)
	}
}

// TestPartsAreFoundAcrossRegions reads a file whose parts and root lie on one node of
// another region each.
func TestPartsAreFoundAcrossRegions(t *testing.T) {
	t.Parallel()
	home, attic := twoRegions(t, 3, 1, Config{})
	var want []byte
	var parts []storage.Part
	for i, n := range home[1:] {
		text := bytes.Repeat([]byte{byte('a' + i)}, 3<<20) // of several blocks
		c, size, err := storage.Write(t.Context(), n.store, bytes.NewReader(text))
		must(t, err)
		want, parts = append(want, text...), append(parts, storage.Part{CID: c, Size: size})
	}
	root, _, err := storage.Concat(t.Context(), home[0].store, parts)
	must(t, err)
	for _, n := range []*Node{attic[0], home[2]} {
		var got bytes.Buffer
		must(t, n.Cat(t.Context(), root, &got))
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%d bytes came, want %d", got.Len(), len(want))
		}
	}
}

// TestAddedFileOutlivesItsRegion loses all nodes of the region in which a file
// was added.
func TestAddedFileOutlivesItsRegion(t *testing.T) {
	home, attic := twoRegions(t, 2, 2, Config{})
	path, want := lines(t, 20)
	added, err := home[0].Add(t.Context(), path, nil)
	must(t, err)
	waitFor(t, "a copy is made elsewhere", func() bool {
		return slices.ContainsFunc(attic, func(n *Node) bool { whole, err := n.store.Complete(t.Context(), added.CID); return err == nil && whole })
	})
	for _, n := range home {
		n.Kill()
	}
	for _, n := range attic {
		var got bytes.Buffer
		must(t, n.Cat(t.Context(), added.CID, &got))
		if !bytes.Equal(bytes.ToUpper(got.Bytes()), want) {
			t.Error("it is another file now")
		}
	}
}

// TestLendBoundsWhatItSays asks a node for more than there is, and a stranger's
// needs.
func TestLendBoundsWhatItSays(t *testing.T) {
	n := meshOf(t, 2)[0]
	lend := func(q protocol.Lend) (ids []peer.ID) {
		n.loop.do(t.Context(), func(now time.Time) {
			n.loop.refresh(now)
			for _, x := range n.loop.lend(&q) {
				ids = append(ids, x.Peer)
			}
		})
		return ids
	}
	if got := lend(protocol.Lend{Slots: protocol.MaxTasks}); len(got) != 2 {
		t.Errorf("all that is asked for: %v", got)
	}
	if got := lend(protocol.Lend{Slots: 1}); len(got) != 1 {
		t.Errorf("one slot: %v", got)
	}
	if got := lend(protocol.Lend{Slots: 1, Needs: protocol.Needs{Labels: []string{"gpu"}}}); len(got) != 0 {
		t.Errorf("a label that nobody has: %v", got)
	}
}
