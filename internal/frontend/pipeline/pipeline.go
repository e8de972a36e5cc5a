// Package pipeline turns the options of meshnode submit, shell and job retry into a job on a node.
//
// A submission has five steps. Each takes the value of the one before it, leaves that unchanged, and returns
// a new one:
//
//	Check          Options      -> Checked      needs no node; see conflicts.go
//	Steps.Resolve  Checked      -> Description  applies #SBATCH lines, and looks up nodes, jobs and members
//	Steps.Plan     Description  -> Plan         decides what to send; see plan.go
//	Steps.Upload   Plan         -> Upload       stores the environments, the files and the image
//	Steps.Submit   Upload       -> a job's ID
//
// Only the last two change anything in the mesh. A retry is shorter, because the mesh has most of its files; see
// [Steps.PlanRetry]. A dry run ends with [Steps.Preview] after the plan.
//
// The package prints nothing, and reports what the user should know as a [Notice]. It must not import the
// clients for URLs and registries, so that a program that embeds a node can use it. It is as safe for
// concurrent use as the fields of its Steps.
package pipeline

import (
	"context"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/parallel/bundle"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/protocol"
)

// Steps holds what the steps need from their caller. Each field is required, unless its comment says otherwise.
type Steps struct {
	Node         Node
	Names        Names
	Store        Store
	Environments Environments
	URLs         URLs      // if nil, URLs among the files are refused
	Image        Image     // needed only with Options.Image
	Stdin        io.Reader // needed only with Options.Stdin
	IsTemporary  bool      // the node ends with this command, so the directory needs no record of its jobs

	// Notify receives the notices in order, on the goroutine that runs the step.
	Notify func(Notice)
	// Watch is called when a transfer starts. There are no notices until done is called.
	Watch func(Transfer) (report api.Progress, done func())
}

// Assessor says which members can run a command.
type Assessor interface {
	Candidates(ctx context.Context, q api.CandidateQuery) (api.Candidates, error)
}

// Node is the node that submits the job.
type Node interface {
	Assessor
	AllPeers(ctx context.Context) (peers []api.Peer, silent []string, err error)
	// CheckRunnable is the function of that name, for a script.
	CheckRunnable(ctx context.Context, spec api.JobSpec) error
	Status(ctx context.Context) (api.Status, error)
	FindJobs(ctx context.Context, query api.JobQuery) (api.JobList, error)
	JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error)
	// FindTask calls waiting while the job has no task that runs.
	FindTask(ctx context.Context, ref api.TaskRef, waiting func(api.JobStatus)) (api.RunningTask, error)
	Submit(ctx context.Context, spec api.JobSpec, report api.Progress) (protocol.CID, error)
	Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (api.Retried, error)
}

// Names finds what the user means by a name or a shortened ID.
type Names interface {
	// Nodes replaces shortened IDs with full ones, and keeps all other names.
	Nodes(ctx context.Context, names []string) ([]string, error)
	Job(ctx context.Context, name string, use api.JobUse) (protocol.CID, error)
	// Members lists the members once, and returns a function that searches them.
	Members(ctx context.Context) (FindMember, error)
}

// FindMember returns the only member with a name or an ID.
type FindMember func(name string) (peer.ID, error)

// Store puts files into the node's store, which keeps them until the context is done.
type Store interface {
	NewBundle(ctx context.Context, report api.Progress) (bundlefile.Writer, error)
	NewFileSet(ctx context.Context, report api.Progress) bundle.Sharer
	// Block reads a block, which the node fetches from the mesh if necessary.
	Block(ctx context.Context, id protocol.CID) ([]byte, error)
}

// Environments builds and stores virtual environments and those of conda.
type Environments interface {
	// Prepare also accepts a plan without environments.
	Prepare(ctx context.Context, plan envplan.Plan) (Environment, error)
}

// Environment is what the mesh has stored of a job's environments.
type Environment interface {
	// Places returns their paths on the submitter's machine.
	Places() []shellcmd.Place
	// Apply makes the commands of a job run in them.
	Apply(spec *api.JobSpec) error
	Close()
}

// URLs fetches the files that a URL selects.
type URLs interface {
	// TaskFiles is a bundle.Fetch.
	TaskFiles(url string) (map[string]api.FileInfo, error)
	// Copies returns local copies of the files.
	Copies(url string) ([]api.Replacement, error)
}

// Image is the container image of Options.Image.
type Image interface {
	// CheckNodes fails if no member that meets a requirement could run the image.
	CheckNodes(ctx context.Context, need protocol.Require) error
	// Store brings the image into the mesh for those members, and keeps it there until Close.
	Store(ctx context.Context, need protocol.Require) (*api.Image, error)
	// Close may be called twice.
	Close()
}

// cleanups are the functions that release what a step holds.
type cleanups []func()

func (c *cleanups) add(release func()) { *c = append(*c, release) }

// run calls each function once, the latest first.
func (c *cleanups) run() {
	for _, release := range slices.Backward(*c) {
		release()
	}
	*c = nil
}
