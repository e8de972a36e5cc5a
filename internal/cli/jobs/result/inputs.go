package result

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Inputs returns what was sent to the commands of a job.
func Inputs(c *localapi.Client, job protocol.CID) *sent.Job { return sent.NewJob(socketNode{c}, job) }

// socketNode implements sent.Node.
type socketNode struct{ *localapi.Client }

func (n socketNode) Task(ctx context.Context, job protocol.CID, task string) (api.CommandTask, error) {
	return route.CommandTask.Call(ctx, n.Client, route.Task{Job: job, Name: task})
}

func (n socketNode) Blocks(context.Context, protocol.CID) dag.Getter { return n.Client.Blocks() }
