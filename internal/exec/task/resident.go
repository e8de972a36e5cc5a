package task

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/internal/exec/resident"
	"github.com/meshnode/meshnode/internal/exec/secret"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/protocol"
)

// runResident runs the task in a worker of a resident command. It writes the log directly.
func (t *running) runResident(ctx context.Context, p *protocol.Program, streams []io.Reader, out io.Writer) error {
	if t.r.cfg.Residents == nil {
		return errNoGuests
	}
	m, secrets := t.w.Manifest, secret.Values(t.secrets)
	inputs := slices.Clone(streams)
	for i, list := range t.sideInputs {
		inputs = append(inputs, t.files(ctx, t.stage.Beside[i], list))
	}
	var logs io.Writer = t.log
	if t.w.LiveLog != nil {
		logs = io.MultiWriter(logs, t.w.LiveLog)
	}
	log := redact.NewWriter(logs, secrets)
	defer log.Flush() // none of its writers fails

	shared := slices.Concat(m.Env, secret.Env(t.secrets))
	key, start := t.residentWorker(p, shared)
	return t.orUnavailable(t.r.cfg.Residents.Run(ctx, key, start, &resident.Task{
		Header: resident.Header{
			Index: t.w.Task.Index, Tasks: t.stage.Tasks, Beside: len(t.sideInputs), Record: m.Record,
			Env: t.env()[len(shared):],
		},
		Inputs: inputs, Out: out, Log: io.MultiWriter(t.counters.writer(secrets...), log),
		MaxOutput: m.Limits.Output, Timeout: m.Limits.Timeout,
	}))
}

// residentWorker returns how to start a worker for the task, and the key of the workers that are
// equivalent to that one. They may belong to other jobs of the same submitter.
func (t *running) residentWorker(p *protocol.Program, env []string) (key string, start resident.Start) {
	m, runner, grant, get := t.w.Manifest, t.r, t.w.Grant, t.get // the worker outlives the task
	env = t.withHost(env)
	owner := tenant.Of(m.Submitter, m.Require.Network)
	limits := protocol.Limits{Memory: m.Limits.Memory, Elastic: m.Limits.Elastic, Log: 1, Output: math.MaxInt64, Timeout: protocol.MaxLife}
	if len(grant.GPUs) == 0 { // an idle worker must not keep the memory of a GPU
		key = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(protocol.Encode(p), "%q %v %v %v %d", env, owner, limits, grant, m.Require.Cores)))
	}
	return key, func(ctx context.Context, children *subprocess.Pool, r subprocess.Run) error {
		files, release, err := runner.fetchFiles(ctx, get, p.Files)
		if err != nil {
			return err
		}
		defer release()
		r.Program = subprocess.Program{Kind: p.Kind, Command: p.Command, Files: files}
		r.Limits, r.Env, r.Slots = limits, env, m.Require.Cores
		r = runner.Confine(r, grant)
		leave, err := runner.cfg.Tenants.Confine(&r, owner)
		if err != nil {
			return &subprocess.Error{Kind: protocol.FailHost, Text: err.Error()}
		}
		defer leave()
		_, err = children.Run(ctx, r)
		return err
	}
}
