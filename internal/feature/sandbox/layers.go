package sandbox

import (
	"errors"
	"fmt"
	"strings"
)

// ErrUnsupported means that this system cannot confine commands.
var ErrUnsupported = errors.New("this system cannot sandbox commands")

// The versions of Landlock that added a feature.
const (
	abiRefer    = 2 // the oldest that is used, because before it no file could move to another directory
	abiTruncate = 3 // the oldest that is enough on its own, because before it any file could be truncated
	abiTCP      = 4
	abiIoctl    = 5
	abiScopes   = 6
)

// Layers says which means of confinement are in use.
type Layers struct {
	Namespaces bool `cbor:"1,keyasint"`
	Landlock   int  `cbor:"2,keyasint"` // the version, or 0
	Supervisor bool `cbor:"3,keyasint"`
	// Interruptible means that a signal can restart a call that the supervisor has begun to make, as it
	// can before Linux 5.19.
	Interruptible bool `cbor:"4,keyasint"`
	// Users means that the namespaces can have further users than the node's, which is root.
	Users bool `cbor:"5,keyasint"`
	// NoNamespaces says why namespaces are not in use, and what would allow them.
	NoNamespaces string `cbor:"-"`
	// NoUsers says why root could not map further users.
	NoUsers string `cbor:"-"`
}

// String lists the layers.
func (l Layers) String() string {
	var names []string
	if l.Namespaces {
		names = append(names, "namespaces")
	}
	if l.Landlock > 0 {
		names = append(names, fmt.Sprint("Landlock version ", l.Landlock))
	}
	if l.Supervisor {
		return strings.Join(append(names, "seccomp with a supervisor"), ", ")
	}
	return strings.Join(append(names, "seccomp"), ", ")
}

// Gaps describes what the missing layers leave uncovered.
func (l Layers) Gaps() (gaps []string) {
	if !l.Namespaces {
		gaps = append(gaps, "without namespaces, commands have no /tmp, no new terminals and no loopback interface of their own, "+
			"and can see every command line, whether a path exists, and all GPUs if they reserve one ("+l.NoNamespaces+")")
	}
	if l.Namespaces && l.NoUsers != "" {
		gaps = append(gaps, "commands in images cannot switch to further users, because "+l.NoUsers)
	}
	if l.Landlock == 0 {
		gaps = append(gaps, "without Landlock, commands can write to named pipes and devices that --sandbox-read opens")
	}
	if !l.Supervisor {
		gaps = append(gaps, "without a supervisor, commands can connect to Unix sockets in the paths that you open")
	}
	return gaps
}

// CanListen reports whether a command without the network can listen on a port; see Policy.Port.
func (l Layers) CanListen() bool { return l.Namespaces || l.Landlock >= abiTCP }

// guardsNetwork reports whether a command on the machine's network can be kept from abstract Unix
// sockets, such as that of the X server.
func (l Layers) guardsNetwork() bool { return l.Supervisor || l.Landlock >= abiScopes }
