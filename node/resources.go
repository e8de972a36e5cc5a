package node

import "github.com/meshnode/meshnode/api"

// Types of a member's resources.
type (
	// GPU is a member's device, and the part of it that is reserved. See [api.GPU].
	GPU = api.GPU
	// Resource is a member's named resource, and the part of it that is reserved. See [api.Resource].
	Resource = api.Resource
)
