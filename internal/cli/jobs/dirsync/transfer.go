package dirsync

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

// chunkSize bounds one message with a part of a file.
const chunkSize = 256 << 10

// change asks for a name to be copied or removed.
type change struct {
	Name   string
	Old    Entry // what the receiver has; it keeps anything else
	Remove bool
}

// header announces a change. The chunks of a file follow, and then an empty one. A header without a name ends
// the transfer.
type header struct {
	Name     string
	Old, New Entry
}

// transferred describes a name on both sides after it was copied or removed.
type transferred struct {
	Name           string
	Source, Target Entry
}

// send writes changes that are sorted by name. Removals go first, and those of a directory's entries before its own.
func (d *Dir) send(p peer, changes []change) error {
	for _, c := range slices.Backward(changes) {
		if !c.Remove {
			continue
		}
		if err := p.Encode(header{Name: c.Name, Old: c.Old}); err != nil {
			return err
		}
	}
	buffer := make([]byte, chunkSize)
	for _, c := range changes {
		if c.Remove {
			continue
		}
		if err := d.sendEntry(p, c, buffer); err != nil {
			return err
		}
	}
	return p.Encode(header{})
}

// sendEntry skips a name that has vanished since it was listed. The entry that it sends is older than the content,
// so a file that changes meanwhile is sent again next time.
func (d *Dir) sendEntry(p peer, c change, buffer []byte) error {
	local, err := d.stat(c.Name)
	e := entryOf(local)
	if err != nil || !e.Exists {
		return err
	}
	h := header{Name: c.Name, Old: c.Old, New: e}
	if !e.isFile() {
		return p.Encode(h)
	}
	local.Stamp.AwaitSettled()
	f, err := d.root.Open(c.Name)
	if filetree.IsAbsent(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	if err := p.Encode(h); err != nil {
		return err
	}
	for content := io.LimitReader(f, e.Size); ; {
		n, err := content.Read(buffer)
		if err != nil && err != io.EOF {
			return err
		}
		if err := p.Encode(buffer[:n]); err != nil || n == 0 {
			return err
		}
	}
}

// receive applies what send has written, and returns the changes that it has made, also with an error.
func (d *Dir) receive(p peer) (done []transferred, err error) {
	for {
		var h header
		if err := p.Decode(&h); err != nil || h.Name == "" {
			return done, err
		}
		target, isApplied, err := d.apply(p, h)
		if err != nil {
			return done, err
		}
		if isApplied {
			done = append(done, transferred{Name: h.Name, Source: h.New, Target: target})
		}
	}
}

// apply makes one change, unless another process has changed the name. Readers see a whole file or none.
func (d *Dir) apply(p peer, h header) (target Entry, isApplied bool, err error) {
	target = h.New
	temporary := ownPrefix + "-" + rand.Text()
	defer func() { _ = d.root.Remove(temporary) }() // it is usually gone
	if h.New.isFile() {
		target, err = d.receiveFile(p, temporary, h.New)
	} else if h.New.Mode == fs.ModeSymlink {
		err = d.root.Symlink(h.New.Target, temporary)
	}
	if err != nil {
		return target, false, err
	}
	if now, err := d.entry(h.Name); err != nil || now != h.Old {
		return target, false, err
	}
	if h.Old.isFile() && h.New.isFile() && d.isBeingWritten(h.Name) { // what that process writes next would be lost
		return target, false, fmt.Errorf("one node has changed %s while a process on another has it open for writing", h.Name)
	}
	changesType := h.Old.Mode.IsDir() != h.New.Mode.IsDir()
	if h.Old.Exists && (changesType || !h.New.Exists) {
		err := d.remove(h.Name, h.Old)
		if errors.Is(err, syscall.ENOTEMPTY) && !h.New.Exists { // this side has added to it
			return target, false, nil
		} else if err != nil {
			return target, false, err
		}
	}
	switch {
	case h.New.Mode.IsDir():
		err = d.root.MkdirAll(h.Name, 0o777)
	case h.New.Exists:
		err = cmp.Or(d.root.MkdirAll(path.Dir(h.Name), 0o777), d.root.Rename(temporary, h.Name))
	}
	if err == nil && target.isFile() { // renaming counts as a change
		var renamed Entry
		renamed, err = d.entry(h.Name)
		target.Changed = renamed.Changed
	}
	return target, err == nil, err
}

func (d *Dir) remove(name string, e Entry) error {
	if e.Mode.IsDir() {
		_ = d.root.RemoveAll(path.Join(name, pythonCache)) // what is left makes the next step fail
	}
	return d.root.Remove(name)
}

// receiveFile writes chunks to a new file with the mode and the time of e, and returns its entry.
func (d *Dir) receiveFile(p peer, name string, e Entry) (Entry, error) {
	f, err := d.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return Entry{}, err
	}
	var chunk []byte
	for err == nil {
		if err = p.Decode(&chunk); err != nil || len(chunk) == 0 {
			break
		}
		_, err = f.Write(chunk)
	}
	if err := cmp.Or(err, f.Chmod(e.Mode), f.Close(), d.root.Chtimes(name, time.Time{}, time.Unix(0, e.Time))); err != nil {
		return Entry{}, err
	}
	return d.entry(name)
}
