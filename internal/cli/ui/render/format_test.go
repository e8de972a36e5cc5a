package render

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
)

func TestFormat(t *testing.T) {
	for got, want := range map[string]string{
		quantity.FormatBytes(0):                         "0 B",
		quantity.FormatBytes(1023):                      "1023 B",
		quantity.FormatBytes(3 << 19):                   "1.5 MiB",
		quantity.FormatBytes(1<<63 - 1):                 "8.0 EiB",
		Duration(1234567 * time.Nanosecond):             "1ms",
		Duration(2345 * time.Millisecond):               "2.3s",
		Duration(90*time.Second + 400*time.Millisecond): "1m30s",
		Time(nil):                 "-",
		quantity.Count(1, "task"): "1 task",
		quantity.Count(0, "task"): "0 tasks",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
