package pipeline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/protocol"
)

// RetryOptions holds the options of meshnode job retry. None excludes another.
type RetryOptions struct {
	Spec   api.RetrySpec // without its files and its dependencies
	Script string        // a fixed script, or ""
	Files  []string      // new versions of other files: local paths and URLs
	After  []string      // IDs or names of jobs
}

// RetryPlan says which job runs again, and with which new files.
type RetryPlan struct {
	Job      protocol.CID
	Spec     api.RetrySpec // without Current, which SubmitRetry stores
	IsScript bool          // its tasks can have checkpoints
	IsCall   bool          // it is a durable call from Go
	// IsCurrent means that the working directory has submitted the job, and sends its current files.
	IsCurrent    bool
	ReturnsFiles bool

	files *retryFiles // nil for a call
}

// StoredFiles looks up what a job was sent; see sent.Job.
type StoredFiles interface {
	Shared(ctx context.Context) (sent.Shared, error)
	Commands(ctx context.Context) ([]api.CommandStatus, error)
	Command(ctx context.Context, index int) *sent.Task
}

// PlanRetry resolves the options of a retry, and lists its files; see retryFiles. It fetches those that are URLs.
func (p *Steps) PlanRetry(ctx context.Context, job protocol.CID, stored StoredFiles, o RetryOptions) (RetryPlan, error) {
	st, err := p.Node.JobStatus(ctx, job)
	if err != nil {
		return RetryPlan{}, err
	}
	const hint = "for a durable Python job, call retry() on the job that meshnode.attach returns; submit any other job again"
	if err := CheckCommands(st, hint); err != nil && st.Call == nil {
		return RetryPlan{}, err
	}

	plan := RetryPlan{Job: job, Spec: o.Spec, IsScript: st.Kind().Traits().FiniteScripts(), IsCall: st.Call != nil}
	dirs, err := p.addReplacements(&plan.Spec, o)
	if err != nil {
		return RetryPlan{}, err
	}
	p.checkReplacements(ctx, plan.Spec, st.Require)
	for _, name := range o.After {
		awaited, err := p.resolveDependency(ctx, slurm.Dependency{Job: name, Condition: protocol.AfterSuccess})
		if err != nil {
			return RetryPlan{}, err
		}
		plan.Spec.After = append(plan.Spec.After, awaited)
	}

	switch {
	case plan.IsCall && len(dirs) > 0:
		return RetryPlan{}, fmt.Errorf("%w: job %s is a call from Go, whose retry takes no files", api.ErrInput, job)
	case plan.IsCall:
		return plan, nil
	case !st.State.Ended() && !st.Kind().Traits().Repeats: // the node has a better reason for a schedule
		return RetryPlan{}, explainUnfinished(fmt.Errorf("%w: only a job that has ended can be retried", api.ErrNotFinished), job)
	}

	attempts, _ := sent.Attempts(ctx, p.Node, st, st.Submitter)
	plan.files = newRetryFiles(attempts, &plan.Spec, dirs, p.Notify)
	if plan.files.stored, err = stored.Shared(ctx); err != nil {
		return RetryPlan{}, explainUnreadable(err, st)
	}
	plan.IsCurrent = plan.files.selection != nil
	plan.ReturnsFiles = len(plan.files.stored.Command.Returns) > 0
	if err := plan.files.list(); err != nil {
		return RetryPlan{}, err
	}
	return plan, plan.files.checkFinished(ctx, stored)
}

func explainUnfinished(err error, job protocol.CID) error {
	return cause.WithHint(err, fmt.Sprintf("wait for it with: meshnode job wait %[1]s, or end it with: meshnode job cancel %[1]s", job))
}

func explainUnreadable(err error, st api.JobStatus) error {
	err = fmt.Errorf("reading the inputs of job %s: %w", st.Job, err)
	if st.Uncommitted {
		return cause.WithHint(err, "the job's submitter went offline before its files were copied: start that node, or run the commands again")
	}
	return err
}

// SubmitRetry uploads the files of a retry, and submits it.
func (p *Steps) SubmitRetry(ctx context.Context, plan RetryPlan) (api.Retried, error) {
	storing, release := context.WithCancel(ctx)
	defer release()
	if plan.files != nil {
		progress, done := p.Watch(StoringFiles)
		current, err := plan.files.store(p.Store.NewFileSet(storing, progress))
		done()
		if err != nil {
			return api.Retried{}, err
		}
		plan.Spec.Current = current
	}

	retried, err := p.Node.Retry(ctx, plan.Job, plan.Spec)
	if errors.Is(err, api.ErrNotFinished) {
		err = explainUnfinished(err, plan.Job)
	}
	if err == nil && plan.files != nil {
		plan.files.note(retried, dirrecord.Follows{Retries: plan.Job, After: plan.Spec.After})
	}
	return retried, err
}

// CheckCommands fails with the hint unless a job's tasks are shell commands.
func CheckCommands(st api.JobStatus, hint string) error {
	if st.Commands {
		return nil
	}
	return cause.WithHint(fmt.Errorf("job %s is not a job of meshnode submit or meshnode each", st.Job), hint)
}

// addReplacements adds the script and the files that the user has named to a retry, and returns the local directories.
func (p *Steps) addReplacements(spec *api.RetrySpec, o RetryOptions) (dirs []string, err error) {
	for _, name := range o.Files {
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			dirs = append(dirs, name)
			continue
		}
		files, err := p.replacements(name)
		if err != nil {
			return nil, err
		}
		spec.Files = append(spec.Files, files...)
	}

	if o.Script == "" {
		return dirs, nil
	}
	spec.Script = &api.Replacement{Name: taskName(o.Script), Path: o.Script}
	return dirs, location.CheckFile(o.Script)
}

// replacements describes a local file, or local copies of the files of a URL.
func (p *Steps) replacements(name string) ([]api.Replacement, error) {
	switch {
	case !location.IsRemote(name):
		return []api.Replacement{{Name: taskName(name), Path: name}}, location.CheckFile(name)
	case p.URLs == nil:
		return nil, location.Check(name)
	}
	return p.URLs.Copies(name)
}

// taskName returns the name that submit would give a local path.
func taskName(local string) string {
	if filepath.IsAbs(local) {
		return filepath.Base(local)
	}
	return path.Clean(local)
}
