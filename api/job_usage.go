package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// JobUsage is what a job's commands and modules have used over time, summed over the nodes that have measured it.
// It leaves out built-in operations and Go functions, which run inside a node.
type JobUsage struct {
	UsageSeries
	// GPUs reports whether any GPU of the job was measured.
	GPUs bool `json:"gpus"`
	// Nodes are the live members of the region that remember running the job's programs.
	Nodes []peer.ID `json:"nodes"`
}

// UsageSeries has a point for each Step from Start on. The last one covers the time until End, which may be shorter.
type UsageSeries struct {
	Start  time.Time     `json:"start,omitzero"`
	End    time.Time     `json:"end,omitzero"`
	Step   time.Duration `json:"step_ns"`
	Points []UsagePoint  `json:"points"`
}

// UsagePoint is the mean use during one step.
type UsagePoint struct {
	CPU    float64 `json:"cpu"`    // busy processors
	Memory float64 `json:"memory"` // resident bytes
	// GPU counts the busy devices among those that the job has reserved, and GPUMemory the bytes in use on them.
	// Both include other programs on the same devices.
	GPU       float64 `json:"gpu"`
	GPUMemory float64 `json:"gpu_memory"`
}
