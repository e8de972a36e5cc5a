package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/internal/frontend/jobfile"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// partitionsFlag is the value of --partitions.
type partitionsFlag struct {
	n    int // 0 until a number is given or chosen
	auto bool
}

func (f *partitionsFlag) Type() string { return "int|auto" }

func (f *partitionsFlag) String() string {
	if f.auto {
		return "auto"
	}
	return strconv.Itoa(f.n)
}

func (f *partitionsFlag) Set(text string) error {
	if text == "auto" {
		*f = partitionsFlag{auto: true}
		return nil
	}
	n, err := strconv.ParseInt(text, 0, strconv.IntSize) // in any base, like other integer flags
	if err != nil {
		return errors.New("must be an integer or auto")
	}
	*f = partitionsFlag{n: int(n)}
	return nil
}

// forJobFile returns the value for jobfile.Options.
func (f *partitionsFlag) forJobFile() int {
	if f.auto {
		return jobfile.Auto
	}
	return f.n
}

// checkPartitions validates --partitions. If the flag is set, --out names a directory.
func (o *submission) checkPartitions(x *invocation) error {
	if !x.changed("partitions") {
		return nil
	}
	o.Out.Parts = o.Out.Path != ""
	if o.partitions.auto {
		return nil
	}
	if n := o.partitions.n; n < 1 || n > protocol.MaxPartitions {
		return fmt.Errorf("--partitions must be from 1 to %d, not %d", protocol.MaxPartitions, n)
	}
	return nil
}

// choosePartitions sets and announces the number of partitions, unless --partitions has set it.
func (o *filterOptions) choosePartitions(x *invocation, doing string, bytes int64) error {
	if o.partitions.n > 0 {
		return nil
	}
	slots, err := countSlots(x)
	if err != nil {
		return err
	}
	o.partitions.n = flow.Partitions(bytes, slots)
	fmt.Fprintf(x.stderr, "%s %s in %s\n", doing, quantity.FormatBytes(bytes), quantity.Count(o.partitions.n, "part"))
	return nil
}

// chooseReducers sets the number of tasks of --reduce.
func (o *runOptions) chooseReducers(x *invocation) error {
	if !o.partitions.auto {
		o.Spec.Partitions = o.partitions.n
		return nil
	}
	slots, err := countSlots(x)
	if err != nil {
		return err
	}
	bytes, _ := sizeOf(x.ctx, x.node, o.Spec.Inputs) // the submission reports an unreadable input
	o.Spec.Partitions = flow.PerSlot(bytes, slots)
	return nil
}

// countSlots returns the slots of the mesh to which x is connected.
func countSlots(x *invocation) (int, error) {
	peers, _, err := x.node.AllPeers(x.ctx)
	return node.Slots(peers), err
}

// lazyMesh is a jobfile.Mesh that connects to the node, or starts a temporary one, on first use.
type lazyMesh struct {
	x       *invocation
	request *submit.Request
	slots   int
	err     error // why slots is unknown
}

func (m *lazyMesh) Slots() int {
	if m.slots > 0 || m.err != nil {
		return m.slots
	}
	if m.err = m.x.connectFor(m.request, nil); m.err != nil {
		return 0
	}
	slots, err := countSlots(m.x)
	m.slots = slots
	m.err = err
	return m.slots
}

// Size drops errors, because the submission reports a missing node or input with better advice.
func (m *lazyMesh) Size(input string) int64 {
	if m.x.connect() != nil {
		return 0
	}
	bytes, _ := sizeOf(m.x.ctx, m.x.node, []string{input})
	return bytes
}
