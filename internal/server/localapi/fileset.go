package localapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// fileSetReport names a file set that the node has stored.
type fileSetReport struct {
	CID protocol.CID `json:"cid"`
}

// holdFileSet stores the request body as a file set, and keeps it until the client disconnects.
func (s *Server) holdFileSet(w http.ResponseWriter, r *http.Request) {
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
		fail(w, r, fmt.Errorf("enabling full duplex: %w", err))
		return
	}
	stream(w, r, func(ctx context.Context, report func(fileSetReport)) (any, error) {
		root, release, err := s.node.StoreFileSet(ctx, r.Body)
		if err != nil {
			return nil, err
		}
		defer release()
		report(fileSetReport{root})
		<-ctx.Done()
		return nil, ctx.Err()
	})
	discardBody(r)
}

// NewFileSet starts a file set, whose members go straight into the node's store. The node keeps the
// set until it is closed or ctx is done. A node of an earlier release gets a fileset.Spool instead.
// Progress may be nil. It is called from the set's methods, with a total of 0.
func (c *Client) NewFileSet(ctx context.Context, progress api.Progress) (fileset.Writer, error) {
	const route = "/v1/filesets"
	switch resp, err := c.head(ctx, route); {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusNotFound:
		return fileset.NewSpool()
	}
	ctx, cancel := context.WithCancel(ctx)
	body, w := io.Pipe()
	context.AfterFunc(ctx, func() { body.CloseWithError(context.Cause(ctx)) }) // ends both a read and a write
	s := &fileSet{Encoder: fileset.NewEncoder(&progressWriter{w: w, progress: progress}), body: w, cancel: cancel, stored: make(chan protocol.CID, 1), ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		s.err = cmp.Or(c.stream(ctx, http.MethodPost, route, &upload{r: body}, s.receive, nil), ErrGone)
		body.CloseWithError(s.err)
	}()
	return s, nil
}

// progressWriter reports the bytes that pass through it, unless progress is nil.
type progressWriter struct {
	w        io.Writer
	progress api.Progress
	written  int64
}

func (w *progressWriter) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	if w.written += int64(n); w.progress != nil {
		w.progress(w.written, 0)
	}
	return n, err
}

// fileSet is an open request to holdFileSet.
type fileSet struct {
	*fileset.Encoder
	body   io.Closer
	cancel context.CancelFunc
	stored chan protocol.CID
	ended  chan struct{} // closed when the request has ended, with err
	err    error
}

func (s *fileSet) receive(b json.RawMessage) error {
	var report fileSetReport
	err := json.Unmarshal(b, &report)
	if err == nil {
		s.stored <- report.CID
	}
	return err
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
