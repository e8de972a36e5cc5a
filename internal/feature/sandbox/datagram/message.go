//go:build linux && (amd64 || arm64)

package datagram

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// Limits of one message.
const (
	maxPayload = 64 << 10
	maxParts   = 1024 // UIO_MAXIOV
	maxControl = 1024 // holds 252 descriptors
)

// Sender gives access to a thread that waits in a system call.
type Sender struct {
	Read         func(address uint64, buf []byte) error
	Duplicate    func(fd int) (int, error)
	CheckWaiting func() error // fails if the thread has left the call
}

// array locates an array in the sender's memory. For bytes, it is struct iovec.
type array struct{ Start, Len uint64 }

// header is the start of struct msghdr.
type header struct {
	Name           uint64
	NameLen, _     uint32
	Parts, Control array
}

// Message is a message to an abstract name, whose content is still in the sender's memory.
type Message struct {
	address []byte
	parts   []array
	control array
}

// FromSendto returns the message in the arguments of sendto(2), or nil unless it goes to an abstract name.
func FromSendto(from Sender, args [6]uint64) *Message {
	address := from.abstractAddress(args[4], uint32(args[5]))
	if address == nil {
		return nil
	}
	return &Message{address: address, parts: []array{{args[1], args[2]}}}
}

// FromSendmsg is like FromSendto for sendmsg(2).
func FromSendmsg(from Sender, args [6]uint64) *Message {
	var h header
	if from.decode(args[1], &h) != nil || h.Parts.Len > maxParts {
		return nil
	}
	address := from.abstractAddress(h.Name, h.NameLen)
	if address == nil {
		return nil
	}
	parts := make([]array, h.Parts.Len)
	if from.decode(h.Parts.Start, parts) != nil {
		return nil
	}
	return &Message{address: address, parts: parts, control: h.Control}
}

func (s Sender) decode(start uint64, value any) error {
	buf := make([]byte, binary.Size(value))
	if err := s.Read(start, buf); err != nil {
		return err
	}
	_, err := binary.Decode(buf, binary.NativeEndian, value)
	return err
}

// abstractAddress returns a socket address if it has an abstract name, and otherwise nil.
func (s Sender) abstractAddress(start uint64, size uint32) []byte {
	const nameOffset = 2
	if size <= nameOffset || size > unix.SizeofSockaddrUnix {
		return nil
	}
	address := make([]byte, size)
	if s.Read(start, address) != nil || binary.NativeEndian.Uint16(address) != unix.AF_UNIX || address[nameOffset] != 0 {
		return nil
	}
	return address
}

func (m *Message) data(from Sender) (data []byte, err error) {
	for _, part := range m.parts {
		if part.Len > uint64(maxPayload-len(data)) {
			return nil, unix.EMSGSIZE
		}
		buf := make([]byte, part.Len)
		if err := from.Read(part.Start, buf); err != nil {
			return nil, err
		}
		data = append(data, buf...)
	}
	return data, nil
}

// descriptors returns the sender's numbers for the descriptors in the message. It refuses other control
// messages, such as credentials, which the kernel would check against the rights of this process.
func (m *Message) descriptors(from Sender) (numbers []int, err error) {
	const numberSize = 4
	if m.control.Len > maxControl {
		return nil, unix.ENOBUFS
	}
	control := make([]byte, m.control.Len)
	if err := from.Read(m.control.Start, control); err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	for _, message := range messages {
		if len(message.Data)%numberSize != 0 { // ParseUnixRights would panic
			return nil, unix.EINVAL
		}
		fds, err := unix.ParseUnixRights(&message)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, fds...)
	}
	return numbers, nil
}
