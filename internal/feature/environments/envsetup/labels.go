package envsetup

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
)

// pythonsLabel starts the label with the minor versions in PATH, such as 3.9+3.12. It ends with "unknown" if
// the name of an interpreter does not tell its version. The Python module worker_platforms reads it.
const pythonsLabel = "meshnode/pythons="

const (
	// oldestPython and newestPython bound the minor versions of Python 3 that are looked for.
	oldestPython, newestPython = 9, 24
	versionTimeout             = 10 * time.Second
)

var releasePattern = regexp.MustCompile(`\d+\.\d+`)

// Labels returns the automatic labels that describe this machine's Pythons and, if it is known, its C library.
func Labels() []string {
	labels := []string{pythonsLabel + strings.Join(pythons(), "+")}
	if name := libc(); name != "" {
		labels = append(labels, envspec.LibcLabel+name)
	}
	return labels
}

// pythons goes by the names of files, because starting each interpreter would delay the node.
func pythons() (versions []string) {
	linked := map[string]bool{}
	for _, name := range []string{"python3", "python"} {
		if path, err := exec.LookPath(name); err == nil {
			target, _ := filepath.EvalSymlinks(path) // it exists
			linked[filepath.Base(target)] = true
		}
	}
	for minor := oldestPython; minor <= newestPython; minor++ {
		version := "3." + strconv.Itoa(minor)
		if _, err := exec.LookPath("python" + version); err == nil || linked["python"+version] {
			versions = append(versions, version)
		}
	}
	for name := range linked {
		if !releasePattern.MatchString(name) {
			return append(versions, "unknown")
		}
	}
	return versions
}

var libc = sync.OnceValue(func() string {
	if runtime.GOOS == "darwin" {
		return askRelease("macOS", "/usr/bin/sw_vers", "-productVersion")
	}
	if name := askRelease("glibc", "/usr/bin/getconf", "GNU_LIBC_VERSION"); name != "" {
		return name
	}
	if linkers, _ := filepath.Glob("/lib/ld-musl-*"); len(linkers) > 0 {
		return "musl"
	}
	return ""
})

// askRelease returns a name with the release that a program prints, or "".
func askRelease(name, program, argument string) string {
	ctx, cancel := context.WithTimeout(context.Background(), versionTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, argument).Output()
	release := releasePattern.Find(out)
	if err != nil || release == nil {
		return ""
	}
	return name + "-" + string(release)
}
