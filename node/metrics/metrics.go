// Package metrics adds the metrics of an embedded node to those of its program.
//
// The name that matters is [Collector]. No name is here only for compatibility.
//
//	prometheus.MustRegister(metrics.Collector(n))
//	http.Handle("/metrics", promhttp.Handler())
//
// docs/reference/monitoring.md lists the metrics. Those of events and of the process are left out.
package metrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meshnode/meshnode/internal/core"
	families "github.com/meshnode/meshnode/internal/server/metrics"
	"github.com/meshnode/meshnode/node/call"
)

// Collector returns a collector for a *node.Node or a *lite.Node. Each scrape waits up to a second for the other members.
// A node that has stopped has no metrics.
func Collector(n call.Host) prometheus.Collector { return collector{core.Of(n)} }

type collector struct{ node *core.Node }

// Describe describes nothing, because the set of metrics varies.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(out chan<- prometheus.Metric) {
	if c.node.Group.Err() != nil {
		return
	}
	short, _ := c.node.Short(c.node.Group.Context())
	snapshot := families.Snapshot{Status: c.node.Status(), Peers: c.node.Cluster.Peers(), Short: &short}
	c.collectFuncs(out)

	for _, f := range snapshot.Own() {
		for _, m := range f.Metric {
			labels := prometheus.Labels{}
			for _, pair := range m.Label {
				labels[pair.GetName()] = strings.ToValidUTF8(pair.GetValue(), "?")
			}
			kind, number := prometheus.GaugeValue, m.GetGauge().GetValue()
			if m.Counter != nil {
				kind, number = prometheus.CounterValue, m.GetCounter().GetValue()
			}
			out <- prometheus.MustNewConstMetric(prometheus.NewDesc(f.GetName(), f.GetHelp(), nil, labels), kind, number)
		}
	}
}

// The metrics of each function.
var (
	waiting = prometheus.NewDesc("meshnode_calls_waiting",
		"Durable calls that this node coordinates and that no node has started.", []string{"function", "state"}, nil)
	oldest = prometheus.NewDesc("meshnode_calls_oldest_ready_seconds",
		"How long the oldest of the ready calls has been ready, or 0.", []string{"function"}, nil)
	runs     = prometheus.NewDesc("meshnode_call_runs_total", "Attempts that have ended on this node.", []string{"function"}, nil)
	failures = prometheus.NewDesc("meshnode_call_failures_total", "Attempts that have failed on this node.", []string{"function"}, nil)
)

func (c collector) collectFuncs(out chan<- prometheus.Metric) {
	now := c.node.Clock.Now()
	for name, stats := range c.node.FuncStats(c.node.Group.Context()) {
		name = strings.ToValidUTF8(name, "?")
		var age time.Duration
		if !stats.Since.IsZero() {
			age = max(0, now.Sub(stats.Since))
		}
		out <- prometheus.MustNewConstMetric(waiting, prometheus.GaugeValue, float64(stats.Ready), name, "ready")
		out <- prometheus.MustNewConstMetric(waiting, prometheus.GaugeValue, float64(stats.Delayed), name, "delayed")
		out <- prometheus.MustNewConstMetric(oldest, prometheus.GaugeValue, age.Seconds(), name)
		out <- prometheus.MustNewConstMetric(runs, prometheus.CounterValue, float64(stats.Runs), name)
		out <- prometheus.MustNewConstMetric(failures, prometheus.CounterValue, float64(stats.Failures), name)
	}
}
