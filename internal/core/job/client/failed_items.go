package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxItemRecords is how much of the end of a task's result is searched for failed items. Their records follow
// the files that the task has written; see docs/reference/python-jobs.md.
const maxItemRecords = 4 << 20

// failedItems describes the failed items of a run of a durable Python job, up to a limit. One whose record is out
// of reach has only its task and its worker.
func (c *Client) failedItems(ctx context.Context, r protocol.TaskRun, limit int) []api.CommandFailure {
	count := min(r.Outcome().FailedItems, limit)
	if count <= 0 { // a receipt may state any number
		return nil
	}
	out := make([]api.CommandFailure, count)
	records, _ := c.resultTail(ctx, r) // the records that it has read are still valid
	copy(out, parseFailedItems(records, len(out)))
	for i := range out {
		out[i].Task = r.Task.String()
		out[i].Worker = r.Worker
	}
	return out
}

func (c *Client) resultTail(ctx context.Context, r protocol.TaskRun) ([]byte, error) {
	file, err := storage.NewFile(ctx, c.replicas.Getter(r.Worker), r.Result)
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(max(0, file.Size()-maxItemRecords), io.SeekStart); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(file, maxItemRecords))
}

// parseFailedItems describes the first failed items in JSON lines. It skips an incomplete line.
func parseFailedItems(records []byte, limit int) (out []api.CommandFailure) {
	for line := range bytes.Lines(records) {
		var record struct {
			Item             *int
			Error, Traceback string
		}
		if len(out) == limit {
			break
		}
		if json.Unmarshal(line, &record) != nil || record.Item == nil || record.Error == "" {
			continue
		}
		kind, message, _ := strings.Cut(record.Error, ": ")
		message, _, _ = strings.Cut(message, "\n")
		out = append(out, api.CommandFailure{
			Args: fmt.Sprintf("item %d", *record.Item), Reason: shellcmd.Abbreviate(kind), Stderr: shellcmd.Abbreviate(message),
			Log: lastLines(cmp.Or(record.Traceback, record.Error)),
		})
	}
	return out
}
