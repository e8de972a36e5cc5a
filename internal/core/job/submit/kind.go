package submit

import (
	"cmp"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
)

const (
	onlyScriptsHaveRanks = "only a script of meshnode submit can run on several nodes"
	replicasStandAlone   = "--replicas cannot be combined with --nodes, --cron or --begin"
)

// kindOption is an option that some kinds of jobs must not have. Their traits say which.
type kindOption struct {
	option protocol.Options
	isSet  func(*api.JobSpec) bool
	// why explains the refusal, and whyForService replaces it for a service.
	why, whyForService string
}

var kindOptions = []kindOption{
	{
		option: protocol.OptionAccess,
		isSet:  func(s *api.JobSpec) bool { return rights.IsUsed(s.Access) },
		why:    "only a job of scripts can have a port or a shell, or be shared",
	},
	{
		option:        protocol.OptionRanks,
		isSet:         func(s *api.JobSpec) bool { return s.Ranks != protocol.Ranks{} },
		why:           onlyScriptsHaveRanks,
		whyForService: replicasStandAlone,
	},
	{
		option:        protocol.OptionStartTime,
		isSet:         func(s *api.JobSpec) bool { return !s.Schedule.IsZero() },
		why:           "the commands of meshnode each cannot have start times",
		whyForService: replicasStandAlone,
	},
	{
		option: protocol.OptionAttempts,
		isSet:  func(s *api.JobSpec) bool { return s.Policy.Tries > 1 || s.Policy.Once || s.Access.Shell },
		why:    "a replica is restarted whenever it ends, so it cannot have a number of retries, or start at most once",
	},
	{
		option: protocol.OptionThrottle,
		isSet:  func(s *api.JobSpec) bool { return s.Policy.AtOnce > 0 || s.Policy.Delay > 0 },
		why:    "only --replicas can limit the running scripts of a service",
	},
	{
		option: protocol.OptionVerify,
		isSet:  func(s *api.JobSpec) bool { return s.Policy.Verifies() },
		why:    "scripts cannot be verified, because their runs share checkpoints",
	},
	{
		option:        protocol.OptionPreemptible,
		isSet:         func(s *api.JobSpec) bool { return s.Policy.Preemptible },
		why:           "only a script of meshnode submit can be preemptible",
		whyForService: "a service runs all the time, so it cannot be preemptible",
	},
}

// checkKind rejects the options that the job's kind does not allow.
func checkKind(s *api.JobSpec) error {
	kind := s.Kind()
	if kind.Traits().Scripts && !s.Policy.Script {
		return fmt.Errorf("%w: only scripts can have replicas or repeat", api.ErrInput)
	}
	for _, o := range kindOptions {
		if !o.isSet(s) || kind.Traits().Options.Has(o.option) {
			continue
		}
		why := o.why
		if kind.Traits().Replicas {
			why = cmp.Or(o.whyForService, why)
		}
		return fmt.Errorf("%w: %s", api.ErrInput, why)
	}

	startsOnce := s.Policy.Once || s.Access.Shell
	if s.Policy.Preemptible && (startsOnce || s.Ranks.Nodes > 0) {
		return fmt.Errorf("%w: only a script that runs on one node and may start again can be preemptible", api.ErrInput)
	}
	return nil
}
