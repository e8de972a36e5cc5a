package batch

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/ipld/unixfs"
	"github.com/meshnode/meshnode/internal/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestInheritedFileLinksReports(t *testing.T) {
	store, first, second := openStore(t), jobtest.JobID(1), jobtest.JobID(2)
	report := write(t, store, []byte("report"))
	want := map[protocol.CID]*ancestor{
		first:  {id: first, ended: true},
		second: {id: second, ended: true, after: []protocol.CID{first}, reports: []unixfs.Part{report}},
	}
	root, err := writeInherited(t.Context(), store, want)
	jobtest.Must(t, err)
	got, err := readInherited(t.Context(), store, root)
	if err != nil || len(got) != 2 || len(got[first].reports) != 0 || !reflect.DeepEqual(got[second], want[second]) {
		t.Errorf("read %+v, %v", got, err)
	}
	linked := map[protocol.CID]bool{}
	jobtest.Must(t, storage.Walk(t.Context(), store, root, func(c protocol.CID, _ []byte) error { linked[c] = true; return nil }))
	if !linked[report.CID] {
		t.Error("the report is not linked")
	}
}

func FuzzDecodeInherited(f *testing.F) {
	var seed bytes.Buffer
	_ = protocol.WriteFrame(&seed, protocol.Encode(inheritedEntry{Job: jobtest.JobID(1), Reports: jobtest.JobID(2)}))
	f.Add(append(seed.Bytes(), 0))
	f.Fuzz(func(t *testing.T, index []byte) {
		entries, _ := decodeInherited(bufio.NewReader(bytes.NewReader(index)))
		for _, e := range entries {
			if !e.Job.Defined() || !e.Reports.Defined() {
				t.Errorf("accepted the entry %+v", e)
			}
		}
	})
}

// expiredJobs is a mesh in which every job has expired.
type expiredJobs struct{ Jobs }

func (expiredJobs) Lookup(context.Context, protocol.CID) (protocol.JobState, error) {
	return protocol.JobState{}, api.ErrUnknownJob
}

// oneInherited has the same inherited file for every job.
type oneInherited struct {
	Checkpoints
	root protocol.CID
}

func (c oneInherited) FetchInherited(context.Context, protocol.CID, *protocol.Manifest) (protocol.CID, func(), error) {
	return c.root, func() {}, nil
}

func TestScriptNeedsTheFilesOfAnExpiredDependency(t *testing.T) {
	store, direct, indirect := openStore(t), jobtest.JobID(1), jobtest.JobID(2)
	returned := func(partial bool, kept ...*ancestor) (warnings []string, err error) {
		ancestors := map[protocol.CID]*ancestor{}
		for _, a := range kept {
			ancestors[a.id] = a
		}
		root, err := writeInherited(t.Context(), store, ancestors)
		jobtest.Must(t, err)
		to, err := workspace.NewSource(t.TempDir())
		jobtest.Must(t, err)
		s := &Service{Store: store, Jobs: expiredJobs{}, Checkpoints: oneInherited{root: root}}
		err = s.Returned(t.Context(), task.Work{Manifest: &protocol.Manifest{After: []protocol.CID{direct}}}, partial, to)
		return to.Warnings, err
	}
	last := &ancestor{id: direct, after: []protocol.CID{indirect}}

	if warnings, err := returned(false, last, &ancestor{id: indirect}); err != nil || len(warnings) > 0 {
		t.Errorf("with both jobs kept: %q, %v", warnings, err)
	}
	_, err := returned(true)
	if failed, ok := errors.AsType[*task.Failed](err); !ok || failed.Kind != protocol.FailLoad {
		t.Errorf("with neither kept: %v", err)
	}
	if _, err := returned(false, last); !errors.Is(err, task.ErrPartial) {
		t.Errorf("files without those of the indirect dependency may be shared: %v", err)
	}
	if warnings, err := returned(true, last); err != nil || len(warnings) != 1 {
		t.Errorf("without the indirect dependency: %q, %v", warnings, err)
	}
}
