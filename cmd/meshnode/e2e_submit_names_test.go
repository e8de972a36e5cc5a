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

	const several, notOwn = "name one as MEMBER/NAME: b/prep or a/prep", "you have no job named"
	for command, refusal := range map[string]string{
		"job status prep": "", "job wait prep": "", "job logs prep": "", "job result prep": "",
		"job runs prep": "", "job counters prep": "", "job explain prep": "",
		"fs ln prep /prep": "is not a single file", // it has resolved the name

		"submit --after prep -- true": several, "submit --after-any prep -- true": several,
		"submit --after-failure prep -- true": several, "submit job.sh": several,
		"job retry prep": several, "job retry a/prep --after prep": several, "job shell prep -- true": several,
		"job result prep --files out":          several,
		"submit --wait --after a/prep -- true": "",

		"job cancel prep": several, "job rm prep": several, "job takeover prep": several,
		"forward prep 80": notOwn,
	} {
		status := 0
		if refusal != "" {
			status = 1
		}
		c.expect(dir, status, refusal, strings.Fields(command)...)
	}

	b.must("job", "rm", "prep")
	b.interrupt()
	b = m.start("b")
	m.meets(a, b, c)
	b.expect(dir, 1, "was removed; for another member's job, use a/prep", "job", "rm", "prep")

	endingOthersJobAsks(t, a, c, dir)
}

func endingOthersJobAsks(t *testing.T, owner, admin *process, dir string) {
	owner.expect(dir, 0, "", "submit", "--name", "long", "--", "sleep 600")
	declined := admin.onTerminal(dir, "job", "cancel", "long")
	declined.press("", `cancel another member's job "long"?`)
	declined.press("\n", "did not cancel")
	declined.exits(1)
	admin.expect(dir, 0, "cancelled", "job", "cancel", "long") // as in a script

	agreed := admin.onTerminal(dir, "job", "rm", "prep")
	agreed.press("", `remove another member's job "prep"?`)
	agreed.press("y\n", "removed 1 job")
	agreed.exits(0)

	admin.onTerminal(dir, "job", "rm", "a/long").exits(0)
}
