package worker

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestBuiltinTaskWaitsOnlyForBuiltinTasks(t *testing.T) {
	var builtin protocol.Needs
	wide := protocol.Needs{Kinds: oneSlot.Kinds, Cores: 2}
	for name, occupy := range map[string]func(*gpuNode){
		"commands, with more in the queue": func(n *gpuNode) {
			for range 3 {
				n.award("long", oneSlot, protocol.Turn{})
			}
		},
		"a script": func(n *gpuNode) { n.award("long", wide, protocol.Turn{Cores: 2, Script: true}) },
		"a wide command that blocks the queue": func(n *gpuNode) {
			n.award("long", oneSlot, protocol.Turn{})
			n.award("wide", wide, protocol.Turn{Cores: 2})
		},
		"processes of a pool": func(n *gpuNode) {
			n.w.TakeSlot(n.now, 1, Caller{})
			n.w.TakeSlot(n.now, 2, Caller{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newGPUNode(t, 2)
			occupy(n)
			n.want(true, "first", builtin)
			n.want(false, "command", oneSlot)
			if _, starts := grants(n.award("second", builtin, protocol.Turn{})); starts != 0 {
				t.Fatal("two tasks run in the spare slot")
			}
			before, _ := n.w.Load()
			n.w.Ended(n.now, "first", protocol.Key{}, 0)
			if after, _ := n.w.Load(); after != before || n.w.running[after-1].job != "second" {
				t.Errorf("%d tasks run instead of %d, or the second one did not get the spare slot", after, before)
			}
		})
	}
}

func TestBuiltinTasksAloneStayWithinTheSlots(t *testing.T) {
	n := newGPUNode(t, 1)
	n.want(true, "first", protocol.Needs{})
	if _, starts := grants(n.award("second", protocol.Needs{}, protocol.Turn{})); starts != 0 {
		t.Error("two built-in tasks run in one slot")
	}
}

func TestSpareSlotHasNoSpareMemory(t *testing.T) {
	n := newGPUNode(t, 1)
	n.want(true, "long", protocol.Needs{Kinds: oneSlot.Kinds, Memory: 8 * gib})
	n.want(false, "sort", protocol.Needs{Memory: gib})
	n.want(true, "last", protocol.Needs{})
}
