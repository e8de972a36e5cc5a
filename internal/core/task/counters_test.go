package task

import (
	"io"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestSecretsLeaveCountersIntact(t *testing.T) {
	var c counters
	_, _ = io.WriteString(c.writer("1", "hunter2"), // never fails
		"reporter:counter:keys,hunter2,12\nreporter:unavailable:no hunter2\n")
	got := c.all()
	if !slices.Contains(got, protocol.Counter{Group: "keys", Name: "***", N: 12}) || c.unavailable != "no ***" {
		t.Errorf("the counters are %v, and the reason is %q", got, c.unavailable)
	}
}
