package proc

import (
	"os"
	"slices"
	"testing"

	"github.com/prometheus/procfs"
)

func TestFromStat(t *testing.T) {
	stat := procfs.ProcStat{PID: 9, PPID: 1, PGRP: 2, UTime: 3, STime: 4, CUTime: 5, CSTime: 6, VSize: 8192, RSS: 2}
	for state, want := range map[string]Process{"R": {}, "Z": {Zombie: true}, "X": {Zombie: true}, "T": {Stopped: true}} {
		want.PID, want.Parent, want.Group, want.CPU, want.Reaped = 9, 1, 2, 7*Tick, 11*Tick
		want.Virtual, want.Resident = 8192, 2*int64(os.Getpagesize())
		stat.State = state
		if got := fromStat(stat); got != want {
			t.Errorf("state %s: got %+v, want %+v", state, got, want)
		}
	}
}

func TestStatusField(t *testing.T) {
	const invalid = -1
	for text, want := range map[string]int{
		"PPid:\t16\nPid:\t1\n":       16,
		"TracerPPid: 1\nPPid: 2":     2,
		"Name:\tPPid: 1\nPPid:\t7\n": 7,
		"Pid: 1\n":                   invalid,
		"PPid: many\n":               invalid,
		"PPid: -5\n":                 invalid,
		"":                           invalid,
	} {
		if got, err := parseStatusField(text, "PPid"); got != max(want, 0) || (err != nil) != (want == invalid) {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestBelow(t *testing.T) {
	all := []Process{{PID: 12, Parent: 11}, {PID: 20, Parent: 1}, {PID: 11, Parent: 10}, {PID: 10, Parent: 12}}
	if got, want := Below(all, 10), []Process{all[2], all[0]}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
