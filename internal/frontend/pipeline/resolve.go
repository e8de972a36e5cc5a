package pipeline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/frontend/jobenv"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/protocol"
)

// Description is a submission whose options are complete, and agree with each other. It names nodes, jobs and
// members as the mesh does.
type Description struct {
	Job script.Options
	// Begin is the start time as the user or the script has written it, and Zone is its time zone.
	Begin string
	Zone  *time.Location
	// DryRun means that the user or the script asks for Preview instead of Upload.
	DryRun bool
	// AllowLarge starts as in Options. A caller that has asked the user may set it, and call Plan again.
	AllowLarge bool

	notes     []string // for the Summary
	variables jobenv.Report

	allVariables bool // see Checked

	options   Options
	temporary cleanups
}

// Close removes the temporary files of Job. The later steps read them, and so do the methods of their script.Job.
func (d *Description) Close() { d.temporary.run() }

// inEffect is like Options.inEffect, after the script's directives.
func (d *Description) inEffect() optionSet {
	job := &d.Job
	set := d.options.inEffect()
	set["array"] = len(job.Array.Indexes) > 0
	set["nodes"] = job.Spec.Ranks.Nodes > 0
	set["first-only"] = job.Spec.Ranks.FirstOnly
	set["host-network"] = job.Spec.Ranks.HostNetwork
	set[entryCommand] = job.EntryPoint && job.IsCommand
	set[shims] = job.Adapt != nil
	return set
}

// Resolve completes the options from the script and the mesh. The caller must close the result.
func (p *Steps) Resolve(ctx context.Context, c Checked) (*Description, error) {
	d := &Description{Job: c.job, Begin: c.options.Begin, DryRun: c.options.DryRun, AllowLarge: c.options.AllowLarge, options: c.options}
	d.allVariables = c.allVariables
	if err := p.complete(ctx, d, c.atOnce); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (p *Steps) complete(ctx context.Context, d *Description, atOnce int) error {
	spec := &d.Job.Spec
	if err := p.resolveNodes(ctx, &spec.Require); err != nil {
		return err
	}
	if d.Job.InImage {
		if err := p.Image.CheckNodes(ctx, spec.Require); err != nil {
			return err
		}
		spec.Require.Labels = append(slices.Clip(spec.Require.Labels), protocol.LabelImages)
	}

	directed, err := p.applySlurm(ctx, d)
	if err != nil {
		return err
	}
	if err := d.inEffect().refuse(scriptConflicts); err != nil {
		return err
	}
	if err := PlacePrograms(ctx, p.Node, d.Job.Native(), &spec.Require, p.Notify); err != nil {
		return err
	}
	if atOnce > 0 {
		d.Job.Array.AtOnce = min(atOnce, protocol.MaxTasks)
	}

	if err := d.resolveStart(time.Now()); err != nil {
		return err
	}
	if starttime.EitherDaySuffices(d.options.Cron) {
		p.Notify(EitherDay{})
	}
	if err := p.resolveDependencies(ctx, spec, d.options.dependencies(directed)); err != nil {
		return err
	}
	return p.resolveShares(ctx, &spec.Access, &d.options)
}

// resolveNodes completes the shortened IDs of a requirement, and reports the names that no member has.
func (p *Steps) resolveNodes(ctx context.Context, need *protocol.Require) (err error) {
	if len(need.Nodes) == 0 {
		return nil
	}
	if need.Nodes, err = p.Names.Nodes(ctx, need.Nodes); err != nil {
		return err
	}
	peers, _, unlisted := p.Node.AllPeers(ctx) // the next request reports a failure
	for _, name := range need.Nodes {
		isNamed := func(member api.Peer) bool { return member.Name == name || member.ID.String() == name }
		if unlisted == nil && !slices.ContainsFunc(peers, isNamed) {
			p.Notify(UnknownNode{name})
		}
	}
	return nil
}

// everyone stands for all members in --share and --share-shell.
const everyone = "all"

// resolveShares fills in the members that may enter the job.
func (p *Steps) resolveShares(ctx context.Context, access *protocol.Access, o *Options) error {
	if len(o.Share)+len(o.ShareShell) == 0 {
		return nil
	}
	find, err := p.Names.Members(ctx)
	if err != nil {
		return err
	}
	if access.SharePort, err = memberIDs(o.Share, find); err != nil {
		return fmt.Errorf("--share: %w", err)
	}
	if access.ShareShell, err = memberIDs(o.ShareShell, find); err != nil {
		return fmt.Errorf("--share-shell: %w", err)
	}
	return nil
}

func memberIDs(texts []string, find FindMember) (ids []string, err error) {
	for _, text := range texts {
		id, err := find(text)
		switch {
		case text == everyone && err == nil:
			return nil, fmt.Errorf("a member is named %s; write its ID, %s, or '%s' for every member", everyone, id, api.Everyone)
		case text == everyone || text == api.Everyone:
			ids = append(ids, api.Everyone)
		case text == "":
			return nil, errors.New("a member's name must not be empty")
		case err != nil:
			return nil, cause.WithHint(err, "list the members with: meshnode member ls")
		default:
			ids = append(ids, id.String())
		}
	}
	return ids, nil
}
