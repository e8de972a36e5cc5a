package batch

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/pythonenv"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

// prepareEnvironment stores the environments of a submission, and reports those that its script will miss. The
// caller must apply the result to the job, and close it.
func prepareEnvironment(ctx context.Context, home config.Home, s *Submission, stderr io.Writer) (*pythonenv.Env, error) {
	if _, err := os.Stat(s.Words[0]); err != nil && !s.IsCommand {
		return nil, nil // script.Build reports it
	}
	plan, err := pythonenv.Plan(ctx, envplan.Request{
		Source: s.PythonEnv, Extra: s.ExtraEnvs, Words: s.Words, IsCommand: s.IsCommand, Files: s.Files,
		Project: s.Project, Slurm: s.Slurm, SamePaths: s.SamePaths(), InImage: s.InImage,
	}, stderr)
	if err != nil {
		return nil, err
	}
	if len(plan.Problems) > 0 && s.Strict {
		return nil, clierr.WithHint(errors.New("the script would not get the environment that it asks for"),
			"follow the warnings above, or submit it without --strict")
	}
	env, err := pythonenv.Prepare(ctx, home, plan, stderr)
	s.PythonEnv = plan.Source
	return env, err
}
