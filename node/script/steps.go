package script

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/launcher"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/upload"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// newSteps returns the steps of a submission to a node in this process.
func newSteps(n *node.Node, notify func(pipeline.Notice)) *pipeline.Steps {
	return &pipeline.Steps{
		Node: submitter{n}, Names: names{n}, Store: store{n}, Environments: workerEnvironments{}, Notify: notify,
		Watch: func(pipeline.Transfer) (api.Progress, func()) { return nil, func() {} },
	}
}

// submitter implements pipeline.Node.
type submitter struct{ *node.Node }

func (s submitter) CheckRunnable(ctx context.Context, spec api.JobSpec) error {
	return pipeline.CheckRunnable(ctx, s.Node, spec, script.Stage)
}

func (s submitter) Status(context.Context) (api.Status, error) { return s.Node.Status(), nil }

func (s submitter) AllPeers(ctx context.Context) ([]api.Peer, []string, error) {
	peers, silent := s.Node.AllPeers(ctx)
	return peers, silent, nil
}

func (s submitter) FindTask(ctx context.Context, ref api.TaskRef, waiting func(api.JobStatus)) (api.RunningTask, error) {
	return s.AwaitTask(ctx, ref, waiting)
}

func (s submitter) Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (api.Retried, error) {
	return s.Batch().Retry(ctx, job, spec)
}

// names implements pipeline.Names. A program has no use for shortened IDs of nodes, and a Spec names no members.
type names struct{ node *node.Node }

func (names) Nodes(_ context.Context, nodes []string) ([]string, error) { return nodes, nil }

func (names) Members(context.Context) (pipeline.FindMember, error) { return nil, errors.ErrUnsupported }

func (n names) Job(ctx context.Context, name string, use api.JobUse) (protocol.CID, error) {
	found, err := n.node.ResolveJob(ctx, name, use)
	return found.Job, err
}

// store implements pipeline.Store and upload.Node.
type store struct{ *node.Node }

func (s store) NewBundle(ctx context.Context, report api.Progress) (bundlefile.Writer, error) {
	return upload.NewBundle(ctx, s.StoreBundle, report), nil
}

func (s store) NewFileSet(ctx context.Context, report api.Progress) bundle.Sharer {
	return upload.NewFileSet(ctx, s, report)
}

func (s store) Block(ctx context.Context, id protocol.CID) ([]byte, error) {
	return s.Blocks(ctx, id).Get(ctx, id)
}

func (s store) Glob(ctx context.Context, pattern string) ([]api.FileInfo, int, error) {
	return treewalk.Glob(ctx, s.Tree(), pattern)
}

// workerEnvironments implements pipeline.Environments for scripts that use only the environments of their workers.
type workerEnvironments struct{}

func (workerEnvironments) Prepare(_ context.Context, plan envplan.Plan) (pipeline.Environment, error) {
	if plan.Source != "" || len(plan.Extra) > 0 {
		return nil, fmt.Errorf("%w: the script needs an environment of this machine, which only meshnode submit can send", node.ErrInput)
	}
	return &workerEnvironment{plan: plan}, nil
}

// workerEnvironment implements pipeline.Environment. Its launcher checks what the script activates.
type workerEnvironment struct {
	plan envplan.Plan
	dir  string // holds the launcher; "" without one
}

func (*workerEnvironment) Places() []shellcmd.Place { return nil }

func (e *workerEnvironment) Apply(spec *api.JobSpec) error {
	if !launcher.IsNeeded(e.plan) {
		return nil
	}
	l, err := launcher.New(e.plan.Shell)
	if err != nil {
		return err
	}
	if e.dir, err = os.MkdirTemp("", "meshnode-launcher-"); err != nil {
		return err
	}
	return l.Attach(spec, e.dir)
}

func (e *workerEnvironment) Close() { os.RemoveAll(e.dir) }
