package gpu

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// NVIDIA's libraries must have the version of the kernel's module, so an image cannot bring them along. The
// libraries of other makers belong to the image.

var (
	// driverLibrary matches the names of the driver's libraries, and otherLibrary those of NVIDIA's other programs.
	driverLibrary = regexp.MustCompile(`^lib(cuda|cudadebugger|nvcuvid|nvoptix|nvidia-[\w-]+|(EGL|GLX)_nvidia)\.so(\.[\d.]+)?$`)
	otherLibrary  = regexp.MustCompile(`^libnvidia-(container|gtk)`)

	driverPrograms = []string{"nvidia-smi", "nvidia-debugdump", "nvidia-cuda-mps-control", "nvidia-cuda-mps-server"}

	// libraryDirs are where distributions and container engines install the driver.
	libraryDirs = []string{
		"/usr/lib/" + cmp.Or(map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH], runtime.GOARCH) + "-linux-gnu",
		"/usr/lib64", "/usr/lib", "/usr/local/nvidia/lib64", "/run/opengl-driver/lib",
	}
)

// Driver lists the files of NVIDIA's driver. Each map leads from a name to a local path without links.
type Driver struct{ Libraries, Programs map[string]string }

// FindDriver searches LD_LIBRARY_PATH, the system's directories and PATH. The first file of a name counts. It
// leaves out the files for which usable is false.
func FindDriver(getenv func(string) string, usable func(path string) bool) Driver {
	d := Driver{Libraries: map[string]string{}, Programs: map[string]string{}}
	add := func(files map[string]string, dir, name string) {
		if files[name] != "" || !filepath.IsAbs(dir) {
			return
		}
		path, err := filepath.EvalSymlinks(filepath.Join(dir, name))
		if err == nil && usable(path) && isNative(path) {
			files[name] = path
		}
	}
	for _, dir := range slices.Concat(filepath.SplitList(getenv("LD_LIBRARY_PATH")), libraryDirs) {
		for _, name := range librariesIn(dir) {
			add(d.Libraries, dir, name)
		}
	}
	for _, dir := range filepath.SplitList(getenv("PATH")) {
		for _, name := range driverPrograms {
			add(d.Programs, dir, name)
		}
	}
	return d
}

// isNative reports whether a file can be read, and is not for 32-bit programs.
func isNative(path string) bool {
	const elf32 = "\x7fELF\x01"
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len(elf32))
	_, err = f.Read(start)
	return err == nil && !strings.HasPrefix(string(start), elf32)
}

// SearchDirs returns the directories of LD_LIBRARY_PATH that hold the driver. Some clouds provide it only that way.
// It omits those in which the linker finds the driver anyway, because all libraries of a directory in that variable
// take precedence over a task's own.
func SearchDirs(getenv func(string) string) []string {
	dirs := filepath.SplitList(getenv("LD_LIBRARY_PATH"))
	return slices.DeleteFunc(dirs, func(dir string) bool { return len(librariesIn(dir)) == 0 || linkerSearches(dir) })
}

// linkerSearches reports whether a directory has the C library, or a driver that is in the linker's cache.
func linkerSearches(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, "libc.so.6")); err == nil {
		return true
	}
	cache, _ := os.ReadFile("/etc/ld.so.cache") // not every system has one
	return strings.Contains(string(cache), "\x00"+filepath.Join(dir, "libcuda.so.1")+"\x00")
}

// librariesIn returns the names of the driver's libraries in a directory.
func librariesIn(dir string) (names []string) {
	if !filepath.IsAbs(dir) || filepath.Base(dir) == "stubs" { // the toolkit's stubs are only for linking
		return nil
	}
	entries, _ := os.ReadDir(dir) // most of them are missing
	for _, e := range entries {
		if driverLibrary.MatchString(e.Name()) && !otherLibrary.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}
