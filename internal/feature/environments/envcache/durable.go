package envcache

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// An image has too many files to check at each use, and too many bytes to flush before its first. So its
// entries record the boot in which they were written, during which the kernel has all their data. After
// a reboot, they count only if Flush has marked them.

// flushedName is a file of an entry that is empty until the entry is on the disk.
const flushedName = "flushed"

// currentBoot identifies this boot of the machine, or else this process.
var currentBoot = sync.OnceValue(func() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || len(id) == 0 {
		return rand.Text()
	}
	return strings.TrimSpace(string(id))
})

// isDurable reports whether no power failure can have damaged an entry that Install has made. It is true
// of trees, whose content is checked instead.
func isDurable(path string, d description) bool {
	return d.Boot == "" || d.Boot == currentBoot() || isFlushed(path)
}

// IsFlushed reports whether the entry will survive a reboot.
func (h *Held) IsFlushed() bool { return isFlushed(h.Dir) }

func isFlushed(path string) bool {
	info, err := os.Stat(filepath.Join(path, flushedName))
	return err == nil && info.Size() > 0
}

// Flush makes entries that Install has made survive a reboot, in order. It skips those that are gone,
// and does not lock them.
func (c Cache) Flush(digests []string) error {
	var marks []*os.File // opened first, so that an entry which is replaced meanwhile is not marked
	for _, digest := range digests {
		if mark, err := os.OpenFile(filepath.Join(c.path("", digest), flushedName), os.O_WRONLY, 0); err == nil {
			defer mark.Close()
			marks = append(marks, mark)
		}
	}
	if len(marks) == 0 {
		return nil
	}
	if err := disk.SyncFileSystem(marks[0]); err != nil {
		return err
	}
	for _, mark := range marks {
		if _, err := mark.WriteString("yes\n"); err != nil {
			return err
		}
	}
	return nil
}
