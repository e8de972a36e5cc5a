package namespace

import (
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Entry is a name that users see: the current version of a path, or a conflict file.
type Entry struct {
	Info api.FileInfo
	// Key is the path whose state holds the entry. It differs from Info.Path for a conflict file.
	Key string
	// Versions are the concurrent versions that the entry stands for, newest first. They have equal
	// content, which is not a conflict.
	Versions []protocol.FileVersion
	// Changed is when the state of Key was last written, if that is known. This package leaves it zero.
	Changed time.Time
}

// IsConflict reports whether the entry is a conflict file derived from another path's state.
func (e Entry) IsConflict() bool { return e.Key != e.Info.Path }

// Has reports whether the entry includes the version d.
func (e Entry) Has(d protocol.Dot) bool {
	return slices.ContainsFunc(e.Versions, func(v protocol.FileVersion) bool { return v.Dot == d })
}

// IsIn reports whether a state still has one of the entry's versions.
func (e Entry) IsIn(s protocol.FileState) bool {
	return slices.ContainsFunc(s.Versions, func(v protocol.FileVersion) bool { return e.Has(v.Dot) })
}

func isDir(v protocol.FileVersion) bool { return v.Kind == string(api.KindFolder) }

func sameContent(a, b protocol.FileVersion) bool {
	return a.Kind == b.Kind && a.Root == b.Root && a.Target == b.Target
}

// ValidTime reports whether t can be stored and encoded as JSON in any time zone.
func ValidTime(t time.Time) bool { return t.Year() >= 0 && t.Year() < 9999 }

// wellFormed reports whether a version, which any member may have signed, is safe to show.
func wellFormed(v protocol.FileVersion) bool {
	switch api.FileKind(v.Kind) {
	case api.KindFile:
		if !v.Root.Defined() {
			return false
		}
	case api.KindFolder, api.KindLink:
		if v.Root.Defined() {
			return false
		}
	default:
		return false
	}
	validCopies := v.Copies >= 0 && v.Copies <= protocol.MaxCopies
	validTimes := ValidTime(v.ModTime()) && ValidTime(time.Unix(v.Label, 0))
	return v.Size >= 0 && validCopies && validTimes
}

// View returns the entries that the state of a path shows. The newest version that was never a
// conflict file is current, except that a directory always is, so that its contents stay reachable.
// Current is nil if the path does not exist.
func View(key string, s protocol.FileState) (current *Entry, conflicts []Entry) {
	rest := slices.DeleteFunc(slices.Clone(s.Versions), func(v protocol.FileVersion) bool { return !wellFormed(v) })
	take := func(match func(protocol.FileVersion) bool) (group []protocol.FileVersion) {
		rest = slices.DeleteFunc(rest, func(v protocol.FileVersion) bool {
			if match(v) {
				group = append(group, v)
			}
			return match(v)
		})
		return group
	}
	if dirs := take(isDir); len(dirs) > 0 {
		merged := dirs[0]
		for _, v := range dirs[1:] {
			merged = merged.MergeAttributes(v)
		}
		current = &Entry{Info: infoOf(key, merged), Key: key, Versions: dirs}
	} else if i := slices.IndexFunc(rest, func(v protocol.FileVersion) bool { return !v.Demoted }); i >= 0 {
		winner := rest[i]
		versions := take(func(v protocol.FileVersion) bool { return !v.Demoted && sameContent(v, winner) })
		current = &Entry{Info: infoOf(key, winner), Key: key, Versions: versions}
	}
	for len(rest) > 0 {
		oldest := rest[len(rest)-1] // it names the group, so the name is stable as the group grows
		info := infoOf(ConflictPath(key, time.Unix(oldest.Label, 0), oldest.By), oldest)
		info.ConflictOf = key
		versions := take(func(v protocol.FileVersion) bool { return sameContent(v, oldest) })
		conflicts = append(conflicts, Entry{Info: info, Key: key, Versions: versions})
	}
	return current, conflicts
}

func infoOf(name string, v protocol.FileVersion) api.FileInfo {
	return api.FileInfo{
		Path: name, Kind: api.FileKind(v.Kind), CID: v.Root, Size: v.Size, Mode: v.Mode & uint32(fs.ModePerm),
		ModTime: v.ModTime(), Target: v.Target, Copies: v.Copies, Spread: v.Spread, By: v.By,
	}
}

// Dir returns the entries that the states of the paths in one directory show, sorted by path. A
// conflict file whose name is taken gets the name of the next free second.
func Dir(states map[string]protocol.FileState) []Entry {
	var all, conflicts []Entry
	taken := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(states)) {
		if !IsClean(key) {
			continue
		}
		current, more := View(key, states[key])
		if current != nil {
			all, taken[key] = append(all, *current), true
		}
		conflicts = append(conflicts, more...)
	}
	for _, e := range conflicts {
		oldest := e.Versions[len(e.Versions)-1]
		for label := oldest.Label + 1; taken[e.Info.Path]; label++ {
			e.Info.Path = ConflictPath(e.Key, time.Unix(label, 0), oldest.By)
		}
		all, taken[e.Info.Path] = append(all, e), true
	}
	slices.SortFunc(all, func(a, b Entry) int { return strings.Compare(a.Info.Path, b.Info.Path) })
	return all
}
