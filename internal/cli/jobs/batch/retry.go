package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/args/pathcheck"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// RetryOptions holds the options of meshnode job retry.
type RetryOptions struct {
	Spec   api.RetrySpec // without its local files and its dependencies
	Script string        // a fixed script, or ""
	Files  []string      // new versions of other files
	After  []string      // IDs or names of jobs
	Wait   bool
	JSON   bool
}

// Retry reruns the failed commands of a job as a new job, and prints that job's ID.
func Retry(ctx context.Context, c *localapi.Client, job protocol.CID, o RetryOptions, stdout io.Writer, stderr *os.File) error {
	const hint = "for a durable Python job, call retry() on the job that meshnode.attach returns; submit any other job again"
	if err := checkCommands(ctx, c, job, hint); err != nil {
		return err
	}
	spec, err := o.spec(ctx, c)
	if err != nil {
		return err
	}
	retried, err := c.Retry(ctx, job, spec)
	if errors.Is(err, api.ErrNotFinished) {
		return clierr.WithHint(err, fmt.Sprintf("wait for it with: meshnode job wait %[1]s, or end it with: meshnode job cancel %[1]s", job))
	} else if err != nil {
		return advice.Submit(ctx, render.FetchNames(context.WithoutCancel(ctx), c).ReplaceInError(err))
	}
	text := fmt.Sprintf("rerunning %d of %s", retried.Commands, render.Count(retried.Commands+retried.Kept, "command"))
	if len(retried.Replaced) > 0 {
		text += " with a new " + render.Printable(strings.Join(retried.Replaced, ", "))
	}
	fmt.Fprintf(stderr, "meshnode: %s; the new job's result will be complete: meshnode job result %s\n", text, retried.Job)
	if saved := render.Count(retried.Checkpoints, "checkpoint"); retried.Resumed {
		fmt.Fprintf(stderr, "meshnode: resuming from %s; to start over instead, cancel the new job and pass --resume=false\n", saved)
	} else if retried.Checkpoints > 0 {
		fmt.Fprintf(stderr, "meshnode: ignoring %s, because a file was replaced; to resume instead, cancel the new job and pass --resume\n", saved)
	}
	for _, gone := range retried.Without {
		fmt.Fprintf(stderr, "meshnode: warning: job %s was removed or has expired, so the retry lacks any files that it returned\n", gone)
	}
	if o.JSON {
		err = render.JSONLine(stdout, retried)
	} else {
		_, err = fmt.Fprintln(stdout, retried.Job)
	}
	if err != nil || !o.Wait {
		return err
	}
	st, err := submit.Wait(ctx, c, retried.Job, stderr)
	if err != nil && ctx.Err() != nil {
		return clierr.WithHint(err, "the job is still running; wait again with: meshnode job wait "+retried.Job.String())
	}
	if err = cmp.Or(err, advice.CommandsError(st)); err == nil {
		fmt.Fprintf(stderr, "meshnode: fetch its output and any returned files with: meshnode job result %s --files DIR\n", retried.Job)
	}
	return err
}

func (o RetryOptions) spec(ctx context.Context, c *localapi.Client) (api.RetrySpec, error) {
	spec := o.Spec
	for _, local := range o.Files {
		if info, err := os.Stat(local); err == nil && info.IsDir() {
			if err := addFolder(&spec, local); err != nil {
				return spec, err
			}
			continue
		}
		f, err := replacement(local)
		if err != nil {
			return spec, err
		}
		spec.Files = append(spec.Files, f)
	}
	if o.Script != "" {
		f, err := replacement(o.Script)
		if err != nil {
			return spec, err
		}
		spec.Script = &f
	}
	var err error
	spec.After, err = resolveAfter(ctx, c, o.After)
	return spec, err
}

// addFolder adds a local directory and everything in it to a retry.
func addFolder(spec *api.RetrySpec, local string) error {
	return fs.WalkDir(os.DirFS(local), ".", func(rest string, entry fs.DirEntry, err error) error {
		name, file := path.Join(taskName(local), rest), filepath.Join(local, rest)
		target, _ := os.Readlink(file) // most entries are not links
		isInnerLink := target != "" && !path.IsAbs(target) && filepath.IsLocal(path.Join(path.Dir(rest), target))
		switch {
		case err != nil:
			return fmt.Errorf("--file %s: %w", local, err)
		case entry.IsDir() && entry.Name() == bundle.BackupDir:
			return fs.SkipDir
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
	if err := pathcheck.IsFile(local); err != nil {
		return api.Replacement{}, err
	}
	return api.Replacement{Name: taskName(local), Path: local}, nil
}

// checkCommands fails with the hint unless a job's tasks are shell commands.
func checkCommands(ctx context.Context, c *localapi.Client, job protocol.CID, hint string) error {
	st, err := c.JobStatus(ctx, job)
	if err == nil && !st.Commands {
		err = clierr.WithHint(fmt.Errorf("job %s is not a job of meshnode submit or meshnode each", job), hint)
	}
	return err
}
