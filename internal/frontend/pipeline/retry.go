package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/project"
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
	Spec     api.RetrySpec
	IsScript bool // its tasks can have checkpoints
	IsCall   bool // it is a durable call from Go
}

// PlanRetry resolves the options of a retry, and lists the files that it replaces. It fetches those that are URLs.
func (p *Steps) PlanRetry(ctx context.Context, job protocol.CID, o RetryOptions) (RetryPlan, error) {
	spec := o.Spec
	fetched, local, err := p.fetchCopies(o.Files)
	if err != nil {
		return RetryPlan{}, err
	}
	spec.Files = fetched
	st, err := p.Node.JobStatus(ctx, job)
	if err != nil {
		return RetryPlan{}, err
	}
	const hint = "for a durable Python job, call retry() on the job that meshnode.attach returns; submit any other job again"
	if err := CheckCommands(st, hint); err != nil && st.Call == nil {
		return RetryPlan{}, err
	}

	filter := &retryFilter{isProject: len(st.LeftOut) > 0}
	if err := addReplacements(&spec, local, o.Script, filter); err != nil {
		return RetryPlan{}, err
	}
	filter.report(p.Notify)
	if st.Kind().Traits().FiniteScripts() {
		omitFetched(&spec, job, local, p.Notify)
	}
	p.checkReplacements(ctx, spec, st.Require)
	for _, name := range o.After {
		awaited, err := p.resolveDependency(ctx, slurm.Dependency{Job: name, Condition: protocol.AfterSuccess})
		if err != nil {
			return RetryPlan{}, err
		}
		spec.After = append(spec.After, awaited)
	}
	return RetryPlan{Job: job, Spec: spec, IsScript: st.Kind().Traits().FiniteScripts(), IsCall: st.Call != nil}, nil
}

// SubmitRetry uploads the files of a retry, and submits it.
func (p *Steps) SubmitRetry(ctx context.Context, plan RetryPlan) (api.Retried, error) {
	retried, err := p.Node.Retry(ctx, plan.Job, plan.Spec)
	if errors.Is(err, api.ErrNotFinished) {
		err = cause.WithHint(err, fmt.Sprintf("wait for it with: meshnode job wait %[1]s, or end it with: meshnode job cancel %[1]s", plan.Job))
	}
	if err == nil && !plan.IsCall {
		noteRetry(retried.Job, plan)
	}
	return retried, err
}

// noteRetry adds a retry to the record of the working directory. It has the inputs of the earlier job, and the new files.
func noteRetry(job protocol.CID, plan RetryPlan) {
	record := dirrecord.Of(".")
	inputs := record.Sent(plan.Job)
	replaced := plan.Spec.Files
	if plan.Spec.Script != nil {
		replaced = append(slices.Clip(replaced), *plan.Spec.Script)
	}
	for _, f := range replaced {
		if info, err := os.Stat(f.Path); err == nil && inputs != nil {
			inputs[record.Key(f.Path)] = dirrecord.InputOf(info)
		}
	}
	record.NoteSent(job, dirrecord.Follows{Retries: plan.Job, After: plan.Spec.After}, inputs)
}

// CheckCommands fails with the hint unless a job's tasks are shell commands.
func CheckCommands(st api.JobStatus, hint string) error {
	if st.Commands {
		return nil
	}
	return cause.WithHint(fmt.Errorf("job %s is not a job of meshnode submit or meshnode each", st.Job), hint)
}

// fetchCopies returns local copies of the URLs among some files, and the other files.
func (p *Steps) fetchCopies(files []string) (fetched []api.Replacement, local []string, err error) {
	for _, name := range files {
		if !location.IsRemote(name) {
			local = append(local, name)
			continue
		}
		if p.URLs == nil {
			return nil, nil, location.Check(name)
		}
		copies, err := p.URLs.Copies(name)
		if err != nil {
			return nil, nil, err
		}
		fetched = append(fetched, copies...)
	}
	return fetched, local, nil
}

// addReplacements adds local files and directories to a retry, and its script unless that is "".
func addReplacements(spec *api.RetrySpec, files []string, fixedScript string, filter *retryFilter) error {
	for _, local := range files {
		if info, err := os.Stat(local); err == nil && info.IsDir() {
			if err := addFolder(spec, local, filter); err != nil {
				return err
			}
			continue
		}
		f, err := replacement(local)
		if err != nil {
			return err
		}
		spec.Files = append(spec.Files, f)
	}
	if fixedScript == "" {
		return nil
	}
	f, err := replacement(fixedScript)
	spec.Script = &f
	return err
}

// addFolder adds a local directory and its entries to a retry.
func addFolder(spec *api.RetrySpec, local string, filter *retryFilter) error {
	if err := filter.load(); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(local), ".", func(rest string, entry fs.DirEntry, err error) error {
		name, file := path.Join(taskName(local), rest), filepath.Join(local, rest)
		target, _ := os.Readlink(file) // most entries are not links
		isInnerLink := target != "" && !path.IsAbs(target) && filepath.IsLocal(path.Join(path.Dir(rest), target))
		switch {
		case err != nil:
			return fmt.Errorf("--file %s: %w", local, err)
		case entry.IsDir() && entry.Name() == project.BackupDir:
			return fs.SkipDir
		case rest != "." && filter.withholds(file):
			if entry.IsDir() {
				return fs.SkipDir
			}
		case entry.IsDir():
			spec.Folders = append(spec.Folders, name)
		case isInnerLink:
			if spec.Links == nil {
				spec.Links = map[string]string{}
			}
			spec.Links[name] = path.Clean(target)
		case datadir.IsKey(file):
			return fmt.Errorf("--file %s: %s is a private key, whose readers can impersonate a node; move it away", local, file)
		default:
			spec.Files = append(spec.Files, api.Replacement{Name: name, Path: file})
		}
		return nil
	})
}

// taskName returns the name that submit would give a local path.
func taskName(local string) string {
	if filepath.IsAbs(local) {
		return filepath.Base(local)
	}
	return filepath.ToSlash(local)
}

// replacement describes a local file.
func replacement(local string) (api.Replacement, error) {
	if err := location.CheckFile(local); err != nil {
		return api.Replacement{}, err
	}
	return api.Replacement{Name: taskName(local), Path: local}, nil
}
