package member

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

const gib = 1 << 30

func TestRetryGoesToNodeWithMemory(t *testing.T) {
	nodes := []Node{{ID: "small", Has: protocol.Needs{Memory: gib}}, {ID: "large", Has: protocol.Needs{Memory: 4 * gib}}}
	for memory, want := range map[int64]int{0: 2, gib: 2, 2 * gib: 1, 9 * gib: 1} {
		if got := WithMemory(nodes, memory); len(got) != want || got[want-1].ID != "large" {
			t.Errorf("%d bytes fit on %v", memory, got)
		}
	}
}

func TestRefusalsNameTheLargestOffer(t *testing.T) {
	nodes := []Node{
		{ID: "a", Has: protocol.Needs{Name: "attic", Cores: 4, GPUs: []protocol.GPU{{Memory: 8 * gib}, {Memory: 16 * gib}}}},
		{ID: "b", Has: protocol.Needs{Name: "barn", Cores: 8, GPUs: []protocol.GPU{{Memory: 24 * gib}}, Resources: []protocol.Amount{{Name: "license", N: 2}}}},
	}
	for want, needs := range map[string]protocol.Needs{
		"2 GPUs, from node attic":                 {MilliGPUs: 3000},
		"24576 MiB of GPU memory, from node barn": {GPUMemory: 40 * gib},
		"8192 MiB of GPU memory, from node attic": {MilliGPUs: 2000, GPUMemory: 10 * gib},
		"2 of license, from node barn":            {Resources: []protocol.Amount{{Name: "license", N: 3}}},
		"4 slots, from node attic":                {Cores: 8, Nodes: []string{"attic"}},
	} {
		if got := LargestOffer(nodes, needs); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if nodes[0].Can(needs) == "" || nodes[1].Can(needs) == "" {
			t.Errorf("a node can run %+v", needs)
		}
	}
}
