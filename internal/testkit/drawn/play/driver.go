package play

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/model"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

// Driver runs the nodes of one story. It has started all but the late ones, and they know each other.
type Driver interface {
	// Place says where a node is.
	Place(node string) Place
	// Run runs meshnode. It may be called concurrently, but only one call at a time has a Command.Dir.
	Run(ctx context.Context, c Command) Reply
	// Begin makes a fault happen to a node. It is not called for story.Pause and story.Restart, which are commands.
	// For a stop with the option story.Shutdown, that option is the fault.
	Begin(fault story.Word, node string) error
	// End undoes a fault that lasts.
	End(fault story.Word, node string) error
	// Settle returns once the mesh has got over all faults, none of which lasts.
	Settle()
}

// Simulation is a Driver whose nodes are in this process, and run in virtual time.
type Simulation interface {
	Driver
	// Call submits a job of a Go function, whose tasks run the job's script and return their indexes.
	Call(ctx context.Context, j *model.Job) (id string, err error)
	// Map calls that function with node.Map.
	Map(ctx context.Context, j *model.Job) (indexes []string, err error)
	// Values returns the indexes that the items of a batch have returned, as a node gets them.
	Values(ctx context.Context, node string, j *model.Job) (indexes []string, err error)
	// Retry retries a durable call at a node.
	Retry(ctx context.Context, node string, j *model.Job) (id string, err error)
	// List returns the durable calls that a node lists.
	List(ctx context.Context, node string) ([]model.Listed, error)
	// History returns all runs and samples so far.
	History() ([]model.Run, []model.Sample)
	// WasParked reports whether any node has moved a job from memory to its disk while the job waited.
	WasParked(id string) bool
	// Blocks returns the number of blocks that a node stores.
	Blocks(node string) int64
}

// Place is where a driver has put a node.
type Place struct {
	Name    string // in the mesh
	NodeDir string
	Home    string // an existing directory of its user
}

// Command is one call of meshnode.
type Command struct {
	Node string
	Args []string
	// Dir and Env are the user's project and variables. A command that needs neither has none.
	Dir string
	Env []string
}

// Reply is what a command has printed, and its exit status.
type Reply struct {
	Stdout, Stderr string
	Status         int
}

// Limits on waiting. A simulation does not count the time during which programs run.
const (
	// userTimeout is how long a user waits for a job before going on with the story.
	userTimeout = 30 * time.Second
	// stuckAfter is how long a job or a command may take before it counts as stuck.
	stuckAfter = 4 * time.Minute
	// maxWait bounds any wait, even while programs run.
	maxWait = time.Hour
)
