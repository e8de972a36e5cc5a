package pipeline

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// maxScriptLog is the longest log that job logs reads.
const maxScriptLog = 256 << 20

// Checked holds options that Check has accepted.
type Checked struct {
	options Options
	job     script.Options // what follows from them without the script and the mesh
	atOnce  int            // if positive, replaces the limit of an array

	allVariables bool // --env _
}

// Check refuses options that conflict, and then bad values. It reads no file and needs no node.
func Check(o Options) (Checked, error) {
	if o.ProjectAll {
		o.Project = true
	}
	set := o.inEffect()
	if err := o.checkConflicts(set); err != nil {
		return Checked{}, err
	}
	if err := cmp.Or(o.checkValues(), checkServiceValues(o.Spec.Service, set), o.checkStartValues(set)); err != nil {
		return Checked{}, err
	}
	return o.parse()
}

// Shared holds the options that meshnode each has too, and for which the same rules hold.
type Shared struct {
	Image, EntryPoint, PullAgain bool
	DryRun, JSON                 bool
	LogLimit                     int64
}

// CheckShared is like Check for those options.
func CheckShared(o Shared) error {
	set := optionSet{"image": o.Image, "entrypoint": o.EntryPoint, "pull-again": o.PullAgain, "dry-run": o.DryRun, "json": o.JSON}
	return cmp.Or(set.refuse(sharedConflicts), checkLogLimit(o.LogLimit))
}

func (o *Options) checkConflicts(set optionSet) error {
	if o.Shell {
		for _, flag := range NotForShells {
			if set[flag] || o.given(flag) {
				return errors.New("--" + flag + " applies to meshnode submit, but not to a shell")
			}
		}
	}
	return cmp.Or(set.refuse(sharedConflicts), set.refuse(flagConflicts))
}

// checkValues checks the range of each option that any kind of job may have.
func (o *Options) checkValues() error {
	tries, priority := o.Spec.Policy.Tries, o.Spec.Policy.Priority
	expire, port := o.Spec.Expire, o.Spec.Access.Port
	switch {
	case !isDefaultOrUpTo(tries, o.given("retries"), protocol.MaxRetries):
		return fmt.Errorf("--retries is the number of tries and must be from 1 to %d", protocol.MaxRetries)
	case priority < -protocol.MaxPriority || priority > protocol.MaxPriority:
		return fmt.Errorf("--priority must be from %d to %d", -protocol.MaxPriority, protocol.MaxPriority)
	case !isDefaultOrUpTo(expire, o.given("expire"), script.MaxRunTime):
		return errors.New("--expire must be positive and at most 359d")
	case !isDefaultOrUpTo(port, o.given("port"), math.MaxUint16):
		return fmt.Errorf("--port must be from 1 to %d", math.MaxUint16)
	case o.Workdir != "" && !path.IsAbs(o.Workdir):
		return errors.New("--workdir takes an absolute directory on the nodes; without it, the job gets a temporary one")
	case o.namesNothing() && o.Image == "":
		return script.ErrEmpty
	}
	return cmp.Or(checkLogLimit(o.Spec.LogLimit), shellcmd.CheckReturns(o.Returns))
}

// isDefaultOrUpTo reports whether an option is unset, or positive and at most the limit.
func isDefaultOrUpTo[T int | time.Duration](value T, given bool, limit T) bool {
	if value == 0 {
		return !given
	}
	return 0 < value && value <= limit
}

func checkLogLimit(limit int64) error {
	if limit > maxScriptLog {
		return errors.New("--log-limit must be at most 256MiB; write a longer log to a file, and --return it")
	}
	return nil
}

// parse converts the options that are text, and decides what the job runs.
func (o *Options) parse() (c Checked, err error) {
	c.options = *o
	c.job = script.Options{
		Words: o.Words, IsCommand: o.runsCommand(), InImage: o.Image != "", EntryPoint: o.runsEntryPoint(),
		Project: o.Project, ProjectAll: o.ProjectAll, Files: o.Files, Returns: o.Returns, Workdir: o.Workdir, Checkpoint: o.Checkpoint,
		Timeout: o.Timeout, Grace: o.Grace, Output: o.Output, Spec: o.Spec,
	}
	if o.Jobs != "" {
		if c.atOnce, err = strconv.Atoi(o.Jobs); err != nil || c.atOnce < 1 {
			return Checked{}, fmt.Errorf("--jobs must be a positive number, not %q", o.Jobs)
		}
	}
	if o.Array != "" {
		if c.job.Array, err = script.ParseArray(o.Array); err != nil {
			return Checked{}, fmt.Errorf("--array: %w", err)
		}
	}
	variables, all := jobenv.Split(o.Env)
	c.allVariables = all
	env, err := jobenv.Parse(variables, os.LookupEnv)
	if err != nil {
		return Checked{}, err
	}
	c.job.Spec.Env = slices.Concat(o.Spec.Env, env)

	switch {
	case o.Shell:
		runShell(&c.job, o.Terminal)
	case c.job.EntryPoint && c.job.IsCommand && o.Wrap == "":
		runEntryPoint(&c.job, o.Image)
	}
	return c, nil
}

// runShell makes a job an interactive shell.
func runShell(job *script.Options, terminal string) {
	job.Words = []string{shellcmd.InteractiveShell}
	job.Spec.Access.Shell = true
	job.Spec.Name = cmp.Or(job.Spec.Name, "shell")
	const term = "TERM="
	if !slices.ContainsFunc(job.Spec.Env, func(v string) bool { return strings.HasPrefix(v, term) }) {
		job.Spec.Env = append(job.Spec.Env, term+terminal)
		job.Spec.Unsealed = append(slices.Clip(job.Spec.Unsealed), "TERM")
	}
}

// runEntryPoint makes the words of a command the arguments of an image's entry point.
func runEntryPoint(job *script.Options, image string) {
	job.Words = slices.Concat([]string{shellcmd.EntryPoint}, job.Words)
	job.Spec.Name = cmp.Or(job.Spec.Name, protocol.Cut(image, script.MaxTitle))
}
