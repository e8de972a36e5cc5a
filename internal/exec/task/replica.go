package task

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
)

// A replica of a service may run for a year, and start any number of times. It therefore has no report, checkpoint
// or leftovers, and leaves only its log, which is bounded.

func (t *running) isReplica() bool { return !t.w.Manifest.Service.IsZero() }

// restore is like Checkpoints.Restore, but restores and saves nothing for a replica.
func (t *running) restore(ctx context.Context, to *workspace.Source) (Checkpointer, error) {
	if t.isReplica() {
		return noCheckpoint{io.Discard}, nil
	}
	return cmp.Or(t.w.Checkpoints, t.r.cfg.Checkpoints).Restore(ctx, t.w, to, t.note)
}

// noCheckpoint is a Checkpointer that saves nothing.
type noCheckpoint struct{ io.Writer }

func (noCheckpoint) Restored() *io.SectionReader {
	return io.NewSectionReader(strings.NewReader(""), 0, 0)
}
func (noCheckpoint) Root() protocol.CID                               { return "" }
func (noCheckpoint) Watch(context.Context, command.ScriptStart)       {}
func (noCheckpoint) Finish(context.Context, bool, command.ScriptExit) {}
func (noCheckpoint) Close()                                           {}
