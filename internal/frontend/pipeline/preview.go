package pipeline

import (
	"context"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

// Preview lists all that a job would send and leave out. It has no values of variables.
type Preview struct {
	Files          []shellcmd.File // by their paths from the working directory
	Public, Sealed []string        // variables; secrets count as sealed
	LeftOut        protocol.LeftOut
}

// NewPreview returns the preview of a job with the given files.
func NewPreview(spec *api.JobSpec, files []shellcmd.File, left protocol.LeftOut) Preview {
	sealed := jobenv.Names(slices.Concat(spec.Env, spec.SealedEnv, spec.Secrets))
	sealed = slices.DeleteFunc(sealed, func(name string) bool { return slices.Contains(spec.Unsealed, name) })
	return Preview{Files: files, Public: slices.Sorted(slices.Values(spec.Unsealed)), Sealed: sealed, LeftOut: left}
}

// Preview replaces Upload in a dry run. It checks the files and variables, and has the same notices. It stores
// nothing, builds no environment, and fetches neither URLs nor the image.
func (p *Steps) Preview(ctx context.Context, plan Plan) (Preview, error) {
	files, warnings, err := plan.filesBeforeBuild()
	if err != nil {
		return Preview{}, err
	}
	if err := protocol.CheckSealedEnv(plan.description.Job.Spec.SealedEnv); err != nil {
		return Preview{}, err
	}
	listing, release := context.WithCancel(ctx)
	defer release()
	to := script.Destination{Bundle: discard{bundlefile.NewEncoder(io.Discard)}, Sharer: p.Store.NewFileSet(listing, nil), DryRun: true}
	for _, local := range plan.Environments.Paths {
		to.Places = append(to.Places, shellcmd.Place{Path: local})
	}
	if p.URLs != nil {
		to.Fetch = p.URLs.TaskFiles
	}

	job, err := files.Pack(to, func(text string) { warnings = append(warnings, text) })
	if err != nil {
		return Preview{}, err
	}
	return NewPreview(&job.Spec, job.Files(), plan.leftOut(job)), p.reportJob(plan, job, warnings)
}

// filesBeforeBuild returns the files to send, without those that building the environments has yet to create. It
// returns a warning for each of those.
func (p Plan) filesBeforeBuild() (files *script.Plan, warnings []string, err error) {
	if !p.buildsEnvironment() {
		return p.Files, nil, nil
	}
	job := p.description.Job
	job.Listing = p.listing
	job.Files = nil
	for _, file := range p.description.Job.Files {
		if script.IsAbsent(file) {
			warnings = append(warnings, "--file "+file+" does not exist; the submission fails unless building the environment creates it")
		} else {
			job.Files = append(job.Files, file)
		}
	}
	files, err = script.NewPlan(job)
	return files, warnings, err
}

// discard is a bundlefile.Writer that stores nothing.
type discard struct{ bundlefile.Adder }

func (discard) Finish() (string, error) { return "", nil }
func (discard) Close() error            { return nil }
