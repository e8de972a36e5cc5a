package each

import (
	"context"
	"io"
	"os"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// confirmSize fails if --project=all would send more than the user agrees to.
func confirmSize(ctx context.Context, o *plan.Options) error {
	if !o.ProjectAll || o.AllowLarge {
		return nil
	}
	return submit.ConfirmSize(ctx, new(project.Listing).CheckSize(), os.Stdin, os.Stderr)
}

// projectVariables returns a job that has only the variables of a project's commands, and a report on them.
func projectVariables(p *plan.Plan) (api.JobSpec, jobenv.Report) {
	spec := api.JobSpec{Env: p.Env, Secrets: p.Options.Secrets}
	report := jobenv.Inherit(&spec, "", jobenv.Export{ProjectAll: p.Options.ProjectAll}, os.Environ())
	return spec, report
}

// completeProject records what a project leaves out, and prints its summary.
func (r *runner) completeProject(ctx context.Context, env envplan.Plan, stderr io.Writer) {
	_, variables := projectVariables(r.plan)
	r.leftOut = slices.Concat(r.bundle.LeftOut(), variables.LeftOut).Truncated()

	notify := notice.Printer(stderr)
	notify(pipeline.Summary{Notes: slices.Concat([]string{r.bundle.ProjectNote()}, env.Notes, variables.Sealed), LeftOut: r.leftOut})
	for _, text := range variables.Problems {
		notify(pipeline.Problem(text))
	}
	flags := slices.Clone(env.Flags)
	for _, link := range r.bundle.UnsentLinks() {
		flags = append(flags, "--file "+shellword.Quote(link))
	}
	pipeline.Suggest(notify, flags)
}

// dryRun prints the commands that would run. For a project, it lists the files and variables on stderr.
func dryRun(ctx context.Context, p *plan.Plan, width int, stdout, stderr io.Writer) error {
	if p.Options.Project {
		p.OnBundle = func(b *bundle.Bundle) {
			spec, variables := projectVariables(p)
			notice.PrintPreview(stderr, pipeline.NewPreview(&spec, b.SharedFiles(), slices.Concat(b.LeftOut(), variables.LeftOut)))
		}
	}
	return p.DryRun(ctx, width, stdout)
}
