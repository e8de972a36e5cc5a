package task

import (
	"context"
	"errors"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/envsetup"
	"github.com/meshnode/meshnode/internal/exec/envspec"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
)

// provideEnvironments provides what a program's files describe, and removes that description from them.
func (t *running) provideEnvironments(ctx context.Context, p *localProgram, image *command.Image) (*envsetup.Environments, error) {
	at := slices.IndexFunc(p.files, func(f subprocess.File) bool { return f.Name == envspec.FileName })
	if at < 0 {
		return &envsetup.Environments{}, nil
	}
	description := p.files[at].Path
	p.files = slices.Delete(p.files, at, at+1)

	m, cfg := t.w.Manifest, &t.r.cfg
	owner := tenant.Of(m.Submitter, m.Require.Network)
	provided, err := cfg.Environments.Provide(ctx, description, envsetup.Task{
		Job: t.w.Job, Sandbox: cfg.Tenants.NameOf(owner), Image: image, Reporter: &t.w,
		Start: cfg.Tenants.Guard(cfg.Subprocesses.Run, owner),
		Base:  subprocess.Run{Limits: m.Limits, Env: t.withHost(t.jobEnv()), Redact: t.secrets.Redacted()},
	})
	if missing, is := errors.AsType[*envsetup.MissingError](err); is {
		return nil, lost(missing.Set, missing.Cause)
	}
	return provided, err
}
