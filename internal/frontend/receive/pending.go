package receive

import (
	"hash"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/protocol"
)

// pendingFile is a temporary file that Close renames into place.
type pendingFile struct {
	r        *Receiver
	file     *os.File    // nil for a link
	sum      hash.Hash32 // of its content
	returned shellcmd.File
	temp, to string
	modified time.Time // zero leaves the time of the last write
	task     comparison
	// throughLink means that the task named a link to the file, and may have meant only that link.
	throughLink bool
	// lastBackup, if set, names a backup that the next one makes needless, or gets the name of the next one.
	lastBackup *string
	// redirect, if set, chooses the path once the content is complete. It returns "" if the file is not needed.
	redirect func() (string, error)
	// isSame means that makeWay has found the existing version to have the same content.
	isSame bool
	// origins are the jobs that have returned the existing version, if that is localFetched.
	origins []protocol.CID
}

func (p *pendingFile) Write(b []byte) (int, error) {
	p.sum.Write(b)
	return p.file.Write(b)
}

// Abort removes the incomplete file.
func (p *pendingFile) Abort() {
	_ = p.file.Close()
	_ = os.Remove(p.temp) // if this fails, the next transfer of the file removes it
}

func (p *pendingFile) Close() error {
	if err := p.seal(); err != nil {
		p.Abort()
		return err
	}
	return p.r.postpone(p.to, p.commit())
}

// seal completes the temporary file.
func (p *pendingFile) seal() error {
	if err := p.file.Close(); err != nil || p.modified.IsZero() {
		return err
	}
	return os.Chtimes(p.temp, time.Time{}, p.modified)
}

// commit moves the temporary file into place, unless the existing version must stay.
func (p *pendingFile) commit() error {
	defer os.Remove(p.temp) // the mesh still has the data
	if p.redirect != nil {
		to, err := p.redirect()
		if err != nil || to == "" {
			return err
		}
		p.to = to
	}
	if p.returned.Added > 0 { // another process may be about to add the rows of another job
		if lock, err := disk.Lock(filepath.Dir(p.to), os.O_RDONLY, syscall.LOCK_EX); err == nil {
			defer lock.Close()
		}
	}
	old, err := p.r.lstat(p.to)
	if err == nil {
		if replace, err := p.makeWay(old); err != nil || !replace {
			return err
		}
	}
	info, err := os.Lstat(p.temp)
	if err == nil {
		err = p.r.target().install(p.temp, p.to)
	}
	if err != nil {
		return err
	}
	// The rename has set the change time. Anything else that differs is another program's change.
	if renamed, err := p.r.lstat(p.to); err == nil && filetree.StampOf(info).Resembles(filetree.StampOf(renamed)) {
		info = renamed
	}
	p.r.record(p.to, info)
	p.startLog()
	p.r.noteAction(p.to, p.action(old, info))
	arrived := dirrecord.Version{Link: p.returned.Link, Stamp: filetree.StampOf(info), Sum: p.sum.Sum32()}
	arrived.WasHere = old != nil && (p.isSame || p.returned.IsPassedOn())
	p.r.noteArrival(p.to, p.task, arrived)
	return nil
}

// action says what it means that a path has got a new version. The old one may be nil.
func (p *pendingFile) action(old, now fs.FileInfo) Action {
	switch {
	case old == nil:
		return Written
	case p.isSame && old.Mode()&0o100 == now.Mode()&0o100: // the other permissions depend on the umask
		return Unchanged
	}
	return Replaced
}

// isVersion reports whether a file is still the recorded version, which may be nil.
func isVersion(recorded, now fs.FileInfo) bool {
	return recorded != nil && filetree.StampOf(recorded) == filetree.StampOf(now)
}

// makeWay reports whether the existing version is replaced, and first saves whichever must not be dropped.
func (p *pendingFile) makeWay(old fs.FileInfo) (replace bool, err error) {
	r := p.r
	if old.IsDir() {
		if p.task.knows(old) == unknown && r.Existing != Replace {
			return false, syscall.EISDIR
		}
		return true, r.displace(p.to, &r.replaced)
	}

	local := p.stateOf(old, r.written[filepath.Clean(p.to)])
	if joined, err := p.join(old, local); joined {
		return false, err
	}
	if !local.isChange() && p.extends(old) { // nothing is lost
		return true, nil
	}

	v := p.compare(old, local)
	p.isSame = v.same
	switch decide(v) {
	case overwrite:
		return true, nil
	case backUpFirst:
		return true, p.backUp(v)
	case keepLocal:
		r.noteAction(p.to, Unchanged)
		if v.local == localEdited {
			r.edited.add(p.to, "")
		}
	case setAside:
		if v.local == localEdited {
			return false, p.setAside(&r.conflicts)
		}
		return false, p.setAside(&r.unsent)
	case collide:
		if !shellcmd.InCache(p.returned.Name) { // any version of a cache will do
			return false, p.setAside(&r.collided)
		}
	case refuse:
		r.refused.add(p.to, "")
	}
	return false, nil
}

// setAside keeps the returned version beside the backups, and counts it.
func (p *pendingFile) setAside(counted *tally) error {
	return p.r.backUpIn(filepath.Join(p.r.backupDir(), asideDir), p.temp, p.to, counted, nil)
}

// compare describes the existing file or link and the returned one. It reads them only if that can matter.
func (p *pendingFile) compare(old fs.FileInfo, local localState) versions {
	r := p.r
	last := r.written[filepath.Clean(p.to)]
	command, isCommand := p.task.(*byContent)
	v := versions{local: local, existing: r.Existing, isCommand: isCommand}

	if v.local == localSent {
		// The task may have moved a file to where it is lost, or its link may have come back as a copy.
		changesKind := (p.file == nil) != isLink(old)
		v.inDoubt = changesKind || r.isBehindLink(p.to)
	} else if r.Existing == Replace {
		v.inDoubt = last != nil || r.hasOtherSpelling(p.to)
	}
	if p.throughLink {
		v.inDoubt = true
	}
	if decide(v) == overwrite && r.Existing != Replace { // after --force, the user learns which files have differed
		return v
	}

	v.same = disk.SameContent(p.temp, r.current(p.to))
	v.inPlace = isWorkingDir(r.Dir)
	isUnseen := local == localUnsent || local == localFetched
	if isCommand && !v.same && isUnseen {
		role := command.role()
		isReplacement := role == Output && p.returned.Added == 0
		v.isOutput = role == Private || isReplacement || shellcmd.InCache(p.returned.Name)
	}
	if v.local.isChange() && v.local != localUnsent {
		v.unchanged = p.task.isUnchanged(p.temp)
	}
	return v
}

// stateOf classifies the existing version. Last is the one that the Receiver has written, or nil.
func (p *pendingFile) stateOf(old, last fs.FileInfo) localState {
	switch known := p.task.knows(old); {
	case known == own:
		return localOwn
	case known == input:
		return localSent
	case known == similar:
		return localEqual
	case isVersion(last, old):
		return localReturned
	}

	if _, isCommand := p.task.(*byContent); isCommand {
		p.origins = p.r.Memory.originsOf(p.r.key(p.to))
	}
	switch {
	case len(p.origins) > 0:
		return localFetched
	case p.task.isEdited():
		return localEdited
	}
	return localUnsent
}

// backUp keeps the existing version, and counts it under the reason that the user is given.
func (p *pendingFile) backUp(v versions) error {
	r := p.r
	backups := r.backupDir()
	if p.isRoutine(v) {
		backups += replacedSuffix
	}

	switch {
	case v.local == localReturned:
		return r.backUpIn(backups, p.to, p.to, &r.repeated, p.lastBackup)
	case v.local == localFetched:
		return r.backUpIn(backups, p.to, p.to, &r.superseded, nil)
	case v.local.isChange() && v.isCommand:
		return r.backUpIn(backups, p.to, p.to, &r.overruled, nil)
	}
	return r.backUpIn(backups, p.to, p.to, &r.replaced, nil)
}

// isRoutine reports whether every run would make such a backup, which is therefore pruned in time. A version that was
// neither sent nor returned has no other copy, so it never is. Neither is one that was sent in vain, or one from a job
// that is gone.
func (p *pendingFile) isRoutine(v versions) bool {
	command, isCommand := p.task.(*byContent)
	switch {
	case v.local == localFetched:
		return !v.inDoubt && p.r.CanFetch != nil && slices.ContainsFunc(p.origins, p.r.CanFetch)
	case !isCommand, v.inDoubt:
		return false
	case v.local == localEqual:
		return !command.wasSentInVain()
	}
	return v.local == localSent
}

func isWorkingDir(dir string) bool {
	here, _ := os.Stat(".") // SameFile accepts nil
	there, _ := os.Stat(filepath.Clean(dir))
	return os.SameFile(here, there)
}
