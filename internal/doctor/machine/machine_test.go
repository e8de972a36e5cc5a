package machine

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/sys/disk"
)

func TestCgroupLimits(t *testing.T) {
	for text, want := range map[string]float64{
		"150000 100000\n": 1.5, "max 100000\n": 0, "": 0, "1": 0, "0 100000": 0, "-5 100000": 0, "5 0": 0, "NaN 5": 0, "+Inf 5": 0,
	} {
		if got := parseCPUMax(text); got != want {
			t.Errorf("cpu.max %q grants %v cores, want %v", text, got, want)
		}
	}
	for text, want := range map[string]int64{
		"1073741824\n": 1 << 30, "max\n": 0, "": 0, "-1": 0, "9223372036854771712\n": 0,
	} {
		if got := parseMemoryMax(text); got != want {
			t.Errorf("memory.max %q grants %d bytes, want %d", text, got, want)
		}
	}
	if stricter(0, int64(5)) != 5 || stricter(int64(5), 0) != 5 || stricter(3, int64(5)) != 3 || stricter(0, int64(0)) != 0 {
		t.Error("stricter returned the wrong limit")
	}
}

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	d, err := disk.SpaceOf(dir)
	if err != nil || d.Total <= 0 || d.Free < 0 || d.Free > d.Total {
		t.Errorf("%+v, %v", d, err)
	}
	if err := Writable(dir); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) != 0 {
		t.Errorf("left behind: %v", left)
	}
	none := filepath.Join(dir, "none")
	if err := Writable(none); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
	if _, err := disk.SpaceOf(none); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
	if n, err := MaxFiles(); err != nil || n < 16 {
		t.Errorf("%d files, %v", n, err)
	}
}
