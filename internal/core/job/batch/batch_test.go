package batch

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func openStore(t *testing.T) *storage.Store {
	store, err := storage.OpenConfig(storage.Config{Dir: t.TempDir(), Volatile: true})
	jobtest.Must(t, err)
	t.Cleanup(func() { store.Close() })
	return store
}

func write(t *testing.T, store *storage.Store, data []byte) unixfs.Part {
	root, size, err := storage.Write(t.Context(), store, bytes.NewReader(data))
	jobtest.Must(t, err)
	return unixfs.Part{CID: root, Size: size}
}

func TestKeptFileLinksReports(t *testing.T) {
	store := openStore(t)
	reports := make([]unixfs.Part, protocol.ConcatWidth+10)
	for i := range reports {
		if i != 3 {
			reports[i] = write(t, store, fmt.Append(nil, "report ", i))
		}
	}
	kept, err := writeKept(t.Context(), store, reports)
	jobtest.Must(t, err)
	root := kept.CID
	if got, err := readKept(t.Context(), store, root, 1); err != nil || !slices.Equal(got, reports) {
		t.Errorf("read %d reports, %v", len(got), err)
	}
	if _, err := readKept(t.Context(), store, root, 2); err == nil {
		t.Error("a wrong number of tasks was accepted")
	}
	linked := map[protocol.CID]bool{"": true}
	jobtest.Must(t, storage.Walk(t.Context(), store, root, func(c protocol.CID, _ []byte) error { linked[c] = true; return nil }))
	if i := slices.IndexFunc(reports, func(p unixfs.Part) bool { return !linked[p.CID] }); i >= 0 {
		t.Errorf("report %d is not linked", i)
	}
}

func FuzzDecodeKept(f *testing.F) {
	entry := protocol.Encode(keptEntry{})
	f.Add(append([]byte{1, byte(len(entry))}, entry...))
	f.Fuzz(func(t *testing.T, index []byte) {
		reports, err := decodeKept(bufio.NewReader(bytes.NewReader(index)), 1)
		if err == nil && len(slices.DeleteFunc(reports, func(p unixfs.Part) bool { return p.CID.Defined() })) != 1 {
			t.Error("the index does not leave one command to run")
		}
	})
}

// TestEditReplacesFile replaces the middle one of three files, whose contents are stored before the
// command and across two ranges.
func TestEditReplacesFile(t *testing.T) {
	ctx, store := t.Context(), openStore(t)
	command := &shellcmd.Command{Command: "sh b", Dir: "work", Input: 5,
		Files: []shellcmd.File{{Name: "work/a", Size: 2}, {Name: "work/b", Size: 3}, {Name: "work/c", Size: 1}}}
	old := write(t, store, shellcmd.Append([]byte("aab---bbcinput"), command))
	table, _, err := storage.PlanPieces(ctx, store, store, old.CID,
		[][]storage.Piece{{{Offset: 14, Length: old.Size - 14}, {Length: 3}, {Offset: 6, Length: 8}}})
	jobtest.Must(t, err)
	j := &job{manifest: &protocol.Manifest{}, stage: &protocol.Stage{Splits: table, Tasks: 1, Steps: []protocol.Program{{}}}, get: store, splits: storage.NewSplits()}
	fixed := &replacement{Part: write(t, store, []byte("FIXED"))}

	e := &edit{job: j, put: store, timeout: time.Hour, files: map[string]*replacement{"b": fixed}}
	file, splits, err := e.inputs(ctx, []int{0})
	jobtest.Must(t, err)
	table, _, err = storage.PlanPieces(ctx, store, store, file, splits)
	jobtest.Must(t, err)
	split, err := storage.FindSplit(ctx, store, table, 0)
	jobtest.Must(t, err)
	r := split.Open(ctx, store)
	defer r.Close()
	in := bufio.NewReader(r)
	got, err := shellcmd.Read(in)
	jobtest.Must(t, err)
	if body, err := io.ReadAll(in); err != nil || string(body) != "aaFIXEDcinput" || got.Files[1].Size != 5 || got.Timeout != time.Hour {
		t.Errorf("the task reads %+v and %q, %v", got, body, err)
	}

	e.files = map[string]*replacement{"other": {Part: fixed.Part}}
	if _, _, err := e.inputs(ctx, []int{0}); err == nil {
		t.Error("a file that the job does not have was replaced")
	}
}

func TestRetryName(t *testing.T) {
	others := []api.JobStatus{
		{Name: "fit-retry2", Submitter: "me"}, {Name: "fit-retry1", Submitter: "me"}, {Name: "train-retry1", Submitter: "bob"},
	}
	for name, want := range map[string]string{"train": "train-retry1", "train-retry9": "train-retry10", "retry": "retry-retry1", "fit": "fit-retry3"} {
		if got := retryName(name, api.Owner{Node: "me"}, others); got != want {
			t.Errorf("%q became %q, want %q", name, got, want)
		}
	}
}

// oneScript is a node that coordinates one script.
type oneScript struct {
	Coordinators
	m *protocol.Manifest
}

func (c oneScript) Scripts(context.Context) map[protocol.CID]*protocol.Manifest {
	return map[protocol.CID]*protocol.Manifest{jobtest.JobID(1): c.m}
}

func (oneScript) RenewedInputs(context.Context, []protocol.CID) {}

func TestInputsOfOldScriptStayLeased(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes := map[int]*replicatest.Node{}
		clustertest.New(t, clustertest.Config{Members: 3, Setup: func(m *clustertest.Member) {
			nodes[m.Index] = replicatest.Open(t, m)
			nodes[m.Index].Serve()
		}})
		const day = 24 * time.Hour
		m := jobtest.Manifest(1)
		m.Policy.Script, m.Created, m.KeepUntil = true, m.Created.Add(-5*day), m.Created.Add(300*day)
		m.Stages[0].Splits = nodes[0].Write("input")
		s := &Service{Cluster: nodes[0].Cluster, Replicas: nodes[0].Replicas, Coordinators: oneScript{m: m}, Logger: nodes[0].Logger}
		s.renewInputs(t.Context(), nil)
		for i, n := range nodes {
			var left time.Duration
			jobtest.Must(t, n.Store.Leases(func(l storage.Lease) error { left = time.Until(l.Until); return nil }))
			if left < protocol.KeepFor+day || left > protocol.KeepFor+2*day {
				t.Errorf("member %d keeps the input for %v", i, left)
			}
		}
	})
}
