package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/protocol"
)

// replicaFlags adds the flags of a service to those of submit.
func replicaFlags(f *pflag.FlagSet, s *pipeline.Options) {
	service := &s.Spec.Service
	f.Var((*replicaRange)(service), "replicas", "keep N copies running behind --port, or MIN-MAX to follow the open requests")
	f.StringVar(&service.Ready, "ready", "", "path of the HTTP check that a replica must pass (default: its port accepts connections)")
	f.BoolVar(&service.Sticky, "sticky", false, "keep each client with one replica: by a cookie with --ready, or else by its address")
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
