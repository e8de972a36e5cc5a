package protocol

import (
	"testing"
	"time"
)

// TestKind checks that a job's manifest and its state give the same kind.
func TestKind(t *testing.T) {
	script := Policy{Script: true}
	commands := []Stage{{Kind: MapStage, Steps: []Program{{Kind: Exec, Errands: true}}}, {Kind: ConcatStage}}
	begin := time.Unix(1e9, 0)
	for _, c := range []struct {
		name     string
		manifest Manifest
		state    JobState
		want     Kind
	}{
		{"no stages", Manifest{}, JobState{}, KindDataflow},
		{"a map", Manifest{Stages: []Stage{{Kind: MapStage, Steps: []Program{{Kind: Exec}}}}}, JobState{}, KindDataflow},
		{"commands", Manifest{Stages: commands}, JobState{Errands: true}, KindCommands},
		{"a script", Manifest{Stages: commands, Policy: script}, JobState{Errands: true, Policy: script}, KindScript},
		{
			"a script with a start time",
			Manifest{Stages: commands, Policy: script, Schedule: Schedule{Begin: begin}},
			JobState{Errands: true, Policy: script, Schedule: ScheduleState{Next: begin}},
			KindScript,
		},
		{
			"a schedule of one run",
			Manifest{Stages: commands, Policy: script, Schedule: NewSchedule("@daily", []int64{begin.Unix()}, 1)},
			JobState{Errands: true, Policy: script, Schedule: ScheduleState{Cron: "@daily"}},
			KindSchedule,
		},
		{
			"a service that may have no replica",
			Manifest{Stages: commands, Policy: script, Service: Service{Max: 1}},
			JobState{Errands: true, Policy: script, Service: &ServiceState{Max: 1}},
			KindService,
		},
	} {
		if got := c.manifest.Kind(); got != c.want {
			t.Errorf("%s: the manifest's kind is %d, want %d", c.name, got, c.want)
		}
		if got := c.state.Kind(); got != c.want {
			t.Errorf("%s: the state's kind is %d, want %d", c.name, got, c.want)
		}
		if got := c.want.Traits().Scripts; got != c.manifest.Policy.Script {
			t.Errorf("%s: the trait Scripts is %v, unlike the policy that earlier releases read", c.name, got)
		}
	}
}

// TestClaimsOutlastAwards checks that no kind gives a task up before its award can have shown in a heartbeat.
func TestClaimsOutlastAwards(t *testing.T) {
	for kind, traits := range traits {
		if d := traits.Timeouts; d.Takeover <= PingEvery || d.Award <= PingEvery || d.Claim <= d.Award {
			t.Errorf("kind %d has the timeouts %+v", kind, d)
		}
	}
}
