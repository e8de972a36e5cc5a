package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
)

// BackupFile is at the top of a backup until a node starts from it.
const BackupFile = "backup.json"

// databaseDir is where a backup has the database of its store.
const databaseDir = "store/meta"

// RestoreHint says what to do with a backup.
const RestoreHint = "to use the backup, stop the original node, copy the backup to the place of that node's directory, and start the node there; " +
	"never run both, because they have the same identity"

// Backup is the content of BackupFile. It records what the backup's disk may be unable to store. Its paths are relative
// to the backup. Release 0.5.0 wrote only the first two fields.
type Backup struct {
	Node     peer.ID `json:"node"`
	Complete bool    `json:"complete"`
	// Entries are the names at the top that come from the node's directory. Any others were put there by the user.
	Entries     []string          `json:"entries,omitempty"`
	Executables []string          `json:"executables,omitempty"`
	Links       map[string]string `json:"links,omitempty"` // the targets of symbolic links
	// Keys replaces the KeyFiles on a disk without modes. It is an age file for a passphrase.
	Keys []byte `json:"keys,omitempty"`
}

// IsBackup reports whether a directory is a backup from which no node has started.
func IsBackup(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, BackupFile))
	return err == nil
}

// ReadBackup returns the description of the backup in dir. It fails with fs.ErrNotExist for any other directory.
func ReadBackup(dir string) (b Backup, err error) {
	text, err := os.ReadFile(filepath.Join(dir, BackupFile))
	if err == nil {
		err = json.Unmarshal(text, &b)
	}
	if err != nil {
		return Backup{}, fmt.Errorf("reading the backup in %s: %w", dir, err)
	}
	return b, nil
}

// ReadCompleteBackup is like ReadBackup, but fails with api.ErrInput unless a node can start from the backup. Without
// its database, for example, that node would start empty.
func ReadCompleteBackup(dir string) (Backup, error) {
	b, err := ReadBackup(dir)
	if err != nil {
		return b, err
	}
	if !b.Complete {
		return b, fmt.Errorf("%w: %s is a backup that was interrupted; finish it with meshnode backup, or restore another", api.ErrInput, dir)
	}
	for _, part := range []string{Name, databaseDir} {
		if entries, _ := os.ReadDir(filepath.Join(dir, part)); len(entries) == 0 {
			return b, fmt.Errorf("%w: the backup in %s lacks %s; copy all of it again, or restore another", api.ErrInput, dir, part)
		}
	}
	return b, nil
}

// Write durably replaces the description of the backup in dir.
func (b Backup) Write(dir string) error {
	text, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return disk.ReplaceFile(filepath.Join(dir, BackupFile), text, true)
}

// LockBackup excludes other writers of a backup until the file is closed. It fails with api.ErrInput if there is one.
func LockBackup(dir string) (*os.File, error) {
	lock, err := disk.Lock(dir, os.O_RDONLY, syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, cause.Reword(api.ErrInput, "a backup to "+dir+" is in progress, or an interrupted one still waits for that disk")
	}
	return lock, err
}

// Restore makes a backup into a node's private directory, which no later backup overwrites. It does nothing to any
// other directory. It fails with api.ErrInput if the backup is incomplete, is being written, or cannot be made private.
// A restore that was interrupted can be repeated.
func Restore(dir string) (wasBackup bool, err error) {
	if !IsBackup(dir) {
		return false, nil
	}
	lock, err := LockBackup(dir)
	if err != nil {
		return true, err
	}
	defer lock.Close()

	b, err := ReadCompleteBackup(dir)
	if err != nil {
		return true, err
	}
	if err := b.restoreAttributes(dir); err != nil {
		return true, fmt.Errorf("restoring the backup in %s: %w", dir, err)
	}
	return true, errors.Join(os.Remove(filepath.Join(dir, BackupFile)), disk.SyncDir(dir))
}

// restoreAttributes gives the files in dir their modes, and creates the links.
func (b Backup) restoreAttributes(dir string) error {
	if err := protectKeys(dir); err != nil {
		return err
	}
	if err := b.restoreKeys(dir); err != nil {
		return err
	}
	if err := b.restoreModes(dir); err != nil {
		return err
	}

	root, err := os.OpenRoot(dir) // no path in the description can lead out of it
	if err != nil {
		return err
	}
	defer root.Close()
	for name, target := range b.Links {
		err := root.MkdirAll(path.Dir(name), 0o700)
		if err == nil {
			err = root.Symlink(target, name)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) { // an interrupted backup may have put a newer file there
			return err
		}
	}

	// Flushing each file would take long. Where the system cannot flush them all, it does so by itself within seconds.
	if top, err := os.Open(dir); err == nil {
		_ = disk.SyncFileSystem(top)
		_ = top.Close()
	}
	return nil
}

// protectKeys makes the directory of the keys private. Some file systems accept a mode and ignore it.
func protectKeys(dir string) error {
	keys := filepath.Join(dir, Name)
	_ = os.Chmod(keys, 0o700) // only the outcome counts
	info, err := os.Stat(keys)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o077 == 0 {
		return nil
	}
	exposed := cause.Reword(api.ErrInput, "its keys cannot be made private, so other users could read them")
	return cause.WithHint(exposed, "as the node's user, copy the backup to a disk that has permissions, and start the node there")
}

// restoreModes makes everything private. The modes of a copy say nothing: on exFAT, for example, every file is executable.
func (b Backup) restoreModes(dir string) error {
	isExecutable := make(map[string]bool, len(b.Executables))
	for _, name := range b.Executables {
		isExecutable[name] = true
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		isDescribed := slices.Contains(b.Entries, top)
		if err == nil {
			err = makePrivate(filepath.Join(dir, name), d, isDescribed && !isExecutable[name])
		}
		if errors.Is(err, fs.ErrPermission) && !isDescribed { // the top of a volume and its lost+found often belong to root
			return nil
		}
		if err == nil && isExecutable[name] && d.Type().IsRegular() {
			return os.Chmod(filepath.Join(dir, name), 0o700)
		}
		return err
	})
}

// makePrivate lets only the owner use a file or directory. A file stays executable unless isPlain is set.
func makePrivate(path string, d fs.DirEntry, isPlain bool) error {
	switch {
	case d.IsDir():
		return os.Chmod(path, 0o700)
	case !d.Type().IsRegular():
		return nil
	case isPlain:
		return os.Chmod(path, 0o600)
	}
	info, err := d.Info()
	if err != nil {
		return err
	}
	return os.Chmod(path, 0o600|info.Mode()&0o100)
}
