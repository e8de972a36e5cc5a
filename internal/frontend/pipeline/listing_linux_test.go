package pipeline

import (
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// watchReads returns a function that reports how often each directory has been read since. It counts the runs of
// reads that end with closing the directory.
func watchReads(t *testing.T, dirs ...string) func() map[string]int {
	t.Helper()
	events, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(events) })
	names := map[int]string{}
	for _, dir := range dirs {
		watch, err := unix.InotifyAddWatch(events, dir, unix.IN_ACCESS|unix.IN_CLOSE_NOWRITE)
		if err != nil {
			t.Fatal(err)
		}
		names[watch] = dir
	}

	return func() map[string]int {
		buffer := make([]byte, 1<<20)
		size, _ := unix.Read(events, buffer) // it fails without events
		reads := map[string]int{}
		reading := map[string]bool{}
		for rest := buffer[:max(size, 0)]; len(rest) > 0; {
			dir := names[int(binary.NativeEndian.Uint32(rest))]
			mask := binary.NativeEndian.Uint32(rest[4:])
			nameSize := binary.NativeEndian.Uint32(rest[12:])
			rest = rest[unix.SizeofInotifyEvent+nameSize:]
			switch {
			case nameSize > 0: // the event is about an entry
			case mask&unix.IN_ACCESS != 0:
				reading[dir] = true
			case reading[dir]:
				reads[dir]++
				reading[dir] = false
			}
		}
		return reads
	}
}

func TestEachDirectoryIsReadOnce(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		want    map[string]int
	}{
		"a project":        {Options{Project: true}, map[string]int{".": 1, "a": 1, "a/b": 1, "ignored": 1}},
		"all of a project": {Options{ProjectAll: true}, map[string]int{".": 1, "a": 1, "a/b": 1, "ignored": 1}},
		"also named":       {Options{Project: true, Files: []string{"a", "ignored"}}, map[string]int{".": 1, "a": 1, "a/b": 1, "ignored": 1}},
		"only named":       {Options{Files: []string{"a"}}, map[string]int{"a": 1, "a/b": 1}},
		// The build adds a lock file.
		"after a build": {Options{ProjectAll: true, PythonEnv: "."}, map[string]int{".": 2, "a": 2, "a/b": 2, "ignored": 2}},
	} {
		t.Run(name, func(t *testing.T) {
			writeScript(t, "make") // which may run any file
			t.Setenv("VIRTUAL_ENV", "")
			t.Setenv("CONDA_PREFIX", "")
			err := errors.Join(os.MkdirAll("a/b", 0o700), os.Mkdir("ignored", 0o700), os.WriteFile(".gitignore", []byte("ignored"), 0o600))
			if err != nil {
				t.Fatal(err)
			}

			reads := watchReads(t, ".", "a", "a/b", "ignored")
			c.options.Words = []string{"job.sh"}
			if _, err := upload(t, c.options, func() {}); err != nil {
				t.Fatal(err)
			}
			if got := reads(); !maps.Equal(got, c.want) {
				t.Errorf("read %v, want %v", got, c.want)
			}
		})
	}
}
