package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/filecache"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	keepFiles = 512 // two programs with protocol.MaxFiles each
	// MaxFile limits the size of a program's file.
	MaxFile = 4 << 30
)

// Files fetches a program's files to the local disk, except for its file set. They stay until release is called.
func (h *Host) Files(ctx context.Context, get *task.Tracker, files []protocol.File) (local []subprocess.File, release func(), err error) {
	var releases []func()
	release = func() {
		for _, r := range releases {
			r()
		}
	}
	for _, f := range files {
		if f.Name == protocol.FileSetName {
			continue
		}
		path, done, err := Fetch(ctx, h.files, get, f.CID)
		if err != nil {
			release()
			return nil, nil, err
		}
		releases = append(releases, done)
		local = append(local, subprocess.File{Name: f.Name, Path: path, Exec: f.Exec})
	}
	return local, release, nil
}

// Fetch returns the path of a local copy of file c. The copy stays until release is called.
func Fetch(ctx context.Context, k *filecache.Cache, g *task.Tracker, c protocol.CID) (path string, release func(), err error) {
	return k.Provide(ctx, c, func(path string) error { return loadFile(ctx, g, c, path, k.Limit()) })
}

// loadFile atomically writes file c to path.
func loadFile(ctx context.Context, g *task.Tracker, c protocol.CID, path string, limit int64) error {
	f, err := storage.NewFile(ctx, g, c)
	if err != nil {
		return g.Failure(c, err)
	}
	if f.Size() > limit {
		return &task.Failed{Kind: protocol.FailLoad, Text: fmt.Sprintf("the program's file %s has %d bytes; the limit is %d", c, f.Size(), limit)}
	}
	temp, err := os.CreateTemp(filepath.Dir(path), "new-*")
	if err == nil {
		defer os.Remove(temp.Name()) // fails harmlessly after the rename
		_, err = io.Copy(temp, g.Reader(c, f))
		err = errors.Join(err, temp.Close())
	}
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("writing a program's file: %w", err)
	}
	return nil
}
