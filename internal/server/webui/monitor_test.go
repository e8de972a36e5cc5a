package webui

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Activity reports a pool with a hostile name.
func (a *fakeNode) Activity(context.Context) (node.Activity, error) {
	return node.Activity{
		Pools: []node.Pool{{ID: "1", Name: "pool " + hostile[0], Node: a.self, Started: time.Now(), Workers: 2, Done: 3, Pending: 5, Total: 8}},
		Usage: []node.Usage{{Node: a.self, CPUs: 4, CPU: 0.5, Memory: 8 << 30, MemoryUsed: 2 << 30}},
	}, nil
}

func (a *fakeNode) Failures(context.Context, protocol.CID) ([]node.CommandFailure, error) {
	return []node.CommandFailure{{Task: "0/1", Worker: a.self, Args: "args " + hostile[1], Reason: hostile[4], Stderr: hostile[0]}}, nil
}

// countingNode counts the queries for failed commands.
type countingNode struct {
	*fakeNode
	queries atomic.Int64
}

func (c *countingNode) Failures(ctx context.Context, id protocol.CID) ([]node.CommandFailure, error) {
	c.queries.Add(1)
	return c.fakeNode.Failures(ctx, id)
}

func TestOverviewHasPoolsAndFailures(t *testing.T) {
	n := &countingNode{fakeNode: newFakeNode(t)}
	s := newServer(n, NewPass())
	s.records.of(job).failures.interval, s.records.of(job).failures.expensive = 0, false
	pass, at := openServer(t, s, time.Minute)
	for range 3 {
		var v meshView
		_, body := request(t, "GET", "http://"+at.String()+"/api/mesh", "", "Authorization", "Bearer "+pass.token)
		ok(t, json.Unmarshal([]byte(body), &v))
		equal(t, "a pool's name", v.Pools[0].Name, "pool "+hostile[0])
		equal(t, "a machine's load", v.Usage[0].CPU, 0.5)
		equal(t, "a command's arguments", v.Failures[job.String()][0].Args, "args "+hostile[1])
	}
	equal(t, "queries once all failures are known", n.queries.Load(), 1)
}

// TestBrowserShowsPoolsAndFailures checks the parts of the overview, and that jobs come first.
func TestBrowserShowsPoolsAndFailures(t *testing.T) {
	pass, at := open(t, newFakeNode(t), time.Minute)
	b := browse(t, at)
	b.visit(pass.Link(at), "light", 1400)
	shows := func(selector string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			b.wait(fmt.Sprintf("%s?.textContent.includes(%s)", first(selector), quoted(t, text)))
		}
	}
	shows("main section", "Jobs")
	shows(".pool", "pool "+hostile[0], "2 workers", "3 of 8", "5 calls")
	shows(".failures", "args "+hostile[1], hostile[4], hostile[0])
	shows(".meters:has(dt)", "50% of 4 cores", "2.0 of 8.0 GiB")
	b.click(".jobs a")
	shows(".box .failures", "args "+hostile[1])
}
