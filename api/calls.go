package api

import (
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// CallSpec describes the workers of a call session. A worker is either a command, which reads calls
// from its standard input and writes replies to its standard output, or a Go function.
type CallSpec struct {
	// Command is run by sh -c on the nodes that get calls, and keeps running until the session
	// ends. docs/reference/pool.md describes its protocol.
	Command string `json:"command"`
	// Files maps names in the command's directory to the paths of local files to copy there.
	Files map[string]string `json:"files"`
	Func  string            `json:"func"` // the name of a registered function
	// Name identifies the session to users, as a script's name does. The default is Func or Command.
	Name string `json:"name,omitempty"`
	// Listed shows a process among the pools, as is right for an actor.
	Listed bool `json:"listed,omitempty"`
	// Commands makes the worker run the shell commands that its calls carry instead of Command. It
	// requires Process. Its calls are an internal format of "meshnode each".
	Commands bool `json:"commands,omitempty"`
	// Workers limits the number of workers. The default is one for each slot.
	Workers int `json:"workers"`
	// Once retries a call only after the worker that had it is known to have exited.
	Once    bool     `json:"once"`
	Process bool     `json:"process"` // start a single worker at once, even if no slot is free
	Require []string `json:"require"` // labels that a node must have
	Node    string   `json:"node"`    // the name or ID of the node to use; "" for any
	Here    bool     `json:"here"`    // use this node
	// Secrets names secrets of this node, which the command receives as environment variables.
	Secrets []string `json:"secrets,omitempty"`
	// Inside is the value of MESHNODE_INSIDE if the caller is itself a worker on this node. Its slot
	// is then available to others while it waits for replies. A job's task passes "task", and one
	// worker then starts even if no slot is free.
	Inside string `json:"inside"`
	// Reserve is what each worker needs from its node. The default is one slot.
	Reserve protocol.Require `json:"reserve,omitzero"`
}

// MapOptions configures a map. The zero value selects the defaults.
type MapOptions struct {
	// Limit is the time that the function may take for one item. After it, the function's context
	// is canceled and the item fails, even if the function goes on. Zero means no limit.
	Limit time.Duration
	// Progress is called from a single goroutine whenever more items are done.
	Progress func(done, total int)
	// Partial continues after an item fails. The map then returns the zero value for each failed
	// item, along with ItemErrors.
	Partial bool
}

// ConflictError reports that nodes which were out of contact have finished a job with different results. All results
// are kept, and none counts until one is chosen. It wraps ErrJobFailed.
type ConflictError struct {
	Job   protocol.CID
	Nodes []string // the name of a node for each result
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("job %s has different results on the nodes %s, and none counts until one is chosen", e.Job, strings.Join(e.Nodes, " and "))
}

// Unwrap returns ErrJobFailed.
func (e *ConflictError) Unwrap() error { return ErrJobFailed }

// ItemError is the failure of one item of a map. It wraps ErrJobFailed.
type ItemError struct {
	Index int     // of the item
	Node  peer.ID // the node that called the function
	Text  string  // the function's error, or the value and location of its panic
	Log   string  // the task's log, which has the stack after a panic

	// Permanent means that a map gave the item no further attempt, because that could not have helped.
	Permanent bool
	// Unsent means that the item could not be encoded. The error then matches ErrInput too.
	Unsent bool
}

func (e *ItemError) Error() string {
	if e.Node == "" {
		return fmt.Sprintf("item %d: %s", e.Index, e.Text)
	}
	return fmt.Sprintf("item %d, on node %s: %s", e.Index, e.Node, e.Text)
}

// Is reports whether target is ErrInput, and the item could not be sent.
func (e *ItemError) Is(target error) bool { return e.Unsent && target == ErrInput }

// Unwrap returns ErrJobFailed.
func (e *ItemError) Unwrap() error { return ErrJobFailed }

// ItemErrors lists the failed items of a partial map, in order.
type ItemErrors []*ItemError

func (e ItemErrors) Error() string {
	if len(e) == 1 {
		return e[0].Error()
	}
	return fmt.Sprintf("%d items failed; the first is %v", len(e), e[0])
}

// Unwrap returns the individual errors.
func (e ItemErrors) Unwrap() []error {
	out := make([]error, len(e))
	for i, item := range e {
		out[i] = item
	}
	return out
}
