//go:build linux && (amd64 || arm64)

package netns

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Device is the far end of a process's interface. It keeps the network alive after the process has exited, so that
// the kernel can finish its connections and refuse new ones.
type Device struct {
	Listener net.Listener // nil without Config.Listen

	packets   *os.File
	raw       syscall.RawConn // of packets
	to        unix.SockaddrLinklayer
	namespace *os.File
}

// newDevice takes the packet socket, the namespace and possibly the listener. After an error, the caller must
// close them.
func newDevice(c *Config, files []*os.File) (_ *Device, err error) {
	want := maxDescriptors
	if !c.Listen.IsValid() {
		want--
	}
	if len(files) != want { // the kernel drops those for which the table has no room
		return nil, unix.EMFILE
	}
	d := &Device{packets: files[0], namespace: files[1]}
	if d.raw, err = d.packets.SyscallConn(); err != nil {
		return nil, err
	}
	var bound unix.Sockaddr
	if err := d.raw.Control(func(fd uintptr) { bound, _ = unix.Getsockname(int(fd)) }); err != nil {
		return nil, err
	}
	link, ok := bound.(*unix.SockaddrLinklayer)
	if !ok {
		return nil, errors.New("the process passed no packet socket")
	}
	d.to = unix.SockaddrLinklayer{Protocol: link.Protocol, Ifindex: link.Ifindex}
	d.to.Halen = uint8(copy(d.to.Addr[:], hardwareAddress(c.Address())))
	if c.Listen.IsValid() {
		defer files[2].Close() // the listener has a copy
		if d.Listener, err = net.FileListener(files[2]); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// Read waits for the next IPv4 packet that the process sends. The buffer must have MTU bytes.
func (d *Device) Read(packet []byte) (int, error) { return d.packets.Read(packet) }

// Write delivers an IPv4 packet to the process.
func (d *Device) Write(packet []byte) error {
	to := d.to // Sendto changes it
	var sent error
	err := d.raw.Write(func(fd uintptr) bool {
		sent = unix.Sendto(int(fd), packet, 0, &to)
		return sent != unix.EAGAIN
	})
	return errors.Join(err, sent)
}

// Close removes the interface, and interrupts Read. It may be called twice.
func (d *Device) Close() {
	d.packets.Close()
	d.namespace.Close()
	if d.Listener != nil {
		d.Listener.Close()
	}
}
