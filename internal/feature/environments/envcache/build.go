package envcache

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/feature/environments/relocate"
	"github.com/meshnode/meshnode/protocol"
)

// roomyFactor is how many times the size of some files must be free for the store to cache a second copy.
const roomyFactor = 3

// errTouched means that a task has written to a file of the pool while another tree was being made from it.
var errTouched = errors.New("a task keeps writing to its files")

// nativeMarks start the programs and libraries of Linux and macOS.
var nativeMarks = []string{"\x7fELF", "\xcf\xfa\xed\xfe", "\xca\xfe\xba\xbe"}

// builder makes one tree. It creates symbolic links last, so no path that it writes leads through one.
type builder struct {
	cache    Cache
	pool     pool
	recipe   *Recipe
	source   fileset.Source
	progress api.Progress
	dir      string // where the tree is made
	final    string // where it will be

	description  description
	total, found int64 // the bytes of all files, and of those that the pool had

	mu     sync.Mutex
	pooled map[string]version // the files that are linked to the pool, by name
}

// version says what a file contains for as long as it has a stamp.
type version struct {
	content protocol.CID
	stamp   *filetree.Stamp // nil if nothing can write to it
}

// build makes the tree, completes the description, and returns the digest of the files' stamps.
func (b *builder) build(ctx context.Context) (stamps string, err error) {
	l, err := layOut(ctx, b.source, b.recipe)
	if err != nil {
		return "", err
	}
	for _, e := range l.files {
		b.total += e.Size
	}
	b.report(0)
	defer b.progress(b.total, b.total)

	if err := b.makeSkeleton(l); err != nil {
		return "", err
	}
	missing, err := b.linkPooled(ctx, l.files)
	if err != nil {
		return "", err
	}
	if err := b.fetch(ctx, missing); err != nil {
		return "", err
	}
	links, err := b.relocate(ctx, l.files[l.installed:])
	if err != nil {
		return "", err
	}
	if err := b.makeLinks(slices.Concat(b.recipe.Links, links)); err != nil {
		return "", err
	}
	return b.describe(ctx)
}

// report passes on the progress, which reaches the total only when the tree is complete.
func (b *builder) report(fetched int64) { b.progress(max(0, min(b.found+fetched, b.total-1)), b.total) }

func (b *builder) path(name string) string { return filepath.Join(b.dir, name) }

func (b *builder) makeSkeleton(l *layout) error {
	if err := errors.Join(os.MkdirAll(b.dir, 0o755), os.MkdirAll(b.pool.dir, 0o700)); err != nil {
		return err
	}
	for _, dir := range l.dirs {
		if err := os.Mkdir(b.path(dir), 0o755); err != nil && !errors.Is(err, fs.ErrExist) { // the disk may fold names
			return err
		}
	}
	for name, text := range l.texts {
		if err := errors.Join(os.WriteFile(b.path(name), []byte(text), 0o644), disk.MakeShared(b.path(name), false)); err != nil {
			return err
		}
	}
	return nil
}

// linkPooled links the files that the pool has, and returns the others.
func (b *builder) linkPooled(ctx context.Context, files []fileset.Entry) (missing []fileset.Entry, err error) {
	if b.pool.isEmpty() {
		return files, nil
	}
	for _, e := range files {
		if stamp, found := b.pool.link(ctx, e, b.path(e.Name)); found {
			b.remember(e, stamp)
			b.found += e.Size
			b.report(0)
		} else {
			missing = append(missing, e)
		}
	}
	return missing, ctx.Err()
}

// fetch writes files, and adds them to the pool.
func (b *builder) fetch(ctx context.Context, files []fileset.Entry) error {
	source := b.source
	if !b.pool.readOnly {
		source.Link = nil
	}
	var needed int64
	for _, e := range files {
		if linkable := source.Local && source.Link != nil && e.Size > protocol.MaxInline; !linkable {
			needed = min(needed+min(e.Size, maxClaimed), maxClaimed)
		}
	}
	if err := b.cache.MakeSpace(needed); err != nil {
		return err
	}
	writesTwice := !source.Local && source.Link == nil
	if space, err := disk.SpaceOf(b.dir); err == nil && writesTwice && space.Free < roomyFactor*needed {
		source = source.Uncached()
	}

	return source.Write(ctx, files, fileset.Target{
		Path:     func(i int) string { return b.path(files[i].Name) },
		Done:     func(i int, linked bool) error { return b.addToPool(files[i], linked) },
		Progress: func(done, _ int64) { b.report(done) },
	})
}

func (b *builder) addToPool(e fileset.Entry, stored bool) error {
	if !b.pool.add(e, b.path(e.Name), stored) {
		return nil
	}
	info, err := os.Lstat(b.path(e.Name))
	if err != nil {
		return err
	}
	b.remember(e, filetree.StampOf(info))
	return nil
}

func (b *builder) remember(e fileset.Entry, stamp filetree.Stamp) {
	v := version{content: e.Content}
	if !b.pool.readOnly {
		v.stamp = new(stamp)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pooled[e.Name] = v
}

// relocate adapts the files of the installation to the tree's path, and returns its links.
func (b *builder) relocate(ctx context.Context, files []fileset.Entry) ([]relocate.Link, error) {
	if len(files) == 0 {
		return nil, nil
	}
	manifest, err := b.readManifest()
	if err != nil {
		return nil, err
	}

	move := &relocate.Move{From: manifest.Prefix, To: b.final}
	for _, e := range files {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if e.Size == 0 || e.Name == relocate.ManifestName || isBytecode(e.Name) {
			continue
		}
		if err := b.adapt(move, e.Name); err != nil {
			return nil, err
		}
	}
	return manifest.Links, nil
}

func (b *builder) readManifest() (m relocate.Manifest, err error) {
	text, err := disk.ReadHead(b.path(relocate.ManifestName), relocate.MaxManifest)
	if errors.Is(err, fs.ErrNotExist) || len(text) == relocate.MaxManifest {
		return m, fmt.Errorf("%w: its list of links is missing or too long", ErrInvalid)
	}
	if err != nil {
		return m, err
	}
	if m, err = relocate.ParseManifest(string(text)); err != nil {
		return m, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return m, nil
}

func (b *builder) adapt(move *relocate.Move, name string) error {
	if b.recipe.Foreign {
		if head, _ := disk.ReadHead(b.path(name), 4); slices.Contains(nativeMarks, string(head)) {
			b.description.Foreign = append(b.description.Foreign, name)
			return os.Remove(b.path(name))
		}
	}

	python := ""
	if b.recipe.OwnPython && path.Dir(name) == "bin" {
		python = filepath.Join(b.final, "bin", "python")
	}
	replaced, err := move.Rewrite(b.path(name), python)
	if err != nil || !replaced {
		return err
	}
	delete(b.pooled, name)
	return errors.Join(os.Chtimes(b.path(name), disk.SharedTime, disk.SharedTime), b.removeBytecode(name))
}

// removeBytecode removes what the submitter has compiled from a file.
func (b *builder) removeBytecode(name string) error {
	module, isSource := strings.CutSuffix(path.Base(name), ".py")
	if !isSource {
		return nil
	}
	dir := b.path(path.Join(path.Dir(name), bytecodeDir))
	names, err := readNames(dir)
	for _, compiled := range names {
		if strings.HasPrefix(compiled, module+".") {
			err = errors.Join(err, os.Remove(filepath.Join(dir, compiled)))
		}
	}
	return err
}

func (b *builder) makeLinks(links []relocate.Link) error {
	root, err := os.OpenRoot(b.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, l := range links {
		if err := root.MkdirAll(path.Dir(l.Name), 0o755); err != nil {
			return err
		}
		if err := root.Symlink(l.Target, l.Name); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// describe records the tree's sizes and content, and returns the digest of its stamps.
func (b *builder) describe(ctx context.Context) (stamps string, err error) {
	s, err := takeSurvey(b.dir)
	if err != nil {
		return "", err
	}
	d := &b.description
	d.Content, err = s.content(func(e filetree.Entry) (protocol.CID, error) {
		d.Bytes += e.Size
		known, isPooled := b.pooled[e.Name]
		if !isPooled {
			return identify(ctx, b.path(e.Name))
		}
		d.Pooled += e.Size
		return known.content, b.confirm(ctx, e, known)
	})
	return s.stamps(), err
}

// confirm fails with errTouched if a file has changed since it was linked.
func (b *builder) confirm(ctx context.Context, e filetree.Entry, known version) error {
	if known.stamp == nil || e.Stamp == *known.stamp {
		return nil
	}
	content, err := identify(ctx, b.path(e.Name))
	if err == nil && (content != known.content || !e.Stamp.Resembles(*known.stamp)) {
		return errTouched
	}
	return err
}
