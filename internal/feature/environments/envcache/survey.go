package envcache

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// bytecodeDir is where Python keeps what it has compiled, and where some packages cache their own results.
const bytecodeDir = "__pycache__"

func isBytecode(name string) bool { return path.Base(path.Dir(name)) == bytecodeDir }

// survey lists a tree, without what tasks have added to directories of bytecode.
type survey filetree.Listing

// takeSurvey also removes the modules that tasks have compiled into the tree, whose sources they may have patched.
func takeSurvey(dir string) (survey, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	listing, err := filetree.Scan(root, ".", MaxEntries, func(e filetree.Entry) filetree.Verdict {
		switch {
		case e.Mode.IsDir() && path.Base(e.Name) == bytecodeDir:
			return filetree.Descend
		case !e.ModTime.Equal(disk.SharedTime) && isBytecode(e.Name):
			if path.Ext(e.Name) != ".pyc" || root.RemoveAll(e.Name) == nil {
				return filetree.Skip
			}
		}
		return filetree.Keep
	})
	if errors.Is(err, filetree.ErrTooMany) {
		return nil, errTooMany
	}
	return survey(listing), err
}

// stamps returns a digest that changes with any write after a call of content. It also changes when another
// tree links to one of the files.
func (s survey) stamps() string {
	sum := sha256.New()
	var record []byte
	for _, e := range s {
		stamp := e.Stamp
		if e.Mode.IsDir() { // new bytecode changes its times
			stamp = filetree.Stamp{}
		}
		record = append(append(record[:0], e.Name...), 0)
		for _, n := range []int64{int64(e.Mode), int64(stamp.Inode), stamp.Size, stamp.Modified, stamp.Changed} {
			record = binary.BigEndian.AppendUint64(record, uint64(n))
		}
		sum.Write(record)
	}
	return string(sum.Sum(nil))
}

// content returns a digest of the names, the modes, the links' targets, what identify returns for each file, and
// whether that still has its time.
func (s survey) content(identify func(filetree.Entry) (protocol.CID, error)) (digest string, err error) {
	sum := sha256.New()
	for _, e := range s {
		var content protocol.CID
		if e.Mode.IsRegular() {
			e.Stamp.AwaitSettled()
			if content, err = identify(e); err != nil {
				return "", err
			}
			fmt.Fprint(sum, e.ModTime.Equal(disk.SharedTime)) // only the first write to a mapped page leaves a trace
		}
		fmt.Fprintf(sum, "%s\x00%o %s\x00%x\n", e.Name, uint32(e.Mode), e.Target, string(content))
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}

// chunks holds the buffers of identify. Without it, checking a tree allocates about half of its size.
var chunks = sync.Pool{New: func() any { return new([unixfs.ChunkSize]byte) }}

// identify returns the CID that a local file would have in a set.
func identify(ctx context.Context, path string) (protocol.CID, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0) // a task may have replaced it
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}

	buffer := chunks.Get().(*[unixfs.ChunkSize]byte)
	defer chunks.Put(buffer)
	hasher := dag.AdderFor(dag.Discard)
	var leaves []unixfs.Subtree
	for left := info.Size(); left > 0; left -= unixfs.ChunkSize {
		data := buffer[:min(left, unixfs.ChunkSize)]
		if _, err := io.ReadFull(f, data); err != nil {
			return "", err
		}
		leaf, err := unixfs.PutLeaf(ctx, hasher, data)
		if err != nil {
			return "", err
		}
		leaves = append(leaves, leaf)
	}
	file, err := unixfs.Balance(ctx, hasher, leaves)
	return file.Link.CID, err
}
