package each

import (
	"context"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
)

// prepareEnvironment stores the environment of --python-env, --extra-env or --project. The caller must apply the result to
// its jobs, and close it.
func prepareEnvironment(ctx context.Context, home config.Home, p *plan.Plan, stderr io.Writer) (*pythonenv.Env, envplan.Plan, error) {
	o := p.Options
	hasEnvironment := o.PythonEnv != "" || len(o.ExtraEnvs) > 0 || o.Project
	if !hasEnvironment || o.OnEveryNode() {
		return nil, envplan.Plan{}, nil
	}
	planned, err := pipeline.PlanEnvironments(ctx, envplan.Request{
		Source: o.PythonEnv, Extra: o.ExtraEnvs, Words: []string{strings.Join(p.Words, " ")}, IsCommand: true, Files: o.BaseFiles,
		Project: o.Project, SamePaths: o.Project, InImage: o.Image != nil, Require: o.Require,
	}, notice.Printer(stderr))
	if err != nil {
		return nil, planned, err
	}
	env, err := pythonenv.Prepare(ctx, home, planned, stderr)
	p.Rules.Places = append(p.Rules.Places, env.Places()...)
	return env, planned, err
}
