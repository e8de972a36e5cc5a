package main

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/quantity"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

func TestByteSizeReadsWhatItPrints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := byteSize(rapid.Int64Range(1, 1<<62).Draw(t, "size"))
		var again byteSize
		if err := again.Set(b.String()); err != nil || again != b {
			t.Errorf("%d became %d, %v", b, again, err)
		}
	})
}

func TestFormat(t *testing.T) {
	for got, want := range map[string]string{
		formatBytes(0):                                        "0 B",
		formatBytes(1023):                                     "1023 B",
		formatBytes(3 << 19):                                  "1.5 MiB",
		formatBytes(1<<63 - 1):                                "8.0 EiB",
		formatDuration(1234567 * time.Nanosecond):             "1ms",
		formatDuration(2345 * time.Millisecond):               "2.3s",
		formatDuration(90*time.Second + 400*time.Millisecond): "1m30s",
		formatTime(nil):                                       "-",
		count(1, "task"):                                      "1 task",
		count(0, "task"):                                      "0 tasks",
		shellWord("/tmp/a"):                                   "/tmp/a",
		shellWord("it's"):                                     `'it'\''s'`,
		shellWord(""):                                         "''",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExactBytesReadsBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(1, 1<<52).Draw(t, "size")
		if rapid.Bool().Draw(t, "even") {
			n = n >> 30 << 20
		}
		if again, err := quantity.Bytes(exactBytes(max(n, 1))); err != nil || again != max(n, 1) {
			t.Errorf("%d became %q, %d, %v", n, exactBytes(max(n, 1)), again, err)
		}
	})
}
