package checkup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Home holds the directories of a node.
type Home struct {
	Dir   string // the node's top-level directory
	Mesh  string
	Store string
}

// Offline checks a node that does not respond. It inspects the node's files, disk and port, and
// dials its known members.
func Offline(ctx context.Context, h Home, now time.Time) []Finding {
	last := LoadLastError(h.Dir)
	process, runs := checkProcess(h, last, now)
	if datadir.IsBackup(h.Dir) { // the other checks would find the original node on its port
		return []Finding{process}
	}
	system := slices.Concat(storeLimits(h), kernelOnly(last, sandbox.Probe))
	left, out := mesh.Inspect(h.Mesh, now), []Finding{process}
	if left.ID == "" && left.KeyErr == nil {
		if last != nil { // the first start has failed, and its error has the remedy
			return slices.Concat(out, system)
		}
		out = append(out, problem("identity", Warn, "no node was ever started in "+h.Dir,
			"create a mesh with: meshnode start; or get a token from a member (meshnode invite) and join with: meshnode start --join TOKEN"))
		return slices.Concat(out, system)
	}
	if !runs && errors.Is(left.CertErr, protocol.ErrRemoved) {
		out[0].Hint = "" // the node cannot start; the membership check explains why
	}
	var port []Finding
	if !runs { // a running node occupies the port itself
		port = lastPort(left.Port)
	}
	return slices.Concat(out, identity(left), membership(left, now), damaged(left), clockBack(left, now), port,
		knownPeers(dialMembers(ctx, left.Known), len(left.Known)), system)
}

// checkProcess reports that the node does not respond, and whether its process is running anyway.
func checkProcess(h Home, last *LastError, now time.Time) (f Finding, runs bool) {
	used, err := storage.InUse(h.Store)
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return problem("node", Bad, fmt.Sprintf("%q should be the node's block store, but is not a directory", h.Store),
			"move it away, or choose another --dir"), false
	case err != nil:
		return problem("node", Bad, err.Error(), "run this as the user who runs the node, or choose another --dir"), false
	case used:
		return problem("node", Bad, "a node has "+h.Dir+" open but does not answer yet: it is starting, waiting to be admitted, or hung",
			"check its output (--log-level info shows more); if it hangs, kill its process; "+
				"a node inside a Go program never answers without package node/socket, so ask another member then"), true
	}
	if datadir.IsBackup(h.Dir) {
		return problem("node", Bad, h.Dir+" is a backup, and no node is running in it", datadir.RestoreHint), false
	}
	text := "no node is running in " + h.Dir
	if last != nil {
		return problem("node", Bad, fmt.Sprintf("%s; the last one ended with an error, %s ago: %s", text, formatDuration(now.Sub(last.At)), last.Text), last.Hint), false
	}
	return problem("node", Bad, text, "start it with: meshnode start"), false
}

// identity checks that the node's key can be read.
func identity(r mesh.DirState) []Finding {
	var file *datadir.FileError
	switch {
	case errors.As(r.KeyErr, &file):
		return []Finding{unusable("identity", file)}
	case r.KeyErr != nil:
		return []Finding{problem("identity", Bad, "the node's key cannot be used: "+r.KeyErr.Error(),
			"restore mesh/identity.key from a backup, or join with a new token in a new --dir")}
	}
	return []Finding{ok("identity", "node %s", r.ID)}
}

// unusable returns the finding for a damaged file.
func unusable(check string, e *datadir.FileError) Finding {
	level := Warn
	if e.Stops {
		level = Bad
	}
	return problem(check, level, e.Error(), e.Hint)
}

// damaged reports the other damaged files, each under the check that it belongs to.
func damaged(r mesh.DirState) []Finding {
	var out []Finding
	for _, e := range r.Damaged {
		out = append(out, unusable(e.Name(), e))
	}
	return out
}

// membership checks the node's certificate and reports its mesh.
func membership(r mesh.DirState, now time.Time) []Finding {
	const again = "ask an admin for a token (meshnode invite), and join with it in a new --dir"
	var file *datadir.FileError
	switch {
	case errors.As(r.CertErr, &file):
		return []Finding{unusable("certificate", file)}
	case r.KeyErr != nil:
		return nil // without the key, the certificate's owner cannot be checked
	case r.CertErr != nil && errors.Is(r.CertErr, protocol.ErrExpired) && !r.Until.After(now):
		return certificate(r.Until, r.Roles, now)
	case errors.Is(r.CertErr, protocol.ErrExpired): // not valid yet, or an invitation in its chain had expired
		return []Finding{problem("certificate", Bad, "the node's certificate is not valid at this time: "+r.CertErr.Error(),
			"if the time is wrong, "+setClockHint+"; otherwise, "+again)}
	case r.CertErr != nil:
		return []Finding{problem("certificate", Bad, "the node's certificate cannot be used: "+r.CertErr.Error(), again)}
	case r.Mesh == "":
		return []Finding{problem("certificate", Warn, "this node has not been admitted to a mesh yet",
			"restart it with the same token or a new one: meshnode start --join TOKEN")}
	}
	return append([]Finding{ok("mesh", "a member of %s", r.Mesh)}, certificate(r.Until, r.Roles, now)...)
}

// clockBack detects a clock that was set back, from file times that are in the future.
func clockBack(r mesh.DirState, now time.Time) []Finding {
	back := r.Saved.Sub(now)
	if back < warnSkew {
		return nil
	}
	return []Finding{problem("clock", Bad,
		fmt.Sprintf("this machine's clock was set back: the node's files are dated %s in the future", formatDuration(back)), setClockHint)}
}

// lastPort checks that the node's previous port is free, because other members will dial it.
func lastPort(port string) []Finding {
	if port == "" {
		return nil
	}
	addr := net.JoinHostPort("127.0.0.1", port)
	ln, err := net.Listen("tcp", addr)
	if err == nil {
		_ = ln.Close()
		return []Finding{ok("port", "tcp port %s, which the node last used, is free", port)}
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return []Finding{problem("port", Warn, "tcp port "+port+", which the node last used, is unavailable: "+err.Error(),
			"choose another one with: meshnode start --listen /ip4/0.0.0.0/tcp/0")}
	}
	return []Finding{problem("port", Warn, "another program is using tcp port "+port+
		", which the node last used: members that dial this node will reach that program",
		"stop that program before starting this node; otherwise the node picks another port and announces it to the first member that it reaches")}
}

// storeLimits checks the disk and the open file limit. If the node's directory does not exist, it
// uses the nearest ancestor that does.
func storeLimits(h Home) []Finding {
	dir := h.Dir
	for {
		_, err := os.Stat(dir)
		up := filepath.Dir(dir)
		if err == nil || !errors.Is(err, fs.ErrNotExist) || up == dir {
			break
		}
		dir = up
	}
	s := InspectStore(dir)
	return slices.Concat(space(s), files(s))
}

// InspectStore returns the free space in dir and the open file limit of this process.
func InspectStore(dir string) Store {
	s := Store{Dir: dir, Need: mesh.MaxConns() + storeFiles}
	s.Disk, s.Err = disk.SpaceOf(dir)
	if err := machine.Writable(dir); err != nil {
		s.Err = err
	}
	s.Files, _ = machine.MaxFiles() // 0 means unknown
	return s
}

// storeFiles is the allowance for file descriptors other than connections: database tables and
// logs, blocks being read, and subprocess pipes.
const storeFiles = 512

// kernelOnly reports how programs could be isolated. A missing sandbox is fine, unless it has stopped the last start.
// The finding for that error then says it all.
func kernelOnly(last *LastError, probe func() (sandbox.Layers, error)) []Finding {
	layers, err := probe()
	if err != nil && last != nil && last.NoSandbox {
		return nil
	}
	return append(isolation(false, subprocess.SystemGuards()), kernel(layers, err)...)
}
