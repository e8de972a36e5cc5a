package mount

import (
	"context"
	"errors"
	iofs "io/fs"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/storage"
)

// errStale reports that a kernel inode no longer corresponds to its path. The kernel reacts by
// looking the path up again.
var errStale = errors.New("the inode is stale")

// staleIfMissing adapts the error of an operation on an inode whose path another node may have
// removed. The new lookup reports ENOENT, or lets O_CREAT create the file.
func staleIfMissing(err error) error {
	if errnoOf(err) == syscall.ENOENT {
		return errStale
	}
	return err
}

// errnos maps errors to their numbers. The first match counts.
var errnos = []struct {
	err   error
	errno syscall.Errno
}{
	{treefs.ErrNoLock, syscall.ENOLCK},
	{api.ErrUnreachable, syscall.EIO}, // never ENOENT: programs act on a missing file
	{errStale, syscall.ESTALE},
	{iofs.ErrNotExist, syscall.ENOENT},
	{iofs.ErrExist, syscall.EEXIST},
	{iofs.ErrPermission, syscall.EACCES},
	{api.ErrIsFolder, syscall.EISDIR},
	{api.ErrNotFolder, syscall.ENOTDIR},
	{api.ErrNotEmpty, syscall.ENOTEMPTY},
	{treefs.ErrLocked, syscall.EAGAIN},
	{treefs.ErrReadOnly, syscall.EROFS},
	{treefs.ErrTooLong, syscall.ENAMETOOLONG},
	{treefs.ErrTooLarge, syscall.EFBIG},
	{treefs.ErrTooMany, syscall.ENFILE},
	{storage.ErrFull, syscall.ENOSPC},
	{syscall.ENOSPC, syscall.ENOSPC},
	{api.ErrInput, syscall.EINVAL},
	{context.DeadlineExceeded, syscall.EIO},
	{context.Canceled, syscall.EINTR},
}

func errnoOf(err error) syscall.Errno {
	if err == nil {
		return fs.OK
	}
	for _, one := range errnos {
		if errors.Is(err, one.err) {
			return one.errno
		}
	}
	return syscall.EIO
}

// errno returns the number of an error, and logs the error if the number does not explain it. If the
// node is at fault, it first fails the mount's task.
func (m *mounted) errno(err error) syscall.Errno {
	errno := errnoOf(err)
	if errno == syscall.EIO || errno == syscall.ENOLCK {
		m.log.Warn("a file could not be accessed", "error", err)
	}
	nodeIsAtFault := errno == syscall.EIO || errors.Is(err, treefs.ErrOutage)
	if nodeIsAtFault && m.failTask != nil && m.life.Err() == nil {
		m.failTask(err)
	}
	return errno
}
