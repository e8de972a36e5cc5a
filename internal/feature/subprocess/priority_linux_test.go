package subprocess_test

import (
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
)

// TestProgramsHaveLowPriority checks that commands, and all threads of the child that runs modules,
// have a lower priority than the node.
func TestProgramsHaveLowPriority(t *testing.T) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		t.Fatal(err)
	}
	const priorityBase = 20 // getpriority returns 20 minus the niceness
	want := strconv.Itoa(min(priorityBase-priority+subprocess.SystemGuards().Nice, 19))
	p := newTestPool(t, subprocess.Config{Size: 1})
	for range 2 { // the second time the child has more threads
		r := runWith(t, p, subprocess.Run{Program: command.Single{Text: "nice; cut -d ' ' -f 19 /proc/$PPID/task/*/stat"}}, "")
		levels := strings.Fields(r.Out)
		if r.Err != nil || len(levels) < 3 {
			t.Fatalf("%v, printed %q", r.Err, r.Out)
		}
		for _, level := range levels {
			if level != want {
				t.Errorf("runs with a niceness of %s, want %s: %q", level, want, levels)
			}
		}
	}
}
