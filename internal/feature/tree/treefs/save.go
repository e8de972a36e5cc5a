package treefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
)

// beginSave makes the version in the tree a finished one, which the next write moves to the trash. An open calls
// it instead of the last close, because the kernel may report that close only after the next open.
func (f *file) beginSave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.draft = false
}

// save writes the file's unsaved changes, if any, to the tree.
func (f *file) save(ctx context.Context) error {
	f.saving.Lock()
	defer f.saving.Unlock()
	return f.saveHeld(ctx)
}

// saveHeld is like save. The caller holds f.saving.
func (f *file) saveHeld(ctx context.Context) error {
	err := f.store(ctx)
	if err != nil && f.t.saveFailed != nil {
		info, _ := f.state()
		f.t.saveFailed(info.Path, err)
	}
	return err
}

// store does the work of saveHeld.
func (f *file) store(ctx context.Context) error {
	f.content.RLock()
	defer f.content.RUnlock()
	f.mu.Lock()
	info, spool, written, lockLost := f.info, f.spool, f.written, f.lockLost
	clean := f.gone || written == f.saved
	base := &api.Base{CID: info.CID, KeepMode: info.CID.Defined() && !f.modeSet, Draft: f.draft}
	f.mu.Unlock()
	switch {
	case clean:
		return nil
	case lockLost:
		return pathError("save", info.Path, ErrLockLost)
	}
	if err := f.confirmLock(ctx); err != nil {
		return pathError("save", info.Path, err)
	}
	var saved api.FileInfo
	var err error
	if spool == nil {
		saved, err = f.t.createUnlessExists(ctx, info)
	} else {
		info.Base = base
		saved, err = f.t.tree.WriteHere(ctx, info, io.NewSectionReader(spool, 0, info.Size))
	}
	// A concurrent open must see the invalidation and the new version together.
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	f.t.attrs.invalidate(info.Path)
	if err != nil {
		return err
	}
	if !saved.CID.Defined() {
		f.at.retire(f)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.saved, f.modeSet = written, false
	if saved.CID.Defined() {
		f.info.Mode = saved.Mode
	}
	if saved.CID != base.CID { // otherwise the version from before the save is still in the tree
		f.draft = true
	}
	f.info.CID, f.info.Copies, f.info.Spread, f.info.By = saved.CID, saved.Copies, saved.Spread, saved.By
	return nil
}

// confirmLock makes sure that a file which is locked here is not locked elsewhere too. If the lock
// is lost, the changes were based on content that another holder may have replaced, so every
// later save of them fails as well.
func (f *file) confirmLock(ctx context.Context) error {
	err := f.at.lease.renew(ctx)
	if errors.Is(err, ErrLockLost) {
		f.t.mu.Lock()
		defer f.t.mu.Unlock()
		f.at.retire(f)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.lockLost = true
	}
	return err
}

// createEmpty creates an empty file. It fails with fs.ErrExist if the path exists.
func (t *FS) createEmpty(ctx context.Context, info api.FileInfo) (api.FileInfo, error) {
	info.Base = &api.Base{Strict: true}
	created, err := t.tree.WriteHere(ctx, info, strings.NewReader(""))
	if errors.Is(err, api.ErrChanged) || errors.Is(err, api.ErrIsFolder) {
		err = fs.ErrExist
	}
	return created, err
}

// createUnlessExists saves a file that was created but never written. Such a file must not
// displace one that another node created meanwhile. The result is the empty file that is now at
// the path, or zero if the path holds something else.
func (t *FS) createUnlessExists(ctx context.Context, info api.FileInfo) (api.FileInfo, error) {
	created, err := t.createEmpty(ctx, info)
	if !errors.Is(err, fs.ErrExist) {
		return created, err
	}
	switch other, err := t.tree.Stat(ctx, info.Path); {
	case err == nil && other.Kind == api.KindFile && other.Size == 0:
		return other, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return api.FileInfo{}, err
	}
	return api.FileInfo{}, nil
}

// copied waits until the saved content has its copies.
func (f *file) copied(ctx context.Context) error {
	info, _ := f.state()
	if !info.CID.Defined() {
		return nil
	}
	return f.t.tree.Copied(ctx, info.CID)
}

// setAttributes updates the tree, unless the next save will.
func (f *file) setAttributes(ctx context.Context, mode *fs.FileMode, modTime *time.Time) error {
	f.saving.Lock()
	defer f.saving.Unlock()
	f.mu.Lock()
	full, deferred := f.info.Path, f.gone || f.written != f.saved
	f.mu.Unlock()
	if !deferred {
		err := f.t.tree.SetAttributes(ctx, full, mode, modTime)
		f.t.attrs.invalidate(full)
		if err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if mode != nil {
		f.info.Mode = uint32(mode.Perm())
		f.modeSet = deferred
	}
	if modTime != nil {
		f.info.ModTime = *modTime
	}
	return nil
}
