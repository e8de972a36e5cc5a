package unixfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Export writes the file or directory under root to path, which must not exist. See storage.Export
// for details.
func Export(ctx context.Context, g dag.Getter, root protocol.CID, path string, report func(bytes int64)) error {
	if err := mustNotExist(path); err != nil {
		return err
	}
	dir, done, err := stagingDir(path)
	if err != nil {
		return err
	}
	defer done()
	ex := exporter{get: g, report: report, budget: MaxEntries}
	content := filepath.Join(dir, "content")
	if err := ex.write(ctx, root, content, "", 0); err != nil {
		return fmt.Errorf("writing %s to %s: %w", dag.Describe(root), path, err)
	}
	if err := mustNotExist(path); err != nil {
		return err
	}
	if err := os.Rename(content, path); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

func mustNotExist(path string) error {
	_, err := os.Lstat(path)
	if err == nil {
		return fmt.Errorf("%w: %s; name a path that does not exist, or remove it first", fs.ErrExist, path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

type exporter struct {
	get    dag.Getter
	report func(bytes int64)
	bytes  int64
	budget int
}

// write exports c to path. The name is its path relative to the root.
func (ex *exporter) write(ctx context.Context, c protocol.CID, path, name string, depth int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n, err := GetNode(ctx, ex.get, c)
	if err != nil {
		return err
	}
	switch {
	case n.isFile():
		return ex.writeFile(fileOf(ctx, ex.get, span{node: n}), path)
	case n.Kind == KindSymlink && depth > 0 && staysInside(string(n.Data), depth-1):
		return os.Symlink(string(n.Data), path)
	case !n.isDir():
		return fmt.Errorf("%q is a symbolic link to %q, which is not written: it leads out of the folder", name, n.Data)
	case depth > dag.MaxNesting:
		return dag.Malformed("folders nested deeper than %d", dag.MaxNesting)
	}
	entries, err := n.entries(ctx, ex.get, &ex.budget)
	if err != nil {
		return fmt.Errorf("folder %q: %w", name, err)
	}
	// The owner must be able to fill the directory, and to remove it after a failure.
	if err := os.Mkdir(path, cmp.Or(n.attrs.perm, 0o755)|0o700); err != nil {
		return err
	}
	var names filetree.Names
	for _, e := range entries {
		local := filepath.Join(path, e.Name)
		err := names.Add(local)
		if fold, ok := errors.AsType[*filetree.FoldError](err); ok { // its paths are temporary
			return &filetree.FoldError{Path: name + "/" + e.Name, Other: name + "/" + filepath.Base(fold.Other)}
		}
		if err == nil {
			err = ex.write(ctx, e.CID, local, name+"/"+e.Name, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (ex *exporter) writeFile(f *File, path string) error {
	mode := fs.FileMode(0o644)
	if begin, err := f.next(); err == nil && isProgram(begin.data[:min(magicLen, len(begin.data))]) {
		mode = 0o755 // a read error resurfaces in the copy below
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(progressWriter{out, ex}, f)
	if cerr := out.Close(); err == nil {
		err = cerr
	}
	return err
}

// progressWriter reports the bytes written.
type progressWriter struct {
	io.Writer
	ex *exporter
}

func (c progressWriter) Write(p []byte) (int, error) {
	n, err := c.Writer.Write(p)
	c.ex.bytes += int64(n)
	if c.ex.report != nil {
		c.ex.report(c.ex.bytes)
	}
	return n, err
}
