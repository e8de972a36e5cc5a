package meshfs

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/data/meshfs/namespace"
	"github.com/meshnode/meshnode/protocol"
)

// An orphan is a live entry whose parent is not a folder. One arises when a node writes into a folder
// that another node, out of contact, removes or renames. Orphans are found in the stored state, so a
// restart delays their repair but cannot prevent it.

// maxSuspects bounds the folders that wait to be checked. Beyond it, all folders are checked.
const maxSuspects = 1 << 12

// suspects is the set of folders that may contain orphans.
type suspects struct {
	mu       sync.Mutex
	folders  map[string]bool
	overflow bool
	added    chan struct{}
}

func (s *suspects) add(folder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.folders == nil {
		s.folders = map[string]bool{}
	}
	if len(s.folders) < maxSuspects {
		s.folders[folder] = true
	} else {
		s.overflow = true
	}
	lifetime.Signal(s.added)
}

func (s *suspects) take() (folders map[string]bool, overflow bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	folders, overflow = s.folders, s.overflow
	s.folders, s.overflow = nil, false
	return folders, overflow
}

// Observe tells the tree that a record of a path was stored on this node. Previous is the path's
// value before that, or nil. Observe does not block.
func (t *Tree) Observe(previous, record *protocol.Entry) {
	if parent := path.Dir(record.Key); !record.Deleted && parent != "/" {
		t.orphans.suspects.add(parent)
	}
	if namespace.IsFolder(previous.FileState()) && !namespace.IsFolder(record.FileState()) {
		t.orphans.suspects.add(record.Key)
	}
}

// scanFunc calls fn for the live state of each path in some set, in key order.
type scanFunc func(ctx context.Context, fn func(key string, s protocol.FileState) error) error

// scanLocal is the scanFunc for the paths that this node stores.
func (t *Tree) scanLocal(ctx context.Context, fn func(key string, s protocol.FileState) error) error {
	return t.cfg.Store.Entries().List(protocol.SpaceFiles, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if e.Deleted || !namespace.IsClean(e.Key) || ctx.Err() != nil {
			return true, ctx.Err()
		}
		return true, fn(e.Key, e.FileState())
	})
}

// localState returns this node's copy of the state of a path, which is empty if it has none.
func (t *Tree) localState(key string) protocol.FileState {
	records, _ := t.cfg.Store.Entries().Records(entryName(key)) // callers confirm with other nodes
	return records.Entry().FileState()
}

// parentsOf returns the folders that contain the entries of a scan.
func parentsOf(ctx context.Context, scan scanFunc) (map[string]bool, error) {
	folders := map[string]bool{}
	return folders, scan(ctx, func(key string, _ protocol.FileState) error {
		folders[path.Dir(key)] = true
		return nil
	})
}

// orphanRepair restores the folders of orphans. It is safe for concurrent use.
//
// It never removes an entry. It restores a folder only after a survey of the replicas has shown a live
// entry in it. A folder that the background repair fails to check is queued again.
type orphanRepair struct {
	tree     *Tree
	cfg      *Config
	suspects suspects
}

// repair restores the folders that have orphans, and queues those again that it could not check.
func (o *orphanRepair) repair(ctx context.Context, folders map[string]bool) {
	if o.cfg.MayWrite() != nil {
		return
	}
	_, failed, err := o.repairFolders(ctx, folders)
	if err == nil {
		return
	}
	o.cfg.Logger.Debug("failed to check folders for orphans", "error", err)
	lifetime.Sleep(ctx, repairRetry)
	for _, folder := range failed {
		o.suspects.add(folder)
	}
}

// adopt makes a path a folder again if it has live entries. It returns the folders that it
// restored.
func (o *orphanRepair) adopt(ctx context.Context, folder string) (restored []string, err error) {
	if err := o.tree.checkFolder(ctx, folder); !notAFolder(err) {
		return nil, err
	}
	children, err := o.tree.children(ctx, folder)
	if err != nil {
		return nil, err
	}
	// A rejoining node may so far have passed on the removal of a folder, but not of its contents.
	for _, child := range children {
		stored, err := o.cfg.Entries.Survey(ctx, entryName(child.Key))
		if err != nil {
			return nil, err
		}
		if current, conflicts := namespace.View(child.Key, stored.FileState()); current != nil || len(conflicts) > 0 {
			return o.tree.revive(ctx, folder)
		}
	}
	return nil, nil
}

// revive makes a path and its ancestors folders, and returns those that were not.
func (t *Tree) revive(ctx context.Context, folder string) (restored []string, err error) {
	at := ""
	for part := range strings.SplitSeq(strings.TrimPrefix(folder, "/"), "/") {
		if part == "" {
			break
		}
		at += "/" + part
		revived := false
		err := t.update(ctx, at, func(s protocol.FileState, a namespace.Author) (protocol.FileState, error) {
			if revived = !namespace.IsFolder(s); !revived {
				return s, errUnchanged
			}
			return namespace.Revive(at, s, a), nil
		})
		if err != nil {
			return restored, pathError("mkdir", at, err)
		}
		if revived {
			t.cfg.Logger.Info("restored a removed folder because it has live entries", "path", at)
			t.touchParent(ctx, at)
			restored = append(restored, at)
		}
	}
	return restored, nil
}

// repairFolders runs adopt on those of the folders that this node's copy does not show as
// folders. It returns the folders that it restored, and those that it failed to check.
func (o *orphanRepair) repairFolders(ctx context.Context, folders map[string]bool) (restored, failed []string, err error) {
	var suspect []string
	for folder := range folders {
		if namespace.IsClean(folder) && folder != "/" && !namespace.IsFolder(o.tree.localState(folder)) {
			suspect = append(suspect, folder)
		}
	}
	slices.Sort(suspect)
	for i, folder := range suspect {
		some, err := o.adopt(ctx, folder)
		restored = append(restored, some...)
		if err != nil {
			return restored, suspect[i:], err
		}
	}
	return restored, nil, nil
}
