//go:build e2e

package race

import (
	"bytes"
	"compress/flate"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/inputs"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
)

func TestTargetsOfLinks(t *testing.T) {
	for _, c := range []struct {
		link, race string
		mesh, one  float64
		met        bool
	}{
		{"20mbit", "lines", 0.4, 0.2, true},
		{"20mbit", "lines", 0.6, 0.2, false},
		{"1gbit", "sort", 11, 10, true},
		{"1gbit", "sort", 12, 10, false},
		{"200mbit", "mapper", 10, 10, true},
		{"1gbit", "mapper", 6, 10, false},
		{"1Gbit", "mapper", 5.8, 10, true},
	} {
		o := options{scale: 1, modes: modeList{sandbox}}
		if err := o.link.Set(c.link); err != nil {
			t.Fatal(err)
		}
		all := linkRaces(o.link)
		h := newHeat(&suite.Trial{}, o, all[slices.IndexFunc(all, func(r race) bool { return r.name == c.race })])
		h.AddOf(meshName, elapsed, "s", c.mesh)
		h.AddOf(oneNodeName, elapsed, "s", c.one)
		h.compareAll(h.entrants())
		if missed := suite.Missed(suite.Trials{h.Trial}); (len(missed) == 0) != c.met {
			t.Errorf("%+v: missed %q", c, missed)
		}
	}
}

func TestEachModeMeetsItsRivals(t *testing.T) {
	o := options{scale: 1, modes: bothModes, releaseBin: "old"}
	h := newHeat(&suite.Trial{Case: "commands"}, o, races[0])
	for name, seconds := range map[string]float64{
		meshName: 8, "--allow-exec": 4, "release": 16, "release --allow-exec": 5, "xargs": 2,
	} {
		h.AddOf(name, elapsed, "s", seconds)
	}
	h.compareAll(h.entrants())

	sandboxed, unconfined := h.Value("release", ratio), h.Value("release --allow-exec", ratio)
	if sandboxed != 0.5 || unconfined != 0.8 {
		t.Errorf("the ratios to the release are %g and %g, want 0.5 and 0.8", sandboxed, unconfined)
	}
	want := []string{"commands: xargs: Ratio: 4, at most 3.5", "commands: xargs: Ratio of --allow-exec: 2, at most 1.5"}
	if missed := suite.Missed(suite.Trials{h.Trial}); !slices.Equal(missed, want) {
		t.Errorf("missed %q, want %q", missed, want)
	}
}

func TestRivalsGetTheLocaleOfTasks(t *testing.T) {
	got := withTaskLocale([]string{"LANG=de_DE.UTF-8", "LC_ALL=C", "LC_COLLATE=C", "TZ=UTC"})
	if want := []string{"TZ=UTC", "LANG=C.UTF-8"}; !slices.Equal(got, want) {
		t.Errorf("the environment is %q, want %q", got, want)
	}
}

func TestUsageErrors(t *testing.T) {
	for _, rate := range []string{"", "20", "0mbit", "-1gbit", "20mb", "99999999999gbit"} {
		s, _ := newSuite("race", "", 0, 1)
		suitetest.Usage(t, s, "--link="+rate, 2, "is not a rate")
	}
	for flags, want := range map[string]string{
		"--modes docker":          "is not a mode",
		"--modes sandbox,sandbox": "twice",
		"--modes=":                "no mode",
		"--pause -1s":             "--pause must be at least",
		"--without Rey":           `no case has a rival "Rey"`,
		"--without shell":         `no case has a rival "shell"`,
		"--release-bin old":       "need each other",
		"--release-bin old --release-source old --cases go-map": "cannot run with --release-bin",

		"--cases frob":                       `unknown case "frob"`,
		"--rivals frob":                      `unknown rival "frob"`,
		"--kill --nodes 2":                   "at least 3",
		"--churn 1s":                         "needs a --testnet",
		"--cases loop-kmeans --bin meshnode": "cannot run with --bin",
		"--repeats 1000000000":               "--repeats must be 1 to",
		"--nodes 129":                        "--nodes must be 1 to 128",
		"--scale NaN":                        "--scale must be positive",
		"--testnet 100000":                   "--testnet must be 0 to",
		"--cases move-many --nodes 33":       "at most 32 --nodes",
		"--cases sandbox-command --kill":     "cannot run with --kill",
	} {
		s, _ := newSuite("race", "", 0, 1)
		suitetest.Usage(t, s, flags, 2, want)
	}
}

// TestReferencesAlwaysRun checks that no flag removes the entrant on which a race's check depends.
func TestReferencesAlwaysRun(t *testing.T) {
	for _, r := range slices.Concat(flowRaces(), loopRaces) {
		for _, o := range []options{{}, {alone: true}, {scaling: true}} {
			if rivals := newHeat(&suite.Trial{}, o, r).entrants(); len(rivals) == 0 || !rivals[0].reference {
				t.Errorf("%s has no reference with %+v", r.name, o)
			}
		}
	}
}

// TestChecksRefuseWrongAnswers gives each check its race's input, with one byte more, as the answer.
func TestChecksRefuseWrongAnswers(t *testing.T) {
	for name, write := range map[string]func(string, int, uint64) (inputs.Check, error){
		"words": inputs.WriteWords, "links": writeLinks, "sales": inputs.WriteSales, "random": inputs.WriteRandom, "records": records(40),
	} {
		path := filepath.Join(t.TempDir(), "in")
		verify, err := write(path, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		_ = verify(path) // the first answer may define the right one
		data, err := os.ReadFile(path)
		if err := errors.Join(err, os.WriteFile(path, append(data, 'x'), 0o600)); err != nil {
			t.Fatal(err)
		}
		if verify(path) == nil {
			t.Errorf("%s: a wrong answer passes", name)
		}
	}
}

func TestLinesDoNotCompress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in")
	verify, err := inputs.WriteLines(path, 1000, 1, inputs.AnyBytes())
	if err != nil {
		t.Fatal(err)
	}
	if verify(path) == nil {
		t.Error("the unsorted input passes as the answer")
	}
	lines, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestCompression)
	_, _ = w.Write(lines)
	if err := w.Close(); err != nil || len(lines) != 1000*inputs.LineBytes || compressed.Len() < len(lines)*95/100 {
		t.Errorf("%d bytes compress to %d: %v", len(lines), compressed.Len(), err)
	}
}
