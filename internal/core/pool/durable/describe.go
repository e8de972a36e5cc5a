package durable

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// describeWait bounds the search for the manifests and values of one status or list.
	describeWait = 3 * time.Second
	// maxDescribed bounds the calls that one list describes.
	maxDescribed = 1000
	// An item or a value is left out of a status beyond maxShown bytes, and out of a list beyond maxListed.
	maxShown  = 64 << 10
	maxListed = 1 << 10
)

// Describe sets st.Call if the job is a durable call or map, and its manifest is within reach.
func (s *Service) Describe(ctx context.Context, st *api.JobStatus) {
	if mayBeCall(st) {
		ctx, cancel := context.WithTimeout(ctx, describeWait)
		defer cancel()
		st.Call = s.describe(ctx, st, maxShown)
	}
}

// DescribeAll is Describe for the first calls of a list.
func (s *Service) DescribeAll(ctx context.Context, jobs []api.JobStatus) {
	var calls []*api.JobStatus
	for i := range jobs {
		if len(calls) < maxDescribed && mayBeCall(&jobs[i]) {
			calls = append(calls, &jobs[i])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, describeWait)
	defer cancel()
	fanout.Each(parallelReads, calls, func(_ int, st *api.JobStatus) { st.Call = s.describe(ctx, st, maxListed) })
}

func mayBeCall(st *api.JobStatus) bool {
	return st.Policy.WaitForNode && !st.Commands && strings.Contains(st.Name, "@")
}

func (s *Service) describe(ctx context.Context, st *api.JobStatus, limit int) *api.CallStatus {
	j, _ := s.Find(ctx, st.Job, false) // a status is valid without it
	if j == nil {
		return nil
	}
	c := &api.CallStatus{Key: string(j.Key)}
	if j.IsMap() {
		return c
	}

	item := j.Item
	if j.Manifest.Record.Defined() && j.Manifest.Bytes <= int64(limit) {
		item = s.readUpTo(ctx, j.Manifest.Record, limit)
	}
	c.Item = show(item, limit)
	if st.State == protocol.StateFinal {
		c.Value = show(bytes.TrimSuffix(s.readUpTo(ctx, st.Root, limit+1), []byte("\n")), limit)
	}
	return c
}

// show returns nil for a value that is missing or too large.
func show(encoded []byte, limit int) json.RawMessage {
	if len(encoded) > limit {
		return nil
	}
	text, err := value.Show(encoded)
	if err != nil {
		return nil
	}
	return text
}

// readUpTo returns a file, or nil if it is too large or out of reach.
func (s *Service) readUpTo(ctx context.Context, root protocol.CID, limit int) []byte {
	var file []byte
	collect := stream.Func(func(p []byte) (int, error) {
		if len(file)+len(p) > limit {
			return 0, errors.New("the file is too large")
		}
		file = append(file, p...)
		return len(p), nil
	})
	if s.Content.Cat(ctx, root, collect) != nil {
		return nil
	}
	return file
}
