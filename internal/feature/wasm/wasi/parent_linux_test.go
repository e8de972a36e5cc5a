package wasi

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
)

// TestKilledNodeLeavesNoModule kills a pool's process while a module is in an infinite loop.
func TestKilledNodeLeavesNoModule(t *testing.T) {
	endless := moduleFile(t, assemble(assembly{code: []byte{0x03, 0x40, 0x0c, 0, 0x0b}}))
	node, _ := subprocesstest.StartNode(t, t.TempDir(), endless)
	defer node.Process.Kill()
	var child int
	subprocesstest.Eventually(t, "the module is looping", func() bool {
		for _, p := range proc.Descendants(node.Process.Pid) {
			if p.CPU >= 300*time.Millisecond { // more than starting takes
				child = p.PID
			}
		}
		return child != 0
	})
	_ = node.Process.Kill()
	_ = node.Wait()
	subprocesstest.Eventually(t, "the child has exited", func() bool {
		p, err := proc.Read(child)
		return err != nil || p.Zombie
	})
}
