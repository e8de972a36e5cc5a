package receive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// maxBase leaves room in a file's name for what tells its versions apart.
const maxBase = 200

// backupDir returns the path from r.Dir to the backups of this Receiver. No earlier one has used it.
func (r *Receiver) backupDir() string {
	if r.backups == "" {
		r.backups = r.unusedBackupDir(time.Now())
	}
	return r.backups
}

// unusedBackupDir returns a path that is named after a time, with a number if that second already has backups.
func (r *Receiver) unusedBackupDir(now time.Time) string {
	first := filepath.Join(project.BackupDir, now.Format("20060102-150405"))
	isUsed := func(name string) bool {
		dir := filepath.Join(r.Dir, name)
		return exists(dir) || exists(dir+replacedSuffix)
	}
	name := first
	for n := 2; isUsed(name); n++ {
		name = fmt.Sprintf("%s.%03d", first, n) // pruneBefore sorts the names
	}
	return name
}

// makeBackupDir creates the directory of one Receiver's backups, or its asideDir. It is private, because they
// may come from a private directory. Its parent serves all users.
func (r *Receiver) makeBackupDir(dir string) error {
	parent, _ := filepath.Split(strings.TrimSuffix(dir, "/"+asideDir))
	if err := r.target().makeDirs(parent+".", 0o777); err != nil {
		return err
	}
	hideFromGit(r.target().place(parent + ".gitignore"))
	return r.target().makeDirs(dir, 0o700)
}

// hideFromGit creates a .gitignore that covers its whole directory. The rules that ignore a file, such as a
// credential, may not match its backup.
func hideFromGit(gitignore string) {
	file, err := os.OpenFile(gitignore, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil { // it exists, or no backup can be made either
		return
	}
	_, err = file.WriteString("*\n")
	if errors.Join(err, file.Close()) != nil {
		_ = os.Remove(file.Name()) // the next backup tries again
	}
}

// backUp keeps file as a version of the path name, and counts it unless the backups already have that version.
// The file may be gone afterward. A path outside r.Dir, or on another file system, gets backups in its own
// directory. For last, see pendingFile.lastBackup.
func (r *Receiver) backUp(file, name string, counted *tally, last *string) error {
	return r.backUpIn(r.backupDir(), file, name, counted, last)
}

// backUpIn is like backUp with another directory in place of backupDir.
func (r *Receiver) backUpIn(backups, file, name string, counted *tally, last *string) (err error) {
	var backup string
	fromDir, _ := filepath.Rel(filepath.Clean(r.Dir), name) // "" is not local
	isBelow := filepath.IsLocal(fromDir)
	if isBelow {
		backup, err = r.keep(file, filepath.Join(r.Dir, backups), fromDir)
	}
	if !isBelow || err != nil {
		dir, base := filepath.Split(name)
		backup, err = r.keep(file, dir+backups, base)
	}
	switch {
	case err != nil:
		return fmt.Errorf("backing up %s: %w", name, err)
	case backup == "":
		return nil
	case last != nil && *last != "":
		return os.Rename(backup, *last)
	case last != nil:
		*last = backup
	}
	counted.add(name, backup)
	return nil
}

// keep gives a file a free name in a directory of backups: the given one, or else that with its modification
// time. It returns "" if one of those names already has this version.
func (r *Receiver) keep(file, backups, name string) (string, error) {
	info, err := r.lstat(file)
	if err != nil {
		return "", err
	}
	if err := r.makeBackupDir(backups); err != nil {
		return "", err
	}
	r.pruneOnce(backups)
	to := backups + "/" + name
	dir, base := filepath.Split(to)
	if err := r.target().makeDirs(dir, 0o777); err != nil {
		return "", err
	}
	for n := 0; ; n++ {
		other, err := r.lstat(to)
		if errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return "", err
		}
		if other.ModTime().Equal(info.ModTime()) && disk.SameContent(r.current(file), r.current(to)) {
			return "", nil
		}
		to = fmt.Sprintf("%s%s.%d", dir, base[:min(len(base), maxBase)], info.ModTime().UnixNano()+int64(n))
	}
	return to, r.target().save(file, to, info.IsDir())
}
