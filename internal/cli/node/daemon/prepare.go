package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// minQuota is the least store-quota into which a node restarts. A smaller one lacks its unit, and the node could not keep
// its scripts through the restart that corrects it.
const minQuota = 1 << 20

// Check makes the checks of Run for the node that is running in home, and leaves that node alone.
func Check(ctx context.Context, home config.Home, o *Options) error {
	if err := o.resolve(home); err != nil {
		return err
	}
	if quota := o.Config.Quota; quota > 0 && quota < minQuota {
		return fmt.Errorf("store-quota is %s, which leaves no room for any job; add a unit, as in 10GiB", quantity.Count(int(quota), "byte"))
	}
	own, err := findOwnPorts(ctx, home, o.Config.Dir)
	if err != nil {
		return fmt.Errorf("asking the node for its ports: %w", err)
	}
	p, err := o.prepare(own)
	if err != nil {
		return err
	}
	p.close()
	return node.CheckRestart(o.Config)
}

// resolve sets the node's directory, and rejects a bad token before any state is created.
func (o *Options) resolve(home config.Home) (err error) {
	if o.Config.Dir, err = home.Path(); err != nil {
		return err
	}
	o.Config.Join = strings.TrimSpace(o.Config.Join)
	if o.Config.Join == "" {
		return nil
	}
	if _, err := protocol.ParseToken(o.Config.Join); err != nil {
		return startHint(home, o, fmt.Errorf("joining: %w", err))
	}
	return nil
}

// preparation holds what a start needs besides the node. It is taken before the node opens its store, because the
// previous program of a restart may be unable to open the store afterward.
type preparation struct {
	options *Options
	own     ownPorts

	ports   []net.Listener // keep the node's ports free until it listens itself
	gateway net.Listener   // may be nil
	log     *logFile       // may be nil
}

// prepare takes the ports and files that the settings name. Both Run and Check call it, so a new setting of that kind
// belongs here. A port in own is no conflict, and is not taken.
func (o *Options) prepare(own ownPorts) (*preparation, error) {
	p := &preparation{options: o, own: own}
	if err := p.reservePorts(); err != nil {
		p.close()
		return nil, err
	}
	for _, step := range []func() error{p.openGateway, p.probeForwards, p.openLog} {
		err := step()
		switch {
		case err == nil:
		case o.Inherited.failure() != "": // an exit would end the scripts
			o.Config.Logger.Warn("the node has returned without one of its settings", "err", err)
		default:
			p.close()
			return nil, err
		}
	}
	return p, nil
}

func (p *preparation) reservePorts() error {
	cfg := &p.options.Config
	for _, addr := range cfg.Listen {
		if err := p.reserve(addr); err != nil {
			return err
		}
	}
	if cfg.IPFSListen == "" {
		return nil
	}
	err := p.reserve(cfg.IPFSListen)
	if reason := errors.Unwrap(err); reason != nil { // without the advice about --listen
		return fmt.Errorf("%w at %s: %w", node.ErrIPFSListen, cfg.IPFSListen, reason)
	}
	return err
}

// reserve takes the port of a multiaddr.
func (p *preparation) reserve(addr string) error {
	ln, err := mesh.Reserve(addr)
	switch {
	case p.own.explains(err, addr):
		return nil
	case err != nil && p.own.mayLackSome && errors.Is(err, syscall.EADDRINUSE):
		return nil
	case err != nil:
		return err
	case portOf(addr) == 0:
		return ln.Close()
	}
	p.ports = append(p.ports, ln)
	return nil
}

func (p *preparation) openLog() error {
	o := p.options
	if o.LogFile == "" {
		return nil
	}
	if err := os.MkdirAll(o.Config.Dir, 0o700); err != nil { // the log is usually there
		return fmt.Errorf("making the node's directory: %w", err)
	}
	log, err := openLog(o.LogFile)
	switch {
	case err == nil:
		p.log = log
	case o.LogFile != filepath.Join(o.Config.Dir, LogName): // otherwise the directory is the problem
		err = cause.WithHint(err, "choose a writable file with --log-file")
	}
	return err
}

// releasePorts lets the node listen. It may be called twice.
func (p *preparation) releasePorts() {
	for _, ln := range p.ports {
		_ = ln.Close() // it has accepted nothing
	}
}

// close closes all listeners. The log stays open for the process's last words.
func (p *preparation) close() {
	p.releasePorts()
	if p.gateway != nil {
		_ = p.gateway.Close() // serving may have closed it already
	}
}

// ownPorts are the ports that a running node will release when it restarts. The zero value has none.
type ownPorts struct {
	ports map[int]bool
	// mayLackSome means that the node has more addresses than it lists.
	mayLackSome bool
}

// findOwnPorts asks the node in dir for its ports, in ways that every release with restarts answers.
func findOwnPorts(ctx context.Context, home config.Home, dir string) (ownPorts, error) {
	c, err := home.Dial()
	if err != nil {
		return ownPorts{}, err
	}
	defer c.Close()
	status, err := route.Status.Call(ctx, c, route.None{})
	if err != nil {
		return ownPorts{}, err
	}
	own := ownPorts{ports: map[int]bool{}, mayLackSome: len(status.Addrs) >= link.MaxAddrs}

	addrs := append(status.Addrs, status.Gateway)
	if ipfs, err := route.IPFS.Call(ctx, c, route.None{}); err == nil { // most nodes have no such host
		addrs = append(addrs, ipfs.Addrs...)
	}
	if process, _ := Running(dir); process != nil {
		for _, f := range process.Forwards {
			standing, _ := enter.ParseStanding(f.Forward) // the node has accepted it
			addrs = append(addrs, standing.Ports.Local)
		}
	}
	for _, addr := range addrs {
		own.ports[portOf(addr)] = true
	}
	return own, nil
}

// explains reports whether listening on addr has failed because the node itself has the port.
func (own ownPorts) explains(err error, addr string) bool {
	return errors.Is(err, syscall.EADDRINUSE) && own.ports[portOf(addr)]
}

// portOf returns the port of a multiaddr or of HOST:PORT, or 0.
func portOf(addr string) int {
	_, text, _ := net.SplitHostPort(addr)
	if _, rest, isMultiaddr := strings.Cut(addr, "/tcp/"); isMultiaddr {
		text, _, _ = strings.Cut(rest, "/")
	}
	port, _ := strconv.Atoi(text)
	return port
}

// awaitVacancy waits for a node that is exiting, which may still have the ports. It fails if a node stays in dir.
func awaitVacancy(dir string) error {
	for began := time.Now(); ; time.Sleep(lockWait / 40) {
		if process, _ := Running(dir); process == nil { // opening the node reports any other problem
			return nil
		}
		if time.Since(began) >= lockWait {
			return fmt.Errorf("%w: %s", node.ErrInUse, dir)
		}
	}
}
