package ranknet

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
)

// privatePort is PyTorch's default port for the first rank.
const privatePort = 29500

var (
	// gateway stands for the rank's own node. All private networks have the same subnet, because none leads to another.
	gateway = netip.MustParsePrefix("10.213.0.254/24")
	// proxyAddress is inside a rank's namespace. Forwards do not lead to its address, and its port is not ephemeral.
	proxyAddress = netip.MustParseAddrPort("127.0.0.80:61080")
)

// Host is the name and the address of a rank.
type Host = netns.Host

// Network is one node's part of an attempt's network.
type Network struct {
	service *Service
	cfg     Config
	group   *lifetime.Group

	router  *router     // nil on the hosts' network
	arrived chan caller // there, the streams that the first rank's node has accepted

	// These do not change once Join has returned.
	hosts []Host
	port  int
	setup command.Network
}

// caller is a stream from the node of a rank.
type caller struct {
	rank int
	*link
}

func newNetwork(s *Service, cfg Config) *Network {
	cfg.Nodes = slices.Clone(cfg.Nodes)
	n := &Network{service: s, cfg: cfg, group: lifetime.NewGroup()}
	if cfg.HostNetwork {
		n.arrived = make(chan caller)
		return n
	}
	address := gateway.Masked().Addr()
	for rank := range cfg.Nodes {
		address = address.Next()
		n.hosts = append(n.hosts, Host{Name: "rank" + strconv.Itoa(rank), Address: address})
	}
	n.port = privatePort
	n.router = newRouter(n)
	n.setup = command.Network{
		Private: &netns.Config{Hosts: n.hosts, Self: cfg.Rank, Gateway: gateway, Listen: proxyAddress, Attach: n.router.attach},
		// With LOCALDOMAIN, the C library bypasses nscd, which knows only the machine's hosts.
		Env:      append(interfaceEnv(netns.Interface), "LOCALDOMAIN="),
		ProxyEnv: proxyEnv(n.hosts),
	}
	return n
}

// Hosts returns the ranks' names and addresses, by rank. All are distinct, and all nodes have the same list.
func (n *Network) Hosts() []Host { return slices.Clone(n.hosts) }

// Port returns a port on which the first rank can listen.
func (n *Network) Port() int { return n.port }

// Setup returns what the rank's command needs.
func (n *Network) Setup() command.Network { return n.setup }

// Close disconnects the rank, and waits for the network's goroutines. It may be called twice. The kernel may hold
// a process's last bytes after its exit, so a network should last as long as the whole attempt.
func (n *Network) Close() {
	n.service.remove(n)
	n.group.Stop()
	n.group.Wait()
}

// accept takes ownership of a stream from the node of a rank.
func (n *Network) accept(rank int, l *link) {
	leave, ok := n.group.Enter()
	if !ok {
		l.Abort()
		return
	}
	defer leave()
	if n.router != nil {
		n.router.receive(rank, l)
		return
	}
	select {
	case n.arrived <- caller{rank, l}:
	case <-n.group.Context().Done():
		l.Abort()
	}
}

// interfaceEnv names an interface to Gloo, TensorPipe and NCCL.
func interfaceEnv(name string) []string {
	return []string{
		"GLOO_SOCKET_IFNAME=" + name, "TP_SOCKET_IFNAME=" + name,
		"NCCL_SOCKET_IFNAME==" + name, // without the second sign, it would be a prefix
	}
}

// proxyEnv names the proxy in both spellings, because programs disagree on the case.
func proxyEnv(hosts []Host) (env []string) {
	direct := []string{"localhost", "127.0.0.1", "::1"}
	for _, h := range hosts { // many programs do not understand subnets
		direct = append(direct, h.Name, h.Address.String())
	}
	url := "http://" + proxyAddress.String()
	for _, v := range []string{"http_proxy=" + url, "https_proxy=" + url, "no_proxy=" + strings.Join(direct, ",")} {
		name, value, _ := strings.Cut(v, "=")
		env = append(env, v, strings.ToUpper(name)+"="+value)
	}
	return env
}
