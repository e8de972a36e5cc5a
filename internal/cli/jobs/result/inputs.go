package result

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/jobs/sent"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Inputs returns what was sent to the commands of a job.
func Inputs(c *localapi.Client, job protocol.CID) *sent.Job { return sent.NewJob(socketNode{c}, job) }

// socketNode implements sent.Node.
type socketNode struct{ *localapi.Client }

func (n socketNode) Commands(ctx context.Context, job protocol.CID) (all []api.CommandStatus, err error) {
	_, err = route.Commands.Call(ctx, n.Client, job, func(command api.CommandStatus) error {
		all = append(all, command)
		return nil
	})
	return all, err
}

func (n socketNode) Task(ctx context.Context, job protocol.CID, task string) (api.CommandTask, error) {
	return route.CommandTask.Call(ctx, n.Client, route.Task{Job: job, Name: task})
}

func (n socketNode) TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	return route.TaskInput.Call(ctx, n.Client, route.Task{Job: job, Name: task}, w)
}

func (n socketNode) Blocks(context.Context, protocol.CID) dag.Getter { return n.Client.Blocks() }
