package subprocess

import (
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/protocol"
)

// TestProgramsHaveLowPriority checks that commands, and all threads of the child that runs modules,
// have a lower priority than the node.
func TestProgramsHaveLowPriority(t *testing.T) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		t.Fatal(err)
	}
	want := strconv.Itoa(min(priorityBase-priority+niceness, 19))
	p := newTestPool(t, Config{Size: 1})
	for range 2 { // the second time the child has more threads
		r := runWith(t, p, Run{Program: Program{Kind: protocol.Exec, Command: "nice; cut -d ' ' -f 19 /proc/$PPID/task/*/stat"}}, "")
		levels := strings.Fields(r.out)
		if r.err != nil || len(levels) < 3 {
			t.Fatalf("%v, printed %q", r.err, r.out)
		}
		for _, level := range levels {
			if level != want {
				t.Errorf("runs with a niceness of %s, want %s: %q", level, want, levels)
			}
		}
	}
}
