package released

import (
	"context"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// Set is a tenant.Set whose methods take the released description of a run. A nil Set confines nothing.
type Set tenant.Set

// Describe calls tenant.Set.Describe.
func (s *Set) Describe() *sandbox.Description { return (*tenant.Set)(s).Describe() }

// CanSeal calls tenant.Set.CanSeal.
func (s *Set) CanSeal() bool { return (*tenant.Set)(s).CanSeal() }

// Serve calls tenant.Set.Serve.
func (s *Set) Serve(listen tenant.ListenFunc) { (*tenant.Set)(s).Serve(listen) }

// Confine calls tenant.Set.Confine.
func (s *Set) Confine(r *Run, t tenant.Tenant) (release func(), err error) {
	return s.confine(r, t, nil)
}

// Guard is like tenant.Set.Guard.
func (s *Set) Guard(run Runner, t tenant.Tenant, readable ...string) Runner {
	return func(ctx context.Context, r Run) (subprocess.Report, error) {
		release, err := s.confine(&r, t, readable)
		if err != nil {
			return subprocess.Report{}, err
		}
		defer release()
		return run(ctx, r)
	}
}

func (s *Set) confine(r *Run, t tenant.Tenant, readable []string) (release func(), err error) {
	confined := subprocess.Run{Program: r.program(), Env: r.Env}
	release, err = (*tenant.Set)(s).Confine(&confined, t, readable...)
	if setup, ok := command.SetupOf(confined.Program); ok {
		r.Sandbox, r.Env = setup.Sandbox, confined.Env
	}
	return release, err
}
