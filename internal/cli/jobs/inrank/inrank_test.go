package inrank

import (
	"strings"
	"testing"
)

func TestParseSSH(t *testing.T) {
	for line, want := range map[string]sshLine{
		"-x rank1 orted -mca a b":             {options: "x", host: "rank1", code: "orted -mca a b"},
		"-o A=b -nqp22 ann@rank1 -t -l x top": {options: "onqptl", host: "rank1", code: "top"},
		"-- rank1 -x":                         {host: "rank1", code: "-x"},
		"rank1 -- ls -l":                      {host: "rank1", code: "ls -l"},
		"-V -p":                               {options: "Vp"},
	} {
		if got := parseSSH(strings.Fields(line)); got != want {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
}

func TestOnlyTheScriptsChangesMove(t *testing.T) {
	initial := func(node, path string) variables {
		return variables{
			"MESHNODE_SANDBOX": "1", "MESHNODE_DIR": node, "TMPDIR": node + "/t" + node, "PWD": "/a/project",
			"PATH": path, "NODE_RANK": node, "GONE": "1",
		}
	}
	m := newMove(initial("/a", "/usr/bin"), initial("/b", "/opt/bin"))
	caller := initial("/a", "/a/envs/x/bin:/usr/bin")
	delete(caller, "GONE")
	caller["OUT"] = "it's /a/t/a/x,/a/project/y /ab /c/a"
	caller["SHLVL"] = "3"
	const want = "unset GONE\n" +
		`export OUT='it'\''s /b/t/b/x,/a/project/y /ab /c/a'` + "\n" +
		"export PATH='/b/envs/x/bin:/opt/bin'\n" +
		"cd '/a/project/sub' || "
	if got := m.setup(caller, "/a/project/sub"); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestOpenMPIsDaemonIsWrappedOrRefused(t *testing.T) {
	for code, wraps := range map[string]bool{
		`/usr/bin/orted -mca ess "env" -mca orte_hnp_uri "1.0"`:     true,
		`orted -mca orte_hnp_uri "1.0" -mca orte_fork_agent "nice"`: false,
		`prted --prtemca ess "env" --prtemca prte_hnp_uri "1.0"`:    false,
	} {
		caller := variables{}
		err := wrapProcesses(caller, code)
		if !startsDaemon.MatchString(code) || (err == nil) != wraps || (caller[agentVar] != "") != wraps {
			t.Errorf("%s: got %v and %v", code, caller, err)
		}
	}
}
