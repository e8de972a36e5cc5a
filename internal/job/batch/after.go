package batch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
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

// Returned adds the files that the commands of some jobs and of all their dependencies returned to a source, for
// a script that has waited for those jobs. It implements task.Config.Returned.
func (s *Service) Returned(ctx context.Context, jobs []protocol.CID, to *workspace.Source) error {
	in := &inheritance{Service: s, to: to, writers: map[string]protocol.CID{}, before: map[protocol.CID]map[protocol.CID]bool{}}
	in.removed = map[string]bool{}
	_, err := in.addAll(ctx, jobs, 0)
	to.Files = slices.DeleteFunc(to.Files, func(f workspace.File) bool { return in.removed[f.Name] })
	if in.repeated != "" {
		to.Warnings = append(to.Warnings, fmt.Sprintf("several commands before the script returned %q, and it got the last one's version", in.repeated))
	}
	return err
}

// maxInherited bounds a chain of jobs whose files a script gets. In a chain of restarts, each returns a checkpoint.
const maxInherited = 16

// inheritance collects the files of earlier jobs, so that those of a job replace those of its dependencies.
type inheritance struct {
	*Service
	to       *workspace.Source
	writers  map[string]protocol.CID                // the last job that returned each name
	before   map[protocol.CID]map[protocol.CID]bool // the jobs that each one has waited for, directly or not
	removed  map[string]bool                        // the names that the last job to change them has removed
	repeated string                                 // a name from two commands of which neither waited for the other
}

// addAll adds the files of jobs, and returns those jobs with all that they have waited for.
func (in *inheritance) addAll(ctx context.Context, jobs []protocol.CID, depth int) (map[protocol.CID]bool, error) {
	all := map[protocol.CID]bool{}
	if depth == maxInherited && len(jobs) > 0 {
		in.to.Warnings = append(in.to.Warnings, fmt.Sprintf("the script lacked the files of jobs that are more than %d steps before it", depth))
		return all, nil
	}
	for _, id := range jobs {
		switch err := in.add(ctx, id, depth); {
		case errors.As(err, new(*fs.PathError)): // of this node's disk
			return nil, err
		case isGone(err):
			in.to.Warnings = append(in.to.Warnings, fmt.Sprintf("job %s was removed or has expired, so the script lacked any files that it returned", id))
		case err != nil && !errors.Is(err, api.ErrInput): // only commands return files
			return nil, &task.Failed{Kind: protocol.FailInput, Lost: id, Text: fmt.Sprintf("reading the files that job %s returned: %v", id, err)}
		}
		all[id] = true
		maps.Copy(all, in.before[id])
	}
	return all, nil
}

func (in *inheritance) add(ctx context.Context, id protocol.CID, depth int) error {
	if _, added := in.before[id]; added {
		return nil
	}
	in.before[id] = nil
	j, err := in.open(ctx, id)
	if err == nil {
		in.before[id], err = in.addAll(ctx, in.endedDependencies(ctx, j), depth+1)
	}
	if err != nil {
		return err
	}
	return in.extractReturned(ctx, j, func(f shellcmd.File) (io.WriteCloser, error) {
		last, known := in.writers[f.Name]
		if f.Removed {
			if known && in.before[id][last] { // the job has not seen any other version
				in.removed[f.Name] = true
			}
			return nil, nil
		}
		delete(in.removed, f.Name)
		if known && !f.Folder && !in.before[id][last] {
			in.repeated = f.Name
		}
		in.writers[f.Name] = id
		return in.to.Create(f)
	})
}

// isGone reports whether err is for a job that was removed or has expired.
func isGone(err error) bool { return errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err) }

// remainingDependencies returns the jobs that a retry of j must wait for, and those that are gone. A job
// that ran has met its dependencies, but a script needs their files again.
func (s *Service) remainingDependencies(ctx context.Context, j *job) (after, gone []protocol.CID) {
	if j.state.Executions == 0 {
		return j.manifest.After, nil
	}
	if !j.manifest.Traits().Scripts {
		return nil, nil
	}
	for _, id := range j.manifest.After {
		if _, err := s.Jobs.State(ctx, id); isGone(err) {
			gone = append(gone, id)
		} else {
			after = append(after, id)
		}
	}
	return after, gone
}

func (s *Service) extractReturned(ctx context.Context, j *job, create shellcmd.CreateFunc) error {
	if first, err := j.input(ctx, 0); err == nil && len(first.command.Returns) == 0 { // the inputs expire before the result
		return nil
	}
	all, err := s.inheritable(ctx, j)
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
	for _, r := range slices.Concat(s.stoppedRuns(ctx, j), s.Jobs.Runs(ctx, j.state)) {
		mayHaveLeft := r.Counts || r.Stopped.Defined()
		if mayHaveLeft && r.Task.Stage == 0 && !slices.Contains(workers, r.Worker) {
			workers = append(workers, r.Worker)
		}
	}
	return s.Leftovers.Fetch(ctx, j.state, workers, w)
}
