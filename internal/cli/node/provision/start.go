package provision

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// SSH shows that this machine can reach the other one, but the other may be unable to dial back, as a
// server cannot dial a laptop. The new node then reports its addresses, and this side dials them.

const (
	// reportVariable asks the new node for that report. Earlier releases ignore it, whereas they would
	// refuse a flag.
	reportVariable = "MESHNODE_REPORT_UNADMITTED"
	// unadmitted is the name on the marked line of the report.
	unadmitted = "unadmitted"
	// maxAddrs bounds the reported addresses that are dialed.
	maxAddrs = 7
	// connectRetry is the pause between attempts to dial the new node, while the user opens a firewall.
	connectRetry = 2 * time.Second
)

// Reporter returns the function with which a node reports that it has reached no member, or nil unless
// Run started this process. It must be called once, before the node starts any other process.
func Reporter(stdout io.Writer) func(addrs []string) {
	if os.Getenv(reportVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(reportVariable) // cannot fail for a valid name
	return func(addrs []string) { fmt.Fprintln(stdout, mark+unadmitted, strings.Join(addrs, " ")) }
}

// start runs startScript, and dials the node if that reports that it cannot reach any member.
func (o Options) start(ctx context.Context, token string) (map[string]string, error) {
	o.Progress = &lockedWriter{w: o.Progress}
	dialing, stopDialing := context.WithCancel(ctx)
	output, live := io.Pipe()
	var wg sync.WaitGroup
	wg.Go(func() {
		if addrs := awaitReport(output); addrs != nil {
			wg.Go(func() { o.connect(dialing, addrs) })
		}
		_, _ = io.Copy(io.Discard, output) // ssh must not block
	})
	found, err := o.ssh(ctx, "starting the node", strings.NewReader(token+"\n"), live, startScript, o.Flags...)
	_ = live.Close()
	if err != nil {
		stopDialing()
	}
	// After a success, the dial that admitted the node is still returning, and saves its address.
	grace := time.AfterFunc(outputGrace, stopDialing)
	wg.Wait()
	grace.Stop()
	stopDialing()
	return found, err
}

// awaitReport returns the addresses in the node's report, or nil if the output has none.
func awaitReport(output io.Reader) []string {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if addrs := strings.Fields(reported(lines.Text())[unadmitted]); len(addrs) > 0 {
			return addrs[:min(len(addrs), maxAddrs)]
		}
	}
	return nil
}

// connect dials the node until that succeeds or ctx is done.
func (o *Options) connect(ctx context.Context, addrs []string) {
	fmt.Fprintf(o.Progress, "%s has not reached this node, so connecting from here\n", o.Destination)
	addrs = withHost(addrs, o.hostName(ctx))
	for first := true; ; first = false {
		err := o.Connect(ctx, addrs)
		if err == nil || ctx.Err() != nil {
			return
		}
		if first {
			fmt.Fprintf(o.Progress, "neither node has reached the other, still trying: %v\n"+
				"hint: open that port on %s, or choose an open one: -- --listen /ip4/0.0.0.0/tcp/PORT\n", err, o.Destination)
		}
		if !lifetime.Sleep(ctx, connectRetry) {
			return
		}
	}
}

// withHost adds the node's port at the given host to its addresses. A cloud machine often does not know
// its public address, but SSH has just reached it there.
func withHost(addrs []string, host string) []string {
	family := "dns"
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
		family = "ip4"
	} else if err == nil {
		family = "ip6"
	}
	name, err := ma.NewComponent(family, host)
	if err != nil {
		return addrs
	}
	// The last address is one of an interface, and so has the port on which the node listens.
	last, err := ma.NewMultiaddr(addrs[len(addrs)-1])
	if err != nil {
		return addrs
	}
	last[0] = *name
	if slices.Contains(addrs, last.String()) {
		return addrs
	}
	return append([]string{last.String()}, addrs...)
}

// lockedWriter lets ssh and the dialer share a writer.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}
