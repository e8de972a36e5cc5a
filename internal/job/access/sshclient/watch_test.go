package sshclient

import (
	"bytes"
	"io"
	"slices"
	"testing"
)

func TestWatchReportsEachOutageOnce(t *testing.T) {
	var reports []bool
	w := &watchedStream{
		ReadWriteCloser: struct {
			io.ReadWriter
			io.Closer
		}{ReadWriter: bytes.NewBufferString("abcd")},
		observe: func(interrupted bool) { reports = append(reports, interrupted) },
	}
	for _, step := range []struct {
		checks, probes int // before the next byte
		want           []bool
	}{
		{1, 0, nil},
		{maxQuiet, 1, nil},
		{maxQuiet + 1, 1, []bool{true, false}},
		{100, 1, []bool{true, false}},
	} {
		reports = nil
		probes := 0
		for range step.checks {
			if w.check() {
				probes++
			}
		}
		if _, err := w.Read(make([]byte, 1)); err != nil || probes != step.probes || !slices.Equal(reports, step.want) {
			t.Errorf("%+v: got %d probes, the reports %v and %v", step, probes, reports, err)
		}
	}
}
