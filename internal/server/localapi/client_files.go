package localapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// A path in a request means what it means to the client. The client sends it only once the node has
// shown that it finds the very same files there, and sends a copy otherwise. See decision 71 in
// docs/design/decisions.md.

// identifyBatch is the number of paths in one request, which keeps it below route.MaxRequest.
const identifyBatch = 4096

// withFiles replaces each name with a path at which the node reads the same content, while call runs.
func (c *Client) withFiles(ctx context.Context, names []*string, call func() error) error {
	var unseen []*string
	for _, name := range names {
		path, err := localfile.Abs(*name)
		if err != nil {
			return fmt.Errorf("finding %s: %w", *name, err)
		}
		*name = path
		public, exists := localfile.Public(path)
		if !exists || filepath.Base(public) != filepath.Base(path) { // programs see the name, and it may select a format
			unseen = append(unseen, name)
			continue
		}
		all, sized := localfile.List(public)
		same, err := c.findsSame(ctx, all)
		switch {
		case err != nil:
			return err
		case same && sized:
			*name = public
		default:
			unseen = append(unseen, name)
		}
	}
	return c.withCopies(ctx, unseen, false, call)
}

// withLink is like withFiles for a symbolic link that the node is not to follow.
func (c *Client) withLink(ctx context.Context, name *string, call func() error) error {
	path, same, err := c.inSameDir(ctx, *name)
	if err != nil {
		return err
	}
	*name = path
	if same {
		return call()
	}
	return c.withCopies(ctx, []*string{name}, true, call)
}

// destination returns the path at which the node must write, so that the client finds the result at name.
func (c *Client) destination(ctx context.Context, name string) (string, error) {
	path, same, err := c.inSameDir(ctx, name)
	if err != nil {
		return "", err
	}
	if info, missing := os.Stat(path); same && missing == nil && info.IsDir() { // it may be a mount point
		if same, err = c.findsSame(ctx, []string{path}); err != nil {
			return "", err
		}
	}
	if !same {
		return "", fmt.Errorf("%w: the node cannot write to %s, because it does not see that folder; "+
			"choose a folder that it sees, or redirect the command's standard output", api.ErrInput, name)
	}
	return path, nil
}

// inSameDir returns an absolute path for name, and whether the node finds the same directory above it.
func (c *Client) inSameDir(ctx context.Context, name string) (path string, same bool, err error) {
	if path, err = localfile.Abs(name); err != nil {
		return "", false, fmt.Errorf("finding %s: %w", name, err)
	}
	dir, exists := localfile.Public(filepath.Dir(path))
	if !exists {
		return path, false, nil
	}
	same, err = c.findsSame(ctx, []string{dir})
	return filepath.Join(dir, filepath.Base(path)), same, err
}

// findsSame reports whether the node finds the same files as the client at paths. Those after the first
// are below it.
func (c *Client) findsSame(ctx context.Context, paths []string) (bool, error) {
	for batch := range slices.Chunk(paths, identifyBatch) {
		var q route.Paths
		for _, path := range batch {
			q.Paths = append(q.Paths, []byte(path))
		}
		found, err := route.Identify.Call(ctx, c, q)
		switch {
		case errors.Is(err, route.ErrSandboxed):
			return true, nil // the node will refuse every path
		case err != nil:
			return false, err
		case len(found) != len(batch):
			return false, fmt.Errorf("the node identified %d of %d files", len(found), len(batch))
		}
		for i, path := range batch {
			if found[i] == localfile.Identity(path) {
				continue
			}
			if _, err := os.Lstat(path); path == paths[0] || !errors.Is(err, fs.ErrNotExist) { // or it has just been removed
				return false, nil
			}
		}
	}
	return true, nil
}

// withCopies replaces absolute paths with those of copies that the node can read, while call runs.
func (c *Client) withCopies(ctx context.Context, names []*string, keepLinks bool, call func() error) error {
	if len(names) == 0 {
		return call()
	}
	var sources []localfile.Source
	index := map[string]int{} // a pipe can be read only once
	for _, name := range names {
		if _, known := index[*name]; known {
			continue
		}
		index[*name] = len(sources)
		sources = append(sources, localfile.Source{Path: *name, KeepLink: keepLinks})
		if key, _ := datadir.FindKey(ctx, *name); key != "" && !keepLinks { // the node might not recognize a copy
			return fmt.Errorf("%w: anyone who reads %s can impersonate a node; nothing was stored; leave it out", api.ErrInput, key)
		}
	}
	dir, release, err := c.sendCopies(ctx, sources)
	if err != nil {
		return err
	}
	defer release()
	var originals []string
	for _, name := range names {
		i := index[*name]
		*name = localfile.CopyOf(dir, i, sources[i])
		originals = append(originals, *name, sources[i].Path)
	}
	if err := call(); err != nil {
		return cause.Reword(err, strings.NewReplacer(originals...).Replace(err.Error()))
	}
	return nil
}

// sendCopies copies sources to a directory that the node can read, and that exists until release is called.
func (c *Client) sendCopies(ctx context.Context, sources []localfile.Source) (dir string, release func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	body, w := io.Pipe()
	context.AfterFunc(ctx, func() { body.CloseWithError(context.Cause(ctx)) })
	go func() { w.CloseWithError(localfile.Pack(w, sources)) }() // not awaited, because a read of a pipe cannot be interrupted
	stored, ended := make(chan string, 1), make(chan error, 1)
	go func() {
		_, err := route.Copies.Call(ctx, c, route.Content{Upload: route.Upload{Body: body}}, func(f route.Directory) { stored <- f.Path })
		ended <- cmp.Or(err, ErrGone)
	}()
	select {
	case dir := <-stored:
		return dir, func() { cancel(); <-ended }, nil
	case err := <-ended:
		cancel()
		return "", nil, err
	}
}
