package mount

import (
	"bufio"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// helpers are the programs that mount for an ordinary user, the best first.
var helpers = []string{"fusermount3", "/bin/fusermount3", "fusermount", "/bin/fusermount"}

func helper() string {
	for _, name := range helpers {
		if at, err := exec.LookPath(name); err == nil {
			return at
		}
	}
	return ""
}

// usable fails with ErrNoFUSE and ErrNoHelper.
func usable() error {
	if os.Geteuid() != 0 && helper() == "" {
		return ErrNoHelper
	}
	dev, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoFUSE, err)
	}
	return dev.Close()
}

// detach takes a mount away from its folder, in use or not.
func detach(dir string, log *slog.Logger) {
	if !isOurs(dir) {
		return
	}
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if err != nil && helper() != "" {
		err = exec.Command(helper(), "-u", "-z", dir).Run()
	}
	if err != nil {
		log.Warn("not unmounted", "folder", dir, "error", err)
	}
}

// isOurs reports whether one of our mounts is on a folder.
func isOurs(dir string) bool { return mountedOn(dir) == "fuse."+name }

func isMounted(dir string) bool { return mountedOn(dir) != "" }

// mountedOn is the type of what is mounted on a folder, "" for nothing.
func mountedOn(dir string) string {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return ""
	}
	defer f.Close()
	found := ""
	for lines := bufio.NewScanner(f); lines.Scan(); {
		before, after, _ := strings.Cut(lines.Text(), " - ") // see proc(5)
		fields, kind := strings.Fields(before), strings.Fields(after)
		if len(fields) > 4 && len(kind) > 0 && unescape(fields[4]) == dir {
			found = kind[0] // the last is on top
		}
	}
	return found
}

// unescape reads a path of mountinfo, in which blanks are octal numbers.
func unescape(text string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(text)
}

// deviceOf is the number by which the kernel knows a mount, 0 if it cannot be told.
func deviceOf(dir string) uint64 {
	var st unix.Stat_t
	if unix.Lstat(dir, &st) != nil {
		return 0
	}
	return uint64(unix.Minor(st.Dev))
}

// abort has the kernel end all that waits for a mount.
func abort(device uint64, log *slog.Logger) {
	if device == 0 {
		return
	}
	at := "/sys/fs/fuse/connections/" + strconv.FormatUint(device, 10) + "/abort"
	if err := os.WriteFile(at, []byte("1"), 0o200); err != nil {
		log.Info("mount not aborted", "error", err)
	}
}
