package swim

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Memberlist does not expose its suspicions: it has no event for them, and never sets the state in
// the nodes that it returns. But it gossips every suspicion that it believes and every refutation,
// so its outgoing packets reveal them within gossipInterval. These are its private message types
// (net.go in memberlist v0.7.0). TestMemberlistFormat checks them against the library.
const (
	suspectMessage  = 3
	aliveMessage    = 4
	deadMessage     = 5
	userMessage     = 8
	compoundMessage = 7
	crcMessage      = 12
	pingMessage     = 0
	indirectMessage = 1 // a request to ping another member
	ackMessage      = 2
	crcHeaderSize   = 5 // the type byte and the checksum
)

// message is a memberlist message with its type.
type message struct {
	kind byte
	body any // a struct with the relevant fields, under memberlist's names
}

// buildPacket encodes messages as memberlist would in the region named by label. It returns nil if
// they cannot be encoded.
func buildPacket(label string, list ...message) []byte {
	var lengths, parts []byte
	for _, m := range list {
		var body []byte
		if codec.NewEncoderBytes(&body, &codec.MsgpackHandle{}).Encode(m.body) != nil {
			return nil
		}
		lengths = binary.BigEndian.AppendUint16(lengths, uint16(1+len(body)))
		parts = append(append(parts, m.kind), body...)
	}
	if len(list) > 1 {
		head := append([]byte{compoundMessage, byte(len(list))}, lengths...)
		parts = append(head, parts...)
	}
	b, err := memberlist.AddLabelHeaderToPacket(parts, label)
	if err != nil {
		return nil
	}
	return b
}

// stateBody holds the relevant fields of a suspect, alive or dead message.
type stateBody struct {
	Incarnation uint32
	Node        string
	From        string // the member that raised a suspicion
}

// decodeMessage decodes the body that follows a message's type byte.
func decodeMessage(m []byte, into any) error {
	if err := codec.NewDecoderBytes(m[1:], &codec.MsgpackHandle{}).Decode(into); err != nil {
		return fmt.Errorf("decoding a message of the failure detector: %w", err)
	}
	return nil
}

// decodeAs decodes m if it is a message of the given type, and reports whether that succeeded.
func decodeAs(kind byte, m []byte, into any) bool {
	return len(m) > 1 && m[0] == kind && decodeMessage(m, into) == nil
}

// splitPacket returns the messages in a packet. A compound packet has a one-byte count, then a
// two-byte length for each message, then the messages.
func splitPacket(b []byte) [][]byte {
	b, _, err := memberlist.RemoveLabelHeaderFromPacket(b) // the label is the region's name
	if err != nil {
		return nil
	}
	if len(b) > crcHeaderSize && b[0] == crcMessage {
		b = b[crcHeaderSize:]
	}
	if len(b) < 2 || b[0] != compoundMessage {
		return [][]byte{b}
	}
	n := int(b[1])
	lengths, rest := b[2:], b[min(len(b), 2+2*n):]
	var out [][]byte
	for i := 0; i < n && len(lengths) >= 2*(i+1); i++ {
		size := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if size > len(rest) {
			break
		}
		out, rest = append(out, rest[:size]), rest[size:]
	}
	return out
}

// gossipOnly reports whether a packet holds only gossip. Gossip can wait, but probes and acks
// cannot.
func gossipOnly(list [][]byte) bool {
	gossip := []byte{suspectMessage, aliveMessage, deadMessage, userMessage}
	return !slices.ContainsFunc(list, func(m []byte) bool { return len(m) > 0 && !slices.Contains(gossip, m[0]) })
}

// pingBody holds the relevant fields of a direct or indirect ping.
type pingBody struct {
	SeqNo uint32
	Node  string
}

// ackBody is the answer to a ping.
type ackBody struct {
	SeqNo   uint32
	Payload []byte
}

// syntheticAck is the payload of an ack that a node sends to itself when it shuts down.
const syntheticAck = "excused"

// fullPingBody is a ping with a return address. The address is a dummy, but memberlist needs it to
// route the ack.
type fullPingBody struct {
	SeqNo      uint32
	Node       string
	SourceAddr []byte
	SourcePort uint16
	SourceNode string
}

// syntheticAckPacket returns a packet that acks this node's own ping, or nil if encoding fails.
func syntheticAckPacket(seq uint32, label string) []byte {
	return buildPacket(label, message{ackMessage, ackBody{seq, []byte(syntheticAck)}})
}
