package dataset

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Mesh is a program's connection to a mesh, through the machine's node or an embedded one. It is
// safe for concurrent use.
type Mesh struct {
	jobs     jobs
	embedded *node.Node       // either this is set,
	client   *localapi.Client // or this
}

// jobs is what a pipeline needs from a node, whether it is in this process or in another.
type jobs interface {
	Detach(ctx context.Context, job protocol.CID) error
	Submit(ctx context.Context, spec node.JobSpec, progress node.Progress) (protocol.CID, error)
	Wait(ctx context.Context, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error)
	Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error)
	Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error)
	Counters(ctx context.Context, job protocol.CID) ([]node.Counter, error)
	Logs(ctx context.Context, job protocol.CID, each func(node.LogEntry) error) error
}

// Connect connects to the node that "meshnode start" runs on this machine. Dir is the node's
// directory. If it is empty, Connect uses $MESHNODE_DIR or else ~/.meshnode, as the command does.
//
// Pipelines that run through the connection ship the program's executable; see [Init].
func Connect(dir string) (*Mesh, error) {
	dir, err := localapi.NodeDir(dir)
	if err != nil {
		return nil, err
	}
	c, err := localapi.Dial(dir)
	if err != nil {
		return nil, err
	}
	return &Mesh{jobs: c, client: c}, nil
}

// Embedded returns the mesh of a node in this process. Pipelines run on it as with [Pipeline.Run].
func Embedded(n *node.Node) *Mesh { return &Mesh{jobs: n, embedded: n} }

// Close closes the connection. It stops neither the node nor any job, and may be called twice.
func (m *Mesh) Close() error {
	if m.client == nil {
		return nil
	}
	return m.client.Close()
}

// peers returns the members of the node's region.
func (m *Mesh) peers(ctx context.Context) ([]node.Peer, error) {
	if m.client == nil {
		return m.embedded.Peers(), nil
	}
	return m.client.Peers(ctx)
}

func (m *Mesh) explain(ctx context.Context, job protocol.CID) (node.Explanation, error) {
	if m.client == nil {
		return m.embedded.Explain(ctx, job, nil)
	}
	return m.client.Explain(ctx, job, "")
}
