package receive

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// session receives the files of one pool or Python job. It tells its Receiver which versions a task knows,
// because unlike a command, a worker lives on and changes its files again.
type session struct {
	Receiver
	writers  map[int]*writer
	authors  map[string]*writer // the last to replace each path
	diverged map[string]bool    // the paths of which warnings has said so
	warnings []string           // not yet delivered
}

// writer is the worker of a pool, or a task of a job. A worker's changes arrive as they happen. Those of a job
// are stored, and arrive in any order and more than once.
type writer struct {
	attempt *int                   // nil for a worker
	seen    map[string]fs.FileInfo // the versions here that its own files equal; nil if that is in doubt
	backups map[string]*string     // where its latest replaced version of each path is
	pending *pendingFile           // the change whose last piece has not arrived
}

// stamp is the part of a filetree.Stamp that a Python program sends.
type stamp struct {
	Inode    uint64 `json:"inode"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"`
	Changed  int64  `json:"changed"`
}

func stampOf(info fs.FileInfo) stamp {
	s := filetree.StampOf(info)
	return stamp{s.Inode, s.Size, s.Modified, s.Changed}
}

func newSession(dir string) *session {
	return &session{Receiver: Receiver{Dir: dir}, writers: map[int]*writer{}, authors: map[string]*writer{}, diverged: map[string]bool{}}
}

func (s *session) close() {
	for _, w := range s.writers {
		w.discard()
	}
}

func (w *writer) discard() {
	if w.pending != nil {
		w.pending.Abort()
		w.pending = nil
	}
}

func (w *writer) wrote(name string, version fs.FileInfo) bool {
	return isVersion(w.seen[name], version)
}

// knows returns what the writer knows of the versions of the path in a request.
func (w *writer) knows(q *request) knowsFunc {
	name, sent := string(q.Path), q.Sent
	return func(info fs.FileInfo) knowledge {
		switch {
		case w.wrote(name, info):
			return own
		case sent != nil && *sent == stampOf(info):
			return input
		}
		return unknown
	}
}

func (s *session) handle(q *request, data []byte) error {
	if q.Action == actionReport {
		return nil
	}
	w := s.writers[q.Writer]
	if w == nil {
		w = &writer{attempt: q.Attempt, seen: map[string]fs.FileInfo{}, backups: map[string]*string{}}
		s.writers[q.Writer] = w
	}
	if q.Action == actionLeave {
		w.discard()
		delete(s.writers, q.Writer)
		return nil
	}
	err := s.apply(w, q, data)
	if err != nil {
		w.discard()
		w.seen[string(q.Path)] = nil
	}
	return err
}

// apply applies a change, or a piece of one.
func (s *session) apply(w *writer, q *request, data []byte) error {
	if !q.First {
		return s.continueFile(w, q, data)
	}
	w.discard()
	f := shellcmd.File{Name: string(q.Path), Removed: q.Action == actionRemove || q.Action == actionRmdir}
	f.Folder = q.Action == actionMkdir
	if q.Action == actionLink {
		f.Link = string(data)
	}
	to := filepath.Join(s.Dir, f.Name)
	if !shellcmd.Inside(f.Name) {
		return errors.New("it is not below the working directory")
	}
	if err := s.checkPath(f, to); err != nil {
		return err
	}
	if entry := s.check(change{file: f, to: to, isHandedOver: w.gotDotenv(q, to)}); entry.kind != unprotected {
		return s.applyProtected(w, q, data, f, entry)
	}
	switch q.Action {
	case actionMkdir:
		if err := s.claim(to); err != nil {
			return err
		}
		return s.makeDir(to, fs.FileMode(q.Mode), false)
	case actionRmdir:
		if !s.leavesThroughLink(to) && !s.wasRespelled(to) {
			_ = syscall.Rmdir(to) // it may have files that the writer never had
		}
		return nil
	case actionRemove:
		return s.removeFile(w, q, to)
	case actionWrite, actionAppend, actionLink:
	default:
		return fmt.Errorf("this meshnode program does not know the action %q; update it", q.Action)
	}
	if err := s.claim(to); err != nil {
		return err
	}
	f.Attrs = &shellcmd.Attrs{Perm: q.Mode | 0o600}
	p, err := s.begin(f, to, rand.Text(), w.knows(q))
	if err != nil {
		return err
	}
	if q.Action == actionLink {
		return s.replace(w, f.Name, p)
	}
	w.pending = p
	return s.continueFile(w, q, data)
}

// gotDotenv returns change.isHandedOver for a request. A Python program tells only which single files it has sent.
func (w *writer) gotDotenv(q *request, to string) func(string, protection) bool {
	return func(_ string, kind protection) bool {
		info, err := os.Stat(to)
		return kind == dotenv && err == nil && w.knows(q)(info) != unknown
	}
}

// applyProtected is like apply for the first piece of a change that would touch a protected entry.
func (s *session) applyProtected(w *writer, q *request, data []byte, f shellcmd.File, entry protectedEntry) (err error) {
	f.Attrs = &shellcmd.Attrs{Perm: q.Mode | 0o600}
	f.New = 1 // a Python program does not tell what the task had
	w.pending, err = s.createProtected(f, filepath.Join(s.Dir, f.Name), rand.Text(), entry)
	if err != nil || w.pending == nil {
		return err
	}
	return s.continueFile(w, q, data)
}

func (s *session) removeFile(w *writer, q *request, to string) error {
	name, knows := string(q.Path), w.knows(q)
	_, wasWritten := w.seen[name]
	if _, err := os.Lstat(to); err != nil && wasWritten { // the program has already consumed it
		return nil
	}
	err := s.remove(to, knowsFunc(func(info fs.FileInfo) knowledge {
		known := knows(info)
		if target, err := os.Stat(to); known == unknown && err == nil && isLink(info) { // the writer had a copy of the target
			known = min(knows(target), input)
		}
		if q.HasLost { // it may have moved the file to where it is lost
			return min(known, input)
		}
		return known
	}), &s.removed)
	w.seen[name] = nil
	return err
}

// continueFile adds a piece to the writer's pending file, and applies that after its last piece.
func (s *session) continueFile(w *writer, q *request, data []byte) error {
	p := w.pending
	if p == nil {
		return fmt.Errorf("its transfer was interrupted: %w", syscall.EPIPE)
	}
	if _, err := p.Write(data); err != nil || !q.Last {
		return err
	}
	if err := s.claim(filepath.Join(s.Dir, string(q.Path))); err != nil { // another writer may have been faster
		return err
	}
	old, err := os.Lstat(p.to)
	exists := err == nil
	isReplacedLink := exists && isLink(old) && q.Action == actionWrite
	if exists && !old.Mode().IsRegular() && !isReplacedLink {
		return errors.New("it is not a regular file below the working directory here")
	}
	if exists && q.Action == actionAppend {
		defer w.discard()
		return s.appendTo(w, q, p, old)
	}
	if err := w.seal(q, old); err != nil {
		return err
	}
	w.pending = nil
	if exists && w.attempt != nil {
		if outdated, err := s.setAsideIfOlder(w, string(q.Path), p, old); outdated {
			return err
		}
	}
	err = s.replace(w, string(q.Path), p)
	if q.Action == actionAppend { // it is the first part of a file to which others may append
		delete(s.authors, string(q.Path))
	}
	return err
}

// seal completes the pending file. It keeps the permissions of the file that it replaces, which may be nil,
// because workers get their inputs without those.
func (w *writer) seal(q *request, old fs.FileInfo) error {
	p := w.pending
	info, err := p.file.Stat()
	if err != nil {
		return err
	}
	mode := info.Mode().Perm()
	if old != nil && old.Mode().IsRegular() {
		mode = old.Mode().Perm()
		if err := unix.Access(p.to, unix.W_OK); err != nil && w.attempt == nil { // the task's own write would have failed
			return err
		}
	}
	executable := fs.FileMode(q.Mode) & (mode & 0o444 >> 2)
	if mode |= executable; mode != info.Mode().Perm() {
		if err := p.file.Chmod(mode); err != nil {
			return err
		}
	}
	p.modified = settled(info)
	if w.attempt != nil {
		p.modified = time.Unix(0, q.Modified)
	}
	return p.seal()
}

// settled returns a modification time for a file that any later write changes. Two writes within one tick of the
// clock would get the same time.
func settled(info fs.FileInfo) time.Time { return info.ModTime().Add(-time.Nanosecond) }

// replace commits a complete file or link. Of the versions that one writer returned, the backups keep the last,
// because it had seen the others.
func (s *session) replace(w *writer, name string, p *pendingFile) error {
	if old, err := os.Lstat(p.to); err == nil && s.authors[name] != nil && s.authors[name].wrote(name, old) {
		backups := s.authors[name].backups
		backups[name] = cmp.Or(backups[name], new(string))
		p.lastBackup = backups[name]
	}
	if err := p.commit(); err != nil {
		return err
	}
	w.seen[name] = s.written[filepath.Clean(p.to)]
	s.authors[name] = w
	return nil
}

// setAsideIfOlder moves a job's version of a file to the backups if the one that is here is from a later attempt,
// or else is newer. A job's outcome then does not depend on the order in which it is collected.
//
// That is not the rule of package merge, but the winner of a conflict between writers: the last one, as on a shared disk.
func (s *session) setAsideIfOlder(w *writer, name string, p *pendingFile, old fs.FileInfo) (outdated bool, err error) {
	attempt := *w.attempt
	if author := s.authors[name]; author != nil && author.attempt != nil && author.wrote(name, old) {
		attempt = *author.attempt
	}
	isNewer := cmp.Or(cmp.Compare(attempt, *w.attempt), old.ModTime().Compare(p.modified)) > 0
	if !isNewer || isLink(old) {
		return false, nil
	}
	defer os.Remove(p.temp)
	if !disk.SameContent(p.temp, p.to) {
		return true, s.backUp(p.temp, p.to, &s.older, nil)
	}
	if attempt == *w.attempt {
		w.seen[name], s.authors[name] = old, w
	}
	return true, nil
}
