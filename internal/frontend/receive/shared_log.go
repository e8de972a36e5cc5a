package receive

import (
	"bytes"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/appended"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
)

// Commands that have only appended to their copies of a file are merged, so that each addition arrives once. The first
// version is written as usual, and the additions of the others follow it.
//
// If the user or another job has appended meanwhile, the first addition follows theirs. A killed fetch leaves no record
// of what it has added, so for job result an addition that may be there already is a conflict.

// maxForeignBytes bounds what others may have appended.
const maxForeignBytes = 64 << 20

// sharedLog is a file to which commands have appended during this Receiver.
type sharedLog struct {
	writers map[taskID]bool
	sum     hash.Hash32 // of the whole file; nil if others have appended too
	foreign []byte      // what those have added, if that may include a command's addition
}

// addition returns the returned version, if a command has only appended to it.
func (p *pendingFile) addition() (v appended.Version, command *byContent, ok bool) {
	command, isCommand := p.task.(*byContent)
	v = appended.Version{Path: p.temp, Kept: p.returned.Size - p.returned.Added}
	return v, command, isCommand && p.returned.IsAddition()
}

// startLog records a version that has been written as a whole.
func (p *pendingFile) startLog() {
	name := filepath.Clean(p.to)
	delete(p.r.logs, name)
	if _, command, ok := p.addition(); ok {
		p.r.setLog(name, &sharedLog{writers: map[taskID]bool{command.id(): true}, sum: p.sum})
	}
}

func (r *Receiver) setLog(name string, log *sharedLog) {
	if r.logs == nil {
		r.logs = map[string]*sharedLog{}
	}
	r.logs[name] = log
}

// extends reports whether the returned version only adds to the existing one.
func (p *pendingFile) extends(old fs.FileInfo) bool {
	v, _, ok := p.addition()
	hasKeptSize := old.Mode().IsRegular() && old.Size() == v.Kept
	return ok && hasKeptSize && v.Fits(p.r.current(p.to))
}

// join appends the returned addition to an existing version that the command has not seen. It reports false if the
// two cannot be merged.
func (p *pendingFile) join(old fs.FileInfo, local localState) (joined bool, err error) {
	v, command, ok := p.addition()
	if !ok || !old.Mode().IsRegular() || !local.isChange() {
		return false, nil
	}
	name := filepath.Clean(p.to)
	log := p.r.logs[name]
	if local != localReturned {
		log = p.foreignLog(v, command, old, local)
	}
	if log == nil || !v.Fits(p.r.current(p.to)) {
		return false, nil
	}
	if log.mayHave(v) { // even an equal file may lack it
		return true, p.setAside(&p.r.conflicts)
	}
	if log.writers[command.id()] { // a worker of 0.6.0 may report a file twice
		return true, nil
	}

	log.writers[command.id()] = true
	p.r.setLog(name, log)
	return true, p.append(v, log)
}

// foreignLog returns the log for a file that others have changed since it was sent, or nil if a command may not add to it.
func (p *pendingFile) foreignLog(v appended.Version, command *byContent, old fs.FileInfo, local localState) *sharedLog {
	r := p.r
	isSender := r.Existing == BackUp || r.Existing == Refuse && r.Memory.isSender
	mayReplace := command.role() == Private || p.returned.Added == 0 && command.role() == Output
	if !isSender || mayReplace || r.Memory.wasFetched(r.key(p.to)) {
		return nil
	}

	log := &sharedLog{writers: map[taskID]bool{}}
	isFirstFetch := r.Existing == BackUp || local == localFetched
	if isFirstFetch {
		return log
	}
	if old.Size()-v.Kept > maxForeignBytes {
		return nil
	}
	var err error
	if log.foreign, err = readAdded(appended.Version{Path: r.current(p.to), Kept: v.Kept}); err != nil {
		return nil
	}
	return log
}

// mayHave reports whether an addition may be among those of others.
func (l *sharedLog) mayHave(v appended.Version) bool {
	if len(l.foreign) == 0 {
		return false
	}
	if info, err := os.Stat(v.Path); err == nil && (info.Size() == v.Kept || info.Size()-v.Kept > int64(len(l.foreign))) {
		return false
	}
	added, err := readAdded(v)
	startsLine := bytes.HasPrefix(l.foreign, added) || bytes.Contains(l.foreign, append([]byte{'\n'}, added...))
	return err != nil || startsLine
}

func readAdded(v appended.Version) ([]byte, error) {
	file, err := v.Added()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

// append adds to the existing file, and records its new version.
func (p *pendingFile) append(v appended.Version, log *sharedLog) error {
	r := p.r
	local, err := r.target().writable(p.to)
	if err == nil {
		_, err = v.AppendTo(local)
	}
	if err != nil {
		return err
	}
	info, err := r.lstat(p.to)
	if err != nil {
		return err
	}
	r.record(p.to, info)
	r.noteAction(p.to, Replaced)

	var arrived dirrecord.Version // it describes no file, so one with foreign additions counts as the user's
	if log.sum != nil {
		added, err := v.Added()
		if err != nil {
			return err
		}
		defer added.Close()
		if _, err := io.Copy(log.sum, added); err != nil {
			return err
		}
		arrived = dirrecord.Version{Stamp: filetree.StampOf(info), Sum: log.sum.Sum32()}
	}
	r.noteArrival(p.to, p.task, arrived)
	return nil
}
