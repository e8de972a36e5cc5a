package batch

import (
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/protocol"
)

func TestReservation(t *testing.T) {
	licenses := []protocol.Amount{{Name: "license", N: 2}}
	for want, spec := range map[string]api.JobSpec{
		"1 task, each with 1 CPU and 0 GPUs":                    {},
		"1 task, each with 4 CPUs and 2 GPUs":                   {Require: protocol.Require{Cores: 4, MilliGPUs: 2000}},
		"1 task, each with 1 CPU and 0.5 of a GPU":              {Require: protocol.Require{MilliGPUs: 500}},
		"1 task, each with 1 CPU and 2.0 GiB of a GPU":          {Require: protocol.Require{GPUMemory: 2 << 30}},
		"1 task, each with 1 CPU, 8.0 GiB of memory and 0 GPUs": {Memory: 8 << 30},
		"1 task, each with 1 CPU, 2 of license and 0 GPUs":      {Require: protocol.Require{Resources: licenses}},
		"1 task, each with 1 CPU and 0 GPUs on each of 2 nodes": {Ranks: protocol.Ranks{Nodes: 2}},
		"up to 3 replicas, each with 1 CPU and 0 GPUs":          {Service: protocol.Service{Min: 1, Max: 3}},
	} {
		if got := reservation(&script.Options{Spec: spec}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
