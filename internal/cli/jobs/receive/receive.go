// Package receive applies the changes that tasks have made to their copies of files. It serves every front
// end: submit, each and job result call a [Receiver], and Python programs reach one through [Serve].
//
// It has one policy. No version of a file is dropped unless the task that replaces it has seen it, or the user
// has asked for that. Any other is moved to a backup directory, and reported. A removal is applied only to the
// version that the task has seen, with a backup unless the task wrote it, and is otherwise reported.
//
// A Receiver writes with the rights of its own process. It is not safe for concurrent use.
package receive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/sys/filetree"
)

// Existing says what happens to a file that was there before the Receiver, and that a task has not seen.
type Existing int

// The choices.
const (
	BackUp Existing = iota
	Refuse          // it stays; see Receiver.Err
	Replace
)

// Receiver writes the files of one run of the program. The zero value writes to the working directory.
type Receiver struct {
	Dir      string // holds the backups
	Existing Existing
	// Project means that the tasks ran in a project. Workers say so too, unless they run an earlier release.
	Project bool

	written map[string]fs.FileInfo // the latest version that it has written of each path; nil for a removal
	links   map[string]bool        // those of written that are links
	backups string                 // their directory below Dir, once it has a name
	private map[string]bool        // whether a path that a task did not get was private before anything was written
	notices

	names    filetree.Names      // the paths that were returned, and their parents
	folded   []string            // those that names has refused
	listings map[string][]string // the sorted names in the directories that hasOtherSpelling has read
}

// knowledge says how well a task knows a version of a local file.
type knowledge int

const (
	unknown knowledge = iota
	similar           // it got an input that looks the same
	input             // it got this very version
	own               // it wrote this version
)

// knowsFunc returns what a task knows of the version of a file that is here.
type knowsFunc func(fs.FileInfo) knowledge

// Create opens the destination of a returned file, or applies a removal. The file appears when it is closed,
// with its modification time and with its mode less the umask. Saw reports whether the command got the given
// version of the file as an input. If it is nil, only the worker's word in f.Was is known.
//
// A failure that concerns only this file does not hold up the others, so the caller must finally check Err.
func (r *Receiver) Create(f shellcmd.File, to string, saw func(fs.FileInfo) bool) (io.WriteCloser, error) {
	p, err := r.create(f, to, func(info fs.FileInfo) knowledge {
		switch {
		case saw != nil && saw(info):
			return input
		case saw == nil && f.New == 0 && looksLike(f.Was, to, info):
			return similar
		}
		return unknown
	})
	if p == nil || err != nil {
		return nil, r.postpone(to, err)
	}
	return p, nil
}

// create returns nil unless there is content to write.
func (r *Receiver) create(f shellcmd.File, to string, knows knowsFunc) (*pendingFile, error) {
	if f.Removed && r.isBelowReturned(to) { // it went with its directory
		return nil, nil
	}
	if err := r.checkPath(f, to); err != nil {
		return nil, err
	}
	if f.Removed {
		return nil, r.remove(to, knows)
	}
	err := r.claim(to)
	if fold, ok := errors.AsType[*filetree.FoldError](err); ok {
		return r.createFolded(f, to, fold)
	} else if err != nil {
		return nil, err
	}
	if private := r.privatePart(f, to, knows); private != "" {
		return r.createAside(f, to, private)
	}
	if isFree, err := r.clearDirs(f, to, knows); err != nil || !isFree {
		return nil, err
	}
	return r.open(f, to, knows)
}

// open is like create once the path is settled.
func (r *Receiver) open(f shellcmd.File, to string, knows knowsFunc) (*pendingFile, error) {
	if f.Folder {
		return nil, r.openDir(f, to, knows)
	}
	p, err := r.begin(f, to, "", knows)
	switch {
	case errors.Is(err, syscall.EISDIR) && r.Existing == Refuse:
		r.refused.add(to, "")
		return nil, nil
	case err != nil:
		return nil, err
	case f.Link != "":
		return nil, p.commit()
	}
	return p, nil
}

// begin creates the temporary file for a regular file or a link. Concurrent transfers to one path need
// different tags.
func (r *Receiver) begin(f shellcmd.File, to, tag string, knows knowsFunc) (*pendingFile, error) {
	p := &pendingFile{r: r, to: to, knows: knows}
	switch info, err := os.Lstat(to); {
	case err != nil:
	case info.IsDir() && knows(info) == unknown && r.Existing != Replace:
		return nil, cause.Reword(syscall.EISDIR, fmt.Sprintf("cannot write the returned file %s: it is a directory here", to))
	case wasLink(f): // the task has replaced the link itself
	case isLink(info) && f.Link == "" && knows(info) == unknown:
		p.to = r.follow(to)
		p.throughLink = p.to != to
	}
	dir, base := filepath.Split(p.to)
	if err := os.MkdirAll(dir+".", 0o777); err != nil {
		return nil, err
	}
	sum := sha256.Sum256([]byte(base + tag)) // base itself may already have the maximum length
	p.temp = fmt.Sprintf("%s.meshnode-%x.tmp", dir, sum[:8])
	_ = os.Remove(p.temp) // an interrupted run may have left one; creating it reports if it remains
	if f.Link != "" {
		if !staysInside(f, dir) {
			return nil, fmt.Errorf("cannot write the returned link %s: its target %q would lead elsewhere here", to, f.Link)
		}
		return p, os.Symlink(f.Link, p.temp)
	}
	mode := os.FileMode(0o666)
	switch {
	case f.Attrs != nil:
		mode = f.Attrs.Mode()
		p.modified = f.Attrs.ModTime()
	case f.Exec:
		mode = 0o777
	}
	var err error
	p.file, err = os.OpenFile(p.temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	return p, err
}

// remove applies the removal of a file, a link or a directory, if the task has seen the version that is here.
// A directory stays unless it is empty.
func (r *Receiver) remove(name string, knows knowsFunc) error {
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		if _, handled := r.written[filepath.Clean(name)]; !handled {
			r.absent.add(name, "")
			r.record(name, nil)
		}
		return nil
	} else if err != nil {
		return err
	}
	switch known := knows(info); {
	case r.wasRespelled(name):
		return nil
	case known == unknown:
		r.kept.add(name, "")
		return nil
	case known != own && r.leavesThroughLink(name):
		r.linked.add(name, "")
		return nil
	case info.IsDir():
		if syscall.Rmdir(name) != nil { // it has files that the task never had, or that have changed
			return nil
		}
	case known != own:
		if err := r.backUp(name, name, &r.removed, nil); err != nil {
			return err
		}
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.record(name, nil)
	return nil
}

// record notes the version that a path now has, or nil after a removal.
func (r *Receiver) record(name string, info fs.FileInfo) {
	if r.written == nil {
		r.written, r.links = map[string]fs.FileInfo{}, map[string]bool{}
	}
	name = filepath.Clean(name)
	r.written[name] = info
	if info != nil && isLink(info) {
		r.links[name] = true
	} else {
		delete(r.links, name)
	}
}
