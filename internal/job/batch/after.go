package batch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/internal/job/client"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Returned adds the files that the commands of some jobs returned to a source, for a script that has waited
// for those jobs. It implements task.Config.Returned.
func (s *Service) Returned(ctx context.Context, jobs []protocol.CID, to *workspace.Source) error {
	names, repeated := map[string]bool{}, ""
	create := func(f shellcmd.File) (io.WriteCloser, error) {
		if !f.Folder && names[f.Name] {
			repeated = f.Name
		}
		names[f.Name] = true
		return to.Create(f)
	}
	for _, id := range jobs {
		switch err := s.extractReturned(ctx, id, create); {
		case isGone(err):
			to.Warnings = append(to.Warnings, fmt.Sprintf("job %s was removed or has expired, so the script lacked any files that it returned", id))
		case errors.As(err, new(*fs.PathError)): // of this node's disk
			return err
		case err != nil:
			return &task.Failed{Kind: protocol.FailInput, Lost: id, Text: fmt.Sprintf("reading the files that job %s returned: %v", id, err)}
		}
	}
	if repeated != "" {
		to.Warnings = append(to.Warnings, fmt.Sprintf("several commands before the script returned %q, and it got the last one's version", repeated))
	}
	return nil
}

// isGone reports whether err is for a job that was removed or has expired.
func isGone(err error) bool { return errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err) }

// remainingDependencies returns the jobs that a retry of j must wait for, and those that are gone. A job
// that ran has met its dependencies, but a script needs their files again.
func (s *Service) remainingDependencies(ctx context.Context, j *job) (after, gone []protocol.CID) {
	if j.state.Executions == 0 {
		return j.manifest.After, nil
	}
	for _, id := range j.manifest.After {
		if _, err := s.Jobs.State(ctx, id); j.manifest.Policy.Script && isGone(err) {
			gone = append(gone, id)
		} else if j.manifest.Policy.Script {
			after = append(after, id)
		}
	}
	return after, gone
}

func (s *Service) extractReturned(ctx context.Context, id protocol.CID, create shellcmd.CreateFunc) error {
	j, err := s.open(ctx, id)
	if errors.Is(err, api.ErrInput) { // only commands return files
		return nil
	} else if err != nil {
		return err
	}
	if first, err := j.input(ctx, 0); err == nil && len(first.command.Returns) == 0 { // the inputs expire before the result
		return nil
	}
	all, err := s.commands(ctx, j)
	for i := 0; err == nil && i < len(all); i++ {
		if !all[i].Report.Defined() {
			return fmt.Errorf("no live node knows the result of command %d", i+1)
		}
		var report *storage.File
		if report, err = storage.NewFile(ctx, s.Replicas.Streamer(j.state.Stewards...), all[i].Report); err == nil {
			_, err = shellcmd.ReadReport(bufio.NewReader(report), shellcmd.Sink{File: create})
		}
	}
	return err
}

// FetchLeftovers writes reports with the files that a job's scripts did not return to w.
func (s *Service) FetchLeftovers(ctx context.Context, id protocol.CID, w io.Writer) error {
	j, err := s.open(ctx, id)
	if err != nil {
		return err
	}
	var workers []peer.ID
	for _, r := range s.Jobs.Runs(ctx, j.state) {
		if r.Counts && r.Task.Stage == 0 && !slices.Contains(workers, r.Worker) {
			workers = append(workers, r.Worker)
		}
	}
	return s.Leftovers.Fetch(ctx, j.state, workers, w)
}
