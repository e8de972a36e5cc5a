package sshclient

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowOpeningIsAnOutage(t *testing.T) {
	for _, c := range []struct {
		takes  time.Duration
		opened bool
		want   []bool
	}{
		{checkEvery, true, nil},
		{time.Minute, true, []bool{true, false}},
		{time.Minute, false, []bool{true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reports []bool
			finish := watchOpening(t.Context(), func(interrupted bool) { reports = append(reports, interrupted) })
			time.Sleep(c.takes)
			finish(c.opened)
			if !slices.Equal(reports, c.want) {
				t.Errorf("%+v: got the reports %v", c, reports)
			}
		})
	}
}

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
