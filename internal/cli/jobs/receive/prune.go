package receive

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A project's job backs up every input that it changes, so those backups grow with each run. They have a
// directory of their own, and are the only ones that are ever removed: no task has seen most of the others.

// inputsSuffix follows the time in the name of such a directory.
const inputsSuffix = "-inputs"

// Limits on those of earlier runs. The current run keeps all of its own.
const (
	maxInputBytes = 1 << 30
	maxInputRuns  = 100
)

// pruneOnce calls pruneBefore if a directory is about to get its first backup of an input.
func (r *Receiver) pruneOnce(backups string) {
	if !strings.HasSuffix(backups, inputsSuffix) || r.pruned[backups] {
		return
	}
	if r.pruned == nil {
		r.pruned = map[string]bool{}
	}
	r.pruned[backups] = true
	pruneBefore(backups)
}

// pruneBefore limits the backups of inputs beside the directory current that are older than it. It keeps the
// newest that fit.
func pruneBefore(current string) {
	parent, own := filepath.Split(current)
	entries, _ := os.ReadDir(parent) // the next run tries again
	room, runs := int64(maxInputBytes), 0
	for _, e := range slices.Backward(entries) {
		if !e.IsDir() || !strings.HasSuffix(e.Name(), inputsSuffix) || e.Name() >= own {
			continue
		}
		size := treeSize(parent + e.Name())
		if size > room || runs == maxInputRuns {
			_ = os.RemoveAll(parent + e.Name()) // another user may own it
			continue
		}
		room -= size
		runs++
	}
}

// treeSize returns the bytes of the files below dir that it can find.
func treeSize(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error { // it returns no error
		if err != nil || e.IsDir() {
			return nil
		}
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}
