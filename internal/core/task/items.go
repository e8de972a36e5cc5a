package task

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
)

// maxRecordHead is how much of an output record is decoded. A result can be very large, but the fields
// that classify a record come first.
const maxRecordHead = 128

// itemWriter returns a writer that counts the failed items in a program's output. Unlike standard
// error, the output is closed to what the items print.
func (t *running) itemWriter() io.Writer {
	return &stream.Lines{Limit: maxRecordHead, Each: func(line []byte) {
		if isFailedItem(line) {
			t.failedItems.Add(1)
		}
	}}
}

// isFailedItem reports whether head begins the JSON record of a failed item of a durable job. The
// first field of an item's record is its index, and the second is its result or its error; see
// docs/reference/python-jobs.md.
func isFailedItem(head []byte) bool {
	d := json.NewDecoder(bytes.NewReader(head))
	next := func() json.Token {
		token, _ := d.Token() // nil if the line is not JSON
		return token
	}
	if next() != json.Delim('{') || next() != "item" {
		return false
	}
	_, hasIndex := next().(float64)
	return hasIndex && next() == "error"
}

// BlameItem records that the function that received ctx is about to fail on an item, so that the
// run's failure names it. It does nothing outside a task, or once the task has timed out.
func BlameItem(ctx context.Context, index int, text string) {
	if v := Of(ctx); v != nil && v.t != nil && ctx.Err() == nil {
		v.t.blamed.Store(&protocol.FailedItem{Index: index, Text: oneLine(v.t.redact(text))})
	}
}

// giveUpItem writes the record of an item whose function keeps crashing its nodes; see protocol.Manifest.CallsEachItem.
func (t *running) giveUpItem(out io.Writer) error {
	t.advice.Store(&advice{isPermanent: true})
	record := struct {
		Item  int    `json:"item"`
		Error string `json:"error"`
		Node  string `json:"node"`
	}{t.w.Task.Index, t.w.GivenUp, t.r.cfg.Node.String()}
	return json.NewEncoder(out).Encode(record)
}
