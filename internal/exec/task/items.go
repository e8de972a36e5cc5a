package task

import (
	"context"
	"io"
	"regexp"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
)

// failedItem matches the start of the output line of a failed item in a durable Python job.
var failedItem = regexp.MustCompile(`^\{"item":\d+,"error"`)

// itemWriter returns a writer that counts the failed items in a program's output. Unlike standard
// error, the output is closed to what the items print.
func (t *running) itemWriter() io.Writer {
	return &stream.Lines{Limit: maxCounterLine, Each: func(line []byte) {
		if failedItem.Match(line) {
			t.failedItems.Add(1)
		}
	}}
}

// BlameItem records that the function that received ctx is about to fail on an item, so that the
// run's failure names it. It does nothing outside a task, or once the task has timed out.
func BlameItem(ctx context.Context, index int, text string) {
	if v := Of(ctx); v != nil && v.t != nil && ctx.Err() == nil {
		v.t.blamed.Store(&protocol.FailedItem{Index: index, Text: oneLine(v.t.redact(text))})
	}
}
