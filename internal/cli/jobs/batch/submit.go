// Package batch is the logic of meshnode submit, meshnode shell, meshnode job retry and meshnode job shell.
//
// Each function serves one command, and is called once.
package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Submission holds the options of meshnode submit.
type Submission struct {
	script.Options
	SlurmOptions
	StartOptions
	After     []string // IDs or names of jobs
	PythonEnv string   // see envplan.Request
	ExtraEnvs []string // likewise
	// Pull stores the job's image for the nodes that meet a requirement. It is set if InImage is.
	Pull func(context.Context, protocol.Require) (*api.Image, error)
	// EndPull leaves the image's layers to the job. It is set if Pull is.
	EndPull func()
	Fetch   bundle.Fetch // for the URLs among Files
	// Share and ShareShell name the members for Spec.Access.
	Share, ShareShell []string

	AtOnce int // if positive, replaces the limit of an array
	DryRun bool
	Update bool // replace the service of the same name
	Wait   bool
	JSON   bool
	Strict bool // refuse a script that cannot run as written
}

// Submit submits a script and prints its job's ID. With Wait, it follows the job instead, and
// returns an error with the script's exit status if that is not 0. After [Submission.AsShell], it also
// connects this process's terminal to the job.
func Submit(ctx context.Context, home config.Home, c *localapi.Client, s Submission, stdout io.Writer, stderr *os.File) error {
	if err := checkServices(ctx, c, s); err != nil {
		return err
	}
	removeWrap, err := wrap(&s)
	if err != nil {
		return err
	}
	defer removeWrap()
	slurm, err := translate(ctx, c, &s, stderr)
	if err != nil {
		return err
	}
	defer slurm.Close()
	if err := cmp.Or(checkRanks(s.Spec.Ranks), checkEntryPoint(&s), s.limitArray()); err != nil {
		return err
	}
	if err := s.planStart(time.Now()); err != nil {
		return err
	}
	if err := resolveDependencies(ctx, c, &s); err != nil {
		return err
	}
	if err := resolveShares(ctx, c, &s); err != nil {
		return err
	}
	if slurm.TestOnly || s.DryRun {
		s.describeStart(stderr)
		return describeTest(&s, stderr)
	}
	env, err := prepareEnvironment(ctx, home, &s, stderr)
	if err != nil {
		return err
	}
	defer env.Close()
	id, job, err := send(ctx, c, s, env, stderr)
	if err != nil {
		return err
	}
	s.describeStart(stderr)
	if s.Cron != "" {
		warnOtherVersions(ctx, c, home.Command(), id, job.Spec.Name, stderr)
	}
	switch {
	case s.Spec.Access.Shell:
		return attend(ctx, c, id, job, s, stdout, stderr)
	case s.Wait && s.Parsable:
		fmt.Fprintln(stdout, id)
		defer forwardPort(ctx, c, id, s, stderr)()
		return wait(ctx, c, id, job, s, stderr, stderr)
	case s.Wait:
		fmt.Fprintf(stderr, "meshnode: submitted job %s\n", id)
		defer forwardPort(ctx, c, id, s, stderr)()
		return wait(ctx, c, id, job, s, stdout, stderr)
	}
	endsByItself := s.Cron == "" && s.Spec.Service.IsZero()
	if (s.Flat || s.Project) && endsByItself {
		fmt.Fprintf(stderr, "meshnode: when the job has ended, fetch its files with: meshnode job result %s --files DIR\n", id)
	}
	if s.Spec.Access.Port != 0 {
		fmt.Fprintf(stderr, "meshnode: reach its port with: %s forward %s\n", home.Command(), id)
	}
	submit.WarnOnlyCopy(ctx, c, id, stderr)
	return submit.PrintJob(stdout, id, s.JSON)
}

// limitArray applies AtOnce to the array, which may come from a directive.
func (s *Submission) limitArray() error {
	if s.AtOnce == 0 {
		return nil
	}
	if len(s.Array.Indexes) == 0 {
		return errors.New("--jobs limits the tasks of an array, so it needs --array; --cpus gives one script several CPUs")
	}
	s.Array.AtOnce = min(s.AtOnce, protocol.MaxTasks)
	return nil
}

// send packs the job's files and submits it.
func send(ctx context.Context, c *localapi.Client, s Submission, env *pythonenv.Env, stderr *os.File) (protocol.CID, *script.Job, error) {
	packing := progress.New(stderr, "storing files")
	storing, release := context.WithCancel(ctx)
	defer release()
	sharer := input.NewFileSet(storing, c, packing.Bytes)
	set, err := input.NewBundle(ctx, c, packing.Bytes)
	if err != nil {
		packing.Close()
		return "", nil, err
	}
	defer set.Close()
	defer context.AfterFunc(ctx, func() { set.Close() })() // interrupts the packing of large files
	var warnings []string
	var job *script.Job
	planned, err := script.NewPlan(s.Options)
	if !s.Spec.Service.IsZero() && len(s.Array.Indexes) > 0 {
		err = errors.New("a service cannot be an array; remove the script's --array, or --replicas")
	}
	if err == nil {
		to := script.Destination{Bundle: set, Sharer: sharer, Fetch: s.Fetch, Places: env.Places()}
		job, err = planned.Pack(to, func(text string) { warnings = append(warnings, text) })
	}
	packing.Close()
	for _, text := range warnings {
		fmt.Fprintln(stderr, "meshnode: warning: "+text)
	}
	switch {
	case ctx.Err() != nil:
		return "", nil, clierr.WithHint(context.Cause(ctx), "nothing was submitted")
	case errors.Is(err, script.ErrNoScript) && script.IsVolume(s.Words[0]): // to sbatch, -v means --verbose
		return "", nil, clierr.WithHint(err, script.VolumeAdvice)
	case errors.Is(err, script.ErrNoScript):
		return "", nil, clierr.WithHint(err, "to run a program that is installed on the nodes, put -- before it: "+
			asCommand(os.Args[1:], s.Words))
	case err != nil:
		return "", nil, err
	}
	if err := reportFiles(job, s.Strict, stderr); err != nil {
		return "", nil, err
	}
	if s.SamePaths() {
		submit.WarnOtherPaths(ctx, c, job.Spec.Require, stderr)
	}
	if err := env.Apply(&job.Spec); err != nil {
		return "", nil, err
	}
	if s.InImage {
		defer s.EndPull() // before the wait, during which this process or its node may die
		if job.Spec.Image, err = s.Pull(ctx, job.Spec.Require); err != nil {
			return "", nil, err
		}
	}
	if err := linkVersions(ctx, c, &job.Spec, s.Update, stderr); err != nil {
		return "", nil, err
	}
	show := progress.New(stderr, "sending")
	id, err := c.Submit(ctx, job.Spec, show.Bytes)
	show.Close()
	switch {
	case err != nil && ctx.Err() != nil:
		return "", nil, clierr.WithHint(err, "the job was probably not accepted; check with: meshnode job ls")
	case err != nil:
		return "", nil, advice.Submit(ctx, render.FetchNames(ctx, c).ReplaceInError(err))
	}
	return id, job, nil
}

// resolveAfter resolves the values of --after.
func resolveAfter(ctx context.Context, c *localapi.Client, texts []string) ([]protocol.CID, error) {
	var jobs []protocol.CID
	for _, text := range texts {
		st, err := findJob(ctx, c, "--after", text)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, st.Job)
	}
	return jobs, nil
}

// findJob returns the status of the job that a flag names.
func findJob(ctx context.Context, c *localapi.Client, flag, text string) (st api.JobStatus, err error) {
	job, err := resolve.Job(ctx, c, text, api.UseRead, os.Stderr)
	if err == nil {
		st, err = c.JobStatus(ctx, job)
	}
	if err != nil {
		return st, clierr.WithHint(fmt.Errorf("%s: %w", flag, err), "list the jobs with: meshnode job ls")
	}
	return st, nil
}
