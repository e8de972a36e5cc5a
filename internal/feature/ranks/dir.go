package ranks

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/socketpath"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/ranks/rankenv"
)

// The node's own entries in a rank's directory.
const (
	socketName = "ranks.sock" // leads to the other ranks
	wakeName   = "wake"       // a named pipe, from which an idle rank reads a line
)

// rankDir is the directory in which a rank finds its host files and the way to the others.
type rankDir struct {
	command.RankDir
	env         []string
	wakePipe    *os.File
	woken       bool
	stopServing func()
}

// openDir creates the rank's directory, which rank.close removes even after an error.
func (r *rank) openDir() (d *rankDir, err error) {
	path := filepath.Join(r.seat.Dir, "rank-"+rand.Text()[:12]) // a socket's path should be short
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("creating the rank's directory: %w", err)
	}
	d = &rankDir{Path: path, Bin: rankenv.Bin(path), Socket: filepath.Join(path, socketName)}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dir = d

	w := &r.seat.work
	described := rankenv.Rank{
		Index: r.table.Rank, Port: r.network.Port(), Socket: d.Socket,
		Cores: w.Manifest.Require.Cores, GPUs: len(w.Grant.GPUs), FirstOnly: w.Manifest.Ranks.FirstOnly,
	}
	for _, host := range r.network.Hosts() {
		described.Hosts = append(described.Hosts, host.Name)
	}
	if d.env, err = described.Install(path); err != nil {
		return nil, err
	}
	d.env = append(d.env, command.ProgramVar+"="+command.OwnProgram())
	if d.wakePipe, err = openPipe(filepath.Join(path, wakeName)); err != nil {
		return nil, fmt.Errorf("creating a named pipe for the rank: %w", err)
	}
	if r.seat.NoSocket {
		return d, nil
	}
	listener, err := listen(path)
	if err != nil {
		return nil, fmt.Errorf("creating the rank's socket: %w", err)
	}
	d.stopServing = lifetime.Start(context.Background(), func(ctx context.Context) { r.acceptVisits(ctx, listener) })
	return d, nil
}

// openPipe creates a named pipe. It opens both ends, so that a line stays there until a reader comes.
func openPipe(path string) (*os.File, error) {
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

func listen(dir string) (*net.UnixListener, error) {
	path, release, err := socketpath.In(dir, socketName)
	if err != nil {
		return nil, err
	}
	defer release()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err == nil {
		listener.SetUnlinkOnClose(false) // its path may no longer be valid
	}
	return listener, err
}

// wake ends an idle rank. Only the first call counts.
func (d *rankDir) wake() {
	if !d.woken {
		d.woken = true
		_, _ = d.wakePipe.WriteString("\n") // an empty pipe has room
	}
}

func (d *rankDir) close() {
	if d.stopServing != nil {
		d.stopServing()
	}
	d.wakePipe.Close()
	_ = filetree.RemoveAll(d.Path) // the node tries again when it starts
}
