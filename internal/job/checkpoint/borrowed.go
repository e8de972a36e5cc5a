package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// borrowedPoll is how often a node checks that a script has left a borrowed checkpoint alone.
const borrowedPoll = time.Second

// Borrow returns the checkpoints of a rank other than the first. It restores the first rank's checkpoint
// root, if that is defined, without the outputs that were saved with it. It saves nothing.
func (s *Service) Borrow(root protocol.CID) task.Checkpoints {
	return &borrowed{service: s, root: root}
}

// borrowed implements task.Checkpoints and task.Checkpointer for one run.
type borrowed struct {
	service *Service
	root    protocol.CID
	note    func(string)

	// These describe the checkpoint as it was restored.
	state    listing
	versions versions
}

func (b *borrowed) Restore(ctx context.Context, _ task.Work, to *workspace.Source, note func(string)) (task.Checkpointer, error) {
	b.note = note
	if !b.root.Defined() {
		return b, nil
	}
	cfg := b.service.cfg
	defer cfg.Store.Guard([]protocol.CID{b.root})()
	if err := cfg.Replicas.FetchDAG(ctx, b.root); errors.Is(err, storage.ErrFull) {
		return nil, fmt.Errorf("fetching the checkpoint: %w", err)
	} else if err != nil {
		return nil, &task.Failed{Kind: protocol.FailInput, Lost: b.root, Text: "no live node has the checkpoint: " + err.Error()}
	}
	v := &saver{Service: b.service, spool: &spool{dir: cfg.Scratch}}
	defer v.Close()
	if err := v.extract(ctx, b.root, to); err != nil {
		return nil, fmt.Errorf("restoring the checkpoint: %w", err)
	}
	b.state = v.saved
	b.versions = v.versions
	to.Files = stateOf(to.Files)
	to.Removed = nil
	return b, nil
}

// stateOf returns the files of the checkpoint itself, and those that its links lead to.
func stateOf(files []workspace.File) []workspace.File {
	roots := []string{shellcmd.CheckpointDir}
	isState := func(name string) bool {
		return slices.ContainsFunc(roots, func(root string) bool { return strings.HasPrefix(name+"/", root+"/") })
	}
	for grown := true; grown; {
		grown = false
		for _, f := range files {
			if target, inside := (entry{File: f.File}).target(); inside && isState(f.Name) && !isState(target) {
				roots = append(roots, target)
				grown = true
			}
		}
	}
	return slices.DeleteFunc(files, func(f workspace.File) bool { return !isState(f.Name) })
}

// Watch warns if the script writes a checkpoint.
func (b *borrowed) Watch(ctx context.Context, start command.ScriptStart) {
	dir, err := openScriptDir(start, b.versions)
	if err != nil {
		return // the script cannot write to it either
	}
	defer dir.Close()
	isWritten := func() bool {
		state, _, err := dir.state()
		return err == nil && !b.state.sameState(state)
	}
	if lifetime.Poll(ctx, borrowedPoll, isWritten) || isWritten() {
		b.note("warning: the script wrote to $" + shellcmd.CheckpointVar + ", but only the first rank's is saved, and every rank resumes from that")
	}
}

func (b *borrowed) Write(p []byte) (int, error) { return len(p), nil }

func (b *borrowed) Restored() *io.SectionReader {
	return io.NewSectionReader(strings.NewReader(""), 0, 0)
}

func (b *borrowed) Root() protocol.CID { return b.root }

func (b *borrowed) Finish(context.Context, bool, command.ScriptExit) {}

func (b *borrowed) Withdraw(context.Context) {}

func (b *borrowed) Close() {}
