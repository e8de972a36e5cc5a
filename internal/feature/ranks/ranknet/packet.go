package ranknet

import (
	"encoding/binary"
	"net/netip"
)

// Sizes, offsets and values of RFC 791 and RFC 792.
const (
	ipHeaderSize   = 20
	icmpHeaderSize = 8

	lengthAt       = 2
	fragmentAt     = 6
	ttlAt          = 8
	protocolAt     = 9
	checksumAt     = 10
	sourceAt       = 12
	destinationAt  = 16
	icmpChecksumAt = 2

	plainIPv4       = 0x45 // the first byte of a header without options
	fragmentOffset  = 0x1fff
	defaultTTL      = 64
	protocolICMP    = 1
	icmpUnreachable = 3 // with the code 0, it means that the network is
	icmpEcho        = 8
	// maxQuoted is how much of a packet an ICMP error repeats. It covers the longest header and the ports.
	maxQuoted = 128
)

// packet is an IPv4 packet. Its other methods require isValid. The kernel that receives it checks the rest.
type packet []byte

func (p packet) isValid() bool { return len(p) >= ipHeaderSize && p[0]>>4 == 4 }

func (p packet) source() netip.Addr { return netip.AddrFrom4([4]byte(p[sourceAt:])) }

func (p packet) destination() netip.Addr { return netip.AddrFrom4([4]byte(p[destinationAt:])) }

// unreachable returns the gateway's answer that there is no route for p. It returns nil where RFC 1122 forbids one.
func (p packet) unreachable() packet {
	isLaterFragment := binary.BigEndian.Uint16(p[fragmentAt:])&fragmentOffset != 0
	isUnicast := p.destination().IsGlobalUnicast() || p.destination().IsLinkLocalUnicast()
	if !isUnicast || isLaterFragment {
		return nil
	}
	if p[protocolAt] == protocolICMP && !p.isEchoRequest() {
		return nil
	}
	message := append(make([]byte, icmpHeaderSize), p[:min(len(p), maxQuoted)]...)
	message[0] = icmpUnreachable
	binary.BigEndian.PutUint16(message[icmpChecksumAt:], checksum(message))
	return newPacket(gateway.Addr(), p.source(), protocolICMP, message)
}

func (p packet) isEchoRequest() bool {
	payloadAt := 4 * int(p[0]&0xf)
	return payloadAt < len(p) && p[payloadAt] == icmpEcho
}

func newPacket(from, to netip.Addr, protocol byte, payload []byte) packet {
	p := append(make(packet, ipHeaderSize), payload...)
	p[0] = plainIPv4
	p[ttlAt] = defaultTTL
	p[protocolAt] = protocol
	binary.BigEndian.PutUint16(p[lengthAt:], uint16(len(p)))
	copy(p[sourceAt:], from.AsSlice())
	copy(p[destinationAt:], to.AsSlice())
	binary.BigEndian.PutUint16(p[checksumAt:], checksum(p[:ipHeaderSize]))
	return p
}

// checksum returns the Internet checksum of RFC 1071.
func checksum(b []byte) uint16 {
	var sum uint32
	for i, octet := range b {
		if i%2 == 0 {
			sum += uint32(octet) << 8
		} else {
			sum += uint32(octet)
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
