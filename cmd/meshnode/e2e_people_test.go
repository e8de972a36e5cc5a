//go:build e2e

package main_test

import (
	"math"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

func (p *process) inviteWith(flags ...string) string {
	p.t.Helper()
	return strings.TrimSpace(p.must(append([]string{"invite"}, flags...)...))
}

func TestReplacedLaptopKeepsItsJobs(t *testing.T) {
	needs.Tools(t, "python3")
	m := newMachine(t)
	server := m.start("server", "--allow-exec", "--slots", "4")
	old := m.start("laptop", "--join", server.inviteWith("--person", "ada", "--roles", "submit"))
	m.meets(server, old)
	const script = ": >ready; sleep 1000"
	old.must("submit", "--name", "wiki", "--replicas", "1", "--port", "8123", "--", serving+script)
	schedule := strings.TrimSpace(old.must("submit", "--name", "nightly", "--cron", "@every 10s", "--", script))
	old.must("submit", "--name", "broken", "--", "exit 1")
	old.awaitReady("wiki")
	gone := old.id()
	old.interrupt()
	server.must("member", "remove", gone)

	colleague := m.start("colleague", "--name", "laptop", "--join", server.inviteWith("--roles", "submit"))
	replacement := m.start("new", "--join", server.inviteWith("--person", "ada", "--roles", "submit"))
	m.meets(server, colleague, replacement)
	for _, args := range [][]string{{"peer", "ls"}, {"member", "ls"}, {"job", "ls"}, {"top"}, {"job", "status", "ada/wiki"}} {
		mentions(t, server.must(args...), "ada")
	}
	mentions(t, replacement.must("job", "ls", "--mine"), "wiki", "nightly")
	wantText(t, "a colleague's jobs", strings.TrimSpace(colleague.must("job", "ls", "--mine", "--json")), "[]")
	replacement.fails(2, schedule, "job", "cancel", "--name", "night*")
	server.fails(0, "none of your open jobs", "job", "cancel", "--name", "night*", "--yes")

	mentions(t, colleague.must("member", "owner", "ada"), "another machine of ada")
	server.fails(1, "only a machine of ada", "member", "accept", colleague.id())
	mentions(t, server.must("member", "owner", "ada"), "has asked")
	for _, job := range []string{"wiki", "nightly"} {
		colleague.fails(1, "owner", "job", "cancel", "laptop/"+job)
		colleague.fails(255, "not shared", "ssh", "--task", "0", "laptop/"+job, "true")
		server.fails(255, "not shared", "ssh", "--task", "0", "ada/"+job, "true")
		replacement.shows("ready", "ssh", "--task", "0", job, "ls")
	}
	colleague.fails(1, "only the owner", "submit", "--update", "--name", "laptop/wiki", "--replicas", "1", "--port", "8123", "--", script)

	replacement.must("submit", "--update", "--name", "wiki", "--replicas", "1", "--port", "8123", "--", serving+": >updated; "+script)
	server.shows("wiki", "job", "ls", "--state", "replaced")
	replacement.must("ssh", "wiki", "test -e updated")
	_, warning, _ := replacement.run("submit", "--name", "nightly", "--cron", "@daily", "--", script)
	mentions(t, warning, "submitted by ada", schedule)
	replacement.must("job", "retry", "broken")
	replacement.must("job", "rm", "broken")
	replacement.must("job", "cancel", "wiki", schedule, "nightly")
	eventually(t, "all jobs have ended", func() bool { return strings.TrimSpace(server.must("job", "ls", "--state", "open", "--json")) == "[]" })
}

func TestUsageIncludesARestart(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec", "--slots", "2")
	mentions(t, a.must("member", "owner", "ada"), "belongs to ada")
	a.fails(1, "--leave", "member", "owner", "adaa")
	a.must("submit", "--name", "script", "--cpus", "2", "--", ": >ready; sleep 20")
	a.awaitReady("script")
	a.must("restart")
	a.must("job", "wait", "script")
	ran := a.jobStatus("script").RunTime
	a.must("job", "rm", "script")
	a.interrupt()

	a = m.update(a)
	var report api.UsageReport
	a.json(&report, "usage")
	t.Logf("the script has run for %s, and the report is %+v", ran, report)
	if len(report.Rows) != 1 || report.Rows[0].Person != "ada" || math.Abs(report.Rows[0].CPUHours/(2*ran.Hours())-1) > 0.02 {
		t.Error("the report does not match the run")
	}
	mentions(t, a.must("usage", "--since", "today"), "ada ", "RAN ON")
}

func TestTwoNodesOnOneMachine(t *testing.T) {
	if !onLinux() {
		needs.NotRun(t, "only Linux tells")
	}
	m, bin := newMachine(t), t.TempDir()
	writeScript(t, bin+"/nvidia-smi", "#!/bin/sh\necho \"0, GPU-$0-0, Small, 8192\"\necho \"1, GPU-$0-1, Large, 24576\"\n")
	m.env = []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	submitter := m.start("submitter")
	m.env = append(m.env, "CUDA_VISIBLE_DEVICES=1")
	first := m.start("first", "--allow-exec", "--join", submitter.invite())
	m.env = m.env[:1]
	second := m.start("second", "--allow-exec", "--join", submitter.inviteWith("--ephemeral"))
	m.meets(submitter, first, second)

	for node, want := range map[string]string{"first": "1\n", "second": "0\n"} {
		wantText(t, "the GPU of "+node, submitter.must("each", "--require", "gpu=1,node="+node, "-N0", "echo $CUDA_VISIBLE_DEVICES", ":::", "x"), want)
	}
	doctor, _, _ := second.run("doctor")
	mentions(t, doctor, "tasks may reserve 1 GPU", "another node on this machine offers the GPUs 1", "2 members keep their copies on one disk")
	mentions(t, first.must("member", "ls"), "work (ephemeral)")
}
