package idle

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// TestDetector feeds the detector one sample per letter: low, medium or high load, battery, or unknown
// load. The decisions are idle (.), in use (U) and on battery (B).
func TestDetector(t *testing.T) {
	samples := map[rune]Sample{
		'l': {Load: 0.05, HasLoad: true}, 'm': {Load: 0.2, HasLoad: true}, 'h': {Load: 0.9, HasLoad: true}, 'b': {OnBattery: true},
	}
	letters := map[string]string{"": ".", InUse: "U", OnBattery: "B"}
	for _, c := range []struct{ name, samples, want string }{
		{"spikes", "hhhlhhhmhh", ".........."},
		{"medium load does not pause", "mmmmmm", "......"},
		{"medium load does not resume", "hhhhmmmmmmmmmmmmmm", "...UUUUUUUUUUUUUUU"},
		{"a quiet minute resumes", "hhhhlllllllllllll", "...UUUUUUUUUUUUU."},
		{"a spike restarts the minute", "hhhhllllllhlllllllllllll", "...UUUUUUUUUUUUUUUUUUUU."},
		{"battery", "lblllllllllllll", ".BBBBBBBBBBBBB."},
		{"plugged in but in use", "bh", "BU"},
		{"unknown load decides nothing", "h????h????", ".....UUUUU"},
	} {
		var d Detector
		got := ""
		for i, s := range c.samples {
			got += letters[d.Observe(time.Unix(1, 0).Add(time.Duration(i)*sampleInterval), samples[s])]
		}
		if got != c.want {
			t.Errorf("%s: %s gives %s, want %s", c.name, c.samples, got, c.want)
		}
	}
}

func file(format string, args ...any) *fstest.MapFile {
	return &fstest.MapFile{Data: fmt.Appendf(nil, format, args...)}
}

func TestLinuxLoadExcludesOwnTasks(t *testing.T) {
	files, running := fstest.MapFS{}, map[int]proc.Process{}
	stat := func(pid, parent int, own, waited time.Duration) {
		running[pid] = proc.Process{PID: pid, Parent: parent, CPU: own * proc.Tick, Reaped: waited * proc.Tick}
	}
	l := &linuxSampler{self: 10, proc: files, sys: fstest.MapFS{}}
	l.processes = func() []proc.Process { return slices.Collect(maps.Values(running)) }
	expect := func(busy, idle int, want Sample) {
		t.Helper()
		files["stat"] = file("cpu  0 %d 0 %d 0 0 0 0 0 0\ncpu0 1\n", busy, idle)
		if got, err := l.Sample(t.Context()); got != want || err != nil {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	stat(10, 1, 0, 0)
	stat(11, 10, 0, 0)
	expect(0, 0, Sample{})
	stat(12, 11, 75, 0) // a task
	stat(20, 1, 25, 0)  // another program
	expect(100, 0, Sample{Load: 0.25, HasLoad: true})
	delete(running, 12)
	stat(11, 10, 0, 125)
	expect(150, 50, Sample{HasLoad: true})
	delete(running, 11)
	expect(250, 50, Sample{})
}

func TestLinuxBattery(t *testing.T) {
	const laptop = "BAT0/type=Battery BAT0/status=Discharging AC/type=Mains "
	for files, want := range map[string]bool{
		"":                                   false,
		laptop + "AC/online=0":               true,
		laptop + "AC/online=1":               false,
		"BAT0/type=Battery BAT0/status=Full": false,
		"mouse/type=Battery mouse/status=Discharging mouse/scope=Device": false,
	} {
		sys := fstest.MapFS{}
		for f := range strings.FieldsSeq(files) {
			name, text, _ := strings.Cut(f, "=")
			sys["class/power_supply/"+name] = file("%s\n", text)
		}
		if got := (&linuxSampler{sys: sys}).onBattery(); got != want {
			t.Errorf("%q: on battery = %v", files, got)
		}
	}
}

func TestMacSampler(t *testing.T) {
	m := &macSampler{self: 10, cpus: 4, run: func(_ context.Context, program string, _ ...string) ([]byte, error) {
		if program == "/bin/ps" {
			return []byte("    1     0   0.0\n   10     1   5.0\n   11    10 195.0\n   20     1 100.0\n"), nil
		}
		return []byte("Now drawing from 'Battery Power'\n -InternalBattery-0\t80%; discharging\n"), nil
	}}
	if got, err := m.Sample(t.Context()); got != (Sample{Load: 0.25, HasLoad: true, OnBattery: true}) || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}

type samplerFunc func() Sample

func (f samplerFunc) Sample(context.Context) (Sample, error) { return f(), nil }

func TestWatchReportsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		busy, run, err := Watch(samplerFunc(func() Sample {
			minute := time.Since(began) / time.Minute
			return Sample{OnBattery: minute == 0, HasLoad: true, Load: float64(minute / 5)}
		}), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Minute)
		defer cancel()
		got := []string{busy}
		run(ctx, func(why string) { got = append(got, why) })
		if want := []string{OnBattery, "", InUse}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestHasBattery(t *testing.T) {
	for files, want := range map[string]bool{
		"": false,
		"BAT0/type=Battery BAT0/status=Full AC/type=Mains AC/online=1": true,
		"BAT0/type=Battery BAT0/present=0":                             false,
		"ups/type=UPS AC/type=Mains":                                   false,
		"mouse/type=Battery mouse/scope=Device":                        false,
	} {
		sys := fstest.MapFS{}
		for f := range strings.FieldsSeq(files) {
			name, text, _ := strings.Cut(f, "=")
			sys["class/power_supply/"+name] = file("%s\n", text)
		}
		if got := (&linuxSampler{sys: sys}).hasBattery(t.Context()); got != want {
			t.Errorf("%q: has a battery = %v", files, got)
		}
	}
	for output, want := range map[string]bool{
		"Now drawing from 'AC Power'\n":                                              false,
		"Now drawing from 'AC Power'\n -InternalBattery-0 (id=1)\t100%; charged\n":   true,
		"Now drawing from 'UPS Power'\n -Back-UPS ES 700 (id=1)\t90%; discharging\n": false,
	} {
		m := &macSampler{run: func(context.Context, string, ...string) ([]byte, error) { return []byte(output), nil }}
		if got := m.hasBattery(t.Context()); got != want {
			t.Errorf("%q: has a battery = %v", output, got)
		}
	}
}
