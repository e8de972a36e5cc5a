//go:build linux && (amd64 || arm64)

package sandbox

import (
	"reflect"
	"slices"

	"golang.org/x/sys/unix"
)

// Building and removing a site takes longer than a short command. The helper therefore keeps the site of a command
// for the next one, which must not be able to tell it from a new site. That holds if all of these do:
//
//   - Both commands have the same policy, which names their job. Neither has an image or places.
//   - No process of the first command has survived.
//   - The site's directories have the entries and attributes with which they were built. A file that was created and
//     removed again therefore prevents reuse, because it has changed the times of its directory.
//   - The paths that the site opens still lead to the same files. That includes the working directory, which
//     may have a new name.
//
// The thread, the Landlock domain, the filter and the supervisor are new for each command.

// mayShareSite reports whether the box can have the site of another command, and pass it on.
func (b *Box) mayShareSite() bool {
	return b.policy.Job != "" && b.layout.Root == nil && len(b.layout.Places) == 0
}

// Untouched reports whether the command is known to have changed nothing beside its working directory. Its
// processes must have exited.
func (b *Box) Untouched() bool {
	if !b.untouched {
		b.untouched = b.initial.isCurrent()
	}
	return b.untouched
}

// Recycle is like Close, but keeps the view of files for the next command of the job if that is untouched. It
// reports whether it has. All of the command's processes must have exited.
func (b *Box) Recycle() (kept bool) {
	if !b.Untouched() {
		b.Close()
		return false
	}
	b.stop()
	b.helper.kept = b.site
	return true
}

// reuse gives a box the site that the previous command has left, and reports whether there is a suitable one. It
// removes a site that does not suit.
func (h *Helper) reuse(b *Box) bool {
	kept := h.kept
	if kept == nil {
		return false
	}
	h.kept = nil

	isAlike := b.mayShareSite() && reflect.DeepEqual(kept.policy, b.policy)
	if !isAlike || !slices.Equal(kept.sources, h.identifySources(b)) {
		h.demolish(kept, b.workDir)
		return false
	}
	b.site = kept
	b.initial.renewTop() // the working directory has been renamed
	return true
}

// identifySources returns the current identities of the files that the site of a box opens.
func (h *Helper) identifySources(b *Box) []sourceID {
	p := b.policy
	paths := slices.Concat(p.Read, p.Write, p.devices(), []string{b.workDir})
	if !p.Layers.Namespaces { // each part has a rule of its own
		parts, _ := h.readableParts(p)
		paths = append(paths, parts...)
	}
	ids := make([]sourceID, len(paths))
	for i, path := range paths {
		ids[i] = identifySource(path)
	}
	return ids
}

// sourceID tells a file from one that has replaced it. A mount or a rule keeps the number of its inode from being
// used again. A view only has copies of symbolic links, so those also need their time.
type sourceID struct {
	device, inode uint64
	linked        unix.Timespec
}

// identifySource returns the zero sourceID for a missing file.
func identifySource(path string) sourceID {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return sourceID{}
	}
	id := sourceID{device: st.Dev, inode: st.Ino}
	if st.Mode&unix.S_IFMT == unix.S_IFLNK {
		id.linked = st.Ctim
	}
	return id
}
