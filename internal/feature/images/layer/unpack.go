package layer

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// BlockSize is the unit in which most file systems allocate space.
const BlockSize = 4 << 10

// Options configures Unpack. Every field is required.
type Options struct {
	DiffID string  // the digest that the uncompressed archive must have, as sha256:HEX
	Budget *Budget // of the image
	// Reserve is called with the space that a file takes, before it is written. Its error ends Unpack.
	Reserve func(bytes int64) error
}

// Unpack unpacks a blob into an existing directory, and returns the space that it takes. It fails with
// ErrInvalid, or with the error of ctx, the blob or the disk. The caller must then discard the directory.
func Unpack(ctx context.Context, blob io.Reader, dir string, o Options) (size int64, err error) {
	source := &firstError{r: blob}
	u := &unpacker{Options: o, objects: filepath.Join(dir, ObjectsDir), buffer: make([]byte, chunkSize)}
	err = u.run(ctx, source, filepath.Join(dir, indexName))
	switch {
	case err == nil:
		return u.size, nil
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case source.err != nil: // the decoders report it as a fault of the content
		return 0, source.err
	}
	return 0, err
}

// firstError remembers the first error of a reader other than io.EOF, and repeats it.
type firstError struct {
	r   io.Reader
	err error
}

func (f *firstError) Read(p []byte) (n int, err error) {
	if f.err != nil {
		return 0, f.err
	}
	if n, err = f.r.Read(p); err != nil && err != io.EOF { // io.EOF is never wrapped
		f.err = err
	}
	return n, err
}

// unpacker is the state of one call of Unpack.
type unpacker struct {
	Options
	objects string // the directory
	count   int    // of the objects
	size    int64
	buffer  []byte
}

func (u *unpacker) run(ctx context.Context, blob io.Reader, indexPath string) error {
	if err := os.Mkdir(u.objects, 0o700); err != nil {
		return err
	}
	file, err := os.Create(indexPath)
	if err != nil {
		return err
	}
	defer file.Close()
	plain, err := decompress(blob)
	if err != nil {
		return errUnreadable(err)
	}
	defer plain.Close()
	ahead := startReadAhead(stream.UntilDone(ctx, plain.Read))
	defer ahead.Close()

	index, hash := bufio.NewWriter(file), sha256.New()
	limited := &io.LimitedReader{R: ahead, N: u.Budget.maxArchive() + 1}
	err = u.readArchive(ctx, io.TeeReader(limited, hash), gob.NewEncoder(index))
	if limited.N == 0 {
		return Invalid("its archive exceeds the limit of %s", quantity.FormatBytes(u.Budget.maxArchive()))
	}
	if err != nil {
		return err
	}
	if got := fmt.Sprintf("sha256:%x", hash.Sum(nil)); got != u.DiffID {
		return Invalid("its content has the digest %s, but the image lists %s", got, u.DiffID)
	}
	return errors.Join(index.Flush(), file.Close())
}

func errUnreadable(err error) error {
	return Invalid("it is not an intact tar archive, plain or compressed with gzip or zstd: %v", err)
}

// readArchive stores the entries of an archive, and reads it to its end.
func (u *unpacker) readArchive(ctx context.Context, in io.Reader, index *gob.Encoder) error {
	archive := tar.NewReader(in)
	content := stream.MapError(stream.UntilDone(ctx, archive.Read), errUnreadable) // a hole reads nothing from in
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) { // entryOf confines such a path
			return errUnreadable(err)
		}
		if h.Typeflag == tar.TypeXGlobalHeader {
			continue
		}
		e, err := u.store(h, content)
		if err != nil {
			return err
		}
		if err := index.Encode(e); err != nil {
			return err
		}
	}
	if _, err := io.Copy(io.Discard, in); err != nil { // the digest includes the padding
		return errUnreadable(err)
	}
	return nil
}

// store checks an entry, and stores its object if it has one.
func (u *unpacker) store(h *tar.Header, content io.Reader) (Entry, error) {
	e, err := entryOf(h)
	if err != nil {
		return e, err
	}
	if err := u.Budget.Spend(&e); err != nil {
		return e, err
	}
	if e.Kind != File && e.Kind != Symlink {
		return e, nil
	}
	space := (e.Size + BlockSize - 1) / BlockSize * BlockSize
	if err := u.Reserve(space); err != nil {
		return e, err
	}
	u.size += space
	u.count++
	e.Object = u.count
	path := filepath.Join(u.objects, ObjectName(e.Object))
	switch h.Typeflag {
	case tar.TypeSymlink:
		err = os.Symlink(e.Target, path)
	case tar.TypeFifo:
		err = errors.Join(os.NewSyscallError("mkfifo", unix.Mkfifo(path, 0o600)), os.Chmod(path, fileMode(e.Mode)))
	default:
		err = u.writeFile(path, io.LimitReader(content, e.Size), fileMode(e.Mode))
	}
	if err != nil {
		return e, err
	}
	err = unix.UtimesNanoAt(unix.AT_FDCWD, path, Times(e.Seconds, e.Nanos), unix.AT_SYMLINK_NOFOLLOW)
	return e, os.NewSyscallError("utimensat", err)
}

func (u *unpacker) writeFile(path string, content io.Reader, mode fs.FileMode) error {
	// os.OpenFile would spend four more system calls on trying to poll each file.
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(fd), path)
	_, err = io.CopyBuffer(stream.Func(f.Write), content, u.buffer) // f's own ReadFrom would allocate a buffer
	return errors.Join(err, f.Chmod(mode), f.Close())
}

func fileMode(mode uint32) fs.FileMode {
	if mode&unix.S_ISVTX != 0 {
		return fs.FileMode(mode).Perm() | fs.ModeSticky
	}
	return fs.FileMode(mode).Perm()
}
