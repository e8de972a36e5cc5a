package localapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// batchNode is a Node that serves jobs of shell commands, as *node.Node does.
type batchNode interface{ Batch() *node.Batch }

var _ batchNode = (*node.Node)(nil)

// withBatch serves a request about a job of shell commands.
func (s *Server) withBatch(serve func(http.ResponseWriter, *http.Request, *node.Batch, protocol.CID)) http.HandlerFunc {
	return withCID(func(w http.ResponseWriter, r *http.Request, job protocol.CID) {
		if n, ok := s.node.(batchNode); ok {
			serve(w, r, n.Batch(), job)
		} else {
			fail(w, r, fmt.Errorf("%w: this node does not serve jobs of shell commands", node.ErrInput))
		}
	})
}

func serveCommands(w http.ResponseWriter, r *http.Request, b *node.Batch, job protocol.CID) {
	all, err := b.Commands(r.Context(), job)
	streamItems(w, r, func(each func(api.CommandStatus) error) error {
		for i := 0; i < len(all) && err == nil; i++ {
			err = each(all[i])
		}
		return err
	})
}

func serveOutput(w http.ResponseWriter, r *http.Request, b *node.Batch, job protocol.CID) {
	streamItems(w, r, func(each func(api.OutputChunk) error) error { return b.FollowOutput(r.Context(), job, each) })
}

// streamItems streams every item that produce passes on, at the pace of the client.
func streamItems[T any](w http.ResponseWriter, r *http.Request, produce func(each func(T) error) error) {
	lines := newLineWriter(w, r)
	err := produce(func(one T) error { return lines.report(one) })
	if err != nil && !lines.began {
		fail(w, r, err)
		return
	}
	_ = lines.end(nil, stopCause(r, err))
}

func serveRetry(w http.ResponseWriter, r *http.Request, b *node.Batch, job protocol.CID) {
	var spec api.RetrySpec
	err := decodeBody(w, r, &spec)
	files := spec.Files
	if spec.Script != nil {
		files = append(slices.Clip(files), *spec.Script)
	}
	for i := 0; i < len(files) && err == nil; i++ {
		err = absolute(files[i].Path)
	}
	if err != nil {
		fail(w, r, err)
		return
	}
	retried, err := b.Retry(r.Context(), job, spec)
	reply(w, r, retried, err)
}

func serveTask(w http.ResponseWriter, r *http.Request, b *node.Batch, job protocol.CID) {
	t, err := b.Task(r.Context(), job, r.URL.Query().Get("task"))
	reply(w, r, t, err)
}

func serveTaskInput(w http.ResponseWriter, r *http.Request, b *node.Batch, job protocol.CID) {
	raw(w, r, func(ctx context.Context, out io.Writer) (bool, error) {
		return false, b.TaskInput(ctx, job, r.URL.Query().Get("task"), out)
	})
}

// BatchClient calls the methods of node.Batch with the same names.
type BatchClient struct{ c *Client }

// Batch returns the client for jobs of shell commands.
func (c *Client) Batch() BatchClient { return BatchClient{c} }

// Commands returns the current state of a job's commands.
func (b BatchClient) Commands(ctx context.Context, job protocol.CID) (all []api.CommandStatus, err error) {
	err = readItems(ctx, b.c, jobPath(job, "/commands"), func(c api.CommandStatus) error {
		all = append(all, c)
		return nil
	})
	return all, err
}

// FollowOutput calls each with the output of the job's scripts until the job ends.
func (b BatchClient) FollowOutput(ctx context.Context, job protocol.CID, each func(api.OutputChunk) error) error {
	return readItems(ctx, b.c, jobPath(job, "/output"), each)
}

func readItems[T any](ctx context.Context, c *Client, path string, each func(T) error) error {
	return c.stream(ctx, http.MethodGet, path, nil, func(b json.RawMessage) error {
		var one T
		if err := json.Unmarshal(b, &one); err != nil {
			return err
		}
		return each(one)
	}, nil)
}

// Retry reruns the failed commands of a job. The paths in spec must be absolute.
func (b BatchClient) Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (retried api.Retried, err error) {
	err = b.c.call(ctx, http.MethodPost, jobPath(job, "/retry"), spec, &retried)
	return retried, err
}

// Task describes a task.
func (b BatchClient) Task(ctx context.Context, job protocol.CID, task string) (t api.CommandTask, err error) {
	err = b.c.call(ctx, http.MethodGet, jobPath(job, "/task?task="+url.QueryEscape(task)), nil, &t)
	return t, err
}

// TaskInput writes the input of a task to w.
func (b BatchClient) TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	_, err := b.c.raw(ctx, jobPath(job, "/task/input?task="+url.QueryEscape(task)), w)
	return err
}
