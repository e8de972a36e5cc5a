package node

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Types of a member's resources.
type (
	// GPU is a member's device, and the part of it that is reserved. See [api.GPU].
	GPU = api.GPU
	// Resource is a member's named resource, and the part of it that is reserved. See [api.Resource].
	Resource = api.Resource
)

// validateResources checks the GPUs, the named resources and the disk limit.
func (c Config) validateResources() error {
	switch {
	case c.TaskDisk < 0:
		return fmt.Errorf("%w: the disk space of a task must not be negative", ErrInput)
	case !(protocol.Needs{GPUs: c.GPUs}).Bounded():
		return fmt.Errorf("%w: a node may have %d GPUs, and each needs an ID", ErrInput, protocol.MaxGPUs)
	case !(protocol.Needs{Resources: c.Resources}).Bounded():
		return fmt.Errorf("%w: a node may have %d named resources, with distinct names and amounts from 1 to %d",
			ErrInput, protocol.MaxResources, protocol.MaxAmount)
	}
	return nil
}
