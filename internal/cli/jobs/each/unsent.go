package each

import (
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// maxUnsent is the number of unsent paths after which no further command is checked.
const maxUnsent = 32

// findUnsent returns the local paths that some commands name and will lack. Their exit status may not show it, as in
// "./tool {} | gzip".
func (r *runner) findUnsent(jobs []*plan.Job) (unsent []script.Unsent) {
	p, o := r.plan, r.plan.Options
	if o.Workdir != "" || o.EntryPoint { // the paths are the worker's, or no shell reads them
		return nil
	}
	spec := api.JobSpec{Env: p.Env, SealedEnv: p.SealedEnv, Require: o.Require}
	r.check = script.NewCommandCheck(script.Options{Project: o.Project, InImage: o.Image != nil, Spec: spec}, p.Functions())
	for _, j := range jobs {
		for _, u := range withOwnFlags(p, j, r.check.Unsent(commandOf(j))) {
			if !slices.ContainsFunc(unsent, func(known script.Unsent) bool { return known.Path == u.Path }) {
				unsent = append(unsent, u)
			}
		}
		if len(unsent) >= maxUnsent {
			break
		}
	}
	return unsent
}

func commandOf(j *plan.Job) script.Command {
	return script.Command{Shell: &j.Shell, Layout: j.Layout, Packed: j.Packed}
}

// withOwnFlags replaces --file with the flag that gives every command its own file, where a path comes from an argument.
// It drops the arguments that the user has declined to send.
func withOwnFlags(p *plan.Plan, j *plan.Job, unsent []script.Unsent) (kept []script.Unsent) {
	for _, u := range unsent {
		isArgument := slices.ContainsFunc(j.Args, func(arg string) bool { return path.Clean(arg) == u.Path })
		isSentByFile := len(u.Flags) == 1 && strings.HasPrefix(u.Flags[0], "--file ")
		switch {
		case isArgument && p.Options.Given("transfer"):
			continue
		case !isSentByFile || path.IsAbs(u.Path):
		case isArgument && len(j.Args) == 1 && len(p.Words) > 0:
			u.Flags = []string{"--transfer"}
		default:
			if template := templateOf(p, j, u.Path); template != "" {
				u.Flags = []string{"--transferfile " + shellword.Quote(template)}
			}
		}
		kept = append(kept, u)
	}
	return kept
}

// templateOf returns the word of the command whose replacement strings give a path for a job, or "".
func templateOf(p *plan.Plan, j *plan.Job, local string) string {
	for _, word := range advice.WordSeparator.Split(strings.Join(p.Words, " "), -1) {
		_, value, _ := strings.Cut(word, "=")
		for _, template := range []string{word, value} {
			if slices.Contains(p.PathsOf(template, j), local) {
				return template
			}
		}
	}
	return ""
}

// missedQuietly returns a warning if a command that has succeeded reports something local as missing, or "".
func (r *runner) missedQuietly(j *plan.Job, stderr []byte) string {
	if !script.ReportsMissing(stderr) {
		return ""
	}
	if hint := unsentArgument(r.plan, j, string(stderr), false); hint != "" || r.check == nil {
		return hint
	}
	missed := withOwnFlags(r.plan, j, r.check.Missed(commandOf(j), string(stderr)))
	if len(missed) == 0 {
		return ""
	}
	paths, hint := notice.DescribeUnsent(missed, "before the command, add")
	return "a command did not find what is only on this machine: " + paths + "\nhint: " + hint
}
