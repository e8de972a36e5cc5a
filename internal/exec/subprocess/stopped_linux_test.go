package subprocess

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestStoppedCommand checks that a command stopped by a signal is killed if Program.Stopped is set,
// and otherwise waits to be continued.
func TestStoppedCommand(t *testing.T) {
	t.Parallel()
	p := newTestPool(t, Config{Size: 1})
	stops := Program{Kind: protocol.Exec, Command: "kill -STOP $$", Stopped: 2 * sampleInterval}
	r := runWith(t, p, Run{Program: stops}, "")
	wantKind(t, r, protocol.FailTrap)
	later := Program{Kind: protocol.Exec, Command: "(sleep 0.5; kill -CONT $$) & kill -STOP $$; echo on", Stopped: time.Minute}
	if r := runWith(t, p, Run{Program: later}, ""); r.err != nil || r.out != "on\n" {
		t.Errorf("%v, printed %q", r.err, r.out)
	}
}
