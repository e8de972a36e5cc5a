package datadir

import (
	"context"
	"io/fs"
	"path/filepath"
)

// FindKey returns the first file at or below path that holds a node key or a mesh key, or "" if
// no such file exists. Such a key lets its reader impersonate the node or admit others. FindKey reads
// only files that have a key's name. It skips directories that it cannot list, leaving the error to the
// caller's own walk.
func FindKey(ctx context.Context, path string) (found string, err error) {
	if followed, err := filepath.EvalSymlinks(path); err == nil {
		path = followed
	}
	err = filepath.WalkDir(path, func(at string, d fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return nil
		case !d.IsDir() && IsKey(at):
			found = at
			return fs.SkipAll
		}
		return nil
	})
	return found, err
}

// IsKey reports whether the file at path holds the key of a node or of a mesh.
func IsKey(path string) bool {
	dir, name := filepath.Split(path)
	if name != IdentityFile && name != MeshKeyFile {
		return false
	}
	key, err := Dir(dir).LoadKey(name)
	return err == nil && key != nil
}
