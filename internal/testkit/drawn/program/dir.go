package program

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Dir is a real directory. It implements Files, also for absolute names, and panics if the disk fails.
type Dir string

// Read implements Files. It shows an empty file, which no script writes, by a placeholder.
func (d Dir) Read(name string) string {
	content, err := os.ReadFile(d.path(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ""
	case err != nil:
		panic(err)
	case len(content) == 0:
		return "(empty)"
	}
	return string(content)
}

// Write implements Files.
func (d Dir) Write(name, content string) {
	path := d.path(name)
	var err error
	if content == "" {
		err = os.RemoveAll(path)
	} else if err = os.MkdirAll(filepath.Dir(path), 0o777); err == nil {
		err = os.WriteFile(path, []byte(content), 0o666)
	}
	if err != nil {
		panic(err)
	}
}

func (d Dir) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(string(d), name)
}
