package receive

import (
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// A retry reports its changes against what was sent, but the directory may have received the files of the jobs
// before it. Those are no local edits, so the retry's versions replace them. Its report cannot name those that it
// has removed, though, and a program must not find parts of two checkpoints.

// FinishRetry removes what earlier jobs have returned to a task's checkpoint directory below r.Dir, and what the
// task no longer had. Call it after merging the task's complete report. It returns errors as Merge does.
func (r *Receiver) FinishRetry(inputs Inputs) error {
	dir := inputs.RetriedCheckpoint()
	if dir == "" {
		return nil
	}
	top := &byContent{Sent: Sent{Inputs: inputs}, file: shellcmd.File{Name: dir}, to: filepath.Join(r.Dir, dir)}
	if err := r.checkPath(top.file, top.to); err != nil {
		return r.postpone(top.to, err)
	}

	entries, _ := top.entries() // what cannot be listed stays
	isSuperseded := knowsFunc(func(fs.FileInfo) knowledge { return similar })
	for _, e := range slices.Backward(entries) { // entries before their parents
		switch {
		case r.reported[e.to], e.isAsSent():
		case e.find() == nil && !e.isUnreachable && e.isFromEarlierJob(e.info):
			e.file.Removed = true
			if r.protectedPart(e.byContent).kind != unprotected {
				r.spared.add(e.to, "")
			} else if err := r.postpone(e.to, r.remove(e.to, isSuperseded)); err != nil {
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

// isFromEarlierJob reports whether a job that the task retries has returned the version that is here.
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
		if !isUsersLink && returned.matches(c.to, info) {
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

func (e localEntry) isAsSent() bool { return e.find() != nil && e.original.matches(e.to, e.info) }

// entries lists what is below c.to, with parents first. It follows no links.
func (c *byContent) entries() (all []localEntry, err error) {
	err = filepath.Walk(c.to, func(name string, info fs.FileInfo, err error) error {
		if err != nil || name == c.to {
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
	return &byContent{
		Sent: Sent{Inputs: c.Inputs},
		file: shellcmd.File{Name: path.Join(c.reportedName(), relative)},
		to:   filepath.Join(c.to, relative),
	}
}
