package attach

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/sys/proc"
)

// The kernel's tables of TCP sockets; see proc_net(5).
const tableIPv4, tableIPv6 = "/proc/net/tcp", "/proc/net/tcp6"

// ProbeListeners returns an error if this system does not tell which process listens on a port.
func ProbeListeners() error {
	if _, err := os.Stat(tableIPv4); err != nil {
		return fmt.Errorf("ports need Linux with %s, which tells a task's listeners from the machine's", tableIPv4)
	}
	return nil
}

// listenersAt returns the inodes of the sockets that may accept a connection to an address.
func listenersAt(to netip.AddrPort) (inodes []string, err error) {
	if err := ProbeListeners(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	for _, table := range []string{tableIPv4, tableIPv6} {
		f, err := os.Open(table)
		if errors.Is(err, fs.ErrNotExist) { // the system has no IPv6
			continue
		} else if err != nil {
			return nil, err
		}
		found, err := readListeners(f, to)
		f.Close()
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", table, err)
		}
		inodes = append(inodes, found...)
	}
	return inodes, nil
}

// readListeners reads only the start of a table, because listeners come first and connections can be many.
func readListeners(table io.Reader, to netip.AddrPort) (inodes []string, err error) {
	const localField, stateField, inodeField, listening = 1, 3, 9, "0A"
	lines := bufio.NewScanner(table)
	lines.Scan() // the header
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) <= inodeField {
			return nil, fmt.Errorf("unexpected line %q", lines.Text())
		}
		if fields[stateField] != listening {
			break
		}
		bound, err := parseAddress(fields[localField])
		if err != nil {
			return nil, err
		}
		if mayAccept(bound, to) {
			inodes = append(inodes, fields[inodeField])
		}
	}
	return inodes, lines.Err()
}

// parseAddress parses a text such as 0100007F:0050, whose groups of four bytes are in the machine's byte order.
func parseAddress(text string) (netip.AddrPort, error) {
	host, portText, _ := strings.Cut(text, ":")
	raw, hostErr := hex.DecodeString(host)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	for i := 0; i+4 <= len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	address, ok := netip.AddrFromSlice(raw)
	if hostErr != nil || portErr != nil || !ok {
		return netip.AddrPort{}, fmt.Errorf("unexpected address %q", text)
	}
	return netip.AddrPortFrom(address.Unmap(), uint16(port)), nil
}

// mayAccept reports whether a listener may get the connections to an address. The table does not say whether one
// on all IPv6 addresses takes IPv4 too.
func mayAccept(bound, to netip.AddrPort) bool {
	if bound.Port() != to.Port() {
		return false
	}
	if bound.Addr().IsUnspecified() {
		return bound.Addr().Is6() || to.Addr().Is4()
	}
	return bound.Addr() == to.Addr()
}

// ownSockets finds the sockets that the descendants of this process have open.
type ownSockets struct {
	mu   sync.Mutex
	last string // the descriptor in /proc at which the last one was found
}

// lacks reports whether no descendant has the socket with an inode open.
func (o *ownSockets) lacks(inode string) bool {
	leadsThere := func(descriptor string) bool {
		target, _ := os.Readlink(descriptor) // it may have been closed
		return target == "socket:["+inode+"]"
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if leadsThere(o.last) {
		return false
	}
	for _, p := range proc.Descendants(os.Getpid()) {
		entries, _ := os.ReadDir(proc.Path(p.PID, "fd")) // it may have exited
		for _, e := range entries {
			if descriptor := proc.Path(p.PID, "fd/"+e.Name()); leadsThere(descriptor) {
				o.last = descriptor
				return false
			}
		}
	}
	return true
}
