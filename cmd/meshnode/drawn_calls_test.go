package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
	"github.com/meshnode/meshnode/node/call"
)

// callVerdicts has the states of the calls that have ended.
var callVerdicts = map[call.State]model.Verdict{
	call.Succeeded: model.Succeeded, call.Failed: model.Failed, call.Canceled: model.Canceled,
}

func (s *simulation) callDurably(ctx context.Context, j *model.Job) (id string, err error) {
	n := s.node(j.Owner.Name())
	if j.IsBatch() {
		return callID(scriptCalls.SubmitAll(ctx, n, itemsOf(j), s.callOptions(j)...))
	}
	return callID(scriptCalls.Submit(ctx, n, itemsOf(j)[0], s.callOptions(j)...))
}

func (s *simulation) callOptions(j *model.Job) []call.Option {
	spec := s.callSpec(j)
	options := []call.Option{call.Tries(cmp.Or(spec.Policy.Tries, 2)), call.Priority(spec.Policy.Priority), call.Require(spec.Require)}
	switch j.Op.Value(story.Durable) {
	case "keyed":
		options = append(options, call.Key(j.Key()))
	case "delayed":
		options = append(options, call.After(story.Delay))
	}
	if j.Op.Value(story.Backoff) == "option" {
		options = append(options, call.Backoff(story.Delay, story.Delay))
	}
	return options
}

func callID[Out any](job *call.Job[Out], err error) (string, error) {
	if errors.Is(err, api.ErrUnreachable) {
		return "", fmt.Errorf("%w: %w", play.ErrUnreachable, err)
	}
	if err != nil {
		return "", err
	}
	return job.ID, nil
}

func (s *simulation) Values(ctx context.Context, name string, j *model.Job) (indexes []string, err error) {
	values, err := scriptCalls.JobAll(s.node(name), j.ID).Wait(ctx)
	for _, value := range values {
		indexes = append(indexes, string(value))
	}
	return indexes, err
}

func (s *simulation) Retry(ctx context.Context, name string, j *model.Job) (id string, err error) {
	return callID(scriptCalls.Job(s.node(name), j.ID).Retry(ctx))
}

func (s *simulation) List(ctx context.Context, name string) (list []model.Listed, _ error) {
	for c, err := range scriptCalls.List(ctx, s.node(name)) {
		if err != nil {
			return nil, err
		}
		list = append(list, model.Listed{
			ID: c.ID, Key: c.Key, RetriedBy: c.RetriedBy, Job: c.Item.Job, Index: string(c.Item.Index), State: callVerdicts[c.State],
		})
	}
	return list, nil
}
