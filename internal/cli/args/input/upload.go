package input

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/data/bundlefile"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// upload is an open request whose body goes straight into the node's store. The node keeps the content
// until the upload is closed or its context is done.
type upload struct {
	*io.PipeWriter
	cancel context.CancelFunc
	stored chan protocol.CID
	ended  chan struct{} // closed when the request has ended, with err
	err    error
}

type uploadCall func(context.Context, route.Content, func(route.Root)) (route.None, error)

func startUpload(ctx context.Context, call uploadCall) *upload {
	ctx, cancel := context.WithCancel(ctx)
	body, w := io.Pipe()
	context.AfterFunc(ctx, func() { body.CloseWithError(context.Cause(ctx)) }) // ends both a read and a write
	u := &upload{PipeWriter: w, cancel: cancel, stored: make(chan protocol.CID, 1), ended: make(chan struct{})}
	go func() {
		defer close(u.ended)
		_, err := call(ctx, route.Content{Upload: route.Upload{Body: body}}, func(root route.Root) { u.stored <- root.CID })
		u.err = cmp.Or(err, localapi.ErrGone)
		body.CloseWithError(u.err)
	}()
	return u
}

// finish ends the body, and waits until it is stored.
func (u *upload) finish() (protocol.CID, error) {
	_ = u.PipeWriter.Close() // never fails
	select {
	case root := <-u.stored:
		return root, nil
	case <-u.ended:
		return "", u.err
	}
}

func (u *upload) Close() error {
	u.cancel()
	<-u.ended
	return nil
}

// NewBundle starts a bundle in the node's store. A node of an earlier release gets a bundlefile.Spool
// instead. Report may be nil. It is called from the bundle's methods, with a total of 0.
func NewBundle(ctx context.Context, c *localapi.Client, report api.Progress) (bundlefile.Writer, error) {
	switch has, err := c.Has(ctx, route.Bundle.Route); {
	case err != nil:
		return nil, err
	case !has:
		return bundlefile.NewSpool()
	}
	u := startUpload(ctx, func(ctx context.Context, q route.Content, report func(route.Root)) (route.None, error) {
		return route.Bundle.Call(ctx, c, q, report)
	})
	return bundleUpload{bundlefile.NewEncoder(progress.Writer(u, report)), u}, nil
}

type bundleUpload struct {
	*bundlefile.Encoder
	*upload
}

func (b bundleUpload) Finish() (string, error) {
	if err := b.Flush(); err != nil {
		return "", err
	}
	root, err := b.finish()
	return root.String(), err
}

// FileSet stores the files that all commands of a job share. It implements bundle.Sharer. The node
// keeps them until the context is done.
type FileSet struct {
	ctx    context.Context // bounds the life of the set
	client *localapi.Client
	report api.Progress
}

// NewFileSet returns a FileSet. Report may be nil.
func NewFileSet(ctx context.Context, c *localapi.Client, report api.Progress) *FileSet {
	return &FileSet{ctx, c, report}
}

// Share implements bundle.Sharer.
func (s *FileSet) Share(fill func(*fileset.TarWriter) error) (protocol.CID, error) {
	if has, err := s.client.Has(s.ctx, route.FileSet.Route); err != nil || !has {
		return "", err
	}
	u := startUpload(s.ctx, func(ctx context.Context, q route.Content, report func(route.Root)) (route.None, error) {
		return route.FileSet.Call(ctx, s.client, q, report)
	})
	buffered := bufio.NewWriterSize(u, 256<<10)
	archive := fileset.NewTarWriter(buffered)
	var root protocol.CID
	err := fill(archive)
	if err == nil {
		err = cmp.Or(archive.Close(), buffered.Flush())
	}
	if err == nil {
		root, err = u.finish()
	}
	if errors.Is(err, io.ErrClosedPipe) { // the node has refused the request
		<-u.ended
		err = u.err
	}
	if err != nil {
		u.Close()
	}
	if errors.Is(err, api.ErrNoCapableNode) {
		return "", nil
	}
	return root, err
}

// Hold implements bundle.Sharer. A node of an earlier release holds nothing.
func (s *FileSet) Hold(content []protocol.CID) (held map[protocol.CID]bool, release func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	reported, ended := make(chan []bool, 1), make(chan struct{})
	go func() {
		defer close(ended)
		// After any failure, the content is sent.
		_, _ = route.Hold.Call(ctx, s.client, route.Roots{CIDs: content}, func(r route.Held) { reported <- r.Held })
	}()

	held = map[protocol.CID]bool{}
	select {
	case answers := <-reported:
		for i := range min(len(answers), len(content)) {
			held[content[i]] = answers[i]
		}
	case <-ended:
	}
	return held, func() {
		cancel()
		<-ended
	}
}

// Report implements bundle.Sharer.
func (s *FileSet) Report(done, total int64) {
	if s.report != nil {
		s.report(done, total)
	}
}

// Glob implements bundle.Sharer.
func (s *FileSet) Glob(pattern string) (files []api.FileInfo, links int, err error) {
	return treewalk.Glob(s.ctx, s.client.Tree(), pattern)
}
