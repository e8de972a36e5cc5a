//go:build e2e

package main_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestJobNames checks which rule each command applies to a bare name. The rules are tested in package jobname.
func TestJobNames(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)

	dir := t.TempDir()
	for _, p := range []*process{a, b} {
		p.expect(dir, 0, "", "submit", "--wait", "--name", "prep", "--", "true")
	}
	write(t, filepath.Join(dir, "job.sh"), "#!/bin/sh\n#SBATCH --dependency=afterok:prep\ntrue\n")

	reading := []string{
		"job status prep", "job wait prep", "job logs prep", "job result prep", "job result prep --files out",
		"job runs prep", "job counters prep", "job explain prep",
	}
	for _, command := range append(reading, "fs ln prep /prep", "job takeover prep") {
		c.expect(dir, 1, "name one as MEMBER/NAME: b/prep or a/prep", strings.Fields(command)...)
	}

	b.must("job", "rm", "prep")
	b.interrupt()
	b = m.start("b")
	m.meets(a, b, c)
	b.expect(dir, 1, "was removed; for another member's job, use a/prep", "job", "rm", "prep")

	for _, command := range reading {
		c.expect(dir, 0, "which a submitted", strings.Fields(command)...)
	}
	for _, command := range []string{
		"submit --after prep -- true", "submit --after-any prep -- true", "submit --after-failure prep -- true",
		"submit job.sh", "job retry prep", "job retry a/prep --after prep", "job shell prep -- true",
		"job cancel prep", "job rm prep", "job rm prep --yes",
	} {
		c.expect(dir, 1, "for another member's job, use a/prep", strings.Fields(command)...)
	}
	c.expect(dir, 1, "you have no job named", "forward", "prep", "80")
	c.expect(dir, 0, "", "submit", "--wait", "--after", "a/prep", "--", "true")
	c.expect(dir, 0, "removed 1 job", "job", "rm", "a/prep")
}
