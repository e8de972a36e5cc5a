package race

import (
	"bytes"
	"compress/flate"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTargetsOfLinks(t *testing.T) {
	for _, c := range []struct {
		link, race string
		mesh, one  float64
		met        bool
	}{
		{"20mbit", "lines", 0.4, 0.2, true},
		{"20mbit", "lines", 0.6, 0.2, false},
		{"1gbit", "sort", 11, 10, true},
		{"1gbit", "sort", 12, 10, false},
		{"200mbit", "mapper", 10, 10, true},
		{"1gbit", "mapper", 6, 10, false},
		{"1Gbit", "mapper", 5.8, 10, true},
	} {
		o, err := parse([]string{"--link", c.link, "--cases", c.race, "--check"}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		var table strings.Builder
		err = report(&table, o, []trial{{Case: c.race, Seconds: map[string]float64{meshName: c.mesh, oneNodeName: c.one}}})
		if (err == nil) != c.met {
			t.Errorf("%+v: %v\n%s", c, err, &table)
		}
	}
}

func TestBadRatesAreRefused(t *testing.T) {
	for _, rate := range []string{"", "20", "0mbit", "-1gbit", "20mb", "99999999999gbit"} {
		if _, err := parse([]string{"--link", rate}, io.Discard); err == nil {
			t.Errorf("--link %q was accepted", rate)
		}
	}
}

func TestLinesDoNotCompress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in")
	verify, err := writeLines(path, 1000, 1, anyBytes())
	if err != nil {
		t.Fatal(err)
	}
	if verify(path) == nil {
		t.Error("the unsorted input passes as the answer")
	}
	lines, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestCompression)
	_, _ = w.Write(lines)
	if err := w.Close(); err != nil || len(lines) != 1000*lineBytes || compressed.Len() < len(lines)*95/100 {
		t.Errorf("%d bytes compress to %d: %v", len(lines), compressed.Len(), err)
	}
}
