//go:build e2e

package main_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// updateWithVariables has the latest release store jobs with every kind of variable. One of each waits throughout the
// update, and another has failed before it and is retried after it.
func updateWithVariables(t *testing.T) {
	m, dir := newMachine(t), t.TempDir()
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := m.startMesh("a", "b")
	secretFile := filepath.Join(t.TempDir(), "value")
	write(t, secretFile, "made-up secret")
	nodes[0].must("secret", "set", "VALUE", "--file", secretFile)
	nodes[0].env = []string{"NAMED=from the shell"}

	// The script fails until the gate exists.
	gate := filepath.Join(m.dir, "gate")
	write(t, filepath.Join(dir, "job.sh"), "[ -e '"+gate+"' ] || exit 3\necho \"${MODE:-} ${#VALUE} ${NAMED:-}.\"\n")
	first := nodes[0].expect(dir, 0, "", "submit", "--parsable", "--", "until [ -e '"+gate+"' ]; do sleep 0.2; done")
	kinds := []struct{ flags, want, waiting, failed string }{
		{flags: "--env=MODE=fast --env=VALUE=abc --env=NAMED", want: "fast 3 from the shell."},
		{flags: "--secret=VALUE --env=MODE=slow --env=NAMED=x", want: "slow 14 x."},
		{flags: "--project", want: " 0 from the shell."},
		{flags: "--project=all --secret=VALUE", want: " 14 from the shell."},
	}
	for i := range kinds {
		submit := append([]string{"submit", "--parsable", "--on=b"}, strings.Fields(kinds[i].flags)...)
		kinds[i].waiting = nodes[0].expect(dir, 0, "", append(submit, "--after", first, "job.sh")...)
		kinds[i].failed = nodes[0].expect(dir, 0, "", append(submit, "job.sh")...)
		nodes[0].expect(dir, 1, "1 command failed", "job", "wait", kinds[i].failed)
	}

	m.bin = current
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		m.meets(nodes...)
	}
	write(t, gate, "")
	for _, k := range kinds {
		retry := nodes[0].expect(dir, 0, "", "job", "retry", k.failed)
		for _, job := range []string{k.waiting, retry} {
			nodes[0].must("job", "wait", job)
			if got := nodes[0].expect(dir, 0, "", "job", "result", job); got != k.want {
				t.Errorf("with %s, the script printed %q, want %q", k.flags, got, k.want)
			}
		}
	}
}
