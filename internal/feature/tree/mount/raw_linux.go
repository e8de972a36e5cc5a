package mount

import (
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// noThread is the caller of a request whose result may reach no process.
const noThread = 0

// rawFS acts on the request fields that go-fuse's node API does not pass on.
type rawFS struct{ fuse.RawFileSystem }

// Flush also releases the fcntl locks of the closing process, as POSIX requires. The kernel sends
// no separate request for that.
func (r rawFS) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	flushed := r.RawFileSystem.Flush(cancel, in)
	unlocked := r.SetLk(cancel, &fuse.LkIn{
		InHeader: in.InHeader, Fh: in.Fh, Owner: in.LockOwner,
		Lk: fuse.FileLock{Typ: syscall.F_UNLCK, End: treefs.WholeFile},
	})
	if !flushed.Ok() {
		return flushed
	}
	return unlocked
}

// Write appends at the real end of the file. The kernel derives the offset for O_APPEND from its
// cached size, which is outdated after a lock has moved the file to a newer version. Write also marks
// the pages of a mapped file with noThread.
func (r rawFS) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	if in.WriteFlags&fuse.WRITE_CACHE != 0 {
		in.Pid = noThread
	} else if in.Flags&syscall.O_APPEND != 0 {
		end := int64(treefs.AtEnd)
		in.Offset = uint64(end)
	}
	return r.RawFileSystem.Write(cancel, in, data)
}
