package result

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// fetchCheckpoint writes the files of a task's newest checkpoint.
func (o Output) fetchCheckpoint(ctx context.Context, c *localapi.Client, st api.JobStatus, stderr io.Writer) error {
	hasSeveral := st.Parts > 1 || st.Kind().Traits().Repeats
	if hasSeveral && o.Run == "" {
		return cause.WithHint(fmt.Errorf("each task of job %s has its own checkpoint", st.Job), "select one with --task")
	}
	if entries, _ := os.ReadDir(o.Files); len(entries) > 0 || o.Force {
		return cause.WithHint(errors.New("a checkpoint must not be mixed with other files, such as those of an earlier one"),
			"name a new or empty directory with --files, and omit --force")
	}
	task := route.Task{Job: st.Job, Name: cmp.Or(o.Run, "0/0")}
	return o.withReceiver(ctx, c, st, stderr, func(files *receive.Receiver) error {
		report, stop := Pipe(func(w io.Writer) error { return route.Checkpoint.Call(ctx, c, task, w) })
		defer stop()
		create := func(f shellcmd.File) (io.WriteCloser, error) { return createIn(files, f, receive.Sent{}) }
		_, err := shellcmd.ReadReport(report, shellcmd.Sink{File: create})
		return err
	})
}
