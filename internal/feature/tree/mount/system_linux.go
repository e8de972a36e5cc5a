package mount

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// helpers lists the programs that mount for users other than root, in order of preference.
var helpers = []string{"fusermount3", "/bin/fusermount3", "fusermount", "/bin/fusermount"}

func helper() string {
	for _, name := range helpers {
		if at, err := exec.LookPath(name); err == nil {
			return at
		}
	}
	return ""
}

// checkFUSE fails with ErrNoFUSE or ErrNoHelper if this process cannot mount.
func checkFUSE() error {
	if os.Geteuid() != 0 && helper() == "" {
		return ErrNoHelper
	}
	dev, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoFUSE, err)
	}
	return dev.Close()
}

// detach lazily unmounts a meshnode mount, even if it is in use.
func detach(dir string, log *slog.Logger) {
	if !isOurs(dir) {
		return
	}
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if err != nil && helper() != "" {
		err = exec.Command(helper(), "-u", "-z", dir).Run()
	}
	if err != nil {
		log.Warn("failed to unmount", "folder", dir, "error", err)
	}
}

// isOurs reports whether a meshnode file system is mounted on dir.
func isOurs(dir string) bool { return mountedOn(dir) == "fuse."+fsName }

func isMounted(dir string) bool { return mountedOn(dir) != "" }

// mountedOn returns the type of the file system that is mounted on dir, if any.
func mountedOn(dir string) string {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without the file, no mount is known
	found := ""
	for line := range strings.Lines(string(mounts)) {
		before, after, _ := strings.Cut(line, " - ") // see proc(5)
		fields, kind := strings.Fields(before), strings.Fields(after)
		if len(fields) > 4 && len(kind) > 0 && unescape(fields[4]) == dir {
			found = kind[0] // the last mount hides earlier ones
		}
	}
	return found
}

// unescape decodes the octal escapes in a path from mountinfo.
func unescape(text string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(text)
}

// deviceOf returns the number of a mount's FUSE connection, or 0 if it is unknown.
func deviceOf(dir string) uint64 {
	var st unix.Stat_t
	if unix.Lstat(dir, &st) != nil {
		return 0
	}
	return uint64(unix.Minor(st.Dev))
}

// abort makes the kernel fail all pending and future requests to a mount.
func abort(device uint64, log *slog.Logger) {
	if device == 0 {
		return
	}
	at := "/sys/fs/fuse/connections/" + strconv.FormatUint(device, 10) + "/abort"
	if err := os.WriteFile(at, []byte("1"), 0o200); err != nil {
		log.Info("failed to abort the FUSE connection", "error", err)
	}
}
