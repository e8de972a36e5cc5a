package treewalk

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
)

// isPattern reports whether a path contains metacharacters.
func isPattern(name string) bool { return strings.ContainsAny(name, `*?[\`) }

// match is a name that a pattern selects. At is its path after following the symbolic links above
// it, or "" if that has not been looked up.
type match struct{ name, at string }

// Match returns the sorted paths of the files, directories and links that a path.Match pattern selects.
// An element of the pattern that is the literal name of an entry selects only that entry, because
// browsers name files like "photo [1].jpg".
func Match(ctx context.Context, t Lister, pattern string) ([]string, error) {
	matches, err := matchTree(ctx, t, pattern)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, m := range matches {
		if m.at == "" {
			info, err := t.Stat(ctx, m.name)
			if errors.Is(err, fs.ErrNotExist) {
				info, err = Resolve(ctx, t, m.name) // the path may pass through a link
			}
			if dangling(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
			m.at = info.Path
		}
		out = append(out, m.at)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

func matchTree(ctx context.Context, t Lister, pattern string) ([]match, error) {
	clean, err := namespace.Clean(pattern)
	if err != nil {
		return nil, err
	}
	matches := []match{{name: "/"}}
	named := true // the path so far is literal, so it is an error if it does not exist
	for part := range strings.SplitSeq(strings.Trim(clean, "/"), "/") {
		if part == "" { // the root
			break
		}
		if matches, err = matchIn(ctx, t, matches, part, named); err != nil {
			return nil, err
		}
		named = named && !isPattern(part)
	}
	return matches, nil
}

// Glob returns the files that a path or pattern selects, including those below selected directories,
// sorted by path. It follows the symbolic links that the pattern selects. It only counts the links
// inside directories, whose targets are either listed under their own names or are outside the tree.
func Glob(ctx context.Context, t Lister, pattern string) (files []api.FileInfo, links int, err error) {
	matches, err := matchTree(ctx, t, pattern)
	if err != nil {
		return nil, 0, err
	}
	named := !isPattern(pattern)
	for _, m := range matches {
		name := m.name
		info, err := Resolve(ctx, t, name)
		if dangling(err) && !named {
			if link, err := t.Stat(ctx, name); err == nil && link.Kind == api.KindLink {
				links++
			}
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		if info.Kind == api.KindFile {
			info.Path = name
			files = append(files, info)
			continue
		}
		if err := WalkFrom(ctx, t, info, func(i api.FileInfo) error {
			switch i.Kind {
			case api.KindFile:
				files = append(files, i)
			case api.KindLink:
				links++
			}
			return nil
		}); err != nil {
			return nil, 0, err
		}
	}
	slices.SortFunc(files, func(a, b api.FileInfo) int { return strings.Compare(a.Path, b.Path) })
	return slices.CompactFunc(files, func(a, b api.FileInfo) bool { return a.Path == b.Path }), links, nil
}

func dangling(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, api.ErrInput) }

// matchIn applies one element of a pattern to the directories that the previous elements selected.
func matchIn(ctx context.Context, t Lister, dirs []match, part string, named bool) ([]match, error) {
	var out []match
	for _, dir := range dirs {
		if !isPattern(part) {
			out = append(out, match{name: path.Join(dir.name, part)})
			continue
		}
		at, err := Resolve(ctx, t, dir.name)
		notADirectory := dangling(err) || err == nil && at.Kind != api.KindFolder
		if notADirectory && !named {
			continue
		}
		if err != nil {
			return nil, err
		}
		in, err := t.List(ctx, at.Path)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(in, func(i api.FileInfo) bool { return path.Base(i.Path) == part }); i >= 0 {
			out = append(out, match{path.Join(dir.name, part), in[i].Path})
			continue
		}
		for _, i := range in {
			switch fits, err := path.Match(part, path.Base(i.Path)); {
			case err != nil:
				return nil, err
			case fits:
				out = append(out, match{path.Join(dir.name, path.Base(i.Path)), i.Path})
			}
		}
	}
	return out, nil
}
