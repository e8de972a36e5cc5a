package pipeline

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// checkServiceValues checks the range of each option of a service.
func checkServiceValues(service protocol.Service, set optionSet) error {
	switch {
	case set["ready"] && !isRequestPath(service.Ready):
		return fmt.Errorf("--ready must be a path such as /health, not %q", service.Ready)
	case set["startup"] && service.Startup <= 0:
		return errors.New("--startup must be positive")
	case set["idle"] && service.Idle <= 0:
		return errors.New("--idle must be positive")
	case set["per-replica"] && service.PerReplica <= 0:
		return errors.New("--per-replica must be positive")
	}
	return nil
}

func isRequestPath(text string) bool {
	_, err := url.ParseRequestURI(text)
	isPath := err == nil && strings.HasPrefix(text, "/")
	return isPath && !strings.Contains(text, " ") && len(text) <= protocol.MaxName
}

// linkVersions makes an update replace the service that has its name. It warns if that was probably forgotten.
func (p *Steps) linkVersions(ctx context.Context, spec *api.JobSpec, update bool) error {
	if !spec.Kind().Traits().Replicas {
		return nil
	}
	finding, cancel := context.WithCancel(ctx)
	defer cancel()
	running, err := p.Node.FindTask(finding, api.TaskRef{Job: spec.Name}, func(api.JobStatus) { cancel() }) // only an ordinary job makes it wait
	if update && errors.Is(err, api.ErrNoAccess) {
		running, err = p.findUnshared(ctx, spec.Name)
	}
	isOrdinary := err == nil || finding.Err() != nil || errors.Is(err, api.ErrUnknownTask)
	isAbsent := errors.Is(err, api.ErrUnknownJob) || errors.Is(err, api.ErrEnded)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case running.Service && update:
		spec.Name = running.Name // the user may have written MEMBER/NAME
		spec.Service.Replaces = []protocol.CID{running.Job}
	case running.Service:
		p.Notify(ServiceStays{spec.Name})
	case !update:
	case isOrdinary || isAbsent:
		return cause.WithHint(fmt.Errorf("--update: this node has no running service named %q", spec.Name),
			"give its name with --name, as MEMBER/NAME if it is another member's, or leave out --update to start a new one")
	default:
		return fmt.Errorf("--update: %w", err)
	}
	return nil
}

// findUnshared describes a job that this node may not enter. An admin may yet update it, which the node decides.
func (p *Steps) findUnshared(ctx context.Context, name string) (api.RunningTask, error) {
	job, err := p.Names.Job(ctx, name, api.UseEnter) // the same job as for FindTask, checked against its manifest
	if err != nil {
		return api.RunningTask{}, err
	}
	st, err := p.Node.JobStatus(ctx, job)
	return api.RunningTask{Job: job, Name: st.Name, Service: st.Kind().Traits().Replicas}, err
}

// updateNotices names the versions that serve during an update, and what the update drops. The newest version may
// be an update that never got ready.
func (p *Steps) updateNotices(ctx context.Context, update *api.JobSpec) (notices []Notice) {
	wasSticky := false
	var shared protocol.Access
	versions := slices.Clone(update.Service.Replaces)
	for i := 0; i < len(versions); i++ {
		st, err := p.Node.JobStatus(ctx, versions[i])
		if err != nil || !st.Kind().Traits().Replicas || st.State.Ended() {
			continue
		}
		if i == 0 { // it lists all earlier versions
			versions = append(versions, st.Service.Replaces...)
		}
		notices = append(notices, VersionReplaced{Job: st.Job, Serving: st.Service.Ready > 0})
		if st.Service.Sticky {
			wasSticky = true
		}
		if m, err := p.manifest(ctx, st.Job); err == nil { // the submission reports a missing manifest
			shared.SharePort = append(shared.SharePort, m.Access.SharePort...)
			shared.ShareShell = append(shared.ShareShell, m.Access.ShareShell...)
		}
	}

	if wasSticky && !update.Service.Sticky {
		notices = append(notices, StickinessDropped{})
	}
	return append(notices, droppedSharing(shared, update.Access)...)
}

func (p *Steps) manifest(ctx context.Context, job protocol.CID) (*protocol.Manifest, error) {
	doc, err := p.Store.Block(ctx, job)
	if err != nil {
		return nil, err
	}
	return protocol.OpenManifest(doc)
}

// droppedSharing reports the flags whose absence from an update locks members out. A changed list is deliberate.
func droppedSharing(before, after protocol.Access) (notices []Notice) {
	lacksShell := func(member string) bool {
		return !slices.Contains(after.ShareShell, member) && !slices.Contains(after.ShareShell, api.Everyone)
	}
	if len(after.SharePort) == 0 && slices.ContainsFunc(before.SharePort, lacksShell) {
		notices = append(notices, SharingDropped{Flag: "--share"})
	}
	if len(after.ShareShell) == 0 && len(before.ShareShell) > 0 {
		notices = append(notices, SharingDropped{Flag: "--share-shell"})
	}
	return notices
}

// awaitedVersion returns the job to wait for, given the service that a name or ID has led to. A name means the
// oldest open version: the wait passes on to its successors, and outlasts an update that is canceled.
func (p *Steps) awaitedVersion(ctx context.Context, written string, found api.JobStatus) (protocol.CID, error) {
	if byName := written == found.Name || strings.HasSuffix(written, "/"+found.Name); !byName {
		return found.Job, nil
	}
	for _, job := range slices.Backward(found.Service.Replaces) {
		switch st, err := p.Node.JobStatus(ctx, job); {
		case errors.Is(err, api.ErrUnknownJob):
		case err != nil:
			return "", fmt.Errorf("looking up an earlier version of service %s: %w", written, err)
		case st.Kind().Traits().Replicas && !st.State.Ended():
			return job, nil
		}
	}
	return found.Job, nil
}
