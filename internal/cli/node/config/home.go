// Package config locates a node's directory and connects the flags of meshnode start to the
// config.yaml in it. Package nodefile handles the file's syntax.
//
// A [Home] is safe for concurrent use. [Settings] are not.
package config

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// Home selects the node that a command talks to. The zero value selects the default one.
type Home struct {
	Dir       string // the value of --dir, or ""
	Temporary string // the directory of a temporary node that replaces the default one, or ""
	Worker    string // the directory through which a task reaches its node if the user has chosen none, or ""

	// Connect, if set, replaces the node's socket. It is for tests in virtual time, which cannot wait for a socket.
	Connect func(context.Context) (net.Conn, error)
}

// Path returns the absolute path of the node's directory.
func (h Home) Path() (string, error) { return localapi.NodeDir(h.chosen()) }

// chosen returns the directory that replaces the default one, or "".
func (h Home) chosen() string {
	return cmp.Or(h.Temporary, h.Dir, os.Getenv(localapi.DirVariable), h.Worker)
}

// IsUnused reports whether h is the default directory and no node was ever started there.
func (h Home) IsUnused() bool {
	dir, err := h.Path()
	if err != nil || h.chosen() != "" {
		return false
	}
	if _, err := os.Lstat(dir); err == nil {
		if _, err := os.Stat(dir); err != nil {
			return false // a link to a disk that is not mounted
		}
	}
	if _, err := os.Lstat(filepath.Join(dir, datadir.Name)); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	c, err := h.Dial() // a testnet keeps only its socket there
	if err == nil {
		_ = c.Close()
	}
	return errors.As(err, new(*localapi.NotRunningError))
}

// Command returns the command prefix for hints: "meshnode", with --dir if the user passed it.
func (h Home) Command() string {
	if h.Dir == "" {
		return "meshnode"
	}
	return "meshnode --dir " + shellword.Quote(h.Dir)
}

// Dial connects to the running node.
func (h Home) Dial() (*localapi.Client, error) {
	dir, err := h.Path()
	if err != nil {
		return nil, err
	}
	if h.Connect != nil {
		return localapi.NewClient(dir, h.Connect), nil
	}
	return localapi.Dial(dir)
}

// Localize adds this invocation's --dir flag to the commands in a hint that are meant for this
// machine. Those commands follow a colon.
func (h Home) Localize(hint string) string {
	return strings.ReplaceAll(hint, ": meshnode ", ": "+h.Command()+" ")
}
