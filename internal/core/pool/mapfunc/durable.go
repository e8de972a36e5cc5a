package mapfunc

import (
	"bytes"
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// A durable call is a job of one task. Its result is the function's value, from value.Marshal, and a newline.

// durablePrefix marks the arguments of a durable call.
const durablePrefix = "call1 "

// Durable holds the arguments of a durable call.
type Durable struct {
	// Item is from value.Marshal. It is empty if the item is the task's input.
	Item []byte `cbor:"1,keyasint,omitempty"`
	// Key names the entry that records the job, if it has a key; see protocol.KeyedJobName.
	Key string `cbor:"2,keyasint,omitempty"`
}

// Args returns the arguments for the job's program.
func (d Durable) Args() api.Args { return api.Args(durablePrefix + string(protocol.Encode(d))) }

// ParseDurable reverses Durable.Args.
func ParseDurable(args []byte) (d Durable, ok bool) {
	encoded, ok := bytes.CutPrefix(args, []byte(durablePrefix))
	return d, ok && protocol.Decode(encoded, &d) == nil
}

// callDurably runs the task of a durable call.
func (a adapter[In, Out]) callDurably(ctx context.Context, call Durable, in io.Reader, out, log io.Writer) (err error) {
	if len(call.Item) == 0 {
		if call.Item, err = io.ReadAll(in); err != nil {
			return err
		}
	}
	encoded, failed := a.callWith(ctx, call.Item)
	if failed != nil {
		task.BlameItem(ctx, 0, failed.Error())
		return blame(ctx, -1, failed, log)
	}

	_, err = out.Write(append(encoded, '\n'))
	return err
}

func (a adapter[In, Out]) callWith(ctx context.Context, item []byte) ([]byte, *failure) {
	in, err := value.Unmarshal[In](value.Exact, item)
	if err != nil {
		return nil, decodingFailure(err)
	}
	out, failed := callSafely(ctx, a.f, in)
	if failed != nil {
		return nil, failed
	}
	encoded, err := value.Marshal(value.Exact, out)
	if err != nil {
		return nil, encodingFailure(err)
	}
	return encoded, nil
}
