package main

import (
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/server/metrics"
)

func newMetrics(a *app) *cobra.Command {
	return a.define(command{
		use:   "metrics",
		short: "Print this node's metrics in Prometheus format",
		details: `The output suits the textfile collector of node_exporter. A node started with --gateway
127.0.0.1:8080 also serves it at http://127.0.0.1:8080/metrics.`,
		example: "meshnode metrics\nmeshnode metrics > /var/lib/node_exporter/meshnode.prom",
		onNode: func(x *invocation) error {
			var s metrics.Snapshot
			var err error
			if s.Status, err = x.node.Status(x.ctx); err != nil {
				return err
			}
			if s.Peers, err = x.node.Peers(x.ctx); err != nil {
				return err
			}
			if short, err := route.Short.Call(x.ctx, x.node, route.None{}); err == nil { // older nodes lack this route
				s.Short = &short
			}
			return metrics.WriteTextfile(x.out, s)
		},
	})
}
