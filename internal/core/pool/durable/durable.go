// Package durable makes jobs of the calls of typed Go functions, and reads them back: one call, or a map with a task for
// each item. It works on encoded items and values, so that package call and the commands share it. Package mapfunc has
// the worker's side, and the formats.
//
// All methods are safe for concurrent use.
package durable

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/protocol"
)

// parallelReads bounds the jobs, or the results of one job, that are read at once.
const parallelReads = 16

// Service submits, retries and lists durable calls. Every field is required.
type Service struct {
	Cluster   *cluster.Cluster
	Content   *content.Service
	Keys      *keystore.Store
	Submitter *submit.Service
	Jobs      *client.Client
	Maps      *mapfunc.Mesh
	Group     *lifetime.Group
}

// Job is a job that is a durable call or map.
type Job struct {
	ID       protocol.CID
	Manifest *protocol.Manifest
	mapfunc.Durable
}

// BaseName returns a function's name without its version.
func BaseName(name string) string {
	base, _, _ := strings.Cut(name, "@")
	return base
}

// Find reads a job's manifest. It returns nil if the job is of another kind. During an outage, it waits only if told to.
func (s *Service) Find(ctx context.Context, id protocol.CID, wait bool) (*Job, error) {
	m, err := s.Jobs.Manifest(ctx, id, wait)
	if err != nil || m.Func() == "" {
		return nil, err
	}
	args, isDurable := mapfunc.ParseDurable(m.Stages[0].Steps[0].Args)
	if !isDurable {
		return nil, nil
	}
	return &Job{ID: id, Manifest: m, Durable: args}, nil
}

// input returns the item of a call, or the entries of a map.
func (s *Service) input(ctx context.Context, j *Job) ([]byte, error) {
	if !j.Manifest.Record.Defined() {
		return j.Item, nil
	}
	var input bytes.Buffer
	if err := s.Content.Cat(ctx, j.Manifest.Record, &input); err != nil {
		return nil, fmt.Errorf("reading the items of job %s: %w", j.ID, err)
	}
	return input.Bytes(), nil
}

// entries returns the entry of each task of a map.
func (s *Service) entries(ctx context.Context, j *Job) ([]mapfunc.Entry, error) {
	input, err := s.input(ctx, j)
	if err != nil {
		return nil, err
	}
	all, err := mapfunc.ParseEntries(input)
	if err == nil && len(all) != j.Manifest.Items {
		err = fmt.Errorf("it has %d entries for %d items", len(all), j.Manifest.Items)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: job %s: %w", api.ErrInput, j.ID, err)
	}
	return all, nil
}
