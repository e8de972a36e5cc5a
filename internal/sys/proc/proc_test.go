package proc

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestParseStat(t *testing.T) {
	const rest = " 1 2 0 0 0 0 0 0 0 0 3 4 5 6 20 0 1 0 0 8192 2 0\n"
	for state, want := range map[string]Process{"R": {}, "Z": {Zombie: true}, "X": {Zombie: true}, "T": {Stopped: true}} {
		want.PID, want.Parent, want.Group, want.CPU, want.Reaped = 9, 1, 2, 7*Tick, 11*Tick
		want.Virtual, want.Resident = 8192, 2*int64(os.Getpagesize())
		if got, err := parseStat(9, "9 (a) Z 7) "+state+rest); got != want || err != nil {
			t.Errorf("state %s: got %+v, %v; want %+v", state, got, err, want)
		}
	}
	for _, stat := range []string{"", "9 (a) R 1 2", "9 (a) R x" + rest} {
		if got, err := parseStat(9, stat); err == nil {
			t.Errorf("%q: got %+v, want an error", stat, got)
		}
	}
}

func TestField(t *testing.T) {
	const invalid = -1
	path := filepath.Join(t.TempDir(), "status")
	for text, want := range map[string]int64{
		"Pss:       16384 kB\nRss:  1 kB\n": 16 << 20,
		"SwapPss: 1 kB\nPss: 2 kB":          2 << 10,
		"Pss_Anon: 1 kB\nPss:\t0\n":         0,
		"Name:\tPss: 1\nPss:\t7\n":          7,
		"Rss: 1 kB\n":                       invalid,
		"Pss: lots\n":                       invalid,
		"Pss: -5 kB\n":                      invalid,
		"":                                  invalid,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Field(path, "Pss"); got != max(want, 0) || (err != nil) != (want == invalid) {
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
