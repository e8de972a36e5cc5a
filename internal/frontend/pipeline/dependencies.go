package pipeline

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/protocol"
)

// dependencies returns the jobs that a submission waits for. Directed are those of sbatch's --dependency. The flags
// of submit override that option as a directive, but not on the command line.
func (o *Options) dependencies(directed []slurm.Dependency) (all []slurm.Dependency) {
	add := func(names []string, condition protocol.Condition) {
		for _, name := range names {
			all = append(all, slurm.Dependency{Job: name, Condition: condition})
		}
	}
	add(o.After, protocol.AfterSuccess)
	add(o.AfterAny, protocol.AfterAny)
	add(o.AfterFailure, protocol.AfterFailure)

	onCommandLine := slices.ContainsFunc(o.Sbatch, func(option slurm.Option) bool { return option.Name == "dependency" })
	if len(all) == 0 || onCommandLine {
		all = append(all, directed...)
	}
	return all
}

// resolveDependencies sets the jobs that a job waits for. One that is named twice gets the stricter condition.
func (p *Steps) resolveDependencies(ctx context.Context, spec *api.JobSpec, all []slurm.Dependency) error {
	var jobs []protocol.CID
	var conditions []protocol.Condition
	for _, d := range all {
		job, err := p.resolveDependency(ctx, d)
		if err != nil {
			return err
		}
		switch at := slices.Index(jobs, job); {
		case at < 0:
			jobs = append(jobs, job)
			conditions = append(conditions, d.Condition)
		case conditions[at] == protocol.AfterAny:
			conditions[at] = d.Condition
		case d.Condition != protocol.AfterAny && d.Condition != conditions[at]:
			return fmt.Errorf("job %s cannot both succeed and fail; to start in either case, use --after-any", d.Job)
		}
	}
	spec.After = jobs
	if slices.ContainsFunc(conditions, func(c protocol.Condition) bool { return c != protocol.AfterSuccess }) {
		spec.Conditions = conditions // otherwise earlier releases can coordinate the job
	}
	return nil
}

// resolveDependency finds a job that exists, and that can meet its condition.
func (p *Steps) resolveDependency(ctx context.Context, d slurm.Dependency) (protocol.CID, error) {
	st, err := p.findJob(ctx, d.Job)
	if err != nil {
		flag := "--after"
		if d.Condition != protocol.AfterSuccess {
			flag += "-" + string(d.Condition)
		}
		return "", cause.WithHint(fmt.Errorf("%s: %w", flag, err), "list the jobs with: meshnode job ls")
	}
	if st.Kind().Traits().Replicas {
		return p.awaitedVersion(ctx, d.Job, st)
	}
	if d.Condition == protocol.AfterFailure {
		return st.Job, checkAwaitedFailure(st, d.Job)
	}
	latest, err := sent.Latest(ctx, p.Node, st.Job)
	return latest.Job, err
}

func (p *Steps) findJob(ctx context.Context, name string) (api.JobStatus, error) {
	job, err := p.Names.Job(ctx, name, api.UseDepend)
	if err != nil {
		return api.JobStatus{}, err
	}
	return p.Node.JobStatus(ctx, job)
}
