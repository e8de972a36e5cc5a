package alloc

import (
	"cmp"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// share is a part of one device, or all of it.
type share struct {
	device int // an index into the node's GPUs
	protocol.GPUUsage
}

// GPUs returns the number of devices that r needs.
func (r Request) GPUs() int {
	if r.MilliGPUs == 0 && r.GPUMemory == 0 {
		return 0
	}
	return max(1, r.MilliGPUs/protocol.WholeGPU)
}

// Devices returns the GPUs of a grant.
func (p *Pool) Devices(g Grant) []protocol.GPU {
	var out []protocol.GPU
	for _, s := range g.shares {
		out = append(out, p.has.GPUs[s.device])
	}
	return out
}

// gpuShare returns the fraction of the GPUs that is in use. Each counts by its time or its memory, whichever is more.
func (p *Pool) gpuShare() float64 {
	sum := 0.0
	for i, used := range p.used.GPUs {
		sum += max(fraction(used.Milli, protocol.WholeGPU), fraction(used.Memory, p.has.GPUs[i].Memory))
	}
	return sum / float64(max(1, len(p.has.GPUs)))
}

// GPUsOf returns the number of devices that a grant takes.
func (p *Pool) GPUsOf(g Grant) (sum float64) {
	for _, s := range g.shares {
		sum += max(fraction(s.Milli, protocol.WholeGPU), fraction(s.Memory, p.has.GPUs[s.device].Memory))
	}
	return sum
}

// shareOf returns what r would take of a device, and whether the device is large enough. A whole
// device includes all of its memory, and a fraction that names no amount includes that fraction.
func (p *Pool) shareOf(r Request, device int) (share, bool) {
	total := p.has.GPUs[device].Memory
	s := share{device, protocol.GPUUsage{Milli: min(r.MilliGPUs, protocol.WholeGPU), Memory: r.GPUMemory}}
	switch {
	case s.Milli == protocol.WholeGPU:
		s.Memory = total
	case r.GPUMemory == 0:
		s.Memory = total / protocol.WholeGPU * int64(s.Milli)
	}
	return s, r.GPUMemory <= total
}

// suitable returns r's share of each device that is large enough, whether or not it is free.
func (p *Pool) suitable(r Request) []share {
	var out []share
	for device := range p.has.GPUs {
		if s, ok := p.shareOf(r, device); ok {
			out = append(out, s)
		}
	}
	return out
}

// findShares chooses devices by best fit: the fullest that have room, and among those the smallest.
// That keeps whole devices and large ones free for the requests that need them.
func (p *Pool) findShares(r Request) ([]share, bool) {
	n := r.GPUs()
	if n == 0 {
		return nil, true
	}
	free := slices.DeleteFunc(p.suitable(r), p.lacksShare)
	if len(free) < n {
		return nil, false
	}
	slices.SortStableFunc(free, func(a, b share) int {
		return cmp.Or(p.compareUse(b, a), cmp.Compare(p.has.GPUs[a.device].Memory, p.has.GPUs[b.device].Memory))
	})
	free = free[:n]
	slices.SortFunc(free, func(a, b share) int { return cmp.Compare(a.device, b.device) })
	return free, true
}

func (p *Pool) lacksShare(s share) bool {
	used := p.used.GPUs[s.device]
	return used.Milli+s.Milli > protocol.WholeGPU || s.Memory > p.has.GPUs[s.device].Memory-used.Memory
}

// closeDevices marks the least used devices that suit r as full.
func (p *Pool) closeDevices(r Request) {
	shares := p.suitable(r)
	slices.SortStableFunc(shares, p.compareUse)
	for _, s := range shares[:min(len(shares), r.GPUs())] {
		p.used.GPUs[s.device] = protocol.GPUUsage{Milli: protocol.WholeGPU, Memory: p.has.GPUs[s.device].Memory}
	}
}

// compareUse orders shares by how much of their devices is in use.
func (p *Pool) compareUse(a, b share) int {
	x, y := p.used.GPUs[a.device], p.used.GPUs[b.device]
	return cmp.Or(cmp.Compare(x.Milli, y.Milli), cmp.Compare(x.Memory, y.Memory))
}
