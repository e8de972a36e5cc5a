package alloc

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

const gib = 1 << 30

func withGPUs(sizes ...int64) protocol.Needs {
	has := protocol.Needs{Memory: 16 * gib, Resources: []protocol.Amount{{Name: "license", N: 3}}}
	for i, size := range sizes {
		has.GPUs = append(has.GPUs, protocol.GPU{ID: fmt.Sprint(i), Memory: size * gib})
	}
	return has
}

func TestDeviceChoice(t *testing.T) {
	whole, half := Request{MilliGPUs: 1000}, Request{MilliGPUs: 500}
	for name, c := range map[string]struct {
		sizes    []int64
		requests []Request
		want     []string // the devices of each request, or "-" if it must wait
	}{
		"whole devices":             {[]int64{8, 8}, []Request{whole, whole, whole}, []string{"0", "1", "-"}},
		"the smallest device":       {[]int64{24, 8}, []Request{whole, {MilliGPUs: 1000, GPUMemory: 20 * gib}}, []string{"1", "0"}},
		"too little memory":         {[]int64{8, 16}, []Request{{GPUMemory: 20 * gib}}, []string{"-"}},
		"fractions are packed":      {[]int64{8, 8}, []Request{half, half, whole}, []string{"0", "0", "1"}},
		"a fraction has one device": {[]int64{8, 8}, []Request{{MilliGPUs: 600}, {MilliGPUs: 600}, {MilliGPUs: 600}}, []string{"0", "1", "-"}},
		"sharing by memory": {[]int64{24}, []Request{{GPUMemory: 10 * gib}, whole, {GPUMemory: 10 * gib}, {GPUMemory: 10 * gib}},
			[]string{"0", "-", "0", "-"}},
		"a fraction takes its memory": {[]int64{24}, []Request{half, {GPUMemory: 20 * gib}}, []string{"0", "-"}},
		"several devices":             {[]int64{24, 8, 24}, []Request{{MilliGPUs: 2000, GPUMemory: 9 * gib}, {MilliGPUs: 2000}}, []string{"02", "-"}},
		"unknown memory":              {[]int64{0}, []Request{{GPUMemory: 1}, half, whole, half}, []string{"-", "0", "-", "0"}},
	} {
		p := New(withGPUs(c.sizes...))
		var got []string
		for _, r := range c.requests {
			ids := "-"
			if g, ok := p.Take(r); ok {
				ids = ""
				for _, d := range p.Devices(g) {
					ids += d.ID
				}
			}
			got = append(got, ids)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestEarmarkStopsAtFirstShortage(t *testing.T) {
	p := New(withGPUs(8, 8))
	p.Take(Request{MilliGPUs: 1000})
	if p.Earmark(Request{MilliGPUs: 2000, Memory: 16 * gib}) {
		t.Fatal("two GPUs were free")
	}
	if _, ok := p.Find(Request{MilliGPUs: 1}); ok {
		t.Error("the free GPU was not set aside")
	}
	if _, ok := p.Find(Request{Memory: 16 * gib}); !ok {
		t.Error("memory was set aside for a request that waits for GPUs")
	}
}

var requests = rapid.Custom(func(t *rapid.T) Request {
	r := Request{
		Memory:    rapid.Int64Range(0, 8).Draw(t, "memory") * gib,
		MilliGPUs: rapid.SampledFrom([]int{0, 0, 250, 333, 500, 1000, 2000}).Draw(t, "gpus"),
		GPUMemory: rapid.SampledFrom([]int64{0, 0, 3, 8, 20}).Draw(t, "GPU memory") * gib,
	}
	if n := rapid.IntRange(0, 4).Draw(t, "licenses"); n > 0 {
		r.Resources = []protocol.Amount{{Name: "license", N: n}}
	}
	return r
})

// holder is a granted request.
type holder struct {
	Request
	grant Grant
}

// checkHolders adds up the requests, without the pool's own accounting.
func checkHolders(t *rapid.T, p *Pool, holders []holder) {
	memory, licenses := int64(0), 0
	users := map[protocol.GPU][]Request{}
	for _, h := range holders {
		memory, licenses = memory+h.Memory, licenses+AmountOf(h.Resources, "license")
		devices := p.Devices(h.grant)
		if len(devices) != h.GPUs() {
			t.Fatalf("%+v got the devices %v", h.Request, devices)
		}
		for _, d := range devices {
			users[d] = append(users[d], h.Request)
		}
	}
	if memory > p.has.Memory || licenses > 3 {
		t.Fatalf("%d bytes and %d licenses are granted", memory, licenses)
	}
	for d, list := range users {
		milli, bytes, exclusive := 0, int64(0), false
		for _, r := range list {
			milli, bytes, exclusive = milli+min(r.MilliGPUs, 1000), bytes+r.GPUMemory, exclusive || r.MilliGPUs >= 1000
		}
		if milli > 1000 || bytes > d.Memory || exclusive && len(list) > 1 {
			t.Fatalf("device %v is granted to %+v", d, list)
		}
	}
}

func TestNothingIsOversubscribed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := New(withGPUs(rapid.SliceOfN(rapid.SampledFrom([]int64{0, 8, 24}), 0, 4).Draw(t, "sizes")...))
		var holders []holder
		t.Repeat(map[string]func(*rapid.T){
			"take": func(t *rapid.T) {
				r := requests.Draw(t, "request")
				count := p.Count(r, 1)
				g, ok := p.Take(r)
				if ok != (count == 1) {
					t.Fatalf("Count is %d, but Take reports %v", count, ok)
				}
				if ok {
					holders = append(holders, holder{r, g})
				}
			},
			"release": func(t *rapid.T) {
				if len(holders) == 0 {
					return
				}
				i := rapid.IntRange(0, len(holders)-1).Draw(t, "holder")
				r := requests.Draw(t, "waiting")
				p.Release(holders[i].grant)
				if g, ok := p.Find(r); ok != (p.Lacks(r) == "") || !p.Admits(g) || !p.Admits(holders[i].grant) {
					t.Fatalf("Find reports %v for %+v, which lacks %q; or a free grant is not admitted", ok, r, p.Lacks(r))
				}
				holders = slices.Delete(holders, i, i+1)
			},
			"": func(t *rapid.T) { checkHolders(t, p, holders) },
		})
		for _, h := range holders {
			p.Release(h.grant)
		}
		if !reflect.DeepEqual(p.Usage(), p.Empty().Usage()) {
			t.Fatalf("%+v is in use after all releases", p.Usage())
		}
	})
}
