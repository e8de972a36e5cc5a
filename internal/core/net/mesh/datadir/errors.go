package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/protocol"
)

// FileError describes an unusable file in a node's directory.
type FileError struct {
	Path  string
	What  string // what is wrong; contains no terminal control characters
	Hint  string // what to do about it
	Stops bool   // the node cannot start with this file
	Err   error  // the cause, or nil
}

func (e *FileError) Error() string { return fmt.Sprintf("%q cannot be used: %s", e.Path, e.What) }
func (e *FileError) Unwrap() error { return e.Err }

// Name returns the file's base name.
func (e *FileError) Name() string { return filepath.Base(e.Path) }

// Damaged returns the error for a file with invalid content. The caller supplies the text, because
// a decoder's message does not help the user.
func (h Dir) Damaged(name string, err error, format string, args ...any) *FileError {
	e := &FileError{Path: h.Path(name), What: fmt.Sprintf(format, args...), Err: err}
	switch name {
	case IdentityFile:
		e.Stops, e.Hint = true, "restore it from a backup; without one, join as a new node, with a new token (meshnode invite) and in a new --dir"
	case CertFile:
		e.Stops, e.Hint = true, "restore it from a backup; without one, remove it and join again with a new token (meshnode invite)"
		if key, err := h.LoadKey(MeshKeyFile); key != nil && err == nil {
			e.Hint = "restore it from a backup, or remove it: this node founded its mesh and will issue itself a new certificate"
		}
	case MeshKeyFile:
		e.Hint = "restore it from a backup; the node works without it as long as it has its certificate"
	case RosterFile:
		e.Stops, e.Hint = true, "remove it: the node will fetch the list of members from the others"
	case RemovedFile:
		e.Stops, e.Hint = true, "remove it: the node will fetch the list of removed members from the others"
	case MarksFile:
		e.Hint = "remove it; the node starts anyway, and learns from the others which members are portable"
	case PeopleFile:
		e.Hint = "remove it; the node starts anyway, and learns from the others which person owns which node"
	case InvitesFile:
		e.Hint = "remove it: this node's tokens can then no longer be listed or revoked, but they still expire"
	case RegionFile:
		e.Stops, e.Hint = true, "set the node's region with --region, or remove the file to use the region "+protocol.DefaultRegion
	case BookFile, GivenFile:
		e.Hint = "remove it; the node starts anyway; if it finds no member, pass the address of one with --bootstrap"
	case LastSeenFile:
		e.Hint = "remove it; the node starts anyway, without the names of offline members"
	case PortFile:
		e.Hint = "remove it; the node starts anyway, on another port or the one given with --listen"
	}
	return e
}

// unreadable returns the error for a file that cannot be read.
func (h Dir) unreadable(name string, err error) *FileError {
	why := err // drop the path, which FileError already names
	if at := new(fs.PathError); errors.As(err, &at) {
		why = at.Err
	}
	e := h.Damaged(name, err, "%v", why)
	switch {
	case errors.Is(err, fs.ErrPermission):
		e.Hint = "run this as the user who runs the node, or choose another --dir"
	case errors.Is(err, syscall.EISDIR):
		e.What = "it is a directory, and should be a file"
		e.Hint = strings.Replace(e.Hint, "remove it", "move it away", 1)
	}
	return e
}

// excerpt quotes the beginning of b for an error message.
func excerpt(b []byte) string {
	const limit = 32
	if len(b) > limit {
		return fmt.Sprintf("%q...", b[:limit])
	}
	return fmt.Sprintf("%q", b)
}
