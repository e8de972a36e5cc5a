// Package each runs the commands of meshnode each. It submits a [plan.Plan] as one or more jobs,
// prints and logs the results, and applies --retries and --halt.
//
// [Run] handles results one at a time, and must be called only once for a plan.
package each

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/cli/jobs/receive"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/data/bundlefile"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
	"github.com/meshnode/meshnode/internal/frontend/parallel/bundle"
	"github.com/meshnode/meshnode/internal/frontend/parallel/plan"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// stageName is the stage that runs the commands.
const stageName = "each"

// cancelTimeout bounds the time to cancel a job when the run ends early.
const cancelTimeout = 10 * time.Second

// Run runs the commands of a plan on the mesh and writes their output to stdout. Notes about
// the plan go to stderr. Progress and the commands' own errors go to the process's standard error.
func Run(ctx context.Context, home config.Home, p *plan.Plan, stdout, stderr io.Writer) error {
	o := p.Options
	if (o.Verify != 0 || o.SpotCheck != 0) && p.UsesSlot() {
		return errors.New("a command's job slot differs between runs, so {%} cannot be combined with --verify or --spot-check")
	}
	p.OnLayout = func(jobs []*plan.Job) { noteTransfers(stderr, p, jobs) }
	selected, err := selectNodes(ctx, home, p, stderr)
	if err != nil {
		return err
	}
	if o.Image != nil { // only now, so that the selection reports the nodes that cannot run it
		o.Require.Labels = append(slices.Clip(o.Require.Labels), protocol.LabelImages)
	}
	width, err := concurrency(ctx, home, p)
	if err != nil {
		return err
	}
	if o.DryRun {
		return p.DryRun(ctx, width, stdout)
	}
	c, err := home.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	var set bundlefile.Writer
	if o.OnEveryNode() && o.Image == nil { // this process sends the files, without a job
		set, err = bundlefile.NewSpool()
	} else {
		storing, release := context.WithCancel(ctx)
		defer release()
		p.Rules.Sharer = input.NewFileSet(storing, c, nil)
		set, err = input.NewBundle(storing, c, nil)
	}
	if err != nil {
		return err
	}
	defer set.Close()
	env, err := prepareEnvironment(ctx, home, p, stderr)
	if err != nil {
		return err
	}
	defer env.Close()
	ready, err := p.Prepare(ctx, width, set)
	if err != nil {
		return err
	}
	if o.Project {
		notify := submit.NoticePrinter(stderr)
		notify(pipeline.Note(ready.Bundle.ProjectNote()))
		pipeline.ReportPlaces(ctx, c, o.Require, notify)
	}
	r := &runner{plan: p, client: c, bundle: ready.Bundle, python: env, out: stdout, errout: os.Stderr}
	r.fetch = func(ctx context.Context, d api.TaskDone, w io.Writer) error { return c.Cat(ctx, d.Result, w) }
	if p.Concurrency != (parallel.Concurrency{}) {
		r.atOnce = min(width, protocol.MaxTasks)
	}
	if err := r.openLog(); err != nil {
		return err
	}
	defer r.close()
	r.files.Project = o.Project
	defer r.files.Report(r.errout)
	r.todo = p.Pending(ready.Jobs, r.log)
	r.tally.Total = len(r.todo)
	sent := r.todo
	if o.OnEveryNode() { // each node has its own pending commands
		sent = ready.Jobs
	} else if o.Resumes() {
		warnOfMissingOutputs(r.errout, ready.Jobs, r.todo, o)
	}
	if err := r.seal(sent, set); err != nil {
		return err
	}
	if o.Image != nil && len(sent) > 0 {
		if r.image, err = o.Image.Store(ctx, selected.restrict(o.Require)); err != nil {
			return err
		}
	}
	if o.Detach {
		return r.detach(ctx)
	}
	if o.LineBuffer || o.Ungroup {
		fmt.Fprintln(r.errout, "meshnode: note: -u and --line-buffer have no effect; a command's output appears when it ends")
	}
	if o.Progress || o.ETA || o.Bar {
		r.show = progress.New(r.errout, "each")
		defer r.show.Close()
	}
	switch {
	case o.OnEveryNode():
		err = r.onEveryNode(ctx, selected, ready.Jobs)
	case selected != nil:
		err = r.onSelected(ctx, selected)
	default:
		err = r.all(ctx)
	}
	return cmp.Or(err, r.files.Err())
}

// seal completes the bundle with the commands. All jobs of the run read this one set, so a retry
// gets the original files even if a command has overwritten them.
func (r *runner) seal(jobs []*plan.Job, set bundlefile.Writer) (err error) {
	for _, j := range jobs {
		if err := r.bundle.Seal(&j.Shell, j.Packed); err != nil {
			return err
		}
	}
	r.input, err = set.Finish()
	return err
}

// detach submits the commands and prints their job's ID.
func (r *runner) detach(ctx context.Context) error {
	switch most := r.plan.MaxPerJob(); {
	case len(r.todo) == 0:
		return errors.New("there are no arguments, so there are no commands to run")
	case len(r.todo) > most:
		return clierr.WithHint(fmt.Errorf("%d commands exceed the limit of %d for one job, and --detach submits only one job",
			len(r.todo), most), "submit the arguments in several batches")
	}
	r.names = render.FetchNames(ctx, r.client)
	job, err := r.submit(ctx, r.todo)
	if err != nil {
		return err
	}
	submit.WarnOnlyCopy(ctx, r.client, job, r.errout)
	expiry := time.Now().Add(r.plan.Options.Lifetime())
	fmt.Fprintf(r.errout, "meshnode: note: the job expires in %s, at %s, unless it has finished; --expire sets this limit\n",
		r.plan.Options.Lifetime(), render.Time(&expiry))
	return submit.PrintJob(r.out, job, r.plan.Options.JSON)
}

// runner is one run of a plan's commands.
type runner struct {
	plan   *plan.Plan
	client *localapi.Client
	bundle *bundle.Bundle
	python *pythonenv.Env
	image  *api.Image // nil without --image
	input  string     // the bundle that bundle filled
	atOnce int        // 0 for one command per slot
	out    io.Writer
	errout *os.File
	fetch  func(context.Context, api.TaskDone, io.Writer) error // writes a command's report

	todo   []*plan.Job
	retry  []*plan.Job // failed commands that will be retried
	log    *parallel.Log
	names  render.Names
	tally  parallel.Tally
	order  order
	show   *progress.Display
	failed *failedCommand // the failed command with the lowest number
	unsent string         // a warning about an argument that a successful command did not find
	files  receive.Receiver
	lost   result.LostEffects
	safety submit.Safety
	halted bool
	atHalt parallel.Tally // the tally when the --halt condition was met
}

func (r *runner) openLog() (err error) {
	switch o := r.plan.Options; o.Joblog {
	case "":
	case "-":
		r.log, err = parallel.StreamLog(r.out)
	default:
		r.log, err = parallel.OpenLog(o.Joblog, o.Resumes())
	}
	return err
}

func (r *runner) close() {
	if r.log != nil {
		_ = r.log.Close() // each line was written
	}
}

// all runs the pending commands and their retries.
func (r *runner) all(ctx context.Context) error {
	r.names = render.FetchNames(ctx, r.client)
	for i, j := range r.todo {
		r.order.place(j, i)
	}
	for len(r.todo) > 0 && !r.halted {
		wave := r.todo[:min(len(r.todo), r.plan.MaxPerJob())]
		r.todo = r.todo[len(wave):]
		if err := r.wave(ctx, wave); err != nil {
			return err
		}
		if len(r.todo) == 0 {
			r.todo, r.retry = r.retry, nil
		}
	}
	if err := r.finishHeld(ctx); err != nil {
		return err
	}
	return r.status()
}

// wave runs commands as one job of the mesh.
func (r *runner) wave(ctx context.Context, jobs []*plan.Job) error {
	if err := r.logUnknown(jobs); err != nil {
		return err
	}
	job, err := r.submit(ctx, jobs)
	if err != nil {
		return err
	}
	// SIGPIPE would kill this process and leave the job running, as in "each ... | head". While the
	// signal is caught, the write fails instead.
	pipe := make(chan os.Signal, 1)
	signal.Notify(pipe, syscall.SIGPIPE)
	defer signal.Stop(pipe)
	defer r.watch(ctx, job)()
	ended := 0
	st, err := r.client.Follow(ctx, job, stageName, func(d api.TaskDone) error {
		if d.Index < 0 || d.Index >= len(jobs) {
			return fmt.Errorf("the node reported command %d of %d", d.Index+1, len(jobs))
		}
		ended++
		return r.ended(ctx, job, jobs[d.Index], d)
	})
	switch {
	case errors.Is(err, errHalted):
		return r.cancel(ctx, job)
	case isClosedOutput(err):
		return cmp.Or(r.cancel(ctx, job), clierr.WithStatus(clierr.Printed(err), clierr.StatusSignal+int(syscall.SIGPIPE)))
	case advice.IsDisconnected(err):
		return r.disconnected(err, job)
	case err != nil:
		lost := r.cancel(ctx, job)
		if errors.As(err, new(*clierr.SignalError)) || errors.As(context.Cause(ctx), new(*clierr.SignalError)) {
			r.noteCancelled()
		}
		return errors.Join(err, lost)
	case ended < len(jobs) && !r.halted:
		st.Error = r.names.Replace(st.Error)
		if err := advice.JobError(st); err != nil {
			return clierr.WithHint(fmt.Errorf("%d of %d commands did not finish: %w%s", len(jobs)-ended, len(jobs), err, r.dropped()),
				"with --joblog FILE, --resume runs only the unfinished commands")
		}
		return clierr.WithHint(fmt.Errorf("the results of %d of %d commands are out of reach", len(jobs)-ended, len(jobs)),
			"try again with: meshnode job result "+job.String())
	}
	return nil
}

func (r *runner) noteCancelled() {
	finished := r.tally.Failed + r.tally.Succeeded
	fmt.Fprintf(r.errout, "meshnode: cancelled: %d of %d commands had finished%s\n", finished, r.tally.Total, r.dropped())
}

// dropped completes the message about a run that has ended early, if it drops any results. Held results are
// neither printed nor logged, so that the output of --resume continues in order.
func (r *runner) dropped() string {
	text := ""
	if len(r.plan.Rules.Returns) > 0 {
		text += "; the files of unfinished commands are dropped"
	}
	if held := len(r.order.held); held > 0 {
		text += fmt.Sprintf("; -k drops the output and files of %s after an unfinished one", render.Count(held, "finished command"))
	}
	return text
}

// isClosedOutput reports whether err comes from writing to a pipe whose reader has exited. Errors of
// the node's socket are not of the type os.PathError.
func isClosedOutput(err error) bool {
	var failed *os.PathError
	return errors.As(err, &failed) && errors.Is(failed, syscall.EPIPE)
}

// disconnected explains how to continue after the connection to the submitting node is lost. Commands
// that were already submitted keep running.
func (r *runner) disconnected(err error, job protocol.CID) error {
	more := []string{"this prints all output again, in the order of the arguments"}
	if r.log != nil {
		more = append(more, "or repeat the command there with --resume to run the commands that "+r.plan.Options.Joblog+" lacks")
	}
	if left := len(r.todo) + len(r.retry); left > 0 {
		more = append(more, render.Count(left, "command")+" had not been submitted yet")
	}
	flags := ""
	if len(r.plan.Rules.Returns) > 0 {
		flags = " --files DIR"
	}
	return r.safety.Disconnected(fmt.Errorf("%d of %d commands had finished: %w",
		r.tally.Failed+r.tally.Succeeded, r.tally.Total, err), job, flags, strings.Join(more, "; "))
}

// cancel cancels the rest of a job, even if ctx is already done.
func (r *runner) cancel(ctx context.Context, job protocol.CID) error {
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
	defer end()
	if err := r.client.Cancel(ctx, job); err != nil && !errors.Is(err, api.ErrEnded) {
		return clierr.WithHint(fmt.Errorf("commands may still run: cancelling job %s: %w", job, err), "cancel it with: meshnode job cancel "+job.String())
	}
	return nil
}

func (r *runner) submit(ctx context.Context, jobs []*plan.Job) (protocol.CID, error) {
	spec := r.spec(jobs)
	if err := r.python.Apply(&spec); err != nil {
		return "", err
	}
	job, err := r.client.Submit(ctx, spec, nil)
	if err != nil {
		return "", advice.Submit(ctx, r.names.ReplaceInError(err))
	}
	return job, nil
}

// spec describes the job of some commands.
func (r *runner) spec(jobs []*plan.Job) api.JobSpec {
	pieces := make([][]api.Piece, len(jobs))
	for i, j := range jobs {
		pieces[i] = j.Packed.Pieces
	}
	o, text := r.plan.Options, protocol.Cut(cmp.Or(strings.Join(r.plan.Words, " "), "commands"), submit.MaxTitle)
	spec := api.JobSpec{
		Name: protocol.Cut(cmp.Or(o.Name, "each "+text), protocol.MaxName),
		Stages: []api.StageSpec{{
			Name: stageName, Inputs: []string{r.input}, Pieces: pieces,
			Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: text, Errands: true}},
		}},
		FileSet: r.bundle.FileSet, Env: r.plan.Env, Secrets: o.Secrets, Memory: o.Memory, Output: math.MaxInt64,
		Timeout: o.Lifetime(), Expire: o.Expire, Require: o.Require, Image: r.image, LogLimit: o.LogLimit,
		Policy: protocol.Policy{Priority: o.Priority, AtOnce: r.atOnce, Delay: o.Delay, Once: o.Once, Speculate: o.Speculate},
	}
	spec.Policy.Verify, spec.Policy.SpotCheck = o.Verify, o.SpotCheck
	spec.Policy.JobSlots = r.plan.UsesSlot()
	spec.Policy.WaitForNode = o.Detach
	if o.Detach && o.Retries > 1 { // otherwise this process submits the retries
		spec.Policy.Tries = o.Retries
	}
	spec.Attached = !o.Detach && !o.Safe
	if o.Priority != 0 {
		spec.Policy.Queue = protocol.ByPriority
	}
	return spec
}

// errHalted stops following a job when the --halt condition is met.
var errHalted = errors.New("halted")

// status prints the run's summary and returns its exit status as an error, or nil for status 0.
func (r *runner) status() error {
	tally := r.tally
	if r.halted {
		tally = r.atHalt
	}
	status := r.plan.Halt.Status(tally)
	if r.failed != nil {
		fmt.Fprintln(r.errout, "meshnode: "+r.failed.text(r.tally, r.halted))
		if hint := missingFile(r.plan, r.failed.x); hint != "" {
			fmt.Fprintln(r.errout, "hint: "+hint)
		}
	} else if r.unsent != "" {
		fmt.Fprintln(r.errout, "meshnode: warning: "+r.unsent)
	}
	r.lost.Print(r.errout)
	if status == 0 {
		return nil
	}
	return clierr.WithStatus(clierr.Printed(errors.New("commands failed")), status)
}

// concurrency returns the number of commands that run at once, or 0 if that is one per slot and nothing
// depends on the number. It asks the node only if the number depends on the mesh.
func concurrency(ctx context.Context, home config.Home, p *plan.Plan) (int, error) {
	if p.Options.OnEveryNode() {
		return 1, nil // each node runs one command at a time
	}
	if n := p.Concurrency.Fixed(); n > 0 {
		return n, nil
	}
	dividesBySlots := p.Options.Multi || p.Options.ContextMulti
	limitsBySlots := !p.Options.DryRun && p.Concurrency != parallel.Concurrency{}
	if !dividesBySlots && !limitsBySlots {
		return 0, nil
	}
	c, err := home.Dial()
	if err != nil && p.Options.DryRun {
		return 0, fmt.Errorf("without -j N, -X and -m divide the arguments by the mesh's slots: %v", err) // %w would print only err
	}
	if err != nil {
		return 0, err
	}
	defer c.Close()
	peers, _, err := c.AllPeers(ctx)
	slots := 0
	for _, peer := range peers {
		slots += commandsAtOnce(peer, p.Options.Require)
	}
	return p.Concurrency.Of(slots), err
}

const (
	// largeTransfer is the size from which a run mentions the files that it sends automatically.
	largeTransfer = 1 << 30
	// maxNamedFiles bounds the files that this note names.
	maxNamedFiles = 5
)

// noteTransfers lists the arguments that are sent as files: always in a dry run, and otherwise if
// they are large and the user did not ask for it.
func noteTransfers(stderr io.Writer, p *plan.Plan, jobs []*plan.Job) {
	seen := map[string]bool{}
	var named []string
	var total int64
	for _, j := range jobs {
		for _, arg := range j.Layout.Args {
			if seen[arg.Local] {
				continue
			}
			seen[arg.Local] = true
			if info, err := os.Stat(arg.Local); err == nil && !info.IsDir() {
				total += info.Size()
			}
			if len(named) < maxNamedFiles {
				named = append(named, render.Printable(arg.Local))
			}
		}
	}
	surprising := total >= largeTransfer && p.Rules.Args != bundle.SendAll
	if len(seen) == 0 || !p.Options.DryRun && !surprising {
		return
	}
	fmt.Fprintf(stderr, "meshnode: note: sending %s (%s) as files, unless you pass --transfer=false: %s\n",
		render.Count(len(seen), "argument"), quantity.FormatBytes(total), render.List(named, len(seen)))
}

// errorStatus is the exit status of each for errors other than failed commands.
const errorStatus = 255

// WithErrorStatus gives err the exit status that distinguishes it from failed commands.
func WithErrorStatus(err error) error {
	if err == nil || errors.As(err, new(*clierr.StatusError)) || errors.As(err, new(*clierr.SignalError)) {
		return err
	}
	return clierr.WithStatus(err, errorStatus)
}
