package ranks

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// maxReturned limits the entries that one rank returns, which the leader lists in memory.
const maxReturned = 1 << 20

// returned holds the files of one rank's report.
type returned struct {
	rank     int
	content  spool
	versions []*version
}

// version is an entry as one rank has returned it.
type version struct {
	shellcmd.File
	from   *returned
	offset int64 // in from.content
	sum    [sha256.Size]byte
	joined io.Reader // if set, the content with the additions of other ranks; see joinAppends
}

// create implements shellcmd.CreateFunc.
func (r *returned) create(f shellcmd.File) (io.WriteCloser, error) {
	if len(r.versions) == maxReturned {
		return nil, fmt.Errorf("it returns more than %d files; put them into an archive", maxReturned)
	}
	v := &version{File: f, from: r, offset: r.content.size}
	r.versions = append(r.versions, v)
	sum := sha256.New()
	return &versionWriter{io.MultiWriter(&r.content, sum), v, sum}, nil
}

type versionWriter struct {
	io.Writer
	version *version
	hash    hash.Hash
}

func (w *versionWriter) Close() error {
	w.hash.Sum(w.version.sum[:0])
	return nil
}

// equals reports whether two versions differ at most in their attributes.
func (v *version) equals(o *version) bool {
	sameKind := v.Folder == o.Folder && v.Link == o.Link && v.Exec == o.Exec
	return sameKind && v.sum == o.sum
}

// isUntouched reports whether an entry is the input that its rank got. Only the rank's node has the stamps that
// show an edit which keeps the size and time, and it reports one as Edited.
func (v *version) isUntouched() bool {
	was, now := v.Was, v.Version()
	wasWritten := v.New > 0 || v.Edited
	if was == nil || now == nil || wasWritten {
		return false
	}
	sameKind := was.Folder == now.Folder && string(was.Link) == string(now.Link)
	return sameKind && was.Size == now.Size && was.Modified == now.Modified
}

// startsWith reports whether a file begins with all of another.
func (v *version) startsWith(o *version) bool {
	if o.Size == 0 || o.Size > v.Size {
		return o.Size == 0
	}
	sum := sha256.New()
	_, err := io.Copy(sum, v.from.content.section(v.offset, o.Size))
	return err == nil && bytes.Equal(sum.Sum(nil), o.sum[:])
}

// dropLogCopies removes the earlier states of a script's output files from all ranks but the first. They get these
// with the working directory, and still have them if the script is stopped.
func dropLogCopies(ranks []*returned, stdout, stderr string) {
	if len(ranks) == 0 {
		return
	}
	for _, log := range ranks[0].versions {
		if name := path.Base(log.Name); log.Folder || name != path.Base(stdout) && name != path.Base(stderr) {
			continue
		}
		for _, r := range ranks[1:] {
			r.versions = slices.DeleteFunc(r.versions, func(v *version) bool { return v.Name == log.Name && log.startsWith(v) })
		}
	}
}

// mergedFiles is the union of the files of all ranks.
//
// Every version that a rank has written is in it. The lowest rank's has the name, and each different one is under
// shellcmd.RankDir, which fails the script. So does a change of a file that another rank has removed. Both win against
// an untouched input.
//
// Equal versions are one file. Unlike package dirsync, this does not emulate a shared disk: each rank has
// written a whole file of its own, and the merged one has all of it.
type mergedFiles struct {
	files    map[string]*version
	parents  map[string]bool // the directories above files
	removals map[string]*version

	conflicts []string // the names of the versions that were set aside
	homeless  []string // those that could not be
	revived   []string // the files that one rank has removed and another has changed
}

// mergeFiles merges the files of ranks, which must be in order.
func mergeFiles(ranks []*returned) *mergedFiles {
	m := &mergedFiles{files: map[string]*version{}, parents: map[string]bool{}, removals: map[string]*version{}}
	var changed, removed, untouched []*version
	for _, r := range ranks {
		for _, v := range r.versions {
			switch {
			case v.Removed:
				removed = append(removed, v)
			case v.isUntouched():
				untouched = append(untouched, v)
			default:
				changed = append(changed, v)
			}
		}
	}
	var displaced []*version
	for _, v := range changed {
		if !m.add(v) {
			displaced = append(displaced, v)
		}
	}
	for _, v := range removed {
		m.remove(v)
	}
	for _, v := range untouched {
		if !m.isSuperseded(v) && !m.add(v) { // its mode differs, or a node of an earlier release has missed an edit
			displaced = append(displaced, v)
		}
	}
	for _, v := range displaced {
		m.setAside(v)
	}
	return m
}

// outcomeOf applies the rule of package merge to the version that has a name, and another rank's version or removal.
func outcomeOf(taken, v *version) merge.Outcome {
	isEqual := !v.Removed && taken.equals(v)
	return merge.Path{OursChanged: !taken.isUntouched(), TheirsChanged: v.Removed || !v.isUntouched(), Equal: isEqual}.Outcome()
}

// add gives a version its name, and reports false if a different one is in the way.
func (m *mergedFiles) add(v *version) bool {
	if taken := m.files[v.Name]; taken != nil {
		return outcomeOf(taken, v) == merge.Same
	}
	if m.isBelowFile(v.Name) || !v.Folder && m.parents[v.Name] {
		return false
	}
	m.files[v.Name] = v
	for dir := path.Dir(v.Name); dir != "."; dir = path.Dir(dir) {
		m.parents[dir] = true
	}
	return true
}

// isBelowFile reports whether one of a name's directories is a file or a link instead.
func (m *mergedFiles) isBelowFile(name string) bool {
	for dir := range merge.Parents(name) {
		if v := m.files[dir]; v != nil && !v.Folder {
			return true
		}
	}
	return false
}

func (m *mergedFiles) remove(v *version) {
	switch taken := m.files[v.Name]; {
	case taken != nil && outcomeOf(taken, v) == merge.Conflict:
		m.revived = append(m.revived, v.Name)
	case !m.parents[v.Name] && m.removals[v.Name] == nil:
		m.removals[v.Name] = v
	}
}

// isSuperseded reports whether another rank has changed, replaced or removed an untouched input.
func (m *mergedFiles) isSuperseded(v *version) bool {
	if taken := m.files[v.Name]; taken != nil {
		return outcomeOf(taken, v) == merge.Ours
	}
	isReplaced := m.isBelowFile(v.Name) || !v.Folder && m.parents[v.Name]
	return isReplaced || m.removals[v.Name] != nil
}

// setAside adds a version under its rank's directory, unless a script has used that name itself.
func (m *mergedFiles) setAside(v *version) {
	moved := *v
	moved.Name = path.Join(shellcmd.RankDir(v.from.rank), v.Name)
	moved.New = strings.Count(moved.Name, "/") + 1
	moved.Was, moved.Outside = nil, ""
	moved.Edited = false
	moved.Added = 0
	if !m.add(&moved) {
		m.homeless = append(m.homeless, moved.Name)
	} else if !v.Folder {
		m.conflicts = append(m.conflicts, moved.Name)
	}
}

// write adds the files to a report, with directories before their entries, and then the removals in reverse.
func (m *mergedFiles) write(w *shellcmd.ReportWriter) error {
	byName := func(a, b *version) int { return cmp.Compare(a.Name, b.Name) }
	removals := slices.SortedFunc(maps.Values(m.removals), byName)
	slices.Reverse(removals)
	for _, v := range append(slices.SortedFunc(maps.Values(m.files), byName), removals...) {
		if err := w.File(v.File, v.content()); err != nil {
			return err
		}
	}
	return nil
}

// isSplit reports whether the written files among the selected ones come from several ranks.
func (m *mergedFiles) isSplit(selects func(name string) bool) bool {
	writers := map[*returned]bool{}
	for name, v := range m.files {
		if !v.Folder && !v.isUntouched() && selects(name) {
			writers[v.from] = true
		}
	}
	return len(writers) > 1
}

// has reports whether r selects any of the files.
func (m *mergedFiles) has(r shellcmd.Return) bool {
	for name := range m.files {
		if _, selected := r.Match(name); selected {
			return true
		}
	}
	return false
}
