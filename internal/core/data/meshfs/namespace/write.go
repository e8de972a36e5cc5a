package namespace

import (
	"cmp"
	"io/fs"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Author is the node that adds a version to a path.
type Author struct {
	ID  peer.ID
	Now time.Time
	// Last is the dot that this process issued last for the path, if it remembers one.
	Last protocol.Dot
	// Fresh is a random number, which becomes the actor if the chain of Last cannot be continued.
	Fresh uint64
}

// dot returns the dot for a write on top of s. Using an actor again claims to have seen all of its
// writes, so that happens only if s does include the previous one.
func (a Author) dot(s protocol.FileState) protocol.Dot {
	d := protocol.Dot{Actor: a.Fresh, At: a.Now.UnixMicro()}
	if s.Covers(a.Last) {
		d.Actor = a.Last.Actor
	}
	for _, seen := range s.Seen {
		d.At = max(d.At, seen.At+1)
	}
	return d
}

// add returns s with v as its newest version.
func (a Author) add(s protocol.FileState, v protocol.FileVersion) protocol.FileState {
	v.Dot = a.dot(s)
	v.By = a.ID
	v.Label = a.Now.Unix()
	for _, other := range s.Versions {
		if other.By == a.ID { // conflict files of one writer need distinct names
			v.Label = max(v.Label, other.Label+1)
		}
	}
	return s.With(v)
}

// Write is a request to store a file, directory or link at Info.Path.
type Write struct {
	Info api.FileInfo
	// Pin identifies the pin of a file's content. It is unique, so it also identifies the write.
	Pin uint64
	// Exclusive makes the write fail with fs.ErrExist if the path exists, whatever it holds.
	Exclusive bool
	// Shown is the conflict file that appears at the path, if any. It stands in for the current
	// version when the conditions of the write are checked.
	Shown *Entry
	// Edit marks a save that must be kept even if the path has become a directory.
	Edit bool

	baseTarget string // set if the write began from a symbolic link
}

// BeginFrom makes e the base of the write. The zero Entry means that the path did not exist.
func (w *Write) BeginFrom(e Entry) {
	w.Info.Base, w.baseTarget = &api.Base{CID: e.Info.CID}, e.Info.Target
}

func (w Write) version() protocol.FileVersion {
	i := w.Info
	v := protocol.FileVersion{
		Kind: string(i.Kind), Root: i.CID, Size: i.Size, Target: i.Target, Copies: i.Copies, Spread: i.Spread,
		Pin: w.Pin, Mode: i.Mode & uint32(fs.ModePerm),
	}
	v.SetModTime(i.ModTime)
	return v
}

// check returns an error if the write may not go to a path that shows current, which may be nil.
func (w Write) check(current *Entry) error {
	base := w.Info.Base
	mustExist := base != nil && base.Strict && base.CID.Defined()
	switch {
	case current == nil && mustExist:
		return api.ErrChanged
	case current == nil:
		return nil
	case w.Exclusive:
		return fs.ErrExist
	case current.Info.Kind == api.KindFolder && !w.Edit:
		return api.ErrIsFolder
	case base != nil && base.Strict && !w.BeganFrom(current):
		return api.ErrChanged
	case w.Info.New && !sameContent(current.Versions[0], w.version()):
		return fs.ErrExist
	}
	return nil
}

// BeganFrom reports whether the write may replace e: it names no base, or e is its base.
func (w Write) BeganFrom(e *Entry) bool {
	if w.Info.Base == nil {
		return true
	}
	sameFile := e.Info.Kind == api.KindFile && e.Info.CID == w.Info.Base.CID
	sameLink := w.baseTarget != "" && e.Info.Target == w.baseTarget
	return sameFile || sameLink
}

// Apply returns the state after the write. The new version replaces the one that the write began
// from. Every other version survives as a conflict file. If the path has become a directory, the new
// version is a conflict file itself.
func (w Write) Apply(s protocol.FileState, author Author) (protocol.FileState, error) {
	current, conflicts := View(w.Info.Path, s)
	shown := current
	shown = cmp.Or(shown, w.Shown)
	if err := w.check(shown); err != nil {
		return s, err
	}
	v := w.version()
	keepsMode := w.Info.Base != nil && w.Info.Base.KeepMode
	replacesFile := shown != nil && shown.Info.Kind == api.KindFile
	if keepsMode && replacesFile {
		v.Mode = shown.Info.Mode
	}
	isBase := func(e Entry) bool { return w.BeganFrom(&e) }
	switch {
	case current != nil && current.Info.Kind == api.KindFolder:
		v.Demoted = true
		s.Versions = slices.Clone(s.Versions)
		if i := slices.IndexFunc(conflicts, isBase); i >= 0 { // an earlier save of the same edit
			s = Remove(s, conflicts[i])
		}
	case current != nil && !w.BeganFrom(current) && !sameContent(current.Versions[0], v):
		// Another save came first. It may have turned this write's base into a conflict file.
		s = keepOnly(s, append(slices.DeleteFunc(conflicts, isBase), *current))
	default:
		s = keepOnly(s, conflicts)
	}
	s.Versions = slices.DeleteFunc(s.Versions, func(o protocol.FileVersion) bool { return w.Pin != 0 && o.Pin == w.Pin }) // an earlier attempt
	v.ModeAt = author.Now.UnixMicro()
	v.TimeAt = v.ModeAt
	return author.add(s, v), nil
}

// keepOnly returns s with only the given entries, as conflict files, and one version of each content.
func keepOnly(s protocol.FileState, entries []Entry) protocol.FileState {
	var kept []protocol.FileVersion
	for _, v := range slices.Backward(s.Versions) {
		listed := slices.ContainsFunc(entries, func(e Entry) bool { return e.Has(v.Dot) })
		if listed && !slices.ContainsFunc(kept, func(o protocol.FileVersion) bool { return sameContent(o, v) }) {
			v.Demoted = true
			kept = append(kept, v)
		}
	}
	slices.Reverse(kept)
	return protocol.FileState{Versions: kept, Seen: s.Seen}
}

// Find returns the entry of s that shows what e showed in an earlier state. It fails with
// api.ErrChanged if the path now has a different current version, and otherwise with fs.ErrNotExist.
func Find(s protocol.FileState, e Entry) (Entry, error) {
	overlaps := func(o Entry) bool {
		return slices.ContainsFunc(o.Versions, func(v protocol.FileVersion) bool { return e.Has(v.Dot) })
	}
	current, conflicts := View(e.Key, s)
	switch i := slices.IndexFunc(conflicts, overlaps); {
	case e.IsConflict() && i >= 0:
		return conflicts[i], nil
	case e.IsConflict() || current == nil:
		return Entry{}, fs.ErrNotExist
	case !overlaps(*current):
		return Entry{}, api.ErrChanged
	}
	return *current, nil
}

// Remove returns s without e, which must be one of its entries. Conflict files remain conflict
// files: none moves into the place of a removed file.
func Remove(s protocol.FileState, e Entry) protocol.FileState {
	current, conflicts := View(e.Key, s)
	out := keepOnly(s, slices.DeleteFunc(conflicts, func(o Entry) bool { return e.Has(o.Versions[0].Dot) }))
	if e.IsConflict() && current != nil {
		out.Versions = append(out.Versions, current.Versions...)
		slices.SortFunc(out.Versions, func(a, b protocol.FileVersion) int { return b.Dot.Compare(a.Dot) })
	}
	return out
}

// SetAttributes returns s with a new mode or time for e, which must be one of its entries. A nil
// argument leaves that attribute unchanged. The change creates no version, so it cannot bring back
// a file that another node removed or replaced.
func SetAttributes(s protocol.FileState, e Entry, mode *fs.FileMode, modTime *time.Time, now time.Time) protocol.FileState {
	at := now.UnixMicro()
	for _, v := range e.Versions {
		at = max(at, v.ModeAt+1, v.TimeAt+1)
	}
	s.Versions = slices.Clone(s.Versions)
	for i := range s.Versions {
		v := &s.Versions[i]
		if e.Has(v.Dot) && mode != nil {
			v.Mode = uint32(mode.Perm())
			v.ModeAt = at
		}
		if e.Has(v.Dot) && modTime != nil {
			v.SetModTime(*modTime)
			v.TimeAt = at
		}
	}
	return s
}

// IsDir reports whether a path with state s is a directory.
func IsDir(s protocol.FileState) bool {
	return slices.ContainsFunc(s.Versions, func(v protocol.FileVersion) bool { return isDir(v) && wellFormed(v) })
}

// Revive returns s, which must not be a directory, as a directory. A file that took the directory's place
// becomes a conflict file. The attributes lose to those of any other version of the directory.
func Revive(key string, s protocol.FileState, author Author) protocol.FileState {
	current, conflicts := View(key, s)
	if current != nil {
		conflicts = append(conflicts, *current)
	}
	v := protocol.FileVersion{Kind: string(api.KindFolder), Mode: 0o755}
	v.SetModTime(author.Now)
	return author.add(keepOnly(s, conflicts), v)
}
