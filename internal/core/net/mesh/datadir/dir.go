package datadir

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Dir is the directory that holds a node's keys and its knowledge of the mesh. Its files are
// written atomically and are readable only by their owner.
type Dir string

// Name is the name of that directory in a node's directory.
const Name = "mesh"

const (
	IdentityFile = "identity.key"
	MeshKeyFile  = "mesh.key"    // only the founder has it
	CertFile     = "member.cert" // this node's certificate chain
	RosterFile   = "members"     // the chains of all known members, which also show the spent tokens
	RemovedFile  = "removed"     // revocations
	MarksFile    = "marks"       // what members have stated about themselves
	PeopleFile   = "people"      // which person owns which node
	InvitesFile  = "invites"     // tokens issued by this node
	BookFile     = "peers"       // the address book
	GivenFile    = "given"       // the addresses of members that the user gave
	LastSeenFile = "met"         // when each member was last seen
	PortFile     = "port"        // the port of the previous run
	RegionFile   = "region"      // the region of the previous run

	// MaxListBytes bounds every file. It is enough for a full roster.
	MaxListBytes = 512 << 20
)

// Path returns the path of the named file.
func (h Dir) Path(name string) string { return filepath.Join(string(h), name) }

// Read returns a file's content, or nil if it does not exist. A file that a power loss left empty
// or zeroed also counts as missing if its content is recoverable. Errors are of type *FileError.
func (h Dir) Read(name string) ([]byte, error) {
	info, err := os.Stat(h.Path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, h.unreadable(name, err)
	}
	if info.Size() > MaxListBytes {
		return nil, h.Damaged(name, nil, "it is too large (%d bytes)", info.Size())
	}
	b, err := os.ReadFile(h.Path(name))
	if err != nil {
		return nil, h.unreadable(name, err)
	}
	recoverable := []string{RosterFile, RemovedFile, MarksFile, PeopleFile, InvitesFile, BookFile, GivenFile, PortFile}
	if len(bytes.Trim(b, "\x00")) == 0 && slices.Contains(recoverable, name) {
		return nil, nil
	}
	return b, nil
}

// Write replaces a file atomically. With sync, the new content also survives a power loss.
func (h Dir) Write(name string, b []byte, sync bool) error {
	if err := disk.ReplaceFile(h.Path(name), b, sync); err != nil {
		return fmt.Errorf("writing %s: %w", h.Path(name), err)
	}
	return nil
}

// LoadKey returns the private key in the named file, or nil if the file does not exist.
func (h Dir) LoadKey(name string) (crypto.PrivKey, error) {
	b, err := h.Read(name)
	if b == nil || err != nil {
		return nil, err
	}
	key, err := crypto.UnmarshalPrivateKey(b)
	if err != nil { // do not show the bytes, which may be part of a key
		return nil, h.Damaged(name, err, "its %d bytes are not a private key", len(b))
	}
	return key, nil
}

// Key loads a private key or generates one. made reports which.
func (h Dir) Key(name string) (key crypto.PrivKey, made bool, err error) {
	if key, err = h.LoadKey(name); key != nil || err != nil {
		return key, false, err
	}
	if key, _, err = crypto.GenerateEd25519Key(rand.Reader); err != nil {
		return nil, false, fmt.Errorf("making %s: %w", name, err)
	}
	b, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return nil, false, fmt.Errorf("making %s: %w", name, err)
	}
	return key, true, h.Write(name, b, true)
}

// Key loads or generates the private key of another host, stored in a node's directory. hint tells
// the user what to do if the file is damaged. Such errors are of type *FileError.
func Key(dir, name, hint string) (crypto.PrivKey, error) {
	key, _, err := Dir(dir).Key(name)
	if file := new(FileError); errors.As(err, &file) && file.Hint == "" {
		file.Stops, file.Hint = true, hint
	}
	return key, err
}

// Chain returns the node's own certificate chain, or nil if it is not a member yet.
func (h Dir) Chain() (*protocol.Chain, error) {
	b, err := h.Read(CertFile)
	if b == nil || err != nil {
		return nil, err
	}
	c, err := protocol.DecodeChain(b)
	if err != nil {
		return nil, h.Damaged(CertFile, err, "its %d bytes are not a certificate", len(b))
	}
	return c, nil
}

// Region returns the region of the previous run, or "".
func (h Dir) Region() (string, error) {
	b, err := h.Read(RegionFile)
	if b == nil || err != nil {
		return "", err
	}
	if err := protocol.CheckRegion(string(b)); err != nil {
		return "", h.Damaged(RegionFile, err, "it holds %s, which is not a region name", excerpt(b))
	}
	return string(b), nil
}

// Port returns the port of the previous run, or "".
func (h Dir) Port() (string, error) {
	b, err := h.Read(PortFile)
	if b == nil || err != nil {
		return "", err
	}
	port := strings.TrimSpace(string(b))
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", h.Damaged(PortFile, err, "it holds %s, which is not a port", excerpt(b))
	}
	return port, nil
}

// LastWritten returns the latest modification time of the main files.
func (h Dir) LastWritten() time.Time {
	var last time.Time
	for _, name := range []string{IdentityFile, CertFile, RosterFile, BookFile, PortFile} {
		if info, err := os.Stat(h.Path(name)); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// ReadList decodes a file that holds a list of what. A missing file is an empty list.
func ReadList[T any](h Dir, name, what string) ([]T, error) {
	b, err := h.Read(name)
	if b == nil || err != nil {
		return nil, err
	}
	var all []T
	if err := protocol.Decode(b, &all); err != nil {
		return nil, h.Damaged(name, err, "its %d bytes are not a list of %s", len(b), what)
	}
	return all, nil
}
