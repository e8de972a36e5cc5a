package node

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/protocol"
)

// answerBatch calls f with each item of a call, and gives their values.
func answerBatch[In, Out any](ctx context.Context, b *calls.Batch, f func(context.Context, In) (Out, error)) error {
	marshal, unmarshal := calls.Marshal, calls.Unmarshal
	if calls.IsText(b.Call) {
		marshal, unmarshal = json.Marshal, json.Unmarshal
	}
	var q calls.Items[In]
	if err := unmarshal(b.Call, &q); err != nil {
		return fmt.Errorf("decoding the items: %w", err)
	}
	a := calls.Values[Out]{Values: make([]Out, len(q.Items))}
	for i, in := range q.Items {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		text, log := "", ""
		a.Values[i], text, log = callSafely(ctx, q, f, in)
		if text != "" {
			a.Failed = append(a.Failed, calls.Failure{Index: i, Node: []byte(b.Node), Text: text, Log: log})
		}
	}
	reply, err := marshal(a)
	if err != nil {
		return fmt.Errorf("encoding the values: %w", err)
	}
	if len(reply) > protocol.MaxCall {
		return fmt.Errorf("the values of %d items have %d bytes, and a reply at most %d", len(q.Items), len(reply), protocol.MaxCall)
	}
	b.Reply = reply
	return nil
}

// callSafely calls f with one item, and tells of an error or a panic.
func callSafely[In, Out any](ctx context.Context, q calls.Items[In], f func(context.Context, In) (Out, error), in In) (value Out, text, log string) {
	defer func() {
		if p := recover(); p != nil {
			stack := debug.Stack()
			text, log = fmt.Sprintf("panicked: %v%s", p, panicPlace()), string(stack[:min(len(stack), maxItemLog)])
		}
	}()
	value, err := callWithin(ctx, q.Limit, f, in)
	if err != nil {
		var none Out
		if text = err.Error(); text == "" {
			text = "an error without a text"
		}
		return none, text, ""
	}
	return value, "", ""
}
