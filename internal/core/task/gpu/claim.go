package gpu

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A node that has only just stopped may hold its claims for a moment longer.
const (
	claimWait = 500 * time.Millisecond
	claimPoll = 50 * time.Millisecond
)

// ErrClaimed reports that another node on this machine offers a device.
var ErrClaimed = errors.New("another node on this machine offers")

// Claims keeps other nodes on this machine from offering some devices, until Release or the end of the process.
//
// A claim is an abstract Unix socket. Unlike a lock file, it works across users, needs no shared directory, and cannot
// be deleted while it is held. Only Linux has those, and they do not cross network namespaces.
type Claims struct{ sockets []net.PacketConn }

// claim returns the devices that no other node has claimed. The error names the others.
func (c *Claims) claim(devices []device) (free []device, err error) {
	var taken []string
	deadline := time.Now().Add(claimWait)
	for _, d := range devices {
		isFree := c.tryClaim(d)
		for !isFree && time.Now().Before(deadline) {
			time.Sleep(claimPoll)
			isFree = c.tryClaim(d)
		}
		if isFree {
			free = append(free, d)
		} else {
			taken = append(taken, d.ID)
		}
	}
	if len(taken) > 0 {
		err = fmt.Errorf("%w the GPUs %s", ErrClaimed, strings.Join(taken, ", "))
	}
	return free, err
}

// tryClaim reports false only if another process is known to hold the device.
func (c *Claims) tryClaim(d device) bool {
	if c == nil || runtime.GOOS != "linux" {
		return true
	}
	host, _ := os.Hostname() // machines that share a network namespace are rare, and have different names
	sum := sha256.Sum256([]byte(host + "\n" + d.identity()))
	socket, err := net.ListenPacket("unixgram", fmt.Sprintf("@meshnode-gpu-%x", sum[:16]))
	if err == nil {
		c.sockets = append(c.sockets, socket)
	}
	return !errors.Is(err, syscall.EADDRINUSE)
}

// identity returns a name of the device that is the same for all processes of a machine.
func (d device) identity() string {
	if d.uuid == "" || strings.HasPrefix(d.ID, "MIG-") {
		return d.ID
	}
	return d.uuid
}

// Release ends the claims.
func (c *Claims) Release() {
	for _, socket := range c.sockets {
		_ = socket.Close()
	}
	c.sockets = nil
}

// Detect is like the function Detect, but claims the devices, and leaves out those that another node has claimed.
func (c *Claims) Detect(ctx context.Context, lookupEnv func(string) (string, bool)) ([]protocol.GPU, error) {
	devices, err := detect(ctx, lookupEnv)
	devices, claimErr := c.claim(devices[:min(len(devices), protocol.MaxGPUs)])
	var gpus []protocol.GPU
	for _, d := range devices {
		gpus = append(gpus, d.GPU)
	}
	return gpus, errors.Join(err, claimErr)
}
