package treeops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/cli/args/input"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// Importer copies the objects of URLs into the tree, by the rules for local files. It is not safe for
// concurrent use.
type Importer struct {
	Node   *localapi.Client
	Remote *remote.Client
	Index  remote.Index // the caller saves it

	written map[string]string // the URLs of the files that it has written, by their paths
	warned  bool              // of a compressed object
}

// Put is like localapi.Tree.Put for a URL. It calls done for each file.
func (m *Importer) Put(ctx context.Context, url, dst string, o api.PutOptions, report api.Progress, done func(api.Transferred)) error {
	selected, err := m.Remote.Select(ctx, url)
	if err != nil {
		return err
	}
	merge := remote.BaseName(url) == remote.Contents
	if name := path.Base(url); merge && !selected.Pattern && name != remote.Contents { // it only looks like a pattern
		merge = false
		if strings.HasSuffix(dst, "/.") || IsDir(ctx, m.Node.Tree(), dst) {
			dst = path.Join(dst, name)
		}
	}
	if err := m.prepare(ctx, selected, merge, dst, o.Force); err != nil {
		return err
	}
	err = m.putAll(ctx, selected, dst, o, report, done)
	if err != nil && !merge && !selected.Single {
		PrintResumeHint("put", strings.TrimSuffix(location.Redact(url), "/")+"/.", dst)
	}
	return err
}

func (m *Importer) putAll(ctx context.Context, selected remote.Selection, dst string, o api.PutOptions, report api.Progress, done func(api.Transferred)) error {
	total := remote.TotalSize(selected.Objects)
	var skipped int64
	counter := progress.Writer(io.Discard, func(read, _ int64) { report(skipped+read, total) })
	dirs := map[string]bool{}
	for _, object := range selected.Objects {
		name := dst
		if !selected.Single {
			name = path.Join(dst, object.Name)
		}
		if dir := path.Dir(name); !selected.Single && !dirs[dir] {
			if err := m.Node.Tree().Mkdir(ctx, dir, 0o755, true); err != nil {
				return err
			}
			dirs[dir] = true
		}
		moved, err := m.putObject(ctx, object, name, o, counter)
		if err != nil {
			return err
		}
		if moved.Bytes == 0 {
			skipped += max(0, object.Size)
		}
		done(moved)
	}
	return nil
}

// prepare checks the destination before anything is downloaded, and creates it if it is a directory. With
// merge, the objects go into a directory that may exist.
func (m *Importer) prepare(ctx context.Context, selected remote.Selection, merge bool, dst string, force bool) error {
	tree := m.Node.Tree()
	if !merge {
		if err := CheckAbsent(ctx, tree, dst, force); err != nil || selected.Single {
			return err
		}
	}
	if !IsDir(ctx, tree, dst) {
		return tree.Mkdir(ctx, path.Clean(dst), 0o755, false)
	}
	for _, object := range selected.Objects {
		if err := CheckAbsent(ctx, tree, path.Join(dst, object.Name), force); err != nil {
			return err
		}
	}
	return nil
}

// putObject makes name a file with an object's content. It downloads that only if the mesh lacks it.
func (m *Importer) putObject(ctx context.Context, object remote.Object, name string, o api.PutOptions, counter io.Writer) (api.Transferred, error) {
	if err := m.claim(name, object.URL); err != nil {
		return api.Transferred{}, err
	}
	tree := m.Node.Tree()
	info := api.FileInfo{Path: name, Mode: input.ObjectMode, ModTime: object.ModTime, Copies: o.Copies, Spread: o.Spread, New: !o.Force}
	if known := m.Index.Lookup(object); known.Defined() {
		object.Compression = m.Index.Compression(object)
		m.warnCompressed(object, name)
		old, _ := tree.StatHolders(ctx, name) // the write reports an error
		if old.CID == known && copiesOf(old).hasContent() {
			return api.Transferred{Skipped: 1}, nil
		}
		if object.Size >= 0 && input.MeshHas(ctx, m.Node, known) {
			linked := info
			linked.CID, linked.Size = known, object.Size
			if err := tree.Link(ctx, linked); !errors.Is(err, api.ErrNotFound) {
				return m.stored(ctx, name, 0), err
			}
		}
	}
	r, err := object.Open(ctx)
	if err != nil {
		return api.Transferred{}, err
	}
	defer r.Close()
	info.ModTime = r.Object.ModTime
	if info, err = writeFrom(ctx, tree, info, io.TeeReader(r, counter)); err != nil {
		return api.Transferred{}, err
	}
	m.warnCompressed(r.Object, name)
	m.Index.Remember(r.Object, info.CID)
	return m.stored(ctx, name, info.Size), nil
}

// warnCompressed warns once if an object is compressed, and its path in the tree does not say so.
func (m *Importer) warnCompressed(object remote.Object, name string) {
	if !m.warned {
		object.Name = name
		m.warned = input.WarnCompressed(os.Stderr, object)
	}
}

// writeFrom is like Tree.Write. It reads content only in the caller's goroutine, and returns that error first.
func writeFrom(ctx context.Context, tree *localapi.Tree, info api.FileInfo, content io.Reader) (written api.FileInfo, err error) {
	body, w := io.Pipe()
	ended := make(chan error)
	go func() {
		var err error
		written, err = tree.Write(ctx, info, body)
		_ = body.Close() // never fails
		ended <- err
	}()
	_, err = io.Copy(w, content)
	_ = w.CloseWithError(err) // never fails
	if refused := <-ended; err == nil || errors.Is(err, io.ErrClosedPipe) && refused != nil {
		err = refused
	}
	return written, err
}

// claim fails if an earlier URL has the same destination.
func (m *Importer) claim(name, url string) error {
	if first, taken := m.written[name]; taken {
		return cause.WithHint(fmt.Errorf("%s would overwrite %s: both have the same destination", url, first),
			"give each a different target, in separate commands")
	}
	if m.written == nil {
		m.written = map[string]string{}
	}
	m.written[name] = url
	return nil
}

// stored describes a file that was just written.
func (m *Importer) stored(ctx context.Context, name string, downloaded int64) api.Transferred {
	info, _ := m.Node.Tree().StatHolders(ctx, name) // it only enables a warning
	moved := api.Transferred(copiesOf(info))
	moved.Files, moved.Bytes = 1, downloaded
	return moved
}

// copies holds the fields of a transfer that count copies.
type copies api.Transferred

func copiesOf(info api.FileInfo) copies {
	if info.Segments != nil {
		return copies{Spread: 1, SegmentCopies: info.Segments.Copies, OnlyPortable: info.OnlyPortable}
	}
	return copies{Copies: len(info.Holders), CopiesWanted: info.CopiesWanted, OnlyPortable: info.OnlyPortable}
}

func (c copies) hasContent() bool { return c.Copies > 0 || c.SegmentCopies > 0 }

// SourceName returns the name that a local path or a URL has inside a target directory.
func SourceName(src string) string {
	if location.IsRemote(src) {
		return remote.BaseName(src)
	}
	return path.Base(filepath.ToSlash(filepath.Clean(src)))
}

// CheckSources is CheckCollisions for local paths and URLs. It takes a URL for a file, and leaves the matches
// of a pattern to the Importer.
func CheckSources(sources []string) error {
	var named []string
	for _, src := range sources {
		if !location.IsRemote(src) || remote.BaseName(src) != remote.Contents {
			named = append(named, location.Redact(src))
		}
	}
	return CheckCollisions(named, func(name string) ([]string, bool, error) {
		if location.IsRemote(name) {
			return nil, false, nil
		}
		return ListLocal(name)
	})
}
