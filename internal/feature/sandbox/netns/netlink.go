//go:build linux && (amd64 || arm64)

package netns

import (
	"encoding/binary"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// The stage sends a handful of fixed requests; see rtnetlink(7).

const (
	vethInfoPeer = 1 // VETH_INFO_PEER
	create       = unix.NLM_F_CREATE | unix.NLM_F_EXCL
)

// change sends one request for the calling thread's network, and waits for the kernel's answer.
func change(kind, flags uint16, parts ...[]byte) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	body := slices.Concat(parts...)
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(body)), Type: kind, Flags: flags | unix.NLM_F_REQUEST | unix.NLM_F_ACK}
	if _, err := unix.Write(fd, append(encode(header), body...)); err != nil {
		return err
	}
	answer := make([]byte, os.Getpagesize())
	n, err := unix.Read(fd, answer)
	if err != nil {
		return err
	}
	var ack struct {
		Header unix.NlMsghdr
		Status int32
	}
	if _, err := binary.Decode(answer[:n], binary.NativeEndian, &ack); err != nil {
		return err
	}
	if ack.Status < 0 {
		return syscall.Errno(-ack.Status)
	}
	return nil
}

// attribute returns a padded attribute whose value is the concatenation of parts.
func attribute(kind uint16, parts ...[]byte) []byte {
	value := slices.Concat(parts...)
	header := encode(unix.RtAttr{Len: uint16(unix.SizeofRtAttr + len(value)), Type: kind})
	padding := make([]byte, -len(value)&(unix.RTA_ALIGNTO-1))
	return slices.Concat(header, value, padding)
}

// encode returns a value of fixed size as the kernel lays it out.
func encode(value any) []byte {
	b, _ := binary.Append(nil, binary.NativeEndian, value) // fails only for other values
	return b
}

func cString(s string) []byte { return append([]byte(s), 0) }
