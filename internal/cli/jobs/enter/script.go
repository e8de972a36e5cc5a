package enter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
)

// script is the target of a forward to one task. The forward dials it through the SSH server of its node.
type script struct{ task api.RunningTask }

func (s script) String() string { return s.task.Name + " on " + s.task.NodeName }

func (script) checkPort(int) error { return nil }

func (s script) mayRunOn(p api.Peer) bool { return p.ID == s.task.Node }

func (script) run(ctx context.Context, f *Forward) error {
	dialer := sshclient.NewDialer(func(ctx context.Context) (io.ReadWriteCloser, error) { return f.client.OpenSSH(ctx, f.ref) })
	dialer.Observe = func(interrupted bool) { f.outage.observe(interrupted) }
	serving, abort := context.WithCancel(ctx)
	defer abort()
	served := make(chan struct{})
	go func() {
		defer close(served)
		sshclient.Accept(f.listener, func(conn net.Conn) { f.serve(serving, dialer, conn) }, f.complain)
	}()
	err := dialer.Wait(ctx)
	f.Close()
	if errors.Is(err, api.ErrEnded) {
		lifetime.Rest(ctx, DrainTimeout, served)
		err = nil
	}
	abort()
	dialer.Close()
	<-served
	return explain(ctx, err)
}

func (f *Forward) serve(ctx context.Context, dialer *sshclient.Dialer, local net.Conn) {
	defer context.AfterFunc(ctx, func() { sshclient.Reset(local) })()
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	slow := time.AfterFunc(slowDial, f.noteSlowDial)
	remote, err := dialer.Dial(dialing, f.Port)
	slow.Stop()
	cancel()
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, api.ErrEnded) {
			f.complain(fmt.Sprintf("a connection to port %d failed: %v", f.Port, err))
		}
		sshclient.Reset(local)
		return
	}
	f.noteSuccess()
	sshclient.Join(local, remote)
}
