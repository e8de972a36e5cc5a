package result

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// WriteFile replaces the file at path atomically with the output of fill. A pipe or device is
// written directly.
func WriteFile(path string, fill func(io.Writer) error) error {
	to, err := resolve(path)
	switch {
	case err != nil:
		return err
	case !to.mode.IsRegular():
		return writeThrough(path, fill)
	}
	return to.replace(createNamed, fill)
}

// destination is what a path refers to at one time.
type destination struct {
	path string // with symbolic links resolved, if it is a regular file
	mode os.FileMode
}

func resolve(path string) (destination, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil: // writing reports any problem other than a new file
		return destination{path, 0o666}, nil
	case !info.Mode().IsRegular():
		return destination{path, info.Mode()}, nil
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return destination{}, fmt.Errorf("resolving %s: %w", path, err)
	}
	return destination{target, info.Mode().Perm()}, nil
}

// createFunc creates a new file, which has the given path at the latest when link has returned.
type createFunc func(path string, mode os.FileMode) (f *os.File, link func() error, err error)

func createNamed(path string, mode os.FileMode) (*os.File, func() error, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	return f, func() error { return nil }, err
}

// replace fills a temporary file and renames it to the destination.
func (d destination) replace(create createFunc, fill func(io.Writer) error) error {
	temp := filepath.Join(filepath.Dir(d.path), ".meshnode-"+rand.Text()[:8]+".tmp") // the target's name may already have the maximum length
	f, link, err := create(temp, d.mode)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = link()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(temp, d.path)
	}
	if err != nil {
		_ = os.Remove(temp) // the mesh still has the data
	}
	return err
}

func writeThrough(path string, fill func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(fill(f), f.Close())
}
