package result

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// AwaitCopies flushes a result that was written to a mount of the shared tree. Such a result stays in the mesh, and
// closing a file there does not wait for its copies. Files on other FUSE file systems are flushed too, because those
// look the same.
func (o Output) AwaitCopies(stdout io.Writer) error {
	if _, inTree := o.InTree(); inTree || o.InBucket() {
		return nil
	}
	if o.Path == "" {
		return flushRedirected(stdout)
	}
	if !o.Parts {
		return flushMounted(o.Path)
	}

	if !disk.IsServed(o.Path) {
		return nil
	}
	parts, err := os.ReadDir(o.Path)
	if err != nil {
		return err
	}
	for _, part := range parts {
		if err := flushMounted(filepath.Join(o.Path, part.Name())); err != nil {
			return err
		}
	}
	return nil
}

func flushRedirected(stdout io.Writer) error {
	f, isFile := stdout.(*os.File)
	if !isFile || !isMountedFile(fmt.Sprint("/dev/fd/", f.Fd())) {
		return nil
	}
	return flush(f)
}

func flushMounted(path string) error {
	if !isMountedFile(path) {
		return nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) { // its mode may allow only writing
		f, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return flush(f)
}

func isMountedFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && disk.IsServed(path)
}

func flush(f *os.File) error {
	err := f.Sync()
	cannotFlush := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) // it is no mount of the tree
	if err == nil || cannotFlush {
		return nil
	}
	return fmt.Errorf("the result was written, but not replicated: %w", err)
}
