package cluster

import (
	"errors"
	"fmt"
	"os/exec"
)

// Network connects the hosts on which a cluster's processes run. Hosts are identified by index.
type Network interface {
	// command returns a command that runs a program on host i.
	command(i int, program string, args ...string) *exec.Cmd
	// listen returns the nodes' listen address, or "" for their default.
	listen() string
	// remove deletes the network, even if it was only partly created.
	remove() error

	// Address returns the IP address of a host.
	Address(host int) string
	// Cut disconnects each of the hosts from all others.
	Cut(hosts []int) error
	// Part partitions the hosts from the rest. They can still reach each other.
	Part(hosts []int) error
	// Mute drops the packets that the hosts send. They still receive packets.
	Mute(hosts []int) error
	// Heal undoes Cut, Part and Mute.
	Heal(hosts []int) error
	// Traffic returns the bytes that all hosts have received and sent so far, including headers and
	// traffic within a host. It fails on loopback.
	Traffic() (received, sent int64, err error)
}

// Kinds of network.
const (
	OnLoopback   = "loopback"
	InNamespaces = "namespaces"
)

// MaxHosts limits the number of namespaces. They share the kernel's neighbor table, which has 1,024
// entries by default, and each host needs an entry for every other. With more hosts, connections
// time out.
const MaxHosts = 32

const loopbackAddr = "/ip4/127.0.0.1/tcp/0"

// CheckNet returns an error unless the value of a --net flag names a network that can be created.
func CheckNet(kind string) error {
	switch kind {
	case OnLoopback:
		return nil
	case InNamespaces:
		return CheckNamespaces()
	}
	return fmt.Errorf("--net must be %s or %s, not %q", OnLoopback, InNamespaces, kind)
}

// newNetwork creates a network. The caller must remove it, even after an error.
func newNetwork(cfg Config) (Network, error) {
	if cfg.Net != InNamespaces {
		return loopback{}, nil
	}
	if cfg.Hosts > MaxHosts {
		return nil, fmt.Errorf("%d namespaces exceed the limit of %d", cfg.Hosts, MaxHosts)
	}
	n := &namespaces{prefix: newPrefix(), hosts: cfg.Hosts}
	err := n.create()
	if err == nil && cfg.Link != 0 {
		err = n.shape(0, cfg.Link)
	}
	if err == nil && cfg.Path != (Path{}) {
		err = n.impair(0, cfg.Path)
	}
	return n, err
}

// loopback is the machine's own loopback interface, on which links cannot be cut.
type loopback struct{}

var errLoopback = errors.New("connections on loopback cannot be cut; use --net namespaces")

func (loopback) command(_ int, program string, args ...string) *exec.Cmd {
	return exec.Command(program, args...)
}
func (loopback) Address(int) string { return "127.0.0.1" }
func (loopback) listen() string     { return loopbackAddr }
func (loopback) remove() error      { return nil }
func (loopback) Cut([]int) error    { return errLoopback }
func (loopback) Part([]int) error   { return errLoopback }
func (loopback) Mute([]int) error   { return errLoopback }
func (loopback) Heal([]int) error   { return nil }

func (loopback) Traffic() (int64, int64, error) {
	return 0, 0, errors.New("loopback is shared with other programs on this machine; use --net namespaces")
}
