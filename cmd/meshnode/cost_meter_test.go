package main

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
	"github.com/meshnode/meshnode/testnet"
)

const (
	// hop is the latency of every link of a metered mesh. Nothing else takes any virtual time.
	hop = 500 * time.Microsecond
	// aftermath is how long a job's cost is still counted after its caller has the result.
	aftermath = 3 * time.Second
)

// periodic names the messages that timers cause: heartbeats, the stealing of idle nodes, and the rounds of repair.
// A meter leaves them out.
var periodic = []string{"ping", "steal", "loot", "inventory"}

var triple = call.Define("triple@1", func(_ context.Context, x int) (int, error) { return 3 * x, nil })

// message is a one-way message or the request of an RPC.
type message struct {
	at       time.Time
	from, to peer.ID
	text     string
	compares bool // it compares a batch of ended jobs
}

// cost is what one job has caused on all nodes.
type cost struct {
	messages []message
	checks   int64 // of signatures
	flushes  int64
}

// meter measures jobs, one at a time, on three nodes in virtual time.
type meter struct {
	t   *testing.T
	net *testnet.Net

	mu       sync.Mutex
	messages []message
}

// withMeter calls f with a meter whose nodes run triple, and scripts that do nothing.
func withMeter(t *testing.T, f func(t *testing.T, m *meter)) {
	needs.NoRace(t, raceDetector, "the detector cannot handle long simulations")
	cfg := testnet.Config{
		Nodes: 3, Slots: 2, Link: testnet.Link{Latency: hop}, Funcs: call.Funcs(triple), AllowExec: true,
		Shell: func(context.Context, int, string, io.Writer) int { return 0 },
	}
	testnet.Simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		m := &meter{t: t, net: net}
		for i := range net.Len() {
			n := net.Node(i)
			core.Of(n).Wire.Observe(func(to peer.ID, name string, body any) { m.record(n.ID(), to, name, body) })
		}
		time.Sleep(warmUp)
		f(t, m)
	})
}

func (m *meter) record(from, to peer.ID, name string, body any) {
	if slices.Contains(periodic, name) {
		return
	}
	sent := message{at: time.Now(), from: from, to: to, text: m.describe(name, body)}
	sent.compares = name == protocol.CompareJobsCall.Name
	if ref, ok := body.(*protocol.JobRef); ok {
		sent.compares = ref.Ended != nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.messages = append(m.messages, sent)
}

// describe returns a message's text in a transcript.
func (m *meter) describe(name string, body any) string {
	if _, isOneWay := body.(protocol.Message); !isOneWay {
		return "RPC `" + name + "`"
	}
	text := "`" + name + "`"
	switch body := body.(type) {
	case *protocol.Done:
		text += " with " + m.contents(body)
	case *protocol.Ack:
		if body.Root.Defined() {
			text += " that confirms the result"
		}
	case *protocol.Award:
		if len(body.Tasks) == 0 {
			text += " of nothing"
		}
	}
	return text
}

// contents describes the records in a Done.
func (m *meter) contents(d *protocol.Done) string {
	var parts []string
	if len(d.Receipts) > 0 {
		parts = append(parts, fmt.Sprintf("%d receipts", len(d.Receipts)))
	}
	for _, signed := range d.Facts {
		fact, err := protocol.OpenFact(signed)
		if err != nil {
			m.t.Error(err)
			continue
		}
		parts = append(parts, fmt.Sprintf("the fact `%s`", fact.Kind))
	}
	return strings.Join(parts, " and ")
}

// call makes a durable call from node 0, waits for its value, and returns its job's ID.
func (m *meter) call() string {
	job, err := triple.Submit(m.t.Context(), m.net.Node(0), 14)
	if err != nil {
		m.t.Fatal(err)
	}
	if got, err := job.Wait(m.t.Context()); err != nil || got != 42 {
		m.t.Fatalf("the call returned %d, %v; want 42", got, err)
	}
	return job.ID
}

// measure returns the cost of the job that run submits and waits for.
func (m *meter) measure(run func()) cost {
	before := m.total()
	run()
	time.Sleep(aftermath)
	after := m.total()
	return cost{
		messages: after.messages[len(before.messages):],
		checks:   after.checks - before.checks,
		flushes:  after.flushes - before.flushes,
	}
}

func (m *meter) total() cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	total := cost{messages: slices.Clone(m.messages)}
	for i := range m.net.Len() {
		n := core.Of(m.net.Node(i))
		total.checks += n.Cluster.Seen.Checks()
		total.flushes += syncCalls(n.Store)
	}
	return total
}

// syncCalls reads a store's private counter, which an accessor would add to the public API. The nodes must be idle.
func syncCalls(s *storage.Store) int64 {
	return reflect.ValueOf(s).Elem().FieldByName("syncCalls").FieldByName("v").Int()
}
