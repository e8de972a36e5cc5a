package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestLogRotation(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	output, err := os.Create(filepath.Join(t.TempDir(), "terminal"))
	check(err)
	defer output.Close()
	dir := t.TempDir()
	l := &logFile{path: filepath.Join(dir, "log"), fds: []int{int(output.Fd())}, limit: 4}
	check(l.open())
	defer func() { l.file.Close() }()
	check(l.redirect())
	write := func(text string) {
		fmt.Fprint(output, text)
		check(l.rotate())
	}
	for i := range 6 {
		write(fmt.Sprint(i, "a"))
		write(fmt.Sprint(i, "b"))
	}
	check(os.Remove(l.path))
	write("x") // the deleted file gets this
	write("y")
	want := map[string]string{"log": "y", "log.1": "5a5b", "log.2": "4a4b", "log.3": "3a3b"}
	files, err := os.ReadDir(dir)
	check(err)
	if len(files) != len(want) {
		t.Errorf("the files are %v, want %d", files, len(want))
	}
	for name, text := range want {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != text {
			t.Errorf("%s contains %q (%v), want %q", name, got, err, text)
		}
	}
}
