package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"syscall"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// A node listens on both of these by default. It starts without the second, because a kernel may lack
// IPv6.
const (
	anyIPv4 = "/ip4/0.0.0.0/tcp/0"
	anyIPv6 = "/ip6/::/tcp/0"
)

// listener is the part of libp2p's swarm that opens listeners. Its method Listen is not used, because it
// turns their errors into text.
type listener interface {
	AddListenAddr(ma.Multiaddr) error
	ListenAddresses() []ma.Multiaddr
}

// listen opens the listeners. Those with port 0 share one port, so that a firewall needs one rule. It
// is the port of the previous run if that is free, so that other members can find the node again.
func listen(net listener, cfg Config, dir datadir.Dir) error {
	var automatic []ma.Multiaddr
	var port int // the one to save
	for _, text := range cfg.Listen {
		addr, err := parseListen(text)
		if err != nil {
			return err
		}
		if portOf(addr) == 0 {
			automatic = append(automatic, addr) // it must not take a port that a later address names
			continue
		}
		if err := net.AddListenAddr(addr); err != nil {
			return listenError(addr, err)
		}
		port = cmp.Or(port, portOf(addr))
	}
	for i, addr := range automatic {
		var err error
		if i == 0 {
			port, err = bind(net, addr, lastPort(dir), 1)
		} else {
			_, err = bind(net, addr, port, link.MaxAddrs)
		}
		if err != nil {
			return listenError(addr, err)
		}
	}
	if cfg.dualStack {
		if _, err := bind(net, ma.StringCast(anyIPv6), port, link.MaxAddrs); err != nil {
			cfg.Logger.Info("not listening on IPv6", "err", err)
		}
	}
	if err := dir.Write(datadir.PortFile, fmt.Appendln(nil, port), true); err != nil { // the saved port only speeds up reconnection
		cfg.Logger.Warn("failed to save the listen port; the next start will use another", "err", err)
	}
	return nil
}

// bind listens on the host of addr, whose port is 0, and returns the port. It takes the first free one
// of count ports that begin at preferred, so that listeners which cannot share a port still get the
// same ones at every start. If none is free or preferred is 0, the system chooses.
func bind(net listener, addr ma.Multiaddr, preferred, count int) (int, error) {
	for port := preferred; preferred != 0 && port < preferred+count; port++ {
		tcp, err := ma.NewComponent("tcp", strconv.Itoa(port))
		if err == nil && net.AddListenAddr(ma.Multiaddr{addr[0], *tcp}) == nil {
			return port, nil
		}
	}
	before := net.ListenAddresses()
	if err := net.AddListenAddr(addr); err != nil {
		return 0, err
	}
	for _, a := range net.ListenAddresses() {
		if !slices.ContainsFunc(before, a.Equal) {
			return portOf(a), nil
		}
	}
	return 0, errors.New("the listener closed at once")
}

// portOf returns the TCP port of addr, or 0 if it has none.
func portOf(addr ma.Multiaddr) int {
	text, _ := addr.ValueForProtocol(ma.P_TCP)
	port, _ := strconv.Atoi(text)
	return port
}

// lastPort returns the port of the previous run, or 0.
func lastPort(dir datadir.Dir) int {
	text, _ := dir.Port() // any port will do, and New has logged the error
	port, _ := strconv.Atoi(text)
	return port
}

func listenError(addr ma.Multiaddr, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listening on %s: %w: another program, or another meshnode, has this port; "+
			"choose another with --listen, or let the system choose with /tcp/0", addr, syscall.EADDRINUSE)
	}
	return fmt.Errorf("listening on %s: %w; choose another address with --listen", addr, err)
}
