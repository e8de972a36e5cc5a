package race

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// refillPageCache reads the entrant's data and programs. Some virtual machines evict the pages that are unused
// during a pause, and they spare those of some entrants by chance.
func (l *lap) refillPageCache() {
	if l.submitter() == nil {
		l.Must(readTree(l.in))
		return
	}
	l.Must(readTree(l.binary()))
	for _, m := range l.mesh.Members {
		l.Must(readTree(m.Home))
	}
}

// readTree reads the regular files at or below root. It skips those that a running node has removed or closed off.
func readTree(root string) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = readFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return err
	})
}

func readFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, f)
	return err
}
