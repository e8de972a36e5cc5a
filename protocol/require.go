package protocol

import "errors"

// WholeGPU is the value of Require.MilliGPUs for one device.
const WholeGPU = 1000

// Limits of what a node offers and a task requires.
const (
	// MaxGPUs limits the devices of a node.
	MaxGPUs = 64
	// MaxResources limits the named resources of a node or a task, and MaxResourceName their names.
	MaxResources    = 16
	MaxResourceName = 64
	// MaxAmount limits the units of a named resource, so that sums of them cannot overflow.
	MaxAmount = 1_000_000_000
)

// Require lists what each program task or pool worker needs from its node. The zero value requires
// only one slot.
type Require struct {
	Cores  int      `cbor:"cores,omitempty" json:"cores,omitempty"`   // slots per task
	Memory int64    `cbor:"memory,omitempty" json:"memory,omitempty"` // bytes reserved per task
	Labels []string `cbor:"labels,omitempty" json:"labels,omitempty"` // node labels: NAME or NAME=VALUE
	// MilliGPUs is either a multiple of WholeGPU, or a fraction of one device.
	MilliGPUs int `cbor:"milli_gpus,omitempty" json:"milli_gpus,omitempty"`
	// GPUMemory is the number of bytes that the task needs on each of its devices. Without MilliGPUs,
	// tasks share one device for as long as its memory suffices.
	GPUMemory int64 `cbor:"gpu_memory,omitempty" json:"gpu_memory,omitempty"`
	// Resources lists amounts of resources that the node's owner has declared, such as licenses.
	Resources []Amount `cbor:"resources,omitempty" json:"resources,omitempty"`
	// Nodes lists the names or IDs of the nodes that may run the task. Empty means any node.
	Nodes []string `cbor:"nodes,omitempty" json:"nodes,omitempty"`
	// Network asks for network access for commands. Only a node with a sandbox withholds it, so
	// earlier releases may ignore this field.
	Network bool `cbor:"network,omitempty" json:"network,omitempty"`
	// Mounts lists directories of the shared tree that commands see, with their submitter's roles.
	Mounts []Mount `cbor:"mounts,omitempty" json:"mounts,omitempty"`
}

// Amount is a number of units of a named resource.
type Amount struct {
	Name string `cbor:"1,keyasint" json:"name"`
	N    int    `cbor:"2,keyasint" json:"n"`
}

// Reserves reports whether r takes memory, GPUs or named resources.
func (r Require) Reserves() bool {
	needsDevices := r.MilliGPUs > 0 || r.GPUMemory > 0 || len(r.Resources) > 0
	return r.Memory > 0 || needsDevices
}

// Needs returns what a node must offer to meet r.
func (r Require) Needs() Needs {
	return Needs{
		Cores: r.Cores, Memory: r.Memory, Labels: r.Labels, MilliGPUs: r.MilliGPUs, GPUMemory: r.GPUMemory, Resources: r.Resources, Nodes: r.Nodes,
		WritesTree: r.WritesTree(),
	}
}

// Check returns an error if r is malformed or exceeds a limit.
func (r Require) Check() error {
	switch {
	case !inRange(r.Cores, 0, MaxCores) || r.Memory < 0 || !labelsBounded(r.Labels):
		return errors.New("a requirement out of bounds")
	case !milliGPUsBounded(r.MilliGPUs) || r.GPUMemory < 0:
		return errors.New("a GPU requirement must be a number of whole devices, or a fraction of one")
	case !amountsBounded(r.Resources) || !labelsBounded(r.Nodes):
		return errors.New("a list of required resources or nodes is out of bounds")
	}
	return checkMountList(r.Mounts)
}
