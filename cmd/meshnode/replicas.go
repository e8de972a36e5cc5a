package main

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/jobs/batch"
	"github.com/meshnode/meshnode/protocol"
)

// onlyForServices are the flags of submit that need --replicas.
var onlyForServices = []string{"ready", "update", "startup", "per-replica", "idle"}

// notForServices are the flags of submit that a service refuses, and why.
var notForServices = [][2]string{
	{"array", "its replicas are all alike"},
	{"nodes", "a replica runs on one node"},
	{"return", "a replica returns no files; write them to a folder of --mount"},
	{"retries", "a replica is restarted whenever it ends"},
	{"begin", "a service starts at once"},
	{"cron", "a service runs all the time"},
}

// replicaFlags adds the flags of a service to those of submit.
func replicaFlags(f *pflag.FlagSet, s *batch.Submission) {
	service := &s.Spec.Service
	f.Var((*replicaRange)(service), "replicas", "keep N copies running behind --port, or MIN-MAX to follow the open requests")
	f.StringVar(&service.Ready, "ready", "", "path of the HTTP check that a replica must pass (default: its port accepts connections)")
	f.BoolVar(&s.Update, "update", false, "replace your running service of the same name, once the new replicas are ready")
	f.Var(flagvalue.Duration(&service.Startup), "startup", "restart a replica that is not ready after this time (default 15m)")
	f.IntVar(&service.PerReplica, "per-replica", 0, "with MIN-MAX, the open requests for each replica (default 4)")
	f.Var(flagvalue.Duration(&service.Idle), "idle", "with MIN-MAX, stop a replica that was not needed for this time (default 1m)")
}

// replicaRange is the value of --replicas.
type replicaRange protocol.Service

func (r *replicaRange) Type() string { return "N" }

func (r *replicaRange) String() string {
	switch {
	case r.Max == 0:
		return ""
	case r.Min == r.Max:
		return strconv.Itoa(r.Max)
	}
	return fmt.Sprintf("%d-%d", r.Min, r.Max)
}

func (r *replicaRange) Set(text string) error {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	least, leastErr := strconv.Atoi(first)
	most, mostErr := strconv.Atoi(last)
	inRange := max(1, least) <= most && most <= protocol.MaxReplicas
	if leastErr != nil || mostErr != nil || !inRange {
		return fmt.Errorf("must be a number from 1 to %d, or a range such as 0-4", protocol.MaxReplicas)
	}
	r.Min, r.Max = least, most
	return nil
}

// checkReplicas validates the flags of a service.
func checkReplicas(x *invocation, s *batch.Submission) error {
	service := s.Spec.Service
	if service.IsZero() {
		for _, name := range onlyForServices {
			if x.changed(name) {
				return fmt.Errorf("--%s applies to a service, so it needs --replicas", name)
			}
		}
		return nil
	}
	for _, flag := range notForServices {
		if x.changed(flag[0]) {
			return fmt.Errorf("--replicas cannot be combined with --%s: %s", flag[0], flag[1])
		}
	}
	scales := service.Min != service.Max
	switch {
	case s.Spec.Access.Port == 0:
		return errors.New("--replicas needs --port, on which each replica listens")
	case x.changed("ready") && !isRequestPath(service.Ready):
		return fmt.Errorf("--ready must be a path such as /health, not %q", service.Ready)
	case x.changed("startup") && service.Startup <= 0:
		return errors.New("--startup must be positive")
	case x.changed("idle") && service.Idle <= 0:
		return errors.New("--idle must be positive")
	case x.changed("per-replica") && service.PerReplica <= 0:
		return errors.New("--per-replica must be positive")
	case !scales && (x.changed("idle") || x.changed("per-replica")):
		return errors.New("--idle and --per-replica need a range of replicas, such as --replicas 0-4")
	}
	return nil
}

func isRequestPath(text string) bool {
	_, err := url.ParseRequestURI(text)
	isPath := err == nil && strings.HasPrefix(text, "/")
	return isPath && !strings.Contains(text, " ") && len(text) <= protocol.MaxName
}
