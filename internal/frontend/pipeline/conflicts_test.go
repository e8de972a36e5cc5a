package pipeline

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/compat/slurm"
)

// optionsOf returns the options of a command line of flags without values. Each flag gets a valid value, and a word
// that is no flag says what runs.
func optionsOf(line string) Options {
	var o Options
	service := &o.Spec.Service
	setters := map[string]func(){
		"job.sh": func() { o.Words = []string{"job.sh"} },
		"true":   func() { o.Words, o.IsCommand = []string{"true"}, true },
		"shell":  func() { o.Shell = true },

		"--array":        func() { o.Array = "1-3" },
		"--begin":        func() { o.Begin = "tomorrow" },
		"--checkpoint":   func() { o.Checkpoint = "ckpt" },
		"--cron":         func() { o.Cron = "@daily" },
		"--dry-run":      func() { o.DryRun = true },
		"--entrypoint":   func() { o.EntryPoint = true },
		"--file":         func() { o.Files = []string{"job.sh"} },
		"--first-only":   func() { o.Spec.Ranks.FirstOnly = true },
		"--host-network": func() { o.Spec.Ranks.HostNetwork = true },
		"--idle":         func() { service.Idle = time.Minute },
		"--image":        func() { o.Image = "debian:12" },
		"--jobs":         func() { o.Jobs = "2" },
		"--json":         func() { o.JSON = true },
		"--keep-runs":    func() { o.KeepRuns = 3 },
		"--nodes":        func() { o.Spec.Ranks.Nodes = 2 },
		"--per-replica":  func() { service.PerReplica = 2 },
		"--port":         func() { o.Spec.Access.Port = 80 },
		"--preemptible":  func() { o.Spec.Policy.Preemptible = true },
		"--project":      func() { o.Project = true },
		"--pull-again":   func() { o.PullAgain = true },
		"--qos":          func() { o.Sbatch = []slurm.Option{{Name: "qos", Value: "low"}} },
		"--sticky":       func() { service.Sticky = true },
		"--ready":        func() { service.Ready = "/health" },
		"--replicas":     func() { service.Min, service.Max = 2, 2 },
		"--replicas=0-4": func() { service.Max = 4 },
		"--retries":      func() { o.Spec.Policy.Tries = 2 },
		"--return":       func() { o.Returns = []string{"out"} },
		"--share":        func() { o.Share = []string{"all"} },
		"--startup":      func() { service.Startup = time.Minute },
		"--timezone":     func() { o.Timezone = "UTC" },
		"--update":       func() { o.Update = true },
		"--wait":         func() { o.Wait = true },
		"--workdir":      func() { o.Workdir = "/data" },
		"--wrap":         func() { o.Wrap = "true" },
	}
	for word := range strings.FieldsSeq(line) {
		setters[word]()
	}
	return o
}

// TestConflicts takes each command line through the steps before the upload. It needs a case for every conflict.
func TestConflicts(t *testing.T) {
	const array = "#SBATCH --array=1-3"
	refused := map[string]bool{}
	for _, c := range []struct {
		line, script string
		step, want   string // the step that refuses it, and a part of its error
	}{
		{"--pull-again true", "", "check", "--pull-again needs --image"},
		{"--entrypoint true", "", "check", "--entrypoint needs --image"},
		{"--dry-run --json true", "", "check", "submits no job"},
		{"--wrap job.sh", "", "check", "--wrap replaces"},
		{"--share true", "", "check", "has none"},
		{"--wait --json true", "", "check", "with --json"},
		{"--sticky true", "", "check", "--sticky applies"},
		{"--ready true", "", "check", "--ready applies"},
		{"--update true", "", "check", "--update applies"},
		{"--startup true", "", "check", "--startup applies"},
		{"--per-replica true", "", "check", "--per-replica applies"},
		{"--idle true", "", "check", "--idle applies"},
		{"--replicas --array true", "", "check", "all alike"},
		{"--replicas --nodes true", "", "check", "on one node"},
		{"--replicas --return true", "", "check", "returns no files"},
		{"--replicas --checkpoint true", "", "check", "saves no state"},
		{"--workdir --checkpoint true", "", "check", "with --checkpoint"},
		{"--replicas --retries true", "", "check", "is restarted"},
		{"--replicas --begin true", "", "check", "starts at once"},
		{"--replicas --cron true", "", "check", "all the time"},
		{"--replicas --preemptible true", "", "check", "with --preemptible"},
		{"--preemptible shell", "", "check", "--preemptible applies to meshnode submit"},
		{"--replicas true", "", "check", "needs --port"},
		{"--replicas --port --idle true", "", "check", "need a range"},
		{"--replicas --port --per-replica true", "", "check", "need a range"},
		{"--keep-runs true", "", "check", "only to --cron"},
		{"--timezone true", "", "check", "--cron and --begin"},
		{"--cron --wait true", "", "check", "follow the runs"},
		{"--workdir job.sh", "", "check", "sends no script"},
		{"--workdir --file true", "", "check", "--file, --return or --project"},
		{"--workdir --return true", "", "check", "--file, --return or --project"},
		{"--workdir --project shell", "", "check", "--file, --return or --project"},
		{"--workdir --nodes true", "", "check", "with cd instead"},
		{"--workdir --qos true", "", "check", "with cd instead"},
		{"--workdir --image", "", "check", "with cd instead"},
		{"--array shell", "", "check", "--array applies to meshnode submit"},
		{"--first-only true", "", "resolve", "--first-only applies"},
		{"--host-network true", "", "resolve", "--host-network applies"},
		{"--image --entrypoint --qos true", "", "resolve", "need a script or a command"},
		{"--preemptible --nodes true", "", "resolve", "with --nodes"},
		{"--jobs true", "", "resolve", "needs --array"},
		{"--cron --array true", "", "resolve", "repeats one script"},
		{"--cron job.sh", array, "resolve", "repeats one script"},
		{"--replicas --port job.sh", array, "resolve", "cannot be an array"},

		{line: "--jobs job.sh", script: array},
		{line: "--replicas=0-4 --port --idle --per-replica --ready --startup --sticky --update true"},
		{line: "--cron --keep-runs --timezone --begin true"},
		{line: "--timezone --begin --wait true"},
		{line: "--nodes --first-only --host-network true"},
		{line: "--preemptible --array --retries job.sh", script: "#SBATCH --nodes=1"},
		{line: "--preemptible --cron true"},
		{line: "--image --pull-again"},
		{line: "--image --entrypoint --qos job.sh"},
		{line: "--workdir --port --share shell"},
		{line: "--wrap --array --jobs"},
	} {
		writeScript(t, c.script)
		step, err := refusal(t, optionsOf(c.line))
		if step != c.step || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v from the step %q, want %q from %q", c.line, err, step, c.want, c.step)
		}
		if err != nil {
			refused[err.Error()] = true
		}
	}
	for _, c := range slices.Concat(sharedConflicts, flagConflicts, scriptConflicts) {
		if !refused[c.text] {
			t.Errorf("no case is refused with %q", c.text)
		}
	}
}

// refusal returns the first step that fails, and its error.
func refusal(t *testing.T, o Options) (step string, err error) {
	t.Helper()
	checked, err := Check(o)
	if err != nil {
		return "check", err
	}
	steps := new(fakeMesh).steps()
	d, err := steps.Resolve(t.Context(), checked)
	if err != nil {
		return "resolve", err
	}
	defer d.Close()
	if _, err := steps.Plan(t.Context(), d); err != nil {
		return "plan", err
	}
	return "", nil
}

func TestConflictsNameKnownOptions(t *testing.T) {
	known := new(Description).inEffect()
	for _, c := range slices.Concat(sharedConflicts, flagConflicts, scriptConflicts) {
		for _, option := range slices.Concat([]string{c.option}, c.needs, c.excludes) {
			if _, isKnown := known[option]; !isKnown {
				t.Errorf("%q is never in effect, but the conflict %q names it", option, c.text)
			}
		}
	}
}

func TestFlagsWithDefaultValues(t *testing.T) {
	for _, c := range []struct{ line, given, want string }{
		{"--replicas --port true", "retries", "is restarted"},
		{"true", "update", "needs --replicas"},
		{"true", "keep-runs", "only to --cron"},
		{"shell", "wait", "not to a shell"},
		{"shell", "detach", "not to a shell"},
		{"--json true", "wait", ""},
		{"true", "entrypoint", ""},
		{"true", "share", ""},
		{"--share true", "port", "--port must be from 1"},
		{"true", "retries", "--retries is the number"},
		{"true", "expire", "--expire must be positive"},
		{"--cron true", "keep-runs", "--keep-runs must be from 1"},
		{"--replicas --port true", "startup", "--startup must be positive"},
	} {
		o := optionsOf(c.line)
		o.Given = []string{c.given}
		_, err := Check(o)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with a zero --%s: got %v, want %q", c.line, c.given, err, c.want)
		}
	}
}
