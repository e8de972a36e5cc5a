package command

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// TestStoppedCommand checks that a command stopped by a signal is killed if MaxStopped is set,
// and otherwise waits to be continued.
func TestStoppedCommand(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, subprocess.Config{Size: 1})
	stops := Single{Text: "kill -STOP $$", MaxStopped: 2 * sampleInterval}
	r := runWith(t, p, subprocess.Run{Program: stops}, "")
	wantKind(t, r, protocol.FailTrap)
	later := Single{Text: "(sleep 0.5; kill -CONT $$) & kill -STOP $$; echo on", MaxStopped: time.Minute}
	if r := runWith(t, p, subprocess.Run{Program: later}, ""); r.Err != nil || r.Out != "on\n" {
		t.Errorf("%v, printed %q", r.Err, r.Out)
	}
}
