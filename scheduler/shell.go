package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// An interactive shell is an at-most-once task whose node is chosen late. It waits in the queue like any
// script, and is bound to the first node that reports it as running. The manifest's chosen nodes serve only
// coordinators of earlier releases.
//
// The binding is soft state, so a new coordinator may award the task again. The shell still starts at most
// once: a run starts it only when the submitting client asks, and that client asks only one run.
// A run that is never asked holds its reservation until it times out.

// shellTimeout is how long a shell's node may be silent before the job fails. Its user's laptop may be the
// coordinator, and must not give the shell up while the worker still keeps it.
const shellTimeout = 15 * time.Minute

// trustedSilence bounds the silence after which a node's exit still counts as evidence. The failure detector
// forgets a silent node after 10 minutes, and it then looks like one that has stopped.
const trustedSilence = 9 * time.Minute

// shellTask is the task of a shell's job.
var shellTask protocol.Key

// isShell reports whether a job is one interactive shell.
func isShell(m *protocol.Manifest) bool {
	return m.Access.Shell && isOnce(m, shellTask.Stage) && m.Stages[shellTask.Stage].Tasks == 1
}

// shellRun tracks the node of a job's shell. It stays unbound for any other job.
//
// Invariant: node never changes once it is set.
type shellRun struct {
	plan   *Plan
	claims *claimTracker

	node        protocol.Chosen
	exit        string    // what the evidence says if the node's boot has ended, or ""
	silentSince time.Time // zero unless the node is out of reach without such evidence
}

func (r *shellRun) isBound() bool { return r.node.ID != "" }

// noteHeartbeat binds the shell if a node has just reported it as running.
func (r *shellRun) noteHeartbeat() {
	if r.isBound() || !isShell(r.plan.Manifest) {
		return
	}
	if c := r.claims.primary.of[shellTask]; c.running {
		r.node = protocol.Chosen{ID: c.by, Boot: c.boot}
	}
}

// noteNodes records the state of the shell's node. The nodes may include offline ones.
func (r *shellRun) noteNodes(now time.Time, nodes []Node) {
	if !r.isBound() {
		return
	}
	n := Node{Offline: true, Silent: true}
	if at := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == r.node.ID }); at >= 0 {
		n = nodes[at]
	}
	if !r.silentSince.IsZero() && now.Sub(r.silentSince) > trustedSilence {
		n.Silent = true
	}
	switch {
	case n.Offline && !n.Silent:
		r.exit = "has stopped"
	case !n.Offline && n.Boot != 0 && n.Boot != r.node.Boot:
		r.exit = "has restarted"
	default:
		r.exit = ""
	}
	if !n.Offline || !n.Silent {
		r.silentSince = time.Time{}
	} else if r.silentSince.IsZero() {
		r.silentSince = now
	}
}

// whyEnded returns the reason that the shell has ended without a result, or "". A claim outweighs the view
// of the nodes, which may be older than the last heartbeat.
func (r *shellRun) whyEnded(now time.Time) string {
	switch {
	case !isShell(r.plan.Manifest) || !r.plan.needed(shellTask) || !r.claims.empty():
		return ""
	case r.plan.closed(shellTask):
		return "the shell has ended: " + r.plan.whyClosed(shellTask)
	case r.exit != "":
		return fmt.Sprintf("the shell has ended, because its node %s %s", r.node.ID, r.exit)
	case !r.silentSince.IsZero() && now.Sub(r.silentSince) >= shellTimeout:
		return fmt.Sprintf("the shell has ended, because its node %s has been out of reach for %v", r.node.ID, shellTimeout)
	}
	return ""
}

// whyUnreachable explains a shell whose node is silent, and returns "" for any other.
func (r *shellRun) whyUnreachable() string {
	if r.silentSince.IsZero() {
		return ""
	}
	return fmt.Sprintf("the shell's node %s is out of reach; a shell never starts again, so the job fails at %s unless that node returns",
		r.node.ID, r.silentSince.Add(shellTimeout).UTC().Format(time.RFC3339))
}
