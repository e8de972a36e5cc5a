// Package treefstest provides an in-memory tree and lease service for tests. All methods are safe
// for concurrent use.
package treefstest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// errMissing wraps fs.ErrNotExist as a node's errors do, so os.IsNotExist does not recognize it.
var errMissing = fmt.Errorf("node error: %w", fs.ErrNotExist)

// Memory is an in-memory tree. It has no cache, so it shows what other nodes would see.
type Memory struct {
	mu       sync.Mutex
	names    map[string]api.FileInfo
	contents map[protocol.CID][]byte
	reads    int
	writes   int
	fail     error
	failStat func(op, name string) error
}

// New returns an empty tree.
func New() *Memory {
	return &Memory{names: map[string]api.FileInfo{"/": {Path: "/", Kind: api.KindFolder, Mode: 0o755}}, contents: map[protocol.CID][]byte{}}
}

func (m *Memory) Stat(_ context.Context, name string) (api.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.lookupError("stat", name); err != nil {
		return api.FileInfo{}, err
	}
	info, ok := m.names[name]
	if !ok {
		return info, &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
	}
	return info, nil
}

func (m *Memory) folder(name string) error {
	switch info, ok := m.names[name]; {
	case !ok:
		return errMissing
	case info.Kind != api.KindFolder:
		return api.ErrNotFolder
	}
	return nil
}

func (m *Memory) List(_ context.Context, name string) ([]api.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.lookupError("list", name); err != nil {
		return nil, err
	}
	if err := m.folder(name); err != nil {
		return nil, err
	}
	var out []api.FileInfo
	for at, info := range m.names {
		if at != "/" && path.Dir(at) == name {
			out = append(out, info)
		}
	}
	slices.SortFunc(out, func(a, b api.FileInfo) int { return strings.Compare(a.Path, b.Path) })
	return out, nil
}

func (m *Memory) add(info api.FileInfo) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.names[info.Path]; ok {
		return fs.ErrExist
	}
	if err := m.folder(path.Dir(info.Path)); err != nil {
		return err
	}
	m.names[info.Path] = info
	return nil
}

func (m *Memory) Mkdir(_ context.Context, name string, mode fs.FileMode, _ bool) error {
	return m.add(api.FileInfo{Path: name, Kind: api.KindFolder, Mode: uint32(mode), ModTime: time.Now()})
}

func (m *Memory) Symlink(_ context.Context, target, name string) error {
	return m.add(api.FileInfo{Path: name, Kind: api.KindLink, Target: target})
}

func (m *Memory) SetAttributes(_ context.Context, name string, mode *fs.FileMode, modTime *time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	info, ok := m.names[name]
	if !ok {
		return errMissing
	}
	if mode != nil {
		info.Mode = uint32(*mode)
	}
	if modTime != nil {
		info.ModTime = *modTime
	}
	m.names[name] = info
	return nil
}

// below returns a path and all paths below it.
func (m *Memory) below(name string) []string {
	var out []string
	for at := range m.names {
		if at == name || strings.HasPrefix(at, name+"/") {
			out = append(out, at)
		}
	}
	return out
}

func (m *Memory) Remove(_ context.Context, name string, all bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	below := m.below(name)
	switch {
	case len(below) == 0:
		return errMissing
	case len(below) > 1 && !all:
		return api.ErrNotEmpty
	}
	for _, at := range below {
		delete(m.names, at)
	}
	return nil
}

func (m *Memory) Rename(_ context.Context, from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.names[from]; !ok {
		return errMissing
	}
	if is, ok := m.names[to]; ok && is.Kind == api.KindFolder {
		return fs.ErrExist
	}
	for _, at := range m.below(from) {
		info := m.names[at]
		info.Path = to + strings.TrimPrefix(at, from)
		delete(m.names, at)
		m.names[info.Path] = info
	}
	return nil
}

// CopyNew supports only moves.
func (m *Memory) CopyNew(ctx context.Context, from, to string, move bool) error {
	if !move {
		return errors.ErrUnsupported
	}
	if _, err := m.Stat(ctx, to); err == nil {
		return fs.ErrExist
	}
	return m.Rename(ctx, from, to)
}

func (m *Memory) Read(_ context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	m.mu.Lock()
	content, ok := m.contents[info.CID]
	m.reads++
	m.mu.Unlock()
	if !ok {
		return fmt.Errorf("%w: %q", api.ErrNotFound, info.CID)
	}
	content = content[min(offset, int64(len(content))):]
	if length >= 0 {
		content = content[:min(length, int64(len(content)))]
	}
	_, err := w.Write(content)
	return err
}

func (m *Memory) Write(_ context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	content, err := io.ReadAll(r)
	if err != nil {
		return info, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes++
	if m.fail != nil {
		return info, m.fail
	}
	if err := m.folder(path.Dir(info.Path)); err != nil {
		return info, err
	}
	if is, ok := m.names[info.Path]; ok && is.Kind == api.KindFolder {
		return info, api.ErrIsFolder
	}
	info.CID, info.Size, info.Kind = protocol.NewCID(protocol.CodecRaw, content), int64(len(content)), api.KindFile
	if err := m.checkBase(info); err != nil {
		return info, err
	}
	if info.ModTime.IsZero() {
		info.ModTime = time.Now()
	}
	if current := m.names[info.Path]; info.Base != nil && info.Base.KeepMode && current.Kind == api.KindFile {
		info.Mode = current.Mode
	}
	info.Base = nil
	m.names[info.Path], m.contents[info.CID] = info, content
	return info, nil
}

// checkBase applies info.Base before a write: it fails a conditional write, or moves the version
// that the writer has not seen to a conflict file.
func (m *Memory) checkBase(info api.FileInfo) error {
	current, exists := m.names[info.Path]
	switch {
	case info.Base == nil, current.CID == info.Base.CID && exists == info.Base.CID.Defined():
	case info.Base.Strict:
		return &fs.PathError{Op: "write", Path: info.Path, Err: api.ErrChanged}
	case exists && current.CID != info.CID:
		ext := path.Ext(info.Path)
		current.Path = fmt.Sprintf("%s.conflict-%d%s", strings.TrimSuffix(info.Path, ext), m.writes, ext)
		m.names[current.Path] = current
	}
	return nil
}

// Conflicts returns the contents of all conflict files, sorted.
func (m *Memory) Conflicts() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []string
	for name, info := range m.names {
		if strings.Contains(name, ".conflict-") {
			out = append(out, string(m.contents[info.CID]))
		}
	}
	slices.Sort(out)
	return out
}

// FailLookups makes Stat and List return the error that fail returns for the operation ("stat" or
// "list") and the path. A nil function restores normal behavior.
func (m *Memory) FailLookups(fail func(op, name string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failStat = fail
}

func (m *Memory) lookupError(op, name string) error {
	if m.failStat == nil {
		return nil
	}
	if err := m.failStat(op, name); err != nil {
		return &fs.PathError{Op: op, Path: name, Err: err}
	}
	return nil
}

func (m *Memory) WriteHere(ctx context.Context, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	return m.Write(ctx, info, r)
}

func (m *Memory) Copied(context.Context, protocol.CID) error { return nil }

// Fail makes all writes of files fail with err. A nil error restores normal behavior.
func (m *Memory) Fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail = err
}

// Calls returns the number of reads and writes of content.
func (m *Memory) Calls() (reads, writes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reads, m.writes
}

// Content returns the content of a file, or the text of the error from reading it.
func (m *Memory) Content(name string) string {
	ctx := context.Background()
	info, err := m.Stat(ctx, name)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	if err := m.Read(ctx, info, 0, -1, &out); err != nil {
		return err.Error()
	}
	return out.String()
}
