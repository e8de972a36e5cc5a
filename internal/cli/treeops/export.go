package treeops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Export is like Download for a target in a bucket. A prefix that has objects counts as a directory.
func Export(ctx context.Context, t *localapi.Tree, name string, to remote.Target, force bool, report api.Progress) (api.Transferred, error) {
	top, err := t.Stat(ctx, name)
	if err != nil {
		return api.Transferred{}, err
	}
	if base := path.Base(path.Clean(name)); base != "/" && path.Base(name) != "." {
		isDir := to.IsDir
		if !isDir {
			if isDir, err = to.HasObjects(ctx); err != nil {
				return api.Transferred{}, err
			}
		}
		if isDir {
			to = to.Join(base)
		}
	}
	if !force {
		err = to.CheckNew(ctx)
	}
	var files []remote.File
	if err == nil {
		files, err = appendFiles(ctx, t, nil, top, "")
	}
	var done api.Transferred
	if err == nil {
		done, err = to.PutAll(ctx, files, force, report)
	}
	if errors.Is(err, fs.ErrExist) {
		return done, cause.WithHint(err, "--force replaces objects and resumes an interrupted get")
	}
	if err != nil && done.Files > 0 && !errors.Is(err, remote.ErrLink) {
		PrintResumeHint("get", top.Path+"/.", to.String())
	}
	return done, err
}

// appendFiles appends an entry of the tree under a name, or the entries of a directory below that name.
func appendFiles(ctx context.Context, t *localapi.Tree, files []remote.File, info api.FileInfo, name string) ([]remote.File, error) {
	switch info.Kind {
	case api.KindLink:
		return append(files, remote.File{Name: name}), nil
	case api.KindFile:
		fill := func(ctx context.Context, w io.Writer) error { return t.Read(ctx, info, 0, info.Size, w) }
		return append(files, remote.File{Name: name, Size: info.Size, ID: info.CID.String(), Fill: fill}), nil
	}
	entries, err := t.List(ctx, info.Path)
	for i := 0; err == nil && i < len(entries); i++ {
		files, err = appendFiles(ctx, t, files, entries[i], path.Join(name, path.Base(entries[i].Path)))
	}
	return files, err
}

// ExportCID writes a file or a directory to a new target in a bucket.
func ExportCID(ctx context.Context, c *localapi.Client, root protocol.CID, to remote.Target, report api.Progress) error {
	var files []remote.File
	err := fs.WalkDir(unixfs.NewFS(ctx, c.Blocks(), root), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if name == "." && to.IsDir {
			return fmt.Errorf("%s is a file, so its destination must be s3://BUCKET/KEY without a final slash", root)
		}
		files = append(files, fileOf(c, name, info))
		return nil
	})
	if err == nil {
		_, err = to.PutAll(ctx, files, false, report)
	}
	return err
}

// fileOf converts an entry of a unixfs.FS.
func fileOf(c *localapi.Client, name string, info fs.FileInfo) remote.File {
	if name == "." {
		name = ""
	}
	content, _ := info.Sys().(protocol.CID)
	if !info.Mode().IsRegular() {
		return remote.File{Name: name}
	}
	fill := func(ctx context.Context, w io.Writer) error { return c.Cat(ctx, content, w) }
	return remote.File{Name: name, Size: info.Size(), ID: content.String(), Fill: fill}
}
