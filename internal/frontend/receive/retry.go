package receive

import (
	"io"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
)

// A retry reports its changes against what was sent, but the directory may have received the files of the jobs
// before it. Those are no local edits, so the retry's versions replace them. For a path that its report does not
// name, the retry's version is the one that was sent, or none.

// FinishRetry undoes what only the earlier attempts of a task have done below r.Dir. If the retry has failed too, it
// covers only the checkpoint directory, where a program must not find parts of two checkpoints. Call it after merging
// the task's complete report. It returns errors as Merge does.
func (r *Receiver) FinishRetry(sent Sent, succeeded bool) error {
	if err := r.clearCheckpointDir(sent); err != nil || !succeeded || sent.Task == dirrecord.NoTask {
		return err
	}
	left := r.Memory.fromEarlierAttempts(sent.Task)
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(left))) { // entries before their parents
		if err := r.undo(sent, key, left[key]); err != nil {
			return err
		}
	}
	return nil
}

// undo gives a path the version with which a retry has started, if it is as an earlier attempt has left it.
func (r *Receiver) undo(sent Sent, key string, left dirrecord.Version) error {
	to := filepath.Join(r.Dir, key)
	_, isWritten := r.written[to]
	isHandled := isWritten || r.reported[to]
	if isHandled || !filepath.IsLocal(key) {
		return nil
	}
	entry := r.compare(shellcmd.File{Name: filepath.ToSlash(key)}, to, sent)
	if !left.IsAt(entry.local()) {
		if left.Was == nil && !exists(entry.local()) { // a fetch that was killed may have removed only the file
			r.removeEmptyParents(entry)
		}
		return nil
	}
	if left.Removed && !r.Memory.wasSent(key) { // the file has never been here
		return nil
	}

	original := entry.find()
	var start *shellcmd.Version
	if original != nil {
		start = original.Version
	}
	mayBeInherited := !reflect.DeepEqual(left.Was, start) // only a dependency has that version
	wasDir := start != nil && start.Folder
	info, err := r.lstat(to)
	switch {
	case err == nil && (localEntry{entry, info}).isAsSent():
		return nil
	case entry.isUnreachable, mayBeInherited, wasDir:
		r.stale.add(to, "")
		return nil
	case original == nil:
		defer r.removeEmptyParents(entry)
		return r.removeEarlier(entry)
	}

	create := func(f shellcmd.File) (io.WriteCloser, error) {
		f.Was = start
		f.Placed = r.isFromProject(shellcmd.File{Placed: true}, sent.Inputs)
		return r.Merge(f, to, sent)
	}
	return r.postpone(to, original.Extract(entry.file.Name, create))
}

// removeEarlier removes an entry that only an earlier attempt has made, with a backup.
func (r *Receiver) removeEarlier(entry *byContent) error {
	entry.file.Removed = true
	if err := r.checkPath(entry.file, entry.to); err != nil {
		return r.postpone(entry.to, err)
	}
	if r.protectedPart(entry).kind != unprotected {
		r.spared.add(entry.to, "")
		return nil
	}
	if !exists(entry.local()) {
		return nil
	}
	if r.leavesThroughLink(entry.to) {
		r.stale.add(entry.to, "")
		return nil
	}
	isSuperseded := knowsFunc(func(fs.FileInfo) knowledge { return similar })
	return r.postpone(entry.to, r.remove(entry.to, isSuperseded, &r.undone))
}

// removeEmptyParents removes the empty directories above an entry that the retry has neither been sent nor returned.
func (r *Receiver) removeEmptyParents(entry *byContent) {
	if r.checkPath(entry.file, entry.to) != nil || r.leavesThroughLink(entry.to) {
		return
	}
	for name := range merge.Parents(entry.file.Name) {
		dir := r.compare(shellcmd.File{Name: name}, filepath.Join(r.Dir, name), entry.Sent)
		wasSent := dir.find() != nil && dir.original.Equals == nil
		if wasSent || r.reported[dir.to] || r.protectedPart(dir).kind != unprotected {
			return
		}
		info, err := r.lstat(dir.to)
		if err != nil { // it is already gone
			continue
		}
		if !info.IsDir() || r.target().remove(dir.to) != nil {
			return
		}
	}
}

// clearCheckpointDir removes what earlier jobs have returned to a task's checkpoint directory, and what the task no
// longer had. It notes the other files there that the task did not have.
func (r *Receiver) clearCheckpointDir(sent Sent) error {
	dir := sent.Inputs.RetriedCheckpoint()
	if dir == "" {
		return nil
	}
	top := r.compare(shellcmd.File{Name: dir}, filepath.Join(r.Dir, dir), sent)
	if err := r.checkPath(top.file, top.to); err != nil {
		return r.postpone(top.to, err)
	}

	entries, _ := top.entries()                  // what cannot be listed stays
	for _, e := range slices.Backward(entries) { // entries before their parents
		switch {
		case r.reported[e.to], e.isAsSent():
		case e.find() == nil && !e.isUnreachable && e.isFromEarlierJob(e.info):
			if err := r.removeEarlier(e.byContent); err != nil {
				return err
			}
		case !e.info.IsDir():
			r.strays = append(r.strays, e.to)
		}
	}
	return nil
}

// countStrays counts the files that FinishRetry has left, unless another task has accounted for them since.
func (r *Receiver) countStrays() {
	slices.Sort(r.strays)
	for _, name := range slices.Compact(r.strays) {
		if _, handled := r.written[name]; !handled && !r.reported[name] {
			r.mixed.add(name, "")
		}
	}
	r.strays = nil
}

// isFromEarlierJob reports whether a job that the task retries has returned the version that is here. It reads
// their reports, and so serves a directory whose Memory lacks that version; see Inputs.Earlier.
func (c *byContent) isFromEarlierJob(info fs.FileInfo) bool {
	if c.Inputs == nil {
		return false
	}
	if isVersion(c.traced, info) {
		return c.fromEarlier
	}
	c.traced = info
	c.fromEarlier = false
	for returned := range c.Inputs.Earlier(c.reportedName()) {
		isUsersLink := isLink(info) && returned.Equals != nil
		if !isUsersLink && returned.matches(c.local(), info) {
			c.fromEarlier = true
			break
		}
	}
	return c.fromEarlier
}

// localEntry is an entry below a local directory, which a report need not name.
type localEntry struct {
	*byContent
	info fs.FileInfo
}

func (e localEntry) isAsSent() bool { return e.find() != nil && e.original.matches(e.local(), e.info) }

// entries lists what is below c.to, with parents first. It follows no links.
func (c *byContent) entries() (all []localEntry, err error) {
	err = filepath.Walk(c.to, func(name string, info fs.FileInfo, err error) error {
		isOutdated := c.r.current(name) != name // a dry run has already dealt with it
		if err != nil || name == c.to || isOutdated {
			return err
		}
		rest, _ := filepath.Rel(c.to, name) // it is below
		all = append(all, localEntry{c.neighbor(rest), info})
		return nil
	})
	return all, err
}

// neighbor returns the comparison for a path relative to c.to.
func (c *byContent) neighbor(relative string) *byContent {
	f := shellcmd.File{Name: path.Join(c.reportedName(), relative)}
	return c.r.compare(f, filepath.Join(c.to, relative), Sent{Inputs: c.Inputs})
}
