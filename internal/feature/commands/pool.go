package commands

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/core/pool/callhost"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/feature/commands/callworker"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/direct"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/protocol"
)

// StartWorker implements callhost.Commands.
func (h *Host) StartWorker(ctx context.Context, w callhost.Worker) (calls.Program, error) {
	e := w.Engage
	blocks := &task.Tracker{Getter: w.Blocks}
	files, release, err := h.Children.Files(ctx, blocks, e.Program.Files)
	blocks.End()
	if err != nil {
		return nil, fmt.Errorf("fetching the program's files: %w", err)
	}

	owner := tenantOf(w)
	setup := command.Setup{Files: command.Files{Shipped: files}, Slots: e.Reserve.Cores, Mounts: h.mountsFor(owner, "", e.Reserve.Mounts)}
	ownProgram := command.ProgramVar + "=" + command.OwnProgram() // it receives the files of a nested pool
	run := h.confine(subprocess.Run{
		Program: command.Single{Setup: setup, Text: e.Program.Command},
		Limits:  protocol.Limits{Memory: h.Node.Memory, Elastic: true},
		Env:     slices.Concat(launch.WithHome(w.Env), []string{ownProgram}, secret.Env(e.Secrets)),
		Redact:  secret.Values(e.Secrets),
	}, w.Grant)

	runner := h.Tenants.Guard(h.Residents.Run, owner)
	if e.Program.Errands {
		return direct.NewWorker(ctx, direct.Config{Runner: runner, Base: run, Release: release, JobSlots: &h.jobSlots, Observer: w.Observer}), nil
	}
	defer release() // each command gets its own copies
	return callworker.Start(ctx, runner, run, w.Observer)
}

// tenantOf returns the tenant of a worker that a member engages.
func tenantOf(w callhost.Worker) tenant.Tenant {
	c := w.Engage.Confinement
	claimed := tenant.Tenant{Name: c.Tenant, Network: c.Network}
	switch {
	case c.Tenant == "":
		return tenant.Of(w.From, c.Network)
	case w.IsLocal:
		return claimed
	}
	return claimed.Via(w.From)
}

// ConfinementOf implements callhost.Commands.
func (*Host) ConfinementOf(ctx context.Context) (_ protocol.Confinement, confined bool) {
	t, confined := tenant.FromContext(ctx)
	return protocol.Confinement{Tenant: t.Name, Network: t.Network}, confined
}
