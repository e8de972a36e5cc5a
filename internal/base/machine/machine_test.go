package machine

import (
	"errors"
	"io/fs"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/disk"
)

func TestOffer(t *testing.T) {
	const physical = 16 << 30
	for limit, want := range map[int64]int64{0: physical, 512 << 20: 384 << 20, 8 << 30: 7680 << 20, 64 << 30: physical} {
		if got := TaskMemory(cgroup.Limits{Memory: limit}, physical); got != want {
			t.Errorf("with a limit of %d bytes, tasks get %d, want %d", limit, got, want)
		}
	}
	all := runtime.NumCPU()
	for quota, want := range map[float64]int{0: all, 0.1: 1, 1: 1, 1.5: min(2, all), 1e6: all} {
		if got := Cores(cgroup.Limits{Cores: quota}); got != want {
			t.Errorf("a quota of %v gives %d cores, want %d", quota, got, want)
		}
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
