package ranknet

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// maxCandidates limits the addresses that a node offers.
	maxCandidates = 16
	maxInterface  = 32 // bytes in a name
	tokenSize     = 16
	// probeTimeout lets a connection survive the loss of its first two packets.
	probeTimeout = 4 * time.Second
	maxProbes    = 256 // at once
)

// candidate is an IPv4 address of a node's machine.
type candidate struct {
	Prefix    netip.Prefix `cbor:"1,keyasint"`
	Interface string       `cbor:"2,keyasint"`
	Port      uint16       `cbor:"3,keyasint"` // of the beacon
}

// offer lists a node's candidates, best first.
type offer struct {
	Candidates []candidate `cbor:"1,keyasint"`
	Token      []byte      `cbor:"2,keyasint"`
	FreePort   int         `cbor:"3,keyasint"`
}

func (o offer) isMalformed() bool {
	isInvalid := func(c candidate) bool { return !c.Prefix.Addr().Is4() || len(c.Interface) > maxInterface }
	return len(o.Candidates) > maxCandidates || len(o.Token) != tokenSize || slices.ContainsFunc(o.Candidates, isInvalid)
}

// machineCandidates returns the addresses of this machine, with the fastest interface first. Loopback precedes them,
// with an address for each rank. It is chosen if all nodes share one machine.
func machineCandidates(rank int) (all []candidate, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(interfaces, func(a, b net.Interface) int { return cmp.Compare(speedOf(b.Name), speedOf(a.Name)) })
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		if i.Flags&net.FlagLoopback != 0 {
			all = slices.Insert(all, 0, loopbackCandidate(i.Name, rank))
			continue
		}
		addresses, _ := i.Addrs() // the interface may be gone
		for _, a := range addresses {
			if prefix := prefixOf(a); prefix.Addr().Is4() && i.Flags&net.FlagRunning != 0 {
				all = append(all, candidate{Prefix: prefix, Interface: i.Name})
			}
		}
	}
	return all[:min(len(all), maxCandidates)], nil
}

func loopbackCandidate(name string, rank int) candidate {
	return candidate{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + rank)}), 8), Interface: name}
}

// speedOf returns the speed of an interface in Mbit/s, or 0 if the system does not tell.
func speedOf(name string) int {
	text, _ := os.ReadFile("/sys/class/net/" + name + "/speed")
	speed, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return max(speed, 0)
}

// hasRDMA reports whether this machine has an InfiniBand or RoCE adapter.
func hasRDMA() bool {
	adapters, _ := os.ReadDir("/sys/class/infiniband")
	return len(adapters) > 0
}

// beacon answers connections to a node's candidates with a token. Machines in different networks often have the
// same address, so a connection alone proves nothing.
type beacon struct {
	offer     offer
	listeners []net.Listener
	serving   sync.WaitGroup
}

// openBeacon leaves out the candidates on which it cannot listen.
func openBeacon(candidates []candidate) (*beacon, error) {
	b := &beacon{offer: offer{Token: make([]byte, tokenSize)}}
	_, _ = rand.Read(b.offer.Token) // it never fails
	for _, c := range candidates {
		listener, port, err := listenAt(c.Prefix.Addr())
		if err != nil {
			continue
		}
		c.Port = port
		b.offer.Candidates = append(b.offer.Candidates, c)
		b.listeners = append(b.listeners, listener)
		b.serving.Go(func() { b.serve(listener) })
	}
	reserved, port, err := listenAt(netip.IPv4Unspecified())
	if err != nil {
		b.close()
		return nil, fmt.Errorf("finding a free port: %w", err)
	}
	b.offer.FreePort = int(port)
	return b, reserved.Close()
}

func listenAt(address netip.Addr) (_ net.Listener, port uint16, err error) {
	listener, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(address, 0)))
	if err != nil {
		return nil, 0, err
	}
	return listener, listener.Addr().(*net.TCPAddr).AddrPort().Port(), nil
}

func (b *beacon) serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_, _ = conn.Write(b.offer.Token) // it fits the socket's buffer, and the caller notices a failure
		conn.Close()
	}
}

func (b *beacon) close() {
	for _, listener := range b.listeners {
		listener.Close()
	}
	b.serving.Wait()
}

// reach has a set of candidates for each rank. Bit i stands for the candidate at index i.
type reach []uint16

func (r reach) has(rank, index int) bool { return rank < len(r) && r[rank]&(1<<index) != 0 }

// probe returns the candidates of the other ranks at which this node finds their beacons.
func probe(ctx context.Context, offers []offer, self int) reach {
	found := make(reach, len(offers))
	var mu sync.Mutex
	var probes errgroup.Group
	probes.SetLimit(maxProbes)
	for rank, o := range offers {
		for i, c := range o.Candidates {
			probes.Go(func() error {
				if rank == self || answers(ctx, c, o.Token) {
					mu.Lock()
					defer mu.Unlock()
					found[rank] |= 1 << i
				}
				return nil
			})
		}
	}
	_ = probes.Wait() // none fails
	return found
}

// answers reports whether a candidate leads to the beacon with a token. It sends no data.
func answers(ctx context.Context, c candidate, token []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialTCP(ctx, "tcp4", netip.AddrPort{}, netip.AddrPortFrom(c.Prefix.Addr(), c.Port))
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	got := make([]byte, len(token))
	_, err = io.ReadFull(conn, got)
	return err == nil && bytes.Equal(got, token)
}
