//go:build linux && (amd64 || arm64)

package netns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// farInterface is the other end of Interface.
	farInterface = "far"
	// receiveBuffer holds the packets that the caller has not read yet. The kernel caps it at net.core.rmem_max.
	receiveBuffer = 2 << 20
	// addressFamilies is the remedy if a service manager refuses a kind of socket.
	addressFamilies = "let the node use AF_NETLINK and AF_PACKET, as RestrictAddressFamilies does for a service"
)

// connect builds the network of the calling thread, and returns the descriptors for newDevice.
func (c *Config) connect() (fds []int, err error) {
	own, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("opening the network namespace: %w", err)
	}
	limitToIPv4()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return nil, errNoNamespaces(err)
	}
	limitToIPv4()
	packets, err := c.createPair(own)
	if err != nil {
		return nil, err
	}
	if err := unix.Setns(own, unix.CLONE_NEWNET); err != nil {
		return nil, errNoNamespaces(err)
	}
	if err := c.configure(); err != nil {
		return nil, fmt.Errorf("configuring %s: %w", Interface, err)
	}
	setSysctl("ipv4/ping_group_range", fmt.Sprintf("%d %[1]d", os.Getegid()))
	if !c.Listen.IsValid() {
		return []int{packets, own}, nil
	}
	listener, err := listen(c.Listen)
	if err != nil {
		return nil, fmt.Errorf("listening on %s: %w", c.Listen, err)
	}
	return []int{packets, own, listener}, nil
}

// limitToIPv4 denies later interfaces the link-local address that programs might otherwise advertise.
func limitToIPv4() { setSysctl("ipv6/conf/default/disable_ipv6", "1") }

// setSysctl changes a setting of this thread's network. The network works without it, so errors are ignored.
func setSysctl(name, value string) { _ = os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }

// createPair creates the far end in this thread's namespace and the near end in another. It returns a packet
// socket on the far end.
func (c *Config) createPair(nearNamespace int) (packets int, err error) {
	mtu := attribute(unix.IFLA_MTU, encode(uint32(MTU)))
	// Without ARP, the near end addresses all frames to itself, so the far end's kernel ignores them.
	near := attribute(vethInfoPeer,
		encode(unix.IfInfomsg{Flags: unix.IFF_NOARP, Change: unix.IFF_NOARP}),
		attribute(unix.IFLA_IFNAME, cString(Interface)),
		attribute(unix.IFLA_ADDRESS, hardwareAddress(c.Address())),
		attribute(unix.IFLA_NET_NS_FD, encode(uint32(nearNamespace))),
		mtu)
	err = change(unix.RTM_NEWLINK, create,
		encode(unix.IfInfomsg{}),
		attribute(unix.IFLA_IFNAME, cString(farInterface)),
		mtu,
		attribute(unix.IFLA_LINKINFO, attribute(unix.IFLA_INFO_KIND, cString("veth")), attribute(unix.IFLA_INFO_DATA, near)))
	switch {
	case errors.Is(err, unix.EOPNOTSUPP):
		return -1, errors.New("the kernel has no veth driver; run modprobe veth")
	case errors.Is(err, unix.EAFNOSUPPORT):
		return -1, fmt.Errorf("cannot open a netlink socket (%w); %s", err, addressFamilies)
	case err != nil:
		return -1, errNoNamespaces(err)
	}
	index, err := bringUp(farInterface)
	if err != nil {
		return -1, err
	}
	return openPackets(index)
}

// hardwareAddress returns a locally administered address that differs between the hosts of a network.
func hardwareAddress(ip netip.Addr) []byte { return append([]byte{2, 0}, ip.AsSlice()...) }

func bringUp(name string) (index int, err error) {
	link, err := net.InterfaceByName(name)
	if err != nil {
		return 0, err
	}
	up := unix.IfInfomsg{Index: int32(link.Index), Flags: unix.IFF_UP, Change: unix.IFF_UP}
	return link.Index, change(unix.RTM_NEWLINK, 0, encode(up))
}

// openPackets returns a socket for the IPv4 packets of an interface, without their Ethernet headers.
func openPackets(index int) (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("cannot open a packet socket (%w); %s, and give a container NET_RAW", err, addressFamilies)
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer); err != nil {
		return -1, os.NewSyscallError("setsockopt", err)
	}
	// The kernel activates the interface's queue only some time after the other end is up.
	if err := unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_QDISC_BYPASS, 1); err != nil {
		return -1, os.NewSyscallError("setsockopt", err)
	}
	ipv4 := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP))
	return fd, os.NewSyscallError("bind", unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: ipv4, Ifindex: index}))
}

// configure brings up the interfaces of this thread's namespace, with the address and the default route.
func (c *Config) configure() error {
	if _, err := bringUp("lo"); err != nil {
		return err
	}
	if err := disableOffload(Interface); err != nil {
		return err
	}
	index, err := bringUp(Interface)
	if err != nil {
		return err
	}
	address := unix.IfAddrmsg{Family: unix.AF_INET, Prefixlen: uint8(c.Gateway.Bits()), Index: uint32(index)}
	if err := change(unix.RTM_NEWADDR, create, encode(address), attribute(unix.IFA_LOCAL, c.Address().AsSlice())); err != nil {
		return err
	}
	route := unix.RtMsg{Family: unix.AF_INET, Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_BOOT, Type: unix.RTN_UNICAST}
	return change(unix.RTM_NEWROUTE, create, encode(route), attribute(unix.RTA_GATEWAY, c.Gateway.Addr().AsSlice()))
}

// disableOffload makes the kernel fill in checksums. Segmentation offload depends on that of checksums, so every
// packet is then complete and fits the MTU.
func disableOffload(name string) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd)
	type ethtoolValue struct{ command, value uint32 }
	request := &struct { // struct ifreq
		name [unix.IFNAMSIZ]byte
		data *ethtoolValue
		_    [16]byte
	}{data: &ethtoolValue{command: unix.ETHTOOL_STXCSUM, value: 0}}
	copy(request.name[:], name)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(request)))
	if errno != 0 {
		return os.NewSyscallError("ethtool", errno)
	}
	return nil
}

func listen(address netip.AddrPort) (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: address.Addr().As4(), Port: int(address.Port())}); err != nil {
		return -1, err
	}
	return fd, unix.Listen(fd, unix.SOMAXCONN)
}
