package sent

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"hash"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/protocol"
)

// The record of a directory (package dirrecord) is the source of what it has fetched. This file is the fallback for a
// directory without one, and is asked only about versions that the record lacks. It is needed because release ae114bf3
// wrote no records, and replaced the files of earlier attempts on any node. It also covers a directory that was moved.

// attempt is a command as an earlier job ran it. Its report is read when it is first needed.
type attempt struct {
	read func() (returned map[string]*receive.Original, before *attempt) // nil once it was called

	returned map[string]*receive.Original // by reported name
	before   *attempt                     // in the job that this one's retries, or nil
}

// attemptBefore returns the command at an index in the job that j retries, or nil. A job that is out of reach
// counts as having returned nothing, so its files stay like the user's own.
func (j *Job) attemptBefore(ctx context.Context, index int) *attempt {
	earlier := j.earlier
	if earlier == nil || index < 0 {
		return nil
	}
	return &attempt{read: func() (map[string]*receive.Original, *attempt) {
		var returned map[string]*receive.Original
		if report := earlier.reportOf(ctx, index); report.Defined() {
			returned = earlier.filesIn(ctx, report)
		}
		return returned, earlier.attemptBefore(ctx, index)
	}}
}

// reportOf returns the report of a finished or stopped command, or the zero CID.
func (j *Job) reportOf(ctx context.Context, index int) protocol.CID {
	if j.open(ctx) == nil && j.commands == nil {
		commands, err := j.node.Commands(ctx, j.id)
		j.commands, j.err = commands, err
	}
	if index >= len(j.commands) || j.lostReport {
		return ""
	}
	if report := j.commands[index].Report; report.Defined() {
		return report
	}
	return j.commands[index].Stopped
}

// filesIn describes the entries of a report, as far as it can be read.
func (j *Job) filesIn(ctx context.Context, report protocol.CID) map[string]*receive.Original {
	in, out := io.Pipe()
	defer in.Close()
	go func() { _ = out.CloseWithError(j.node.Cat(ctx, report, out)) }() // always returns nil

	files := map[string]*receive.Original{}
	_, err := shellcmd.ReadReport(bufio.NewReader(in), shellcmd.Sink{File: func(f shellcmd.File) (io.WriteCloser, error) {
		if f.Removed {
			return nil, nil
		}
		files[f.Name] = &receive.Original{Version: f.Version()}
		if !f.IsRegular() {
			return nil, nil
		}
		content := digest{Hash: sha256.New(), size: f.Size}
		files[f.Name].Equals = content.equals
		return content, nil
	}})
	j.lostReport = err != nil
	return files
}

// digest stands for the content that is written to it.
type digest struct {
	hash.Hash
	size int64
}

func (digest) Close() error { return nil }

func (d digest) equals(local string) bool {
	if info, err := os.Stat(local); err != nil || info.Size() != d.size {
		return false
	}
	file, err := os.Open(local)
	if err != nil {
		return false
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return err == nil && bytes.Equal(sum.Sum(nil), d.Sum(nil))
}

// Earlier implements receive.Inputs.
func (t *Task) Earlier(reported string) iter.Seq[*receive.Original] {
	return func(yield func(*receive.Original) bool) {
		if from, err := t.locate(); err == nil && t.before == nil {
			t.before = from.before
		}
		for a := t.before; a != nil; a = a.before {
			if a.read != nil {
				returned, before := a.read()
				a.returned, a.before = returned, before
				a.read = nil
			}
			if version := a.returned[reported]; version != nil && !yield(version) {
				return
			}
		}
	}
}

// RetriedCheckpoint implements receive.Inputs.
func (t *Task) RetriedCheckpoint() string {
	if from, err := t.locate(); err != nil || from.before == nil || !from.isScript {
		return ""
	}
	if _, err := t.open(); err != nil || t.command.Checkpoint == "" {
		return ""
	}
	const entries = "/" + shellcmd.Everything
	for i := range t.command.Returns {
		rest, selected := t.command.Return(i).Match(t.command.OwnCheckpointDir() + entries)
		dir := strings.TrimSuffix(t.command.ReportedAs(i).Base+rest, entries)
		if selected && shellcmd.Inside(dir) {
			return dir
		}
	}
	return ""
}
