package daemon

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/compat/ipfs/gateway"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/metrics"
	"github.com/meshnode/meshnode/node"
)

// openGateway binds the gateway's port, if there is one, and records the address in the node's configuration.
func (p *preparation) openGateway() error {
	o := p.options
	if o.Gateway == "" {
		return nil
	}
	ln, err := gateway.Listen(o.Gateway)
	if p.own.explains(err, o.Gateway) {
		return nil
	} else if err != nil {
		return advice.Listen(err, "--gateway", "or any free one with --gateway 127.0.0.1:0")
	}
	p.gateway = ln
	o.Config.Gateway = ln.Addr().String()
	return nil
}

// serveWithGateway serves the local API and the gateway until ctx is done or one of them fails. The
// gateway keeps running after the API is closed.
func serveWithGateway(ctx context.Context, server *localapi.Server, gate net.Listener, n *node.Node, log *slog.Logger) error {
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return server.Run(ctx) })
	if gate != nil {
		both.Go(func() error { return gateway.Serve(ctx, gate, withMetrics(gateway.New(n, log), n, log), log) })
	}
	return both.Wait()
}

// GatewayURL returns the URL pattern for content on a gateway.
func GatewayURL(addr string) string { return "http://" + addr + gateway.Prefix + "CID" }

// withMetrics serves the node's metrics at metricsPath and passes other requests to content.
func withMetrics(content http.Handler, n *node.Node, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != metricsPath || r.Method != http.MethodGet {
			content.ServeHTTP(w, r)
			return
		}
		short := n.Short(r.Context())
		w.Header().Set("Content-Type", metrics.ContentType)
		snapshot := metrics.Snapshot{Status: n.Status(), Peers: n.Peers(), Short: &short, Events: new(n.EventCounts())}
		if err := metrics.Write(w, snapshot); err != nil {
			log.Debug("failed to send metrics", "error", err)
		}
	})
}

// metricsPath is the default path that Prometheus scrapes.
const metricsPath = "/metrics"
