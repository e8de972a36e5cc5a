package input

import (
	"cmp"
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/progress"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// NewFileSet starts a file set, whose members go straight into the node's store. The node keeps the
// set until it is closed or ctx is done. A node of an earlier release gets a fileset.Spool instead.
// Report may be nil. It is called from the set's methods, with a total of 0.
func NewFileSet(ctx context.Context, c *localapi.Client, report api.Progress) (fileset.Writer, error) {
	switch has, err := c.Has(ctx, route.FileSet.Route); {
	case err != nil:
		return nil, err
	case !has:
		return fileset.NewSpool()
	}
	ctx, cancel := context.WithCancel(ctx)
	body, w := io.Pipe()
	context.AfterFunc(ctx, func() { body.CloseWithError(context.Cause(ctx)) }) // ends both a read and a write
	s := &fileSet{
		Encoder: fileset.NewEncoder(progress.Writer(w, report)),
		body:    w, cancel: cancel, stored: make(chan protocol.CID, 1), ended: make(chan struct{}),
	}
	go func() {
		defer close(s.ended)
		q := route.Content{Upload: route.Upload{Body: body}}
		_, err := route.FileSet.Call(ctx, c, q, func(root route.Root) { s.stored <- root.CID })
		s.err = cmp.Or(err, localapi.ErrGone)
		body.CloseWithError(s.err)
	}()
	return s, nil
}

// fileSet is an open request to route.FileSet.
type fileSet struct {
	*fileset.Encoder
	body   io.Closer
	cancel context.CancelFunc
	stored chan protocol.CID
	ended  chan struct{} // closed when the request has ended, with err
	err    error
}

func (s *fileSet) Finish() (string, error) {
	if err := s.Flush(); err != nil {
		return "", err
	}
	_ = s.body.Close() // never fails
	select {
	case root := <-s.stored:
		return root.String(), nil
	case <-s.ended:
		return "", s.err
	}
}

func (s *fileSet) Close() error {
	s.cancel()
	<-s.ended
	return nil
}
