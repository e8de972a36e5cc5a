//go:build e2e

package race

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
)

func TestMain(m *testing.M) {
	node.ServeChild()
	program().Serve()
	m.Run()
}

func TestSmallRaces(t *testing.T) {
	t.Chdir("../../../..")
	for cases, flags := range map[string]string{
		"go-apply,go-async,go-map":   "--scale 0.01",
		"loop-pagerank,loop-kmeans":  "--scale 0.001",
		"move-one,move-many":         "--scale 0.003",
		"flow-skew-stored,flow-skew": "--scale 0.001" + suitetest.Bin(t),
	} {
		s, _ := newSuite("race", "", 0, 1)
		results := suitetest.JSON[suite.Trials](t, s, "--modes allow-exec --nodes 2 --cases "+cases+" "+flags)
		var timed []string
		for _, r := range results {
			if r.Value(meshName, elapsed) > 0 {
				timed = append(timed, r.Case)
			}
		}
		if want := strings.Split(cases, ","); !slices.Equal(timed, want) {
			t.Errorf("the cases with a time are %q, want %q", timed, want)
		}
	}
}

func TestDurableCallsPayForTheirCollection(t *testing.T) {
	s, _ := newSuite("race", "", 0, 1)
	results := suitetest.JSON[[]suite.Trial](t, s, "--cases go-durable --scale 0.002 --alone")
	part := func(name string) float64 { return results[0].Value(meshName, name) }
	sum := part(callsPart) + part(archivePart) + part(collectPart)
	if !(part(collectPart) > 0) || part(elapsed) != sum {
		t.Errorf("the time is %g s, but its parts take %g s, of which the collection takes %g s",
			part(elapsed), sum, part(collectPart))
	}
}

func TestPauseFollowsEveryPreparation(t *testing.T) {
	const pause = 50 * time.Millisecond
	var steps []string
	idle := func(name string) entrant {
		var prepared time.Time
		prepare := func(*lap) {
			steps = append(steps, "prepare "+name)
			prepared = time.Now()
		}
		run := func(*lap) float64 {
			steps = append(steps, "run "+name)
			return time.Since(prepared).Seconds()
		}
		return entrant{name: name, prepare: prepare, run: run}
	}
	r := withPause(race{ours: idle(meshName), rivals: []entrant{idle("rival")}})
	s, o := newSuite("race", "", 0, 1)
	s.Cases = func() []suite.Case {
		return []suite.Case{{Name: "idle", Run: func(t *suite.Trial) { newHeat(t, *o, r).run() }}}
	}

	results := suitetest.JSON[[]suite.Trial](t, s, "--pause "+pause.String())
	if want := []string{"prepare meshnode", "prepare rival", "run meshnode", "run rival"}; !slices.Equal(steps, want) {
		t.Errorf("the steps are %q, want %q", steps, want)
	}
	if waited := results[0].Value(meshName, elapsed); waited < pause.Seconds() {
		t.Errorf("the pause took %g s, want at least %s", waited, pause)
	}
}

func TestLinkLimitsTheSubmitter(t *testing.T) {
	needs.Tools(t, "tc")
	if err := cluster.CheckNamespaces(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	t.Chdir("../../../..")
	const bytesPerSecond = 8e6 / 8
	s, _ := newSuite("race", "", 0, 1)
	const flags = "--modes allow-exec --link 8mbit --cases sort --scale 0.1"
	results := suitetest.JSON[[]suite.Trial](t, s, flags+suitetest.Bin(t))
	// A final job has copies of its result on other nodes, and the result is as large as the input.
	got := &results[0]
	seconds := got.Value(meshName, input) * mib / bytesPerSecond
	if got.Value(meshName, sent) < 0.9 || got.Value(meshName, "Final") < 0.9*seconds || got.Value(oneNodeName, sent) != 0 {
		t.Error("the result did not cross a slow link")
	}
	if left, err := cluster.Leftovers(); err != nil || len(left) > 0 {
		t.Errorf("namespaces are left behind: %v, %v", left, err)
	}
}

func TestBareHostSeesNoPrivateFiles(t *testing.T) {
	if err := cluster.CheckNamespaces(); err != nil {
		needs.NotRun(t, "%v", err)
	}
	private := t.TempDir()
	if err := os.WriteFile(filepath.Join(private, "package"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Start(t.Context(), cluster.Config{Hosts: 2, Net: cluster.InNamespaces, Dir: t.TempDir(), Private: []string{private}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for host, want := range []string{"package\n", ""} {
		if got, err := c.Command(host, "ls", private).CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("host %d sees %q, %v; want %q", host, got, err, want)
		}
	}
}
