// Package tablecheck refuses the result of a job whose tasks have together found that a table has more than one
// meaning. For example, one task has read the key 1, and another the key 1.0.
//
// All functions are safe for concurrent use.
package tablecheck

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

// keysHeader begins the record of a job whose tables have keys without a type. A JSON list of operations follows.
// The names cannot be among the arguments, because a worker of 0.6.0 rejects an argument that it does not know.
const keysHeader = "meshnode table keys 1\n"

// operation is a built-in operation on tables.
type operation struct {
	Name string   `json:"name"`
	Args api.Args `json:"args"`
	Keys string   `json:"keys"` // from ops.KeyNames
}

// ErrNoRuns is for a job that has a result, but whose counters are unknown. It must not pass for one without findings.
var ErrNoRuns = errors.New("no node that knows its tasks has answered")

// invalidError says why a result is not valid. It wraps api.ErrJobFailed.
type invalidError struct{ reason error }

func (e invalidError) Error() string { return "the result is not valid: " + e.reason.Error() }

func (e invalidError) Unwrap() []error { return []error{api.ErrJobFailed, e.reason} }

// Record returns the record in which Check finds the names of a job's keys on any node, or nil if it needs none.
func Record(spec *api.JobSpec) []byte {
	var keyed []operation
	for _, p := range spec.Programs() {
		if p.Keys != "" {
			keyed = append(keyed, operation{Name: p.Func, Args: p.Args, Keys: p.Keys})
		}
	}
	if len(keyed) == 0 {
		return nil
	}
	list, _ := json.Marshal(keyed) // strings always encode
	return fmt.Appendf(nil, "%s%s\n", keysHeader, list)
}

// Applies reports whether a job has operations on tables.
func Applies(m *protocol.Manifest) bool { return len(operationsOf(m)) > 0 }

// Job is what Check reads of a job.
type Job struct {
	Manifest *protocol.Manifest
	// Cat writes a stored file.
	Cat func(ctx context.Context, root protocol.CID, w io.Writer) error
	// Counters returns the totals of the job's counters, or ErrNoRuns.
	Counters func() ([]api.Counter, error)
}

// Check returns an error if a table of a job has more than one meaning, or if that cannot be ruled out. The error
// wraps api.ErrJobFailed only in the first case.
func Check(ctx context.Context, job Job) error {
	operations := operationsOf(job.Manifest)
	if len(operations) == 0 {
		return nil
	}
	keyed, err := keyedOperations(ctx, job)
	if err != nil {
		return Unchecked(err)
	}
	sums, err := job.Counters()
	if err != nil {
		return Unchecked(err)
	}

	var counters []protocol.Counter
	for _, sum := range sums {
		counters = append(counters, protocol.Counter{Group: sum.Group, Name: sum.Name, N: sum.Value})
	}
	for _, op := range append(operations, keyed...) {
		evidence := ops.Evidence{Counters: func() []protocol.Counter { return counters }, Keys: op.Keys}
		if err := ops.CheckInput(op.Name, []byte(op.Args), evidence); err != nil {
			return invalidError{err}
		}
	}
	return nil
}

// Unchecked returns the error for a job of which something that Check needs cannot be read.
func Unchecked(err error) error {
	return fmt.Errorf("cannot check the job's result: %w", err)
}

func operationsOf(m *protocol.Manifest) []operation {
	var operations []operation
	for _, stage := range m.Stages {
		for _, p := range stage.Programs() {
			if p.Kind == protocol.Builtin && ops.IsOnTables(p.Func) {
				operations = append(operations, operation{Name: p.Func, Args: api.Args(p.Args)})
			}
		}
	}
	return operations
}

// keyedOperations returns the operations that have keys without a type, with the names of those keys.
func keyedOperations(ctx context.Context, job Job) ([]operation, error) {
	if !job.Manifest.Record.Defined() {
		return nil, nil
	}
	var record bytes.Buffer
	if err := job.Cat(ctx, job.Manifest.Record, &record); err != nil {
		return nil, err
	}
	list, hasKeys := bytes.CutPrefix(record.Bytes(), []byte(keysHeader))
	if !hasKeys { // another program has submitted the job
		return nil, nil
	}
	var keyed []operation
	if err := json.Unmarshal(list, &keyed); err != nil {
		return nil, fmt.Errorf("reading the names of its keys: %w", err)
	}
	return keyed, nil
}
