package result

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/cause"
)

// maxLinks bounds the symbolic links that lead to a new file, as in Linux.
const maxLinks = 40

// WriteFile replaces the file at path atomically with the output of fill. A pipe, a device or a
// standard stream is written directly.
func WriteFile(path string, fill func(io.Writer) error) error {
	to, err := resolve(path)
	switch {
	case err != nil:
		return err
	case to.stream != nil:
		return fill(to.stream)
	case !to.replaceable():
		return writeThrough(path, fill)
	}
	return to.replace(createNamed, fill)
}

// destination is what a path refers to at one time.
type destination struct {
	path   string // with symbolic links resolved, if it is replaceable
	mode   os.FileMode
	stream *os.File // a standard stream that is redirected to a file, which others write as well
}

func (d destination) replaceable() bool { return d.stream == nil && d.mode.IsRegular() }

func resolve(path string) (destination, error) {
	info, err := os.Stat(path)
	if err != nil { // writing reports any problem other than a new file
		return resolveNew(path)
	}
	if !info.Mode().IsRegular() {
		return destination{path: path, mode: info.Mode()}, nil
	}
	switch filepath.Clean(path) {
	case "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1":
		return destination{stream: os.Stdout}, nil
	case "/dev/stderr", "/dev/fd/2", "/proc/self/fd/2":
		return destination{stream: os.Stderr}, nil
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return destination{}, fmt.Errorf("resolving %s: %w", path, err)
	}
	return destination{path: target, mode: info.Mode().Perm()}, nil
}

// resolveNew follows links to a file that does not exist yet, as a shell's redirection does.
func resolveNew(path string) (destination, error) {
	at := path
	for range maxLinks {
		target, err := os.Readlink(at)
		if err != nil {
			return destination{path: at, mode: 0o666}, nil
		}
		if !filepath.IsAbs(target) {
			target = sibling(at, target)
		}
		at = target
	}
	return destination{}, fmt.Errorf("resolving %s: %w", path, unix.ELOOP)
}

// sibling returns name in the directory of path. It does not clean the result, because ".." after a
// link does not undo that link.
func sibling(path, name string) string {
	dir, _ := filepath.Split(path)
	return dir + name
}

// checkWritable fails if WriteFile could not create its temporary file for path.
func checkWritable(path string) error {
	to, err := resolve(path)
	if err != nil || !to.replaceable() {
		return err
	}
	if err := unix.Access(sibling(to.path, "."), unix.W_OK); err != nil {
		return cause.WithHint(fmt.Errorf("%s: cannot create a file in the directory %s: %w", path, filepath.Dir(to.path), err),
			"name a file in another directory, or redirect standard output instead")
	}
	return nil
}

// createFunc creates a new file, which has the given path at the latest when link has returned.
type createFunc func(path string, mode os.FileMode) (f *os.File, link func() error, err error)

func createNamed(path string, mode os.FileMode) (*os.File, func() error, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	return f, func() error { return nil }, err
}

// replace fills a temporary file and renames it to the destination.
func (d destination) replace(create createFunc, fill func(io.Writer) error) error {
	temp := sibling(d.path, ".meshnode-"+rand.Text()[:8]+".tmp") // the target's name may already have the maximum length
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
