//go:build e2e

package main_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// updateDuringJobs updates three nodes one at a time, while the two others submit small jobs without a pause.
// Every submission must succeed, and every job must have its result in the end.
func updateDuringJobs(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := m.startMesh("a", "b", "c")

	m.bin = current
	s := &jobStream{t: t, want: map[string]string{}}
	for i := range nodes {
		s.during(slices.Concat(nodes[:i], nodes[i+1:]), func() {
			nodes[i] = m.update(nodes[i])
			m.meets(nodes...)
		})
	}

	turn := 0
	for job, want := range s.want {
		p := nodes[turn%len(nodes)]
		turn++
		p.must("job", "wait", job)
		if got := p.must("job", "result", job); got != want {
			t.Errorf("node %s has the result %q of job %s, want %q", p.name, got, job, want)
		}
	}
	t.Logf("%d jobs", len(s.want))
}

// jobStream submits scripts that print a line each.
type jobStream struct {
	t    *testing.T
	mu   sync.Mutex
	want map[string]string // the results of the accepted jobs, by ID
}

// during submits jobs through some nodes from before step until after it.
func (s *jobStream) during(submitters []*process, step func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for _, p := range submitters {
		all.Go(func() {
			for ctx.Err() == nil {
				if err := s.submit(p); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}

	s.awaitMore()
	step()
	s.awaitMore()
}

// submit does not use process.must, which only the test's goroutine may call.
func (s *jobStream) submit(p *process) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), longest)
	defer cancel()
	line := fmt.Sprint(p.name, " ", s.accepted())
	cmd := exec.CommandContext(ctx, p.bin, "--dir", p.home, "submit", "--", "echo "+line)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	job, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("submitting through node %s: %w\n%s", p.name, err, &stderr)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.want[strings.TrimSpace(string(job))] = line + "\n"
	return nil
}

func (s *jobStream) accepted() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.want)
}

func (s *jobStream) awaitMore() {
	s.t.Helper()
	goal := s.accepted() + 4
	eventually(s.t, "more jobs are accepted", func() bool { return s.accepted() >= goal })
}
