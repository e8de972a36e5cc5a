package submit

import (
	"crypto/rand"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestCheckSpec(t *testing.T) {
	script := protocol.Policy{Script: true}
	ranked := func(policy protocol.Policy, access protocol.Access) api.JobSpec {
		stage := api.StageSpec{Steps: []api.ProgramSpec{{Kind: protocol.Exec, Errands: true}}}
		return api.JobSpec{Ranks: protocol.Ranks{Nodes: 2}, Policy: policy, Access: access, Stages: []api.StageSpec{stage}}
	}
	for _, c := range []struct {
		name string
		spec api.JobSpec
		want string // part of the error, or "" for success
	}{
		{"all defaults", api.JobSpec{}, ""},
		{"everything", api.JobSpec{Mode: protocol.Provenance, Env: []string{"A=b", "MESHNODEX=1"}, Expire: 1,
			Keep: 1, Require: protocol.Require{Labels: []string{"gpu=a100"}}}, ""},
		{"an invalid mode", api.JobSpec{Mode: "loose"}, `"loose" is neither strict nor provenance`},
		{"a negative time", api.JobSpec{Expire: -time.Second}, "must be positive"},
		{"a reserved variable", api.JobSpec{Env: []string{"MESHNODE_TASK=0/0"}}, "MESHNODE_TASK belongs to the mesh"},
		{"a service", api.JobSpec{Policy: script, Service: protocol.Service{Max: 1, Ready: "/health"}}, ""},
		{"a check without replicas", api.JobSpec{Service: protocol.Service{Ready: "/"}}, "need --replicas"},
		{"a malformed check", api.JobSpec{Policy: script, Service: protocol.Service{Max: 1, Ready: "health"}}, "path of a URL"},
		{"replicas with ranks", api.JobSpec{Policy: script, Service: protocol.Service{Max: 1}, Ranks: protocol.Ranks{Nodes: 2}}, "cannot be combined"},
		{"replicas with retries", api.JobSpec{Service: protocol.Service{Max: 1}, Policy: protocol.Policy{Script: true, Tries: 2}}, "number of retries"},
		{"replicas with a limit", api.JobSpec{Service: protocol.Service{Max: 1}, Policy: protocol.Policy{Script: true, AtOnce: 1}}, "only --replicas can limit"},
		{"replicas without a script", api.JobSpec{Service: protocol.Service{Max: 1}}, "only scripts can have replicas"},
		{"a port without a script", api.JobSpec{Access: protocol.Access{Port: 80}}, "only a job of scripts"},
		{"a start time without a script", api.JobSpec{Schedule: protocol.Schedule{Begin: time.Unix(1e9, 0)}}, ""},
		{"a repetition without a script", api.JobSpec{Schedule: protocol.NewSchedule("@daily", []int64{1e9}, 1)}, "only scripts can have replicas or repeat"},
		{"a verified script", api.JobSpec{Policy: protocol.Policy{Script: true, Verify: 2}}, "scripts cannot be verified"},
		{"an invalid label", api.JobSpec{Require: protocol.Require{Labels: []string{"a b"}}}, `"a b" is not a valid label`},
		{"ranks", ranked(protocol.Policy{Script: true}, protocol.Access{Port: 80}), ""},
		{"ranks without a script", ranked(protocol.Policy{}, protocol.Access{}), "only a script"},
		{"ranks of a shell", ranked(protocol.Policy{Script: true}, protocol.Access{Shell: true}), "a shell cannot run on several nodes"},
		{"memoized ranks", ranked(protocol.Policy{Script: true, Memo: true}, protocol.Access{}), "--nodes cannot be combined"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := checkSpec(&c.spec)
			if c.want == "" && err != nil || c.want != "" && (!errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q in it", err, c.want)
			}
		})
	}
}

// The spec and the manifest accept the same lifetimes.
func TestLifetimeIsBounded(t *testing.T) {
	for _, c := range []struct {
		expire, keep time.Duration
		ok           bool
	}{
		{0, 0, true},
		{protocol.MaxLife - protocol.KeepFor, 0, true},
		{0, protocol.MaxLife - protocol.RunFor, true},
		{0, protocol.MaxLife, false},
		{protocol.MaxLife, time.Minute, false},
		{math.MaxInt64, math.MaxInt64, false},
	} {
		spec := api.JobSpec{Expire: c.expire, Keep: c.keep}
		if err := checkSpec(&spec); (err == nil) != c.ok || err != nil && !errors.Is(err, api.ErrInput) {
			t.Errorf("%v and %v: %v", c.expire, c.keep, err)
		}
		m := NewManifest(time.Now(), &spec, scheduler.Stages(scheduler.Chain{Table: rpc.EmptyBlock, Splits: 1,
			Map: protocol.Program{Kind: protocol.Func, Func: "f"}}))
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		jobtest.Must(t, err)
		doc, err := protocol.SignManifest(*m, key)
		if err == nil {
			_, err = protocol.OpenManifest(doc)
		}
		if (err == nil) != c.ok {
			t.Errorf("a manifest of %v and %v: %v", c.expire, c.keep, err)
		}
	}
}

// The manifest keeps every choice of the submitter, and has defaults for the rest.
func TestManifestMatchesSpec(t *testing.T) {
	chain := scheduler.Chain{Splits: 1, Partitions: 1, Map: protocol.Program{Kind: protocol.Wasm}}
	spec := api.JobSpec{
		Mode: protocol.Provenance, Policy: protocol.Policy{Strategy: protocol.AtRandom, Queue: protocol.ShortestFirst, Priority: 3, Retries: 9},
		Require: protocol.Require{Cores: 2, Memory: 3 << 30, Labels: []string{"gpu"}}, Env: []string{"A=b"}, Expire: time.Hour, Keep: time.Minute,
	}
	m := NewManifest(time.Now(), &spec, scheduler.Stages(chain))
	if m.Mode != spec.Mode || m.Policy != spec.Policy || m.Require.Cores != 2 || m.Require.Labels[0] != "gpu" || m.Env[0] != "A=b" {
		t.Errorf("the manifest does not match the spec: %+v", m)
	}
	if m.Limits.Memory != 3<<30 {
		t.Errorf("a task that requires 3 GiB is limited to %d bytes", m.Limits.Memory)
	}
	if run, keep := m.RunUntil.Sub(m.Created), m.KeepUntil.Sub(m.RunUntil); run != time.Hour || keep != time.Minute {
		t.Errorf("the job runs for %v and is kept for %v", run, keep)
	}
	m = NewManifest(time.Now(), &api.JobSpec{}, scheduler.Stages(chain))
	if m.Mode != protocol.Strict || m.Limits.Memory != defaultMemory || m.RunUntil.Sub(m.Created) != protocol.RunFor ||
		m.KeepUntil.Sub(m.RunUntil) != protocol.KeepFor {
		t.Errorf("the defaults are %+v", m)
	}
	chain.Reduce = &protocol.Program{Kind: protocol.Exec}
	if m = NewManifest(time.Now(), &api.JobSpec{}, scheduler.Stages(chain)); m.Mode != protocol.Provenance {
		t.Errorf("a job with a native command has the mode %s", m.Mode)
	}
}
