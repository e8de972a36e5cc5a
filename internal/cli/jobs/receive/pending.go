package receive

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/internal/sys/filetree"
)

// pendingFile is a temporary file that Close renames into place.
type pendingFile struct {
	r        *Receiver
	file     *os.File // nil for a link
	temp, to string
	modified time.Time // zero leaves the time of the last write
	knows    knowsFunc
	// throughLink means that the task named a link to the file, and may have meant only that link.
	throughLink bool
	// lastBackup, if set, names a backup that the next one makes needless, or gets the name of the next one.
	lastBackup *string
}

func (p *pendingFile) Write(b []byte) (int, error) { return p.file.Write(b) }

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
	if old, err := os.Lstat(p.to); err == nil {
		if replace, err := p.makeWay(old); err != nil || !replace {
			return err
		}
	}
	info, err := os.Lstat(p.temp)
	if err == nil {
		err = os.Rename(p.temp, p.to)
	}
	if err != nil {
		return err
	}
	// The rename has set the change time. Anything else that differs is another program's change.
	if renamed, err := os.Lstat(p.to); err == nil && filetree.StampOf(info).Resembles(filetree.StampOf(renamed)) {
		info = renamed
	}
	p.r.record(p.to, info)
	return nil
}

// isVersion reports whether a file is still the recorded version, which may be nil.
func isVersion(recorded, now fs.FileInfo) bool {
	return recorded != nil && filetree.StampOf(recorded) == filetree.StampOf(now)
}

// makeWay decides whether the existing version is replaced, and first backs it up if it must not be dropped.
func (p *pendingFile) makeWay(old fs.FileInfo) (replace bool, err error) {
	r, known := p.r, p.knows(old)
	last := r.written[filepath.Clean(p.to)]
	isReturned := isVersion(last, old)
	isForced := r.Existing == Replace && last == nil && !r.hasOtherSpelling(p.to)
	isMeant := known == input || isForced
	// The task may have moved a file to where it is lost, or its link may have come back as a copy.
	changesKind := (p.file == nil) != isLink(old)
	isInputInDoubt := known == input && (changesKind || r.isBehindLink(p.to))
	isInDoubt := p.throughLink || isInputInDoubt
	switch {
	case old.IsDir() && (known != unknown || r.Existing == Replace):
		return true, r.displace(p.to)
	case old.IsDir():
		return false, syscall.EISDIR
	case known == own, isMeant && !isInDoubt, disk.SameContent(p.temp, p.to):
		return true, nil
	case isReturned:
		return true, r.backUp(p.to, p.to, &r.repeated, p.lastBackup)
	case known == unknown && r.Existing == Refuse:
		r.refused.add(p.to, "")
		return false, nil
	}
	return true, r.backUp(p.to, p.to, &r.replaced, nil)
}
