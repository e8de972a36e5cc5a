package submit

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/klauspost/cpuid/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Default limits of a task.
const (
	defaultTimeout = time.Hour
	defaultMemory  = 1 << 30
	defaultLog     = 1 << 20
	defaultOutput  = 4 << 30
)

// reservedEnv is the prefix of the environment variables that the mesh sets for a task.
const reservedEnv = "MESHNODE_"

// checkSpec rejects the errors that can be found before anything is stored or sent. The rest is
// checked with the manifest.
func checkSpec(s *api.JobSpec) error {
	if s.Mode != "" && s.Mode != protocol.Strict && s.Mode != protocol.Provenance {
		return fmt.Errorf("%w: the mode %q is neither %s nor %s", api.ErrInput, s.Mode, protocol.Strict, protocol.Provenance)
	}
	if err := cmp.Or(checkMounts(s), checkKind(s), checkAccess(s), checkService(s), checkRanks(s), checkVerification(s), checkImage(s)); err != nil {
		return err
	}
	if s.Expire < 0 || s.Keep < 0 {
		return fmt.Errorf("%w: the times to run a job and to keep its result must be positive, not %v and %v", api.ErrInput, s.Expire, s.Keep)
	}
	run, keep := orDefault(s.Expire, protocol.RunFor), orDefault(s.Keep, protocol.KeepFor)
	if run > protocol.MaxLife || keep > protocol.MaxLife-run {
		return fmt.Errorf("%w: the times to run a job and to keep its result may add up to %d days, not %v and %v; "+
			"fetch the result earlier, or store it as a file", api.ErrInput, protocol.MaxLife/(24*time.Hour), run, keep)
	}
	for _, e := range s.Env {
		if name, _, _ := strings.Cut(e, "="); strings.HasPrefix(name, reservedEnv) {
			return fmt.Errorf("%w: the variable %s belongs to the mesh; choose a name that does not begin with %s", api.ErrInput, name, reservedEnv)
		}
	}
	if err := cmp.Or(protocol.CheckEnv(s.Env), protocol.CheckSealedEnv(s.SealedEnv)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return CheckRequire(s.Require)
}

// CheckRequire fails with api.ErrInput if a requirement is malformed or exceeds a limit.
func CheckRequire(r protocol.Require) error {
	for _, l := range r.Labels {
		if err := api.CheckLabel(l); err != nil {
			return err
		}
	}
	if err := cmp.Or(r.Check(), api.CheckMounts(r.Mounts)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return nil
}

// checkVerification rejects a job whose results cannot be compared.
func checkVerification(s *api.JobSpec) error {
	switch err := s.Policy.CheckVerification(); {
	case err != nil:
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	case !s.Policy.Verifies():
	case s.Mode == protocol.Provenance:
		return fmt.Errorf("%w: --verify and --spot-check need deterministic programs, so they cannot be combined with --mode provenance", api.ErrInput)
	}
	return nil
}

func orDefault[T int64 | time.Duration](v, fallback T) T {
	if v > 0 {
		return v
	}
	return fallback
}

// stagesOf returns the job's explicit stages, or derives them from its map and reduce programs.
func stagesOf(s *api.JobSpec) ([]api.StageSpec, error) {
	hasMap := s.Map.Kind != "" || len(s.Inputs) > 0
	hasReduce := s.Reduce != nil || s.Combine != nil || s.Partitions > 0
	switch {
	case len(s.Stages) > 0 && (hasMap || hasReduce):
		return nil, fmt.Errorf("%w: a job must have either stages or a map, not both", api.ErrInput)
	case len(s.Stages) > 0:
		return s.Stages, nil
	case s.Reduce == nil && (s.Combine != nil || s.Partitions > 0):
		return nil, fmt.Errorf("%w: a combiner and partitions need a reduce program", api.ErrInput)
	}
	read := api.StageSpec{Name: "map", Kind: protocol.MapStage, Inputs: s.Inputs, AsTheyAre: s.AsTheyAre,
		Text: true, CSV: s.CSV, Steps: []api.ProgramSpec{s.Map}}
	if s.Whole {
		read.Text, read.Record, read.Apart = false, protocol.WholeFiles, true
	}
	if s.Policy.KeepGoing { // so that a bad file does not fail others
		read.Apart = true
	}
	if s.Reduce == nil {
		return []api.StageSpec{read}, nil
	}
	read.Partitions = max(1, s.Partitions)
	read.Combine = s.Combine
	read.Unordered = true // a reducer can rely only on the order of the keys
	return []api.StageSpec{read, {Name: "reduce", Kind: protocol.ReduceStage, From: []string{"map"}, Steps: []api.ProgramSpec{*s.Reduce}}}, nil
}

// modeOf returns the mode that the spec sets, or else the mode that its policy or programs imply.
func modeOf(s *api.JobSpec, stages []protocol.Stage) protocol.Mode {
	if s.Mode != "" {
		return s.Mode
	}
	if s.Policy.Verifies() {
		return protocol.Strict
	}
	for i := range stages {
		for _, p := range stages[i].Programs() {
			if p.Kind != protocol.Wasm && p.Kind != protocol.Builtin {
				return protocol.Provenance
			}
		}
	}
	return protocol.Strict
}

// NewManifest returns the manifest of a job that is created at the given time, without its inputs.
func NewManifest(now time.Time, spec *api.JobSpec, stages []protocol.Stage) *protocol.Manifest {
	runUntil := now.Add(orDefault(spec.Expire, protocol.RunFor))
	m := &protocol.Manifest{
		Version: manifestVersion(), Level: protocol.CurrentLevel, Nonce: make([]byte, 16), Name: spec.Name,
		Stages: stages, Copies: cmp.Or(spec.Copies, protocol.DefaultCopies), Mode: modeOf(spec, stages),
		Limits: protocol.Limits{
			Memory: orDefault(spec.Memory, max(defaultMemory, spec.Require.Memory)), Log: orDefault(spec.LogLimit, defaultLog),
			Output: orDefault(spec.Output, defaultOutput), Timeout: orDefault(spec.Timeout, defaultTimeout), Idle: max(0, spec.IdleTimeout),
			Elastic: spec.Memory <= 0,
		},
		Policy: spec.Policy, Require: spec.Require, Env: spec.Env, Access: spec.Access, LeftOut: spec.LeftOut,
		Ranks: spec.Ranks, Service: spec.Service, Schedule: spec.Schedule,
		After: spec.After, Conditions: spec.Conditions, Overrides: spec.Overrides, Fetched: spec.Fetched,
		Created: now, RunUntil: runUntil, KeepUntil: runUntil.Add(orDefault(spec.Keep, protocol.KeepFor)),
	}
	if m.Policy.Priority != 0 { // workers look only at the queue that the manifest names
		m.Policy.Queue = m.Policy.WithDefaults().Queue
	}
	applyMounts(m)
	applyAccess(m)
	applyRanks(m)
	_, _ = rand.Read(m.Nonce) // never fails
	return m
}

// manifestVersion returns the version of new jobs, which selects the hash of their shuffled data.
// BLAKE3 is about ten times as fast as SHA-256 on a processor without SHA instructions, such as
// Intel's server processors before 2021. Elsewhere it gains little or nothing.
func manifestVersion() uint {
	if runtime.GOARCH == "amd64" && !cpuid.CPU.Supports(cpuid.SHA) {
		return protocol.ManifestVersion
	}
	return protocol.ManifestSHA
}
