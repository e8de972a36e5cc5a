package main

import (
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/internal/server/metrics"
)

func newMetrics(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "metrics",
		Short: "Print this node's metrics in Prometheus format",
		Long: `Print this node's metrics in Prometheus format.

The output suits the textfile collector of node_exporter. A node started with --gateway
127.0.0.1:8080 also serves it at http://127.0.0.1:8080/metrics.`,
		Example: "meshnode metrics\nmeshnode metrics > /var/lib/node_exporter/meshnode.prom",
		Args:    exactly(0, "no arguments"),
		RunE: a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
			var s metrics.Snapshot
			var err error
			if s.Status, err = c.Status(cmd.Context()); err != nil {
				return err
			}
			if s.Peers, err = c.Peers(cmd.Context()); err != nil {
				return err
			}
			if short, err := route.Short.Call(cmd.Context(), c, route.None{}); err == nil { // older nodes lack this route
				s.Short = &short
			}
			return metrics.WriteTextfile(cmd.OutOrStdout(), s)
		}),
	}
}
