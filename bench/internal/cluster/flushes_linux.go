package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Flushes returns how often the disk of a directory has flushed its cache, for all processes. The kernel counts
// that anyway, whereas tracing the calls of fsync would slow them. Concurrent calls may share a flush.
func Flushes(dir string) (count int64, known bool) {
	const field = 15 // see the kernel's Documentation/block/stat.rst
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return 0, false
	}
	device, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)))
	if err != nil {
		return 0, false
	}
	if _, err := os.Stat(device + "/partition"); err == nil { // only whole disks count flushes
		device = filepath.Dir(device)
	}

	text, _ := os.ReadFile(device + "/stat")
	fields := strings.Fields(string(text))
	if len(fields) <= field {
		return 0, false
	}
	count, err = strconv.ParseInt(fields[field], 10, 64)
	return count, err == nil && count > 0 // a disk without a cache has none
}
