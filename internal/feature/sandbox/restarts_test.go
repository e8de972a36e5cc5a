//go:build linux && (amd64 || arm64)

package sandbox

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestRestartedSendRunsOnce(t *testing.T) {
	send := func(thread uint32, fd uint64, value int) *call {
		return &call{thread: thread, number: unix.SYS_SENDMSG, args: [6]uint64{fd}, value: value}
	}
	r := restarts{}
	r.expect(send(1, 3, 42))
	r.expect(send(2, 3, 43))
	if again := send(1, 3, 0); !r.resume(again) || again.value != 42 {
		t.Errorf("the repeat has the value %d, want 42", again.value)
	}
	if r.resume(send(1, 3, 0)) || r.resume(send(2, 4, 0)) {
		t.Error("a new message counts as a repeat")
	}
}

func TestOnlyRecentCUDANeedsThreadNames(t *testing.T) {
	for version, want := range map[string]bool{"": true, "x86_64 Kernel Module  550.54.15 ": false, "for x86_64  570.169 ": true} {
		if got := needsThreadNames([]string{"/dev/nvidiactl"}, version); got != want {
			t.Errorf("%q: got %t", version, got)
		}
	}
	if needsThreadNames([]string{"/dev/kfd"}, "") {
		t.Error("AMD's driver needs them")
	}
}
