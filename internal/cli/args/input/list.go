package input

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/frontend/schema"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Lister returns a lister for local paths, CIDs and paths in the shared tree. It calls dial only
// for the last two.
func Lister(ctx context.Context, dial func() (*localapi.Client, error)) schema.Lister {
	return func(in string) (files []schema.File, err error) {
		pattern, inTree := strings.CutPrefix(in, api.TreePrefix)
		if !inTree && !localapi.IsCID(in) {
			return schema.Local(in)
		}
		c, err := dial()
		if err != nil {
			return nil, err
		}
		add := func(name, below string, id protocol.CID, size int64) {
			data := storedFile{ctx, c.Tree(), api.FileInfo{Path: name, Kind: api.KindFile, CID: id, Size: size}}
			files = append(files, schema.File{Name: name, Below: below, Read: func(use func(io.ReaderAt, int64) error) error { return use(data, size) }})
		}
		if !inTree {
			root, _ := protocol.ParseCID(in) // IsCID has checked it
			err := unixfs.Files(ctx, c.Blocks(), root, func(below string, id protocol.CID, size int64) error {
				add(path.Join(in, below), below, id, size)
				return nil
			})
			return files, err
		}
		found, _, err := treewalk.Glob(ctx, c.Tree(), pattern)
		if err != nil {
			return nil, fmt.Errorf("the input %s: %w", in, err)
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("the input %s matches no file in the shared tree", in)
		}
		depth := strings.Count(path.Join("/", pattern), "/")
		for _, f := range found {
			elements := strings.Split(f.Path, "/")
			add(api.TreePrefix+f.Path, path.Join(elements[min(depth+1, len(elements)):]...), f.CID, f.Size)
		}
		return files, nil
	}
}

// storedFile reads a file that is stored in the mesh.
type storedFile struct {
	ctx  context.Context // stored because ReadAt takes no context
	tree *localapi.Tree
	info api.FileInfo
}

func (f storedFile) ReadAt(p []byte, offset int64) (int, error) {
	var data bytes.Buffer
	if length := min(int64(len(p)), f.info.Size-offset); length > 0 {
		if err := f.tree.Read(f.ctx, f.info, offset, length, &data); err != nil {
			return 0, err
		}
	}
	return bytes.NewReader(data.Bytes()).ReadAt(p, 0)
}
