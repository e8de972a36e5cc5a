package result

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// AwaitCopies flushes standard output if it is redirected to a file in a mount of the shared tree. Such a result stays
// in the mesh, and closing the file does not wait for its copies. Other FUSE file systems look the same.
//
// A file of --out needs no flush, because it is renamed into place, and a rename waits for the copies.
func AwaitCopies(stdout io.Writer) error {
	f, isFile := stdout.(*os.File)
	if !isFile || !isMounted(f) {
		return nil
	}

	err := f.Sync()
	cannotFlush := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) // it is no mount of the tree
	if err == nil || cannotFlush {
		return nil
	}
	return fmt.Errorf("the result was written, but not replicated: %w", err)
}

func isMounted(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular() && disk.IsServed(fmt.Sprint("/dev/fd/", f.Fd()))
}
