package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// A joining node serves no local API until a member has admitted it. It describes its wait in the
// process file, where other commands find it.

const (
	// joinWarningDelay is how long a joining node waits before it prints a warning. On a good network,
	// joining takes a moment.
	joinWarningDelay = 3 * time.Second
	// joinPoll is how often it checks whether its addresses have changed.
	joinPoll = 250 * time.Millisecond
	// maxWarningAddrs bounds the addresses of members in the warning.
	maxWarningAddrs = 8
	// maxCommandAddrs bounds the node's own addresses in the command that the user must copy.
	maxCommandAddrs = 4
)

// Joining describes a node that no member has admitted yet.
type Joining struct {
	Trying  []string `json:"trying"`            // where it looks for a member, as HOST:PORT
	Addrs   []string `json:"addrs"`             // where a member can dial it, best first
	Problem string   `json:"problem,omitempty"` // why the last dials failed
}

func (j Joining) equal(other Joining) bool {
	return slices.Equal(j.Trying, other.Trying) && slices.Equal(j.Addrs, other.Addrs) && j.Problem == other.Problem
}

// text says what the node is waiting for.
func (j Joining) text() string {
	text := "no member has admitted this node yet; still trying " + quantity.JoinUpTo(j.Trying, ", ", maxWarningAddrs)
	if j.Problem != "" {
		text += " (" + j.Problem + ")"
	}
	return termtext.Printable(text)
}

// hint says how to end the wait.
func (j Joining) hint() string {
	return `if this machine cannot reach the node that created the token, connect from there:
  meshnode peer add ` + strings.Join(j.Addrs[:min(len(j.Addrs), maxCommandAddrs)], " ") + `
Check that the other node is running, and that the firewall on one side allows its node's port.
If a router or a cloud provider forwards a public address to this machine, use that address in
the command. If it forwards one to the other, restart that with --announce and create a new token.`
}

// withoutLoopback drops the loopback addresses, unless there are no others.
func withoutLoopback(addrs []string) []string {
	outside := slices.DeleteFunc(slices.Clone(addrs), func(a string) bool {
		return strings.HasPrefix(a, "/ip4/127.") || strings.HasPrefix(a, "/ip6/::1/")
	})
	if len(outside) == 0 {
		return addrs
	}
	return outside
}

// reportJoining keeps the process file up to date while n waits to be admitted, and warns once if
// that takes long. The function that it returns ends that, and may be called twice.
func (o *Options) reportJoining(ctx context.Context, n *node.Node, process *processLock) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer process.update(func(p *Process) { p.Joining = nil })
		var last Joining
		warn := o.joinWarner()
		began := time.Now()
		for range lifetime.Ticks(ctx, joinPoll) {
			now := Joining{Trying: n.Seeking(), Addrs: withoutLoopback(n.Addrs())}
			if len(now.Trying) == 0 || len(now.Addrs) == 0 {
				continue // the node is not joining, or does not listen yet
			}
			now.Problem = n.SeekingProblem()
			if !now.equal(last) {
				last = now
				process.update(func(p *Process) { p.Joining = &now })
			}
			if time.Since(began) >= joinWarningDelay {
				warn(now)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// joinWarner returns a function that warns at its first call. A dial may take longer than that to fail, so it
// reports the first problem later if necessary.
func (o *Options) joinWarner() func(Joining) {
	warned, explained := false, false
	return func(j Joining) {
		switch {
		case !warned:
			o.warnNotAdmitted(j)
		case !explained && j.Problem != "" && o.Unadmitted == nil:
			fmt.Fprintf(os.Stderr, "meshnode: %s\n", termtext.Printable(j.Problem))
		}
		warned = true
		explained = explained || j.Problem != ""
	}
}

func (o *Options) warnNotAdmitted(j Joining) {
	if o.Unadmitted != nil {
		o.Unadmitted(j.Addrs)
		return
	}
	fmt.Fprintf(os.Stderr, "meshnode: %s\nhint: %s\n", j.text(), j.hint())
}

// ExplainJoining replaces the error that no node is running if one is, and waits to be admitted. It
// returns other errors unchanged. The node's own process must not call it; see Running.
func ExplainJoining(err error) error {
	none, ok := errors.AsType[*localapi.NotRunningError](err)
	if !ok {
		return err
	}
	p, _ := Running(none.Dir) // err stands if the process cannot be found
	if p == nil || p.Joining == nil {
		return err
	}
	waiting := fmt.Errorf("the node in %s is waiting to join its mesh: %s", none.Dir, p.Joining.text())
	return cause.WithRemoteHint(waiting, p.Joining.hint())
}
