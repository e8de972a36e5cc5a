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
	badGPU := func(g GPUUsage) bool { return !inRange(g.Milli, 0, WholeGPU) || g.Memory < 0 }
	if len(u.GPUs) > MaxGPUs || slices.ContainsFunc(u.GPUs, badGPU) {
		return false
	}
	if len(u.Resources) > MaxResources || slices.ContainsFunc(u.Resources, func(n int) bool { return n < 0 }) {
		return false
	}
	return u.Memory >= 0
}

func gpusBounded(gpus []GPU) bool {
	return len(gpus) <= MaxGPUs && !slices.ContainsFunc(gpus, func(g GPU) bool {
		longest := max(len(g.ID), len(g.Name), len(g.Variable))
		return g.ID == "" || longest > MaxName || !inRange(g.Memory, 0, MaxBytes)
	})
}

// amountsBounded reports whether the amounts are within the limits and have distinct names.
func amountsBounded(amounts []Amount) bool {
	if len(amounts) > MaxResources {
		return false
	}
	for i, a := range amounts {
		repeated := slices.ContainsFunc(amounts[:i], func(b Amount) bool { return b.Name == a.Name })
		if repeated || !inRange(len(a.Name), 1, MaxResourceName) || !inRange(a.N, 1, MaxAmount) {
			return false
		}
	}
	return true
}

func milliGPUsBounded(milli int) bool {
	fractionOfOne := milli <= WholeGPU
	wholeDevices := milli%WholeGPU == 0
	return inRange(milli, 0, MaxGPUs*WholeGPU) && (fractionOfOne || wholeDevices)
}
