package clierr

import (
	"errors"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
)

func TestExitStatus(t *testing.T) {
	failure := errors.New("failure")
	usage := Usage(&cobra.Command{Use: "run"}, failure)
	for want, err := range map[int]error{
		0:   nil,
		1:   Printed(failure),
		2:   cause.WithHint(usage, "hint"),
		130: cause.WithHint(&SignalError{Signal: syscall.SIGINT}, "hint"),
		255: WithStatus(usage, 255),
	} {
		if got := ExitStatus(err); got != want {
			t.Errorf("ExitStatus(%v) = %d, want %d", err, got, want)
		}
	}
}
