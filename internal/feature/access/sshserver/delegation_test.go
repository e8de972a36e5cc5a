package sshserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

var delegated = Request{Job: request.Job, For: protocol.JobID([]byte("calling job"))}

// callingJob implements Delegations for one job.
type callingJob struct {
	submitter peer.ID
	err       error
	ended     chan struct{}
}

func (j callingJob) Confirm(context.Context, peer.ID, protocol.CID) (*rights.Delegation, error) {
	return &rights.Delegation{Manifest: &protocol.Manifest{Submitter: j.submitter}}, j.err
}

func (j callingJob) AwaitEnd(ctx context.Context, _ *rights.Delegation) error {
	lifetime.Await(ctx, j.ended)
	return cmp.Or(ctx.Err(), api.ErrNoAccess)
}

func TestTaskGetsOnlyTheDeclaredPortUntilItsJobEnds(t *testing.T) {
	for _, from := range []peer.ID{dave, bob} { // bob's own shell must not count
		w := newWorker(t, shared())
		job := callingJob{submitter: alice, ended: make(chan struct{})}
		w.Delegations = job
		stream, err := w.enter(from, delegated)
		ok(t, err)
		client, err := sshclient.New(stream)
		ok(t, err)
		t.Cleanup(func() { _ = client.Close() })

		if _, err := client.NewSession(); !refusedAs(err, ssh.Prohibited) {
			t.Errorf("a session: %v", err)
		}
		if _, err := client.Dial("tcp", "localhost:9000"); !refusedAs(err, ssh.Prohibited) {
			t.Errorf("an undeclared port: %v", err)
		}
		_, err = client.Dial("tcp", "localhost:8000")
		ok(t, err)
		close(job.ended)
		eventually(t, "the connection ends", func() bool { return w.task.sockets.Load() == 0 })
	}
}

func TestTaskDoesNotGetItsWorkersRights(t *testing.T) {
	for name, c := range map[string]struct {
		target *protocol.Manifest
		job    callingJob
		want   error
	}{
		"no share":    {shared(), callingJob{submitter: dave}, api.ErrNoAccess},
		"no port":     {&protocol.Manifest{Submitter: alice}, callingJob{submitter: alice}, api.ErrNoAccess},
		"ended":       {shared(), callingJob{submitter: alice, err: api.ErrNoAccess}, api.ErrNoAccess},
		"unconfirmed": {shared(), callingJob{submitter: alice, err: rights.ErrUnconfirmed}, rights.ErrUnconfirmed},
	} {
		w := newWorker(t, c.target)
		w.Delegations = c.job
		if _, err := w.enter(alice, delegated); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDelegatedRequestNeedsItsOwnFrame(t *testing.T) {
	for kind, q := range map[frame.Kind]Request{frameRequest: delegated, frameDelegated: request} {
		_, err := readRequest(bytes.NewReader(frame.Append(nil, kind, protocol.Encode(q))))
		if !errors.Is(err, frame.ErrMalformed) {
			t.Errorf("frame %c: %v", kind, err)
		}
	}
}

func TestDelegationRules(t *testing.T) {
	type world struct {
		manifest protocol.Manifest
		state    protocol.JobState
		roles    map[peer.ID]string
	}
	now := time.Now()
	replaced := func(ago time.Duration) func(*world) {
		return func(w *world) {
			w.state.State = protocol.StateCancelled
			w.state.Cause = protocol.CauseReplaced
			w.state.Finished = now.Add(-ago)
		}
	}
	for name, c := range map[string]struct {
		change func(*world)
		want   bool
	}{
		"running":              {func(*world) {}, true},
		"removed submitter":    {func(w *world) { delete(w.roles, alice) }, false},
		"no worker":            {func(w *world) { w.roles[bob] = protocol.RoleStore }, false},
		"secrets for others":   {func(w *world) { w.manifest.Secrets = &protocol.Secrets{Recipients: []peer.ID{carol}} }, false},
		"expired":              {func(w *world) { w.manifest.RunUntil = now.Add(-time.Second) }, false},
		"canceled":             {func(w *world) { w.state.State = protocol.StateCancelled }, false},
		"running elsewhere":    {func(w *world) { w.state.Nodes = []peer.ID{carol} }, false},
		"just replaced":        {replaced(time.Second), true},
		"replaced an hour ago": {replaced(time.Hour), false},
	} {
		w := &world{
			manifest: protocol.Manifest{Submitter: alice, RunUntil: now.Add(time.Hour)},
			state:    protocol.JobState{State: protocol.StateRunning, Nodes: []peer.ID{bob}},
			roles:    map[peer.ID]string{alice: protocol.RoleSubmit, bob: protocol.RoleWork},
		}
		c.change(w)
		d := &rights.Delegation{Worker: bob, Manifest: &w.manifest}
		hasRole := func(id peer.ID, role string) bool { return w.roles[id] == role }
		err := cmp.Or(d.CheckSigned(now, hasRole), d.CheckOpen(now, w.state))
		if got := err == nil && d.IsListed(w.state); got != c.want {
			t.Errorf("%s: allowed = %t, %v", name, got, err)
		}
	}
}
