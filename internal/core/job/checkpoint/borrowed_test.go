package checkpoint

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
)

func TestOtherRanksBorrowOnlyTheState(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		f := newFixture(t, 3)
		first, err := f.start(0)
		jobtest.Must(t, err)
		first.row("1")
		jobtest.Must(t, os.WriteFile(first.path("weights"), []byte("saved"), 0o600))
		jobtest.Must(t, os.Symlink("../weights", first.path(shellcmd.CheckpointPath)))
		first.exit()
		first, err = f.start(0)
		jobtest.Must(t, err)

		top, warnings := t.TempDir(), 0
		source, err := workspace.NewSource(filepath.Join(top, "source"))
		jobtest.Must(t, err)
		v, err := f.services[2].Borrow(first.Root(), 1, true).Restore(t.Context(), f.work, source, func(string) { warnings++ })
		jobtest.Must(t, err)
		jobtest.Must(t, source.Save())
		source, err = workspace.ReadSource(filepath.Join(top, "source"), ".")
		jobtest.Must(t, err)
		var dir workspace.Dir
		jobtest.Must(t, dir.Open(filepath.Join(top, "task"), ""))
		_, err = dir.Restore(source.Files)
		jobtest.Must(t, err)
		other := &script{t: t, dir: dir.Path()}
		if state, rows := other.read(shellcmd.CheckpointPath), other.read("rows"); state != "saved" || rows != "" || v.Restored().Size() > 0 {
			t.Errorf("restored the state %q and the output %q", state, rows)
		}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		v.Watch(ended, workspace.ScriptStart{Dir: other.dir})
		if warnings != 0 {
			t.Error("warned of a rank that has only read its checkpoint")
		}
		other.checkpoint("its own")
		v.Watch(ended, workspace.ScriptStart{Dir: other.dir})
		if warnings != 1 {
			t.Error("did not warn of a rank that has written a checkpoint")
		}
	})
}
