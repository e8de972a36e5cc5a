package checkpoint

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/lifetime"
)

// The script controls everything in its directory, so all access goes through an os.Root, which no
// symbolic link can leave.

// Limits on a checkpoint.
const (
	MaxSize    = 64 << 30
	MaxEntries = 10_000
)

const (
	// quietFile is how long a single file must be unchanged before it is copied. It exceeds the
	// resolution of modification times, so a later write cannot go unnoticed.
	quietFile = 25 * time.Millisecond
	// quietFiles is the same for several files, which a script often writes one after another.
	quietFiles = 250 * time.Millisecond
	// quietUnknown applies where the system cannot tell whether a file is open for writing.
	quietUnknown = 5 * time.Second
)

var (
	errBusy     = errors.New("the script keeps writing to it; write to $" + shellcmd.CheckpointVar + ".tmp, close that file, and rename it")
	errTooLarge = fmt.Errorf("it exceeds the limit of %d GiB or %d files", MaxSize>>30, MaxEntries)
)

// entry is a file, a directory or a symbolic link of a checkpoint.
type entry struct {
	name string // relative to the root
	info fs.FileInfo
}

// listing lists a checkpoint, with directories before their entries.
type listing []entry

func sameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
}

func (l listing) equal(o listing) bool {
	return slices.EqualFunc(l, o, func(a, b entry) bool { return a.name == b.name && sameVersion(a.info, b.info) })
}

func (l listing) size() (n int64) {
	for _, e := range l {
		n += min(e.info.Size(), MaxSize+1)
	}
	return n
}

// taskFS is a task's directory for fs.WalkDir. The ReadDir of an os.Root would block forever if the
// script had just replaced a directory with a named pipe.
type taskFS struct {
	fs.StatFS
	root *os.Root
}

// ReadDir implements fs.ReadDirFS.
func (t taskFS) ReadDir(name string) ([]fs.DirEntry, error) {
	dir, err := t.root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	entries, err := dir.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// list lists the checkpoint, or nothing if it does not exist. It leaves out special files.
func list(root *os.Root) (listing, error) {
	if _, err := root.Stat(shellcmd.CheckpointPath); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var files listing
	err := fs.WalkDir(taskFS{root.FS().(fs.StatFS), root}, shellcmd.CheckpointPath, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
			return err
		}
		info, err := d.Info()
		if files = append(files, entry{name, info}); len(files) > MaxEntries {
			return errTooLarge
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if files.size() > MaxSize {
		return nil, errTooLarge
	}
	return files, nil
}

// awaitQuiet returns a listing that no write in progress can belong to, or fails with errBusy.
func awaitQuiet(ctx context.Context, root *os.Root, files listing) (listing, error) {
	quiet, regular := quietFile, 0
	for _, e := range files {
		if !e.info.Mode().IsRegular() {
			continue
		}
		if regular++; regular > 1 {
			quiet = max(quiet, quietFiles)
		}
		f, err := open(root, e)
		if err != nil {
			return nil, err
		}
		writing, known := openForWriting(f)
		if f.Close(); writing {
			return nil, errBusy
		}
		if !known {
			quiet = quietUnknown
		}
	}
	if !lifetime.Sleep(ctx, quiet) {
		return nil, ctx.Err()
	}
	if now, err := list(root); err != nil || !now.equal(files) {
		return nil, errBusy
	}
	return files, nil
}

// open opens a listed file, and fails with errBusy if it has changed.
func open(root *os.Root, e entry) (*os.File, error) {
	f, err := root.OpenFile(e.name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a named pipe
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errBusy
	} else if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !sameVersion(info, e.info) {
		f.Close()
		return nil, errBusy
	}
	return f, nil
}

// snapshot writes the listed files as a tar file. It fails with errBusy unless they are all as they
// were at one moment. A single file may be replaced by a rename meanwhile, because the open one
// stays intact.
func snapshot(w io.Writer, root *os.Root, files listing) error {
	archive := tar.NewWriter(w)
	for _, e := range files {
		if err := writeEntry(archive, root, e); err != nil {
			return err
		}
	}
	if len(files) > 1 {
		if now, err := list(root); err != nil || !now.equal(files) {
			return errBusy
		}
	}
	return archive.Close()
}

func writeEntry(archive *tar.Writer, root *os.Root, e entry) (err error) {
	h := &tar.Header{Name: e.name, Mode: int64(e.info.Mode().Perm()), ModTime: e.info.ModTime(), Format: tar.FormatPAX}
	switch {
	case e.info.IsDir():
		h.Typeflag = tar.TypeDir
		return archive.WriteHeader(h)
	case !e.info.Mode().IsRegular():
		h.Typeflag = tar.TypeSymlink
		if h.Linkname, err = root.Readlink(e.name); err != nil {
			return errBusy
		}
		return archive.WriteHeader(h)
	}
	f, err := open(root, e)
	if err != nil {
		return err
	}
	defer f.Close()
	h.Typeflag, h.Size = tar.TypeReg, e.info.Size()
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	if _, err := io.CopyN(archive, f, h.Size); errors.Is(err, io.EOF) {
		return errBusy
	} else if err != nil {
		return err
	}
	writing, _ := openForWriting(f)
	if info, err := f.Stat(); err != nil || writing || !sameVersion(info, e.info) {
		return errBusy
	}
	return nil
}

// extract reverses snapshot.
func extract(root *os.Root, r io.Reader) error {
	if err := root.Mkdir(shellcmd.CheckpointDir, 0o700); err != nil {
		return err
	}
	archive := tar.NewReader(r)
	for room, entries := int64(MaxSize), 1; ; entries++ {
		h, err := archive.Next()
		if err == io.EOF { // Next does not wrap it
			return nil
		} else if err != nil {
			return err
		}
		if room -= h.Size; room < 0 || entries > MaxEntries {
			return errTooLarge
		}
		if !shellcmd.Inside(h.Name) || !strings.HasPrefix(h.Name+"/", shellcmd.CheckpointPath+"/") {
			return fmt.Errorf("it contains the invalid name %q", h.Name)
		}
		if err := extractEntry(root, h, archive); err != nil {
			return err
		}
	}
}

func extractEntry(root *os.Root, h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		return root.Mkdir(h.Name, 0o700)
	case tar.TypeSymlink:
		return root.Symlink(h.Linkname, h.Name)
	}
	f, err := root.OpenFile(h.Name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, fs.FileMode(h.Mode).Perm()|0o400)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close(), root.Chtimes(h.Name, time.Time{}, h.ModTime))
}
