//go:build e2e

package command

import (
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// TestSharedMemoryCountsOnce runs processes that share their parent's memory, and processes that
// allocate the same amount themselves.
func TestSharedMemoryCountsOnce(t *testing.T) {
	needs.Tools(t, "python3")
	p := newTestPool(t, subprocess.Config{Size: 1})
	const forks = `python3 -c '
import os, time
data = bytearray(b"x") * (100 << 20)
for i in range(4):
    if os.fork() == 0:
        own = bytearray(b"y") * (%d << 20)
        time.sleep(%d)
        os._exit(0)
for i in range(4):
    os.wait()
print(len(data) >> 20)
'`
	for _, c := range []struct {
		own, hold int // MiB, seconds
		kind      protocol.FailKind
	}{{1, 1, ""}, {60, 60, protocol.FailMemory}} {
		r := runWith(t, p, subprocess.Run{
			Program: Single{Text: fmt.Sprintf(forks, c.own, c.hold)}, Limits: subprocess.Limits{Memory: 250 << 20},
		}, "")
		if wantKind(t, r, c.kind); c.kind == "" && r.Out != "100\n" {
			t.Errorf("%q", r.Out)
		}
	}
}
