// Package netns starts a process in a network of its own, whose packets the caller carries.
//
// The process gets a loopback interface and one end of a veth pair, with an address and a default route. It also
// gets a host name and an /etc/hosts. The other end of the pair is in a second, otherwise empty namespace, where
// a packet socket reads and writes it. The caller receives that socket as a [Device]. None of this needs root or
// /dev/net/tun.
//
// A program with threads cannot enter a user namespace. So the process begins as a stage: this program, started
// in the new namespaces. The stage sets them up, passes the descriptors, and replaces itself with the process.
//
// Concurrency: a Stage belongs to one goroutine. One goroutine may read a Device, and any may write or close it.
package netns

import (
	"net/netip"
)

// Interface is the name of the interface that leads to the other hosts.
const Interface = "eth0"

// MTU is large, because a packet costs a system call on each side. With the kernel's bookkeeping, one still fits
// into 64 KiB.
const MTU = 65000

// Host is one member of a network.
type Host struct {
	Name    string
	Address netip.Addr
}

// Config describes an IPv4 network, and the place of one process in it.
type Config struct {
	Hosts   []Host
	Self    int          // the index of the process's host
	Gateway netip.Prefix // the address of the default route, and the length of the subnet
	// Listen, if valid, is a loopback address inside the namespace at which the caller accepts connections.
	Listen netip.AddrPort
	// Attach takes ownership of the device before the process runs. It must not block.
	Attach func(*Device) `cbor:"-" json:"-"`
}

// Address returns the address of the process. For a nil Config, it is not valid.
func (c *Config) Address() netip.Addr {
	if c == nil {
		return netip.Addr{}
	}
	return c.Hosts[c.Self].Address
}

// WithoutListener returns a copy of c in which the caller accepts no connections.
func (c Config) WithoutListener() *Config {
	c.Listen = netip.AddrPort{}
	return &c
}
