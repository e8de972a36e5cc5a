package cluster

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// namespaces is a private network on this machine. Each host has a network namespace, which a veth
// pair connects to a bridge. A second, isolated bridge takes the hosts of a partition. The machine
// itself has no address on this network. Only interfaces created here are touched, and their names
// begin with a prefix unique to this process.
type namespaces struct {
	prefix string
	hosts  int
	wire   wire // see impair
}

// blackholeMAC is a MAC address that no interface has, so frames sent to it are lost.
const blackholeMAC = "02:00:00:00:00:01"

// hostInterface is the name of a host's interface inside its namespace.
const hostInterface = "eth0"

// CheckNamespaces returns an error if this process cannot create network namespaces.
func CheckNamespaces() error {
	switch {
	case runtime.GOOS != "linux":
		return fmt.Errorf("--net %s needs Linux, not %s; omit it to use loopback", InNamespaces, runtime.GOOS)
	case os.Geteuid() != 0:
		return fmt.Errorf("--net %s needs root: build with go build and run with sudo, or omit the flag to use loopback",
			InNamespaces)
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return fmt.Errorf("--net %s needs the program ip; install iproute2: %w", InNamespaces, err)
	}
	// Root in a container may lack the capability, and a kernel may lack veth support.
	n := &namespaces{prefix: newPrefix(), hosts: 1}
	if err := errors.Join(n.create(), n.remove()); err != nil {
		return fmt.Errorf("--net %s is unavailable here; omit it to use loopback: %w", InNamespaces, err)
	}
	return nil
}

// processPrefix returns the prefix of all names that this process creates.
func processPrefix() string { return "mk" + strconv.FormatInt(int64(os.Getpid()), 36) + "x" }

// networks counts the networks of this process.
var networks atomic.Uint32

// newPrefix returns the prefix for one network's names, which recurs after 256 networks. It is short
// because interface names are limited to 15 bytes.
func newPrefix() string {
	return processPrefix() + hex.EncodeToString([]byte{byte(networks.Add(1))})
}

func (n *namespaces) create() error {
	for _, bridge := range []string{n.bridge(), n.isolatedBridge()} {
		if err := ip("link", "add", bridge, "type", "bridge"); err != nil {
			return err
		}
		if err := ip("link", "set", bridge, "up"); err != nil {
			return err
		}
	}
	return each(upTo(n.hosts), n.addHost)
}

func (n *namespaces) bridge() string         { return n.prefix + "a" }
func (n *namespaces) isolatedBridge() string { return n.prefix + "b" }
func (n *namespaces) namespace(i int) string { return n.prefix + "-" + strconv.Itoa(i) }
func (n *namespaces) veth(i int) string      { return n.prefix + "v" + strconv.Itoa(i) }
func (n *namespaces) listen() string         { return "" }

// Address implements Network.
func (n *namespaces) Address(i int) string { return "10.213.77." + strconv.Itoa(i+1) }

func upTo(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

// addHost creates a host's namespace and connects it to the bridge.
func (n *namespaces) addHost(i int) error {
	space := n.namespace(i)
	for _, args := range [][]string{
		{"netns", "add", space},
		{"link", "add", n.veth(i), "type", "veth", "peer", "name", hostInterface, "netns", space},
		{"-n", space, "address", "add", n.Address(i) + "/24", "dev", hostInterface},
		{"-n", space, "link", "set", "lo", "up"},
		{"-n", space, "link", "set", hostInterface, "up"},
		{"link", "set", n.veth(i), "master", n.bridge(), "up"},
	} {
		if err := ip(args...); err != nil {
			return err
		}
	}
	return nil
}

func (n *namespaces) command(i int, program string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", n.namespace(i), program}, args...)...)
}

// Cut takes the hosts' links down, as if their cables were pulled.
func (n *namespaces) Cut(hosts []int) error {
	return each(hosts, func(i int) error { return ip("link", "set", n.veth(i), "down") })
}

// Part moves the hosts to the isolated bridge.
func (n *namespaces) Part(hosts []int) error {
	return each(hosts, func(i int) error { return ip("link", "set", n.veth(i), "master", n.isolatedBridge()) })
}

// Mute makes the hosts send all frames to blackholeMAC.
func (n *namespaces) Mute(hosts []int) error {
	return each(hosts, func(i int) error {
		return each(upTo(n.hosts), func(other int) error {
			if other == i {
				return nil
			}
			return ip("-n", n.namespace(i), "neighbour", "replace", n.Address(other),
				"lladdr", blackholeMAC, "dev", hostInterface, "nud", "permanent")
		})
	})
}

// Heal reconnects the hosts.
func (n *namespaces) Heal(hosts []int) error {
	return each(hosts, func(i int) error {
		return errors.Join(
			ip("-n", n.namespace(i), "neighbour", "flush", "nud", "permanent", "dev", hostInterface),
			ip("link", "set", n.veth(i), "master", n.bridge(), "up"))
	})
}

// Traffic sums the interface counters of all hosts.
func (n *namespaces) Traffic() (received, sent int64, err error) {
	for i := range n.hosts {
		table, err := ipOut("netns", "exec", n.namespace(i), "cat", "/proc/net/dev")
		if err != nil {
			return 0, 0, fmt.Errorf("reading the traffic of host %d: %w", i, err)
		}
		for line := range strings.Lines(string(table)) {
			name, numbers, ok := strings.Cut(line, ":")
			fields := strings.Fields(numbers)
			const bytesReceived, bytesSent = 0, 8 // columns
			name = strings.TrimSpace(name)
			counted := name == hostInterface || name == "lo"
			if !ok || !counted || len(fields) <= bytesSent {
				continue
			}
			in, err1 := strconv.ParseInt(fields[bytesReceived], 10, 64)
			out, err2 := strconv.ParseInt(fields[bytesSent], 10, 64)
			if err := errors.Join(err1, err2); err != nil {
				return 0, 0, fmt.Errorf("reading the traffic of host %d: %w", i, err)
			}
			received, sent = received+in, sent+out
		}
	}
	return received, sent, nil
}

// remove deletes whatever exists of the network, and reports what it could not delete.
func (n *namespaces) remove() error {
	n.wire.close()
	left, err := ipOut("-o", "link", "show")
	if err != nil {
		return err
	}
	spaces, err := Leftovers()
	if err != nil {
		return err
	}
	err = each(upTo(n.hosts), func(i int) error {
		var err error
		if bytes.Contains(left, []byte(" "+n.veth(i)+"@")) { // deleting one end deletes the pair
			err = ip("link", "delete", n.veth(i))
		}
		if slices.Contains(spaces, n.namespace(i)) {
			err = errors.Join(err, ip("netns", "delete", n.namespace(i)))
		}
		return err
	})
	for _, bridge := range []string{n.bridge(), n.isolatedBridge()} {
		if bytes.Contains(left, []byte(" "+bridge+":")) {
			err = errors.Join(err, ip("link", "delete", bridge))
		}
	}
	if err != nil {
		return fmt.Errorf("removing the network (leftovers are named %s*): %w", n.prefix, err)
	}
	return nil
}

// each calls do for every host, even if some calls fail.
func each(hosts []int, do func(i int) error) error {
	var errs []error
	for _, i := range hosts {
		errs = append(errs, do(i))
	}
	return errors.Join(errs...)
}

func ip(args ...string) error {
	_, err := ipOut(args...)
	return err
}

func ipOut(args ...string) ([]byte, error) { return output("ip", args...) }

// output runs a program in its own process group, so that Ctrl-C does not interrupt setup or cleanup.
func output(program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}

// Leftovers returns the namespaces that this process created and did not remove.
func Leftovers() ([]string, error) {
	spaces, err := ipOut("netns", "list")
	if err != nil {
		return nil, err
	}
	var left []string
	for line := range strings.Lines(string(spaces)) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); strings.HasPrefix(name, processPrefix()) {
			left = append(left, name)
		}
	}
	return left, nil
}
