// Package treewalk walks the shared tree, follows its links and matches patterns against it. It sees the tree
// only through a [Lister], so a node and its clients share it. It has no state.
package treewalk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
)

const (
	// maxHops bounds the symbolic links followed to reach one file, as in Linux.
	maxHops = 40
	// parallelListings bounds the directories that are listed at once. Each takes an RPC to every replica.
	parallelListings = 8
)

// Lister describes paths, as a meshfs.Tree does.
type Lister interface {
	Stat(ctx context.Context, name string) (api.FileInfo, error)
	List(ctx context.Context, name string) ([]api.FileInfo, error)
}

// Walk calls fn for a path and everything below it: directories before their contents, in name order.
func Walk(ctx context.Context, t Lister, name string, fn func(api.FileInfo) error) error {
	info, err := t.Stat(ctx, name)
	if err != nil {
		return err
	}
	return WalkFrom(ctx, t, info, fn)
}

// WalkFrom is like Walk, for a path that has been looked up.
func WalkFrom(ctx context.Context, t Lister, info api.FileInfo, fn func(api.FileInfo) error) error {
	if err := fn(info); err != nil || info.Kind != api.KindFolder {
		return err
	}
	children, err := t.List(ctx, info.Path)
	if err != nil {
		return unlessRemoved(err)
	}
	for _, child := range children {
		if err := WalkFrom(ctx, t, child, fn); err != nil {
			return err
		}
	}
	return nil
}

// unlessRemoved drops the error for a directory that was removed during a walk.
func unlessRemoved(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ListAll returns what Walk visits, in the same order. It lists several directories at once.
func ListAll(ctx context.Context, t Lister, name string) ([]api.FileInfo, error) {
	root, err := t.Stat(ctx, name)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	children := map[string][]api.FileInfo{}
	for level := []api.FileInfo{root}; len(level) > 0; {
		dirs := slices.DeleteFunc(level, func(info api.FileInfo) bool { return info.Kind != api.KindFolder })
		level = nil
		if err := fanout.Do(ctx, parallelListings, dirs, func(ctx context.Context, dir api.FileInfo) error {
			list, err := t.List(ctx, dir.Path)
			mu.Lock()
			defer mu.Unlock()
			children[dir.Path], level = list, append(level, list...)
			return unlessRemoved(err)
		}); err != nil {
			return nil, err
		}
	}
	var all []api.FileInfo
	var flatten func(api.FileInfo)
	flatten = func(info api.FileInfo) {
		all = append(all, info)
		for _, child := range children[info.Path] {
			flatten(child)
		}
	}
	flatten(root)
	return all, nil
}

// Resolve is like Stat, but follows symbolic links that stay inside the tree. It fails with
// api.ErrInput for a link that leaves the tree or loops.
func Resolve(ctx context.Context, t Lister, name string) (api.FileInfo, error) {
	at := name
	for range maxHops {
		info, err := t.Stat(ctx, at)
		if err == nil && info.Kind != api.KindLink {
			return info, nil
		}
		rest := ""
		if errors.Is(err, fs.ErrNotExist) {
			if info, rest, err = nearestAncestor(ctx, t, at); err == nil && info.Kind != api.KindLink {
				err = &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
			}
		}
		if err != nil {
			return api.FileInfo{}, err
		}
		to, inside := linkTarget(info)
		if !inside {
			return api.FileInfo{}, fmt.Errorf("%w: %s is a symbolic link to %s, which is not in the tree", api.ErrInput, info.Path, info.Target)
		}
		at = path.Join(to, rest)
	}
	return api.FileInfo{}, fmt.Errorf("%w: %s: more than %d symbolic links in a row", api.ErrInput, name, maxHops)
}

// nearestAncestor returns the longest prefix of a path that exists, and the rest of the path.
func nearestAncestor(ctx context.Context, t Lister, name string) (info api.FileInfo, rest string, err error) {
	for above := path.Dir(path.Clean(name)); above != "/" && above != "."; above = path.Dir(above) {
		if info, err := t.Stat(ctx, above); !errors.Is(err, fs.ErrNotExist) {
			return info, strings.TrimPrefix(path.Clean(name), above), err
		}
	}
	return api.FileInfo{}, "", nil
}

// linkTarget returns the path that a link points to, and whether it is inside the tree. An absolute
// target refers to the machine that created the link.
func linkTarget(link api.FileInfo) (to string, inside bool) {
	to = path.Dir(link.Path)
	for part := range strings.SplitSeq(link.Target, "/") {
		if part == ".." && to == "/" {
			return "", false
		}
		to = path.Join(to, part)
	}
	return to, !path.IsAbs(link.Target)
}
