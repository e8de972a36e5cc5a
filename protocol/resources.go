package protocol

import "slices"

// GPU is a device that a node offers to tasks.
type GPU struct {
	// ID selects the device in Variable. It is an index or a UUID.
	ID     string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint,omitempty"`
	Memory int64  `cbor:"3,keyasint,omitempty"` // bytes; 0 if unknown
	// Variable is the environment variable that restricts a process to some devices. The default is
	// CUDA_VISIBLE_DEVICES.
	Variable string `cbor:"4,keyasint,omitempty"`
}

// Usage is the part of a node's resources that tasks and pool workers have reserved.
type Usage struct {
	Memory    int64      `cbor:"1,keyasint,omitempty"`
	GPUs      []GPUUsage `cbor:"2,keyasint,omitempty"` // in the order of Needs.GPUs
	Resources []int      `cbor:"3,keyasint,omitempty"` // in the order of Needs.Resources
}

// GPUUsage is the reserved part of one device.
type GPUUsage struct {
	Milli  int   `cbor:"1,keyasint,omitempty"` // WholeGPU means all of it
	Memory int64 `cbor:"2,keyasint,omitempty"` // bytes
}

func (u *Usage) bounded() bool {
	badGPU := func(g GPUUsage) bool { return g.Milli < 0 || g.Milli > WholeGPU || g.Memory < 0 }
	return u.Memory >= 0 && len(u.GPUs) <= MaxGPUs && !slices.ContainsFunc(u.GPUs, badGPU) &&
		len(u.Resources) <= MaxResources && !slices.ContainsFunc(u.Resources, func(n int) bool { return n < 0 })
}

func gpusBounded(gpus []GPU) bool {
	return len(gpus) <= MaxGPUs && !slices.ContainsFunc(gpus, func(g GPU) bool {
		return g.ID == "" || max(len(g.ID), len(g.Name), len(g.Variable)) > MaxName || g.Memory < 0 || g.Memory > MaxBytes
	})
}

// amountsBounded reports whether the amounts are within the limits and have distinct names.
func amountsBounded(amounts []Amount) bool {
	if len(amounts) > MaxResources {
		return false
	}
	for i, a := range amounts {
		repeated := slices.ContainsFunc(amounts[:i], func(b Amount) bool { return b.Name == a.Name })
		if repeated || a.Name == "" || len(a.Name) > MaxResourceName || a.N < 1 || a.N > MaxAmount {
			return false
		}
	}
	return true
}

func milliGPUsBounded(milli int) bool {
	return milli >= 0 && milli <= MaxGPUs*WholeGPU && (milli <= WholeGPU || milli%WholeGPU == 0)
}
