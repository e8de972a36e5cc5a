package mesh

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// DirState describes the contents of a stopped node's directory.
type DirState struct {
	ID      peer.ID   // empty if no node has run there
	KeyErr  error     // a *FileError if the key is unusable
	Mesh    peer.ID   // empty if the node is not a member of any mesh
	CertErr error     // a *FileError, or an error that wraps protocol.ErrExpired or protocol.ErrRemoved
	Until   time.Time // when the certificate expires
	Roles   []string
	Port    string // the TCP port of the last run, or ""
	Saved   time.Time
	Known   []KnownPeer          // other members, most recently seen first
	Damaged []*datadir.FileError // other unusable files
}

// KnownPeer is another member and its last known addresses.
type KnownPeer struct {
	ID    peer.ID
	Addrs []string // HOST:PORT
	Seen  time.Time
}

// Inspect inspects a node's directory without changing it.
func Inspect(dir string, now time.Time) DirState {
	h, r := datadir.Dir(dir), DirState{}
	key, err := h.LoadKey(datadir.IdentityFile)
	if key == nil && err == nil {
		return r
	}
	if err == nil {
		r.ID, err = peer.IDFromPrivateKey(key)
	}
	r.KeyErr = err
	r.Saved = h.LastWritten()
	if errors.Is(err, fs.ErrPermission) {
		return r // the other files are unreadable too
	}
	chain, err := h.Chain()
	newcomer := chain == nil && err == nil
	r.CertErr = err
	if chain != nil {
		r.Until = chain.Until()
		r.Mesh, r.CertErr = chain.Mesh()
		if r.CertErr == nil && r.KeyErr == nil {
			r.Roles, r.CertErr = chain.VerifyOwn(r.Mesh, r.ID, now)
		}
	}
	if _, err := h.LoadKey(datadir.MeshKeyFile); err != nil {
		r.damage(err).Stops = newcomer // a founder needs this key to create its certificate
	}
	if _, err := h.Region(); err != nil {
		r.damage(err)
	}
	if r.Port, err = h.Port(); err != nil {
		r.damage(err)
	}
	r.readPeers(h, newcomer, now)
	return r
}

// RemovalOf returns an error that wraps protocol.ErrRemoved if the node in nodeDir was removed from its mesh.
func RemovalOf(nodeDir string) error {
	state := Inspect(filepath.Join(nodeDir, datadir.Name), time.Now())
	if errors.Is(state.CertErr, protocol.ErrRemoved) {
		return state.CertErr
	}
	return nil
}

// damage records the error from reading a file.
func (r *DirState) damage(err error) *datadir.FileError {
	file := new(datadir.FileError)
	if errors.As(err, &file) { // always true for errors from the data directory
		r.Damaged = append(r.Damaged, file)
	}
	return file
}

// readPeers lists the members in the address book. A node that was never admitted knows no members,
// so for it the list holds the peers from its token.
func (r *DirState) readPeers(h datadir.Dir, newcomer bool, now time.Time) {
	members := auth.NewRoster(r.Mesh, nil)
	if err := members.Load(h, now); err != nil {
		r.damage(err)
	}
	if out := members.RemovalOf(r.ID); out != nil && r.CertErr == nil {
		r.CertErr = out
	}
	book, err := dial.LoadBook(h, r.ID)
	if err != nil {
		r.damage(err)
	}
	for _, s := range book.Sightings() {
		if newcomer || members.IsMember(s.Peer) {
			r.Known = append(r.Known, KnownPeer{s.Peer, link.HostPorts(book.Addrs(s.Peer)), time.Unix(s.Seen, 0)})
		}
	}
	slices.SortFunc(r.Known, func(a, b KnownPeer) int {
		return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(a.ID, b.ID))
	})
}
