package meshfs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Open opens the content that info describes.
func (t *Tree) Open(ctx context.Context, info api.FileInfo) (*storage.File, error) {
	switch info.Kind {
	case api.KindFolder:
		return nil, api.ErrIsFolder
	case api.KindLink:
		return nil, fmt.Errorf("%w: it is a symbolic link to %s, which is not followed", api.ErrInput, info.Target)
	}
	if err := info.CID.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return t.cfg.Replicas.Open(ctx, info.CID)
}

// Read writes a range of the content that info describes to w. The range is cut off at the end of
// the file; a negative length means the rest of it.
func (t *Tree) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	f, err := t.Open(ctx, info)
	if err != nil {
		return pathError("read", info.Path, err)
	}
	if offset < 0 {
		return fmt.Errorf("%w: the offset must not be negative", api.ErrInput)
	}
	if offset >= f.Size() {
		return nil
	}
	if length < 0 || length > f.Size()-offset {
		length = f.Size() - offset
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	f.ReadAheadUntil(offset + length)
	for length > 0 && err == nil { // in whole blocks, since w may make a system call for each write
		var data []byte
		if data, _, err = f.ReadBlock(length); err == nil {
			_, err = w.Write(data)
			length -= int64(len(data))
		}
	}
	return pathError("read", info.Path, replica.NotFound(info.CID, err))
}

// fileInfo validates and completes the description of a file that is about to be written.
func fileInfo(info api.FileInfo) (api.FileInfo, error) {
	clean, err := namespace.Clean(info.Path)
	if err != nil {
		return info, err
	}
	info.Path, info.Kind, info.Target = clean, api.KindFile, ""
	if info.Copies, err = pins.Copies(info.Copies); err != nil {
		return info, err
	}
	return info, checkTime(info.ModTime)
}

// Link gives a name to content that some live node has.
func (t *Tree) Link(ctx context.Context, info api.FileInfo) error {
	return t.linkFile(ctx, info, (*content.Upload).Adopt)
}

// LinkResult is like Link for a job's result of several parts; see content.Upload.AdoptResult.
func (t *Tree) LinkResult(ctx context.Context, info api.FileInfo) error {
	return t.linkFile(ctx, info, (*content.Upload).AdoptResult)
}

func (t *Tree) linkFile(ctx context.Context, info api.FileInfo, adopt adopter) error {
	info, err := fileInfo(info)
	if err != nil {
		return err
	}
	if !info.CID.Defined() || info.Size < 0 {
		return fmt.Errorf("%w: a file must have a CID and a size", api.ErrInput)
	}
	probe, cancel := context.WithCancel(ctx)
	_, err = t.Open(probe, info) // a name for the CID of a directory could not be read
	cancel()
	if err != nil {
		return pathError("write", info.Path, err)
	}
	s, err := t.linkWith(ctx, info, adopt)
	if err == nil {
		t.spillConflicts(ctx, s.conflicts)
	}
	return err
}

// Write stores the data from r as a file, and returns the version that it wrote. With wait, it
// returns once the content is replicated; otherwise that happens in the background, unless the file
// is spread.
func (t *Tree) Write(ctx context.Context, info api.FileInfo, r io.Reader, wait bool) (_ api.FileInfo, err error) {
	info, err = fileInfo(info)
	if err != nil {
		return info, err
	}
	s := newSave(info)
	if wait { // fail before reading what may be a long upload
		if err := t.checkParent(ctx, info.Path); err != nil {
			return info, err
		}
	}
	if wait && info.Base == nil && !info.New {
		if _, err := t.beginSave(ctx, s); err != nil {
			return info, pathError("write", info.Path, err)
		}
	}
	u := t.cfg.Content.NewUpload(info.Copies, info.Spread)
	defer func() { u.Close(err) }()
	if info.CID, info.Size, err = u.Write(ctx, r); err != nil {
		return info, pathError("write", info.Path, err)
	}
	if info.ModTime.IsZero() {
		info.ModTime = time.Now()
	}
	s.Info.CID = info.CID
	s.Info.Size = info.Size
	s.Info.ModTime = info.ModTime
	s.Info.Spread = u.Spread()
	if wait || u.Spread() {
		err = t.placeAndSave(ctx, u, s)
	} else {
		err = t.saveLocal(ctx, s)
	}
	if err != nil {
		return info, err
	}
	t.spillConflicts(ctx, s.conflicts)
	return s.entry.Info, nil
}

// saveLocal writes the name of content that only this node has so far.
func (t *Tree) saveLocal(ctx context.Context, s *save) error {
	defer t.cfg.Replicas.Writes.Mark(s.Info.CID)(nil) // no other node has a copy to free
	if err := t.cfg.Content.PlaceLater(s.pin(), s.Info.Size); err != nil {
		return pathError("write", s.Info.Path, err)
	}
	return t.saveAll(ctx, []*save{s}, nil)
}

// CheckCreate fails if a file could not be written at a path now. It returns the clean path.
func (t *Tree) CheckCreate(ctx context.Context, name string) (string, error) {
	clean, err := namespace.Clean(name)
	if err != nil {
		return "", err
	}
	if err := t.checkParent(ctx, clean); err != nil {
		return "", err
	}
	e, err := t.lookup(ctx, clean)
	if e.Info.Kind == api.KindFolder {
		err = api.ErrIsFolder
	}
	return clean, pathError("create", clean, ignore(err, fs.ErrNotExist))
}

// Symlink creates a symbolic link.
func (t *Tree) Symlink(ctx context.Context, target, name string) error {
	info, err := linkInfo(target, name)
	if err != nil {
		return err
	}
	return t.create(ctx, info, nil)
}

func linkInfo(target, name string) (api.FileInfo, error) {
	clean, err := namespace.Clean(name)
	validTarget := target != "" && len(target) <= namespace.MaxTarget && utf8.ValidString(target)
	if err == nil && !validTarget {
		err = fmt.Errorf("%w: the target of a link must be 1 to %d bytes of UTF-8", api.ErrInput, namespace.MaxTarget)
	}
	return api.FileInfo{Path: clean, Kind: api.KindLink, Mode: 0o777, ModTime: time.Now(), Target: target}, err
}

// FindCopies sets Holders, CopiesWanted, Segments and OnlyPortable of the files in all.
func (t *Tree) FindCopies(ctx context.Context, all []api.FileInfo) error {
	roots := rootsOf(all)
	if len(roots) == 0 {
		return nil
	}
	storing, found := len(t.cfg.Storing()), t.cfg.Replicas.Find(ctx, replica.Query{Roots: roots})
	var spread []*api.FileInfo
	for i := range all {
		f := &all[i]
		if f.Kind != api.KindFile {
			continue
		}
		f.Holders = append([]peer.ID{}, found[f.CID]...) // never nil
		if f.Spread {
			spread = append(spread, f)
		} else {
			f.CopiesWanted = min(f.Copies, storing)
			f.OnlyPortable = t.cfg.Replicas.OnlyPortable(f.Holders)
		}
	}
	return cmp.Or(fanout.Do(ctx, parallelSpread, spread, func(ctx context.Context, f *api.FileInfo) (err error) {
		f.Segments, err = t.cfg.Replicas.FindSegments(ctx, f.CID, f.Copies)
		if err == nil {
			f.OnlyPortable = f.Segments.OnlyPortable
		}
		return err
	}), ctx.Err())
}

// rootsOf returns the distinct content of the files in all.
func rootsOf(all []api.FileInfo) []protocol.CID {
	var roots []protocol.CID
	for _, info := range all {
		if info.Kind == api.KindFile {
			roots = append(roots, info.CID)
		}
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// withoutHolder returns the files in all of whose content some part is on no live node.
func (t *Tree) withoutHolder(ctx context.Context, all []api.FileInfo) ([]api.FileInfo, error) {
	var missing []api.FileInfo
	for some := range slices.Chunk(all, batchSize) {
		found := slices.Clone(some)
		if err := t.FindCopies(ctx, found); err != nil {
			return nil, err
		}
		for i, f := range found {
			heldInSegments := f.Segments != nil && f.Segments.Copies != 0
			if f.Kind == api.KindFile && len(f.Holders) == 0 && !heldInSegments {
				missing = append(missing, some[i])
			}
		}
	}
	return missing, ctx.Err()
}
