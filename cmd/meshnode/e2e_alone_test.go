//go:build e2e

package main_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestLoneNodeSaysThatItHasTheOnlyCopy(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	for args, want := range map[string]bool{
		"submit -- true":           true,
		"each --detach echo ::: a": true,
		"put main.go /a":           true,
		"put - /b":                 true,
		"add main.go":              true,
		"put --copies 1 - /c":      false,
	} {
		if _, errout, status := a.run(strings.Fields(args)...); status != 0 || strings.Contains(errout, "the only copy") != want {
			t.Errorf("%s: status %d, want a note about the only copy: %v\n%s", args, status, want, errout)
		}
	}
}

func TestDetachedEachWaitsForAnOfflineWorker(t *testing.T) {
	m := newMachine(t)
	laptop := m.start("laptop")
	worker := m.start("worker", "--allow-exec", "--join", laptop.invite())
	m.meets(laptop, worker)
	laptop.must("each", "true", ":::", "a") // the laptop now knows what the worker can run
	worker.interrupt()
	m.meets(laptop)

	jobs := []string{laptop.must("each", "--detach", "echo", ":::", "a"), laptop.must("each", "--detach", "--on", "worker", "echo", ":::", "a")}
	laptop.fails(255, "no live node", "each", "echo", ":::", "a")
	laptop.fails(255, "no live node", "each", "--detach", "--on", "laptop", "echo", ":::", "a")
	m.start("worker", "--allow-exec")
	for _, job := range jobs {
		laptop.must("job", "wait", strings.TrimSpace(job))
		if got := laptop.must("job", "result", strings.TrimSpace(job)); !strings.HasSuffix(got, "a\n") {
			t.Errorf("the job printed %q, want a", got)
		}
	}
}

func TestDetachedNodeOutlivesTheReaderOfItsBanner(t *testing.T) {
	a := newMachine(t).unstarted("a")
	reader, closed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer closed.Close()
	reader.Close()
	start := exec.Command(a.bin, "--dir", a.home, "start", "--detach", "--allow-exec", onLoopback)
	start.Stdout, start.Stderr = closed, closed
	if err := start.Run(); err != nil {
		t.Fatalf("start --detach into a closed pipe: %v", err)
	}
	if _, errout, status := a.run("each", "yes | head -n", ":::", "1"); status != 0 || errout != "" {
		t.Errorf("a task's pipeline did not end quietly: status %d\n%s", status, errout)
	}
}
