package dial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

func TestDialFailurePicksTheMostSpecificCause(t *testing.T) {
	at := func(addr string, err error) swarm.TransportError {
		return swarm.TransportError{Address: ma.StringCast(addr), Cause: err}
	}
	silent := fmt.Errorf("dial: %w", context.DeadlineExceeded)
	refused := fmt.Errorf("dial: %w", syscall.ECONNREFUSED)
	away := &auth.RefusedError{Reason: auth.ErrSpent, Text: "spent"}
	const near, far, farther = "/ip4/127.0.0.1/tcp/5", "/ip4/10.0.0.1/tcp/5", "/ip4/10.0.0.2/tcp/5"
	for name, c := range map[string]struct {
		err   error
		cause Cause
		addr  string
	}{
		"one":                 {&swarm.DialError{DialErrors: []swarm.TransportError{at(far, refused)}}, CauseRefused, "10.0.0.1:5"},
		"loopback alone":      {&swarm.DialError{DialErrors: []swarm.TransportError{at(near, refused)}}, CauseRefused, "127.0.0.1:5"},
		"loopback is ignored": {&swarm.DialError{DialErrors: []swarm.TransportError{at(near, refused), at(far, silent)}}, CauseSilent, "10.0.0.1:5"},
		"the nearest":         {&swarm.DialError{DialErrors: []swarm.TransportError{at(far, silent), at(farther, refused)}}, CauseRefused, "10.0.0.2:5"},
		"not admitted":        {&swarm.DialError{DialErrors: []swarm.TransportError{at(far, refused), at(near, away)}}, CauseTurnedAway, ""},
		"another key": {&swarm.DialError{DialErrors: []swarm.TransportError{at(far, fmt.Errorf("tls: %w", sec.ErrPeerIDMismatch{}))}},
			CauseOtherNode, "10.0.0.1:5"},
		"no meshnode": {&swarm.DialError{DialErrors: []swarm.TransportError{
			at(far, fmt.Errorf("failed to negotiate security protocol: %w", io.EOF)),
		}}, CauseStranger, "10.0.0.1:5"},
		"out of date": {&swarm.DialError{DialErrors: []swarm.TransportError{
			at(far, fmt.Errorf("failed to negotiate security protocol: %w", protocol.ErrExpired)),
		}}, CauseOutOfDate, "10.0.0.1:5"},
		"no route":   {&swarm.DialError{DialErrors: []swarm.TransportError{at(far, syscall.EHOSTUNREACH)}}, CauseNoRoute, "10.0.0.1:5"},
		"no address": {fmt.Errorf("looking: %w", ErrNoAddress), CauseNoAddress, ""},
		"other":      {errors.New("who knows"), CauseOther, ""},
	} {
		f := newFailure(c.err, api.LinkNone, time.Now())
		if f.Cause != c.cause || f.Addr != c.addr {
			t.Errorf("%s: %s at %q, want %s at %q", name, f.Cause, f.Addr, c.cause, c.addr)
		}
	}
}

// TestRefusalIsEvidenceOnlyOnAWorkingRoute checks the cause of a failure by the kind of the last link.
func TestRefusalIsEvidenceOnlyOnAWorkingRoute(t *testing.T) {
	const addr = "/ip4/10.0.0.1/tcp/5"
	at := func(addr string, err error) swarm.TransportError {
		return swarm.TransportError{Address: ma.StringCast(addr), Cause: err}
	}
	refused, silent := at(addr, syscall.ECONNREFUSED), at(addr, context.DeadlineExceeded)
	noRelay := at("/p2p-circuit", errors.New("no relay"))
	relayRefused := at("/ip4/45.0.0.1/tcp/1/p2p/"+meshtest.NewID(t).String()+"/p2p-circuit", syscall.ECONNREFUSED)
	proxyRefused := at(addr, &tcphost.ProxyError{Direct: context.DeadlineExceeded, Err: syscall.ECONNREFUSED})
	bothRefused := at(addr, &tcphost.ProxyError{Direct: syscall.ECONNREFUSED, Err: syscall.ECONNREFUSED})
	type failed = []swarm.TransportError
	for name, c := range map[string]struct {
		last   api.LinkKind
		failed failed
		want   Cause
	}{
		"killed":                  {api.LinkDirect, failed{refused, noRelay, relayRefused}, CauseRefused},
		"killed, with a proxy":    {api.LinkDirect, failed{bothRefused}, CauseRefused},
		"silent":                  {api.LinkDirect, failed{silent, noRelay}, CauseSilent},
		"its relay refuses":       {api.LinkDirect, failed{silent, relayRefused}, CauseNoRelay},
		"the proxy refuses":       {api.LinkDirect, failed{proxyRefused}, CauseProxy},
		"a NAT rejects":           {api.LinkRelayed, failed{refused, noRelay}, CauseNoRelay},
		"a firewall rejects":      {api.LinkProxied, failed{bothRefused}, CauseProxy},
		"one family has no route": {api.LinkNone, failed{silent, at("/ip6/2a00::1/tcp/5", syscall.ENETUNREACH)}, CauseSilent},
		"large packets are lost":  {api.LinkNone, failed{at(addr, &tcphost.StallError{Err: context.DeadlineExceeded})}, CauseStalled},
	} {
		if f := newFailure(&swarm.DialError{DialErrors: c.failed}, c.last, time.Now()); f.Cause != c.want {
			t.Errorf("%s: %s, want %s", name, f.Cause, c.want)
		}
	}
}

func TestDialLogIsBounded(t *testing.T) {
	var d dialLog
	now := time.Now()
	for i := range MaxBook + 5 {
		d.note(peer.ID(fmt.Sprint(i)), &Failure{At: now.Add(time.Duration(i))})
	}
	if len(d.failed) != MaxBook || d.last("4") != nil || d.last("5") == nil {
		t.Errorf("it keeps %d failures", len(d.failed))
	}
	if d.note("5", nil); d.last("5") != nil {
		t.Error("a failure outlives the dial that did not fail")
	}
}

// TestHeadStartEnds checks that repeated events about a member do not postpone the dial.
func TestHeadStartEnds(t *testing.T) {

	k := &Dialer{
		self: "z", net: disconnected{}, settled: true, targets: map[peer.ID]*target{},
		cfg: Config{View: view.New("z", func(peer.ID) bool { return true }), Book: newBook("z", nil), Skip: func(p peer.ID) bool { return p != "a" }},
	}
	began := time.Now()
	k.cfg.Book.AddHint("a", []ma.Multiaddr{ma.StringCast("/ip4/127.0.0.1/tcp/1")}, began)
	for after := time.Duration(0); after <= greetHeadStart; after += greetHeadStart / 4 {
		k.Check("a")
		if due, _ := k.plan(began.Add(after)); (len(due) == 1) != (after == greetHeadStart) {
			t.Errorf("after %s, %d are dialed", after, len(due))
		}
	}
}

// disconnected is a network without connections.
type disconnected struct{ network.Network }

func (disconnected) Peers() []peer.ID                            { return nil }
func (disconnected) Connectedness(peer.ID) network.Connectedness { return network.NotConnected }

// TestDeadMembersShareADialBudget checks that each offline member is dialed less often the more
// there are, whether or not the view still knows it.
func TestDeadMembersShareADialBudget(t *testing.T) {
	k := &Dialer{cfg: Config{View: view.New("self", func(peer.ID) bool { return true }), Book: newBook("self", nil)}}
	k.cfg.Book.Add("away", []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/1")}, time.Now())
	k.cfg.View.MarkUp("dead", view.Meta{}, time.Now())
	k.cfg.View.MarkDown("dead", time.Now())
	for _, p := range []peer.ID{"away", "dead"} {
		k.targets = map[peer.ID]*target{}
		alone := k.maxDelay(p)
		for i := range 100 {
			k.targets[peer.ID(rune(i))] = &target{}
		}
		if amongMany := k.maxDelay(p); alone != nearRetryDelay || amongMany != 100*deadDialGap {
			t.Errorf("%s member: dialed every %s alone, and every %s among a hundred", string(p), alone, amongMany)
		}
	}
}

// TestAbsentPeersAreDialedLessOften checks the delay after an outage of each length, and that a change
// of network ends it.
func TestAbsentPeersAreDialedLessOften(t *testing.T) {
	now := time.Now()
	k := &Dialer{settled: true, cfg: Config{View: view.New("self", func(peer.ID) bool { return true }), Book: newBook("self", nil)}}
	private := []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/1")}
	k.cfg.Book.Add("private", private, now)
	k.cfg.Book.Add("public", []ma.Multiaddr{ma.StringCast("/ip4/45.10.0.1/tcp/1")}, now)
	k.cfg.Book.AddGiven("given", private, now)
	k.cfg.View.MarkUp("alive", view.Meta{}, now)
	for _, c := range []struct {
		p            peer.ID
		absent, want time.Duration
	}{
		{"private", time.Minute, 3 * time.Second},
		{"private", time.Hour, maxRetryDelay},
		{"public", time.Hour, farRetryDelay},
		{"given", time.Hour, farRetryDelay},
		{"public", 24 * time.Hour, maxRetryDelay},
		{"private", departedAfter, departedRetryDelay},
		{"alive", time.Hour, maxRetryDelay},
	} {
		waiting := &target{absent: now.Add(-c.absent), next: now.Add(c.want), wait: c.want}
		if got := k.absenceDelay(c.p, waiting, now); got != c.want {
			t.Errorf("%s, absent for %s: a delay of %s, want %s", string(c.p), c.absent, got, c.want)
		}
		k.targets = map[peer.ID]*target{c.p: waiting}
		k.NetworkChanged()
		if !waiting.next.IsZero() || k.absenceDelay(c.p, waiting, now) != 0 {
			t.Errorf("%s still waits after a change of network", string(c.p))
		}
	}
}

func TestLongDelaysEndTogether(t *testing.T) {
	k := &Dialer{epoch: time.Now()}
	times := map[time.Time]bool{}
	for i := range 100 {
		now := k.epoch.Add(time.Duration(i) * time.Millisecond)
		next := k.nextAttempt(now, time.Minute)
		if delay := next.Sub(now); delay < time.Minute/2-batchEvery || delay > time.Minute {
			t.Errorf("the delay is %s, want 25 to 60 seconds", delay)
		}
		times[next] = true
	}
	if len(times) > 7 {
		t.Errorf("100 dials begin at %d different times, want at most 7", len(times))
	}
}

func TestIPv4IsDialedFirst(t *testing.T) {
	const v4, v6 = "/ip4/45.10.0.1/tcp/1", "/ip6/2a00::1/tcp/1"
	relayed := v4 + "/p2p/" + meshtest.NewID(t).String() + "/p2p-circuit"
	for _, order := range [][]string{{v4, v6, relayed}, {v6, relayed}} {
		var addrs []ma.Multiaddr
		for _, text := range order {
			addrs = append(addrs, ma.StringCast(text))
		}
		delays := map[string]time.Duration{}
		for _, d := range Rank(addrs) {
			delays[d.Addr.String()] = d.Delay
		}
		for i := 1; i < len(order); i++ {
			if delays[order[0]] != 0 || delays[order[i]] <= delays[order[i-1]] {
				t.Errorf("delays: %v", delays)
			}
		}
	}
}
