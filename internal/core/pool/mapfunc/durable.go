package mapfunc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// A durable call is a job of one task. Its result is the function's value, from value.Marshal, and a newline. A durable
// map has such a task for each item; see records.go.

// durablePrefix marks the arguments of a durable call.
const durablePrefix = "call1 "

// Durable holds the arguments of a durable call or map.
type Durable struct {
	// Item is from value.Marshal. It is empty if the item is the task's input.
	Item []byte `cbor:"1,keyasint,omitempty"`
	// Entry names the entry that records the job, if it has a key; see protocol.KeyedJobName. Key is the key itself, which
	// the jobs of earlier releases lack.
	Entry string `cbor:"2,keyasint,omitempty"`
	Key   []byte `cbor:"3,keyasint,omitempty"`
	// Limit is the timeout of each attempt of a map, and 0 for a call. The task's own timeout would fail the whole job.
	Limit time.Duration `cbor:"4,keyasint,omitempty"`
}

// IsMap reports whether the job has a task for each of several items.
func (d Durable) IsMap() bool { return d.Limit > 0 }

// Args returns the arguments for the job's program.
func (d Durable) Args() api.Args { return api.Args(durablePrefix + string(protocol.Encode(d))) }

// ParseDurable reverses Durable.Args.
func ParseDurable(args []byte) (d Durable, ok bool) {
	encoded, ok := bytes.CutPrefix(args, []byte(durablePrefix))
	return d, ok && protocol.Decode(encoded, &d) == nil
}

// callDurably runs a task of a durable call or map.
func (a adapter[In, Out]) callDurably(ctx context.Context, call Durable, in io.Reader, out, log io.Writer) (err error) {
	if len(call.Item) == 0 {
		if call.Item, err = io.ReadAll(in); err != nil {
			return err
		}
	}
	if call.IsMap() {
		return a.mapDurably(ctx, call, out)
	}

	encoded, failed := a.attempt(ctx, 0, 0, call.Item)
	if failed != nil {
		return blame(ctx, -1, failed, log)
	}
	_, err = out.Write(append(encoded, '\n'))
	return err
}

// mapDurably writes the record of the one entry that call.Item holds.
func (a adapter[In, Out]) mapDurably(ctx context.Context, call Durable, out io.Writer) error {
	entries, err := ParseEntries(call.Item)
	if err != nil || len(entries) != 1 {
		return errors.New("the task's input is not an item of a durable map")
	}
	if entries[0].IsRecord {
		_, err = out.Write(entries[0].Data)
		return err
	}

	index := task.Of(ctx).Index
	encoded, failed := a.attempt(ctx, index, call.Limit, entries[0].Data)
	switch {
	case failed == nil:
		_, err = out.Write(valueRecord(index, encoded))
	case ctx.Err() != nil:
		err = ctx.Err()
	default:
		r := Record{Item: index, Error: failed.Error(), Node: task.NodeOf(ctx), Attempts: scope.Of(ctx).Attempt, Traceback: failed.stack}
		_, err = out.Write(r.line())
	}
	return err
}

// attempt calls the function with an encoded item, and tells the task of a failure.
func (a adapter[In, Out]) attempt(ctx context.Context, index int, limit time.Duration, item []byte) ([]byte, *failure) {
	encoded, failed := a.callWith(ctx, limit, item)
	tally := scope.Of(ctx).Tally
	if failed == nil || errors.Is(ctx.Err(), context.Canceled) { // a run that was stopped has not failed
		tally.Add(1, 0)
		return encoded, failed
	}

	tally.Add(1, 1)
	task.BlameItem(ctx, index, failed.Error())
	task.Advise(ctx, failed)
	return nil, failed
}

func (a adapter[In, Out]) callWith(ctx context.Context, limit time.Duration, item []byte) ([]byte, *failure) {
	in, err := value.Unmarshal[In](value.Exact, item)
	if err != nil {
		return nil, decodingFailure(err)
	}
	out, failed := callWithin(ctx, limit, a.f, in)
	if failed != nil {
		return nil, failed
	}
	encoded, err := value.Marshal(value.Exact, out)
	if err != nil {
		return nil, encodingFailure(err)
	}
	return encoded, nil
}
