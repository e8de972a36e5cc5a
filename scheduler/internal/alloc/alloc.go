// Package alloc divides a node's memory, GPUs and named resources among tasks.
//
// Memory and named resources are sums. GPUs are an indexed pool: a request gets either whole
// devices, or a part of a single device. The package is pure, and a Pool is not safe for concurrent
// use.
package alloc

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Request is what one task needs. The zero value needs nothing.
type Request struct {
	Memory    int64
	MilliGPUs int
	GPUMemory int64 // on each device
	Resources []protocol.Amount
}

// RequestOf returns the part of a task's needs that a Pool allocates.
func RequestOf(n *protocol.Needs) Request {
	return Request{Memory: n.Memory, MilliGPUs: n.MilliGPUs, GPUMemory: n.GPUMemory, Resources: n.Resources}
}

// Exclusive reports whether r needs a GPU or a named resource.
func (r Request) Exclusive() bool { return r.GPUs() > 0 || len(r.Resources) > 0 }

// Grant is what a request was given. The zero value holds nothing.
type Grant struct {
	Memory    int64
	shares    []share // by ascending device
	resources []protocol.Amount
}

// Pool tracks which of a node's resources are in use.
type Pool struct {
	has  protocol.Needs // never modified
	used protocol.Usage
}

// New returns a pool of a node's resources, with nothing in use.
func New(has protocol.Needs) *Pool {
	return &Pool{has, protocol.Usage{GPUs: make([]protocol.GPUUsage, len(has.GPUs)), Resources: make([]int, len(has.Resources))}}
}

// Restore returns a pool with the usage that a node has reported.
func Restore(has protocol.Needs, used protocol.Usage) *Pool {
	p := New(has)
	p.used.Memory = used.Memory
	copy(p.used.GPUs, used.GPUs)
	copy(p.used.Resources, used.Resources)
	return p
}

// Clone returns an independent copy of p.
func (p *Pool) Clone() *Pool { return Restore(p.has, p.used) }

// Empty returns a pool with the same resources, with nothing in use.
func (p *Pool) Empty() *Pool { return New(p.has) }

// Usage returns what is in use.
func (p *Pool) Usage() protocol.Usage { return p.Clone().used }

// FreeMemory returns the bytes that are not reserved.
func (p *Pool) FreeMemory() int64 { return max(0, p.has.Memory-p.used.Memory) }

// DominantShare returns the largest fraction that is in use of the memory, the GPUs or any named resource.
func (p *Pool) DominantShare() float64 {
	most := max(fraction(p.used.Memory, p.has.Memory), p.gpuShare())
	for i, a := range p.has.Resources {
		most = max(most, fraction(p.used.Resources[i], a.N))
	}
	return most
}

func fraction[N int | int64](part, whole N) float64 {
	if whole <= 0 {
		return 0
	}
	return float64(part) / float64(whole)
}

// Find returns the grant that r would get now, without taking it.
func (p *Pool) Find(r Request) (Grant, bool) {
	if r.Memory > p.FreeMemory() || !p.hasAmounts(r.Resources) {
		return Grant{}, false
	}
	shares, ok := p.findShares(r)
	if !ok {
		return Grant{}, false
	}
	return Grant{Memory: r.Memory, shares: shares, resources: r.Resources}, true
}

// Take grants r if all that it needs is free.
func (p *Pool) Take(r Request) (Grant, bool) {
	g, ok := p.Find(r)
	p.Claim(g)
	return g, ok
}

// Reclaim grants r on the GPUs with the given IDs, whether or not it is free. It leaves out the devices and the named
// resources that the node lacks.
func (p *Pool) Reclaim(r Request, gpus []string) Grant {
	g := Grant{Memory: r.Memory}
	g.resources = slices.DeleteFunc(slices.Clone(r.Resources), func(a protocol.Amount) bool { return indexOf(p.has.Resources, a.Name) < 0 })
	for device, gpu := range p.has.GPUs {
		if slices.Contains(gpus, gpu.ID) {
			s, _ := p.shareOf(r, device) // the task runs there, whatever the size
			g.shares = append(g.shares, s)
		}
	}
	p.Claim(g)
	return g
}

// Claim takes a grant that Find returned, on p or on a clone of p that has at least as much in use.
func (p *Pool) Claim(g Grant) { p.add(g, 1) }

// Release returns a grant to the pool.
func (p *Pool) Release(g Grant) { p.add(g, -1) }

func (p *Pool) add(g Grant, sign int) {
	p.used.Memory += int64(sign) * g.Memory
	for _, s := range g.shares {
		p.used.GPUs[s.device].Milli += sign * s.Milli
		p.used.GPUs[s.device].Memory += int64(sign) * s.Memory
	}
	for _, a := range g.resources {
		p.used.Resources[indexOf(p.has.Resources, a.Name)] += sign * a.N
	}
}

// Count returns how many copies of r could be granted now, up to limit.
func (p *Pool) Count(r Request, limit int) int {
	if r.Memory == 0 && !r.Exclusive() {
		return max(0, limit)
	}
	rest := p.Clone()
	for n := range limit {
		if _, ok := rest.Take(r); !ok {
			return n
		}
	}
	return max(0, limit)
}

// Earmark sets resources aside for a waiting request, so that later requests cannot take them. It
// reports whether all of r was free. An earmark cannot be released, so p should be a clone.
//
// Resources are set aside in a fixed order: GPUs, named resources, memory. Earmark stops after the
// first that is short, so a task that waits for a GPU keeps no memory idle.
func (p *Pool) Earmark(r Request) bool {
	shares, ok := p.findShares(r)
	if !ok {
		p.closeDevices(r)
		return false
	}
	p.Claim(Grant{shares: shares})
	ok = p.hasAmounts(r.Resources)
	for _, a := range r.Resources {
		if i := indexOf(p.has.Resources, a.Name); i >= 0 {
			p.used.Resources[i] += a.N
		}
	}
	if !ok {
		return false
	}
	ok = r.Memory <= p.FreeMemory()
	p.used.Memory += r.Memory
	return ok
}

// Admits reports whether all of a grant is free, including the devices that it names.
func (p *Pool) Admits(g Grant) bool {
	return g.Memory <= p.FreeMemory() && p.hasAmounts(g.resources) && !slices.ContainsFunc(g.shares, p.lacksShare)
}

// Lacks names the first resource of which too little is free for r, or returns "".
func (p *Pool) Lacks(r Request) string {
	if _, found := p.findShares(r); !found {
		return "GPUs"
	}
	if at := slices.IndexFunc(r.Resources, func(a protocol.Amount) bool { return p.free(a.Name) < a.N }); at >= 0 {
		return r.Resources[at].Name
	}
	if r.Memory > p.FreeMemory() {
		return "memory"
	}
	return ""
}

// Blocks reports whether g holds some of a resource that r lacks.
func (p *Pool) Blocks(g Grant, r Request) bool {
	if g.Memory > 0 && r.Memory > p.FreeMemory() {
		return true
	}
	if slices.ContainsFunc(r.Resources, func(a protocol.Amount) bool { return AmountOf(g.resources, a.Name) > 0 && p.free(a.Name) < a.N }) {
		return true
	}
	_, found := p.findShares(r)
	return !found && slices.ContainsFunc(g.shares, func(s share) bool { _, ok := p.shareOf(r, s.device); return ok })
}

func (p *Pool) hasAmounts(amounts []protocol.Amount) bool {
	return !slices.ContainsFunc(amounts, func(a protocol.Amount) bool { return p.free(a.Name) < a.N })
}

func (p *Pool) free(name string) int {
	if i := indexOf(p.has.Resources, name); i >= 0 {
		return p.has.Resources[i].N - p.used.Resources[i]
	}
	return 0
}

// AmountOf returns the units of a named resource in a list, or 0.
func AmountOf(amounts []protocol.Amount, name string) int {
	if i := indexOf(amounts, name); i >= 0 {
		return amounts[i].N
	}
	return 0
}

func indexOf(amounts []protocol.Amount, name string) int {
	return slices.IndexFunc(amounts, func(a protocol.Amount) bool { return a.Name == name })
}
