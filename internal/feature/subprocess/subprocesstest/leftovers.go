package subprocesstest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// WantEmpty checks that no task left a directory or a process behind.
func WantEmpty(t testing.TB, p *Pool) {
	t.Helper()
	WantOnlySpares(t, p, 0)
}

// WantOnlySpares is like WantEmpty, but allows up to n empty directories that are kept for reuse.
func WantOnlySpares(t testing.TB, p *Pool, n int) {
	t.Helper()
	tasks, err := filepath.EvalSymlinks(filepath.Join(p.Dir, "tasks"))
	entries, _ := filepath.Glob(filepath.Join(tasks, "*", "*")) // includes the pool's lock
	files, _ := filepath.Glob(filepath.Join(tasks, "*", "*", "*"))
	if err != nil || len(entries) > 1+n || len(files) > 0 {
		t.Errorf("left in the pool's directory: %v, %v, %v", entries, files, err)
	}
	if left := ProcessesOf(tasks); len(left) > 0 {
		t.Errorf("processes left: %v", left)
	}
}

// ProcessesOf lists the processes whose environment names dir.
func ProcessesOf(dir string) []string {
	var found []string
	paths, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, path := range paths {
		env, err := os.ReadFile(path)
		if err == nil && bytes.Contains(env, []byte("="+dir)) {
			found = append(found, path)
		}
	}
	return found
}

// Eventually polls until the condition is true.
func Eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within 30 s", what)
		}
	}
}
