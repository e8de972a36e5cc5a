package durable

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// RunFor is how long a job may wait and run after its start time, and KeepFor how long it is kept after that.
	RunFor  = 7 * 24 * time.Hour
	KeepFor = 7 * 24 * time.Hour
	// MaxItems limits the items of a map. Each item is a task.
	MaxItems = protocol.MaxTasks

	// maxInline is the size up to which an item travels in its job's manifest. A larger one is the job's input.
	maxInline = 16 << 10
	// defaultTimeout limits an attempt.
	defaultTimeout = time.Hour
	// itemMargin is the time by which the task of a map may outlast its item's timeout, in order to report that.
	itemMargin = time.Minute
)

// Options are those of package call.
type Options struct {
	Tries, Priority int
	Queue           protocol.Queue // empty if the priority is inherited
	Backoff         protocol.Backoff
	Key             string
	After, Timeout  time.Duration
	Require         protocol.Require
}

// Items collects the entries of a map. Its zero value is ready for use.
type Items struct {
	input  []byte
	pieces [][]api.Piece
}

// Add adds the next entry.
func (it *Items) Add(e mapfunc.Entry) {
	offset := len(it.input)
	it.input = e.Append(it.input)
	it.pieces = append(it.pieces, []api.Piece{{int64(offset), int64(len(it.input) - offset)}})
}

// Submit makes a job of one call. It fails as submit.Service.Submit does.
func (s *Service) Submit(ctx context.Context, name string, item []byte, o Options) (protocol.CID, error) {
	r := request{name: name, options: o, args: keyed(BaseName(name), o.Key)}
	r.setItem(item)
	return s.submit(ctx, r)
}

// SubmitAll makes a job with a task for each of at least one item.
func (s *Service) SubmitAll(ctx context.Context, name string, items Items, o Options) (protocol.CID, error) {
	r := request{name: name, options: o, args: keyed(BaseName(name)+"[]", o.Key), items: items}
	r.args.Limit = cmp.Or(o.Timeout, defaultTimeout)
	return s.submit(ctx, r)
}

// keyed returns the arguments of a job with a key, which may be empty.
func keyed(scope, key string) mapfunc.Durable {
	if key == "" {
		return mapfunc.Durable{}
	}
	return mapfunc.Durable{Entry: protocol.KeyedJobName(scope, key).Key, Key: []byte(key)}
}

// request is a call or a map that is about to become a job.
type request struct {
	name    string
	options Options // its key is in args
	args    mapfunc.Durable
	items   Items // empty if the item is in args

	retries *Job // may be nil
}

func (r *request) setItem(item []byte) {
	r.args.Item = nil
	if len(item) <= maxInline {
		r.args.Item = item
		return
	}
	r.items = Items{input: item, pieces: [][]api.Piece{{{0, int64(len(item))}}}}
}

func (s *Service) submit(ctx context.Context, r request) (protocol.CID, error) {
	if err := s.Group.Err(); err != nil {
		return "", err
	}
	spec := r.spec(s.Cluster.Clock.Now())
	if len(r.items.pieces) > 0 {
		input, release, err := s.Content.Lend(ctx, bytes.NewReader(r.items.input))
		if err != nil {
			return "", err
		}
		defer release()
		stage := &spec.Stages[0]
		stage.Tasks = 0
		stage.Inputs = []string{input.String()}
		stage.Pieces = r.items.pieces
		spec.Record = input.String() // which is kept for a retry, unlike an input
	}

	switch {
	case r.retries != nil:
		return s.Submitter.SubmitKeyed(ctx, spec, r.retries.retryEntry(), r.retries.ID)
	case r.args.Entry != "":
		return s.Submitter.SubmitKeyed(ctx, spec, entryName(r.args.Entry), "")
	}
	id, err := s.Submitter.SubmitChild(ctx, spec) // without a key, no other run could be waiting for it
	if id.Defined() {                             // after an error, it may have started
		scope.AddChild(ctx, id, s.cancelAll)
	}
	return id, err
}

func entryName(key string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceLocks, Key: key}
}

// cancelAll cancels the jobs of a run that was canceled. It works in the background, for as long as this node runs.
func (s *Service) cancelAll(jobs []protocol.CID) {
	s.Group.Run(func(ctx context.Context) {
		fanout.Each(parallelReads, jobs, func(_ int, job protocol.CID) { s.Maps.Abandon(ctx, job) })
	})
}

// spec returns the job without its input.
func (r request) spec(now time.Time) api.JobSpec {
	o := r.options
	program := api.ProgramSpec{Kind: protocol.Func, Func: r.name, Args: r.args.Args()}
	spec := api.JobSpec{
		Name: r.name, Stages: []api.StageSpec{{Name: "call", Kind: protocol.MapStage, Tasks: 1, Steps: []api.ProgramSpec{program}}},
		Policy: protocol.Policy{
			Tries: o.Tries, Backoff: o.Backoff, Queue: o.Queue, Priority: o.Priority, WaitForNode: true, NoBackups: true,
		},
		Require: o.Require, Timeout: o.Timeout, Expire: o.After + RunFor, Keep: KeepFor,
	}

	if r.args.IsMap() {
		spec.Items = len(r.items.pieces)
		spec.Timeout = r.args.Limit + itemMargin
	}
	if o.After > 0 { // a manifest has whole seconds, and the call must not start early
		spec.Schedule.Begin = now.Add(o.After + time.Second - 1).Truncate(time.Second)
	}
	return spec
}
