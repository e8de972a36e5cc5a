//go:build e2e

package metrics_test

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/node/lite"
	"github.com/meshnode/meshnode/node/metrics"
)

// TestLiteNodeInProgram uses a lite node as a program would: it makes a call, and adds the node's metrics to its own.
func TestLiteNodeInProgram(t *testing.T) {
	isLite := call.Define("is-lite@1", func(ctx context.Context, _ int) (bool, error) {
		_, ok := call.Node(ctx).(*lite.Node)
		return ok, nil
	})
	cfg := lite.Config{Dir: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Slots: 3, Funcs: call.Funcs(isLite), NoCrashOutput: true}
	n, err := lite.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	job, err := isLite.Submit(t.Context(), n, 0, call.Key("k"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := job.Wait(t.Context()); !got || err != nil {
		t.Errorf("the call gives %v, %v", got, err)
	}

	prometheus.MustRegister(metrics.Collector(n)) // beside the metrics of the process
	slots := func() float64 {
		families, err := prometheus.DefaultGatherer.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "meshnode_task_slots" {
				return f.Metric[0].GetGauge().GetValue()
			}
		}
		return 0
	}
	if got := slots(); got != 3 {
		t.Errorf("the node reports %v slots", got)
	}
	if err := n.Close(); err != nil || slots() != 0 {
		t.Errorf("a node that has stopped reports its slots, or has failed: %v", err)
	}
}
