package activity

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	jobusage "github.com/meshnode/meshnode/internal/core/task/usage"
	"github.com/meshnode/meshnode/protocol"
)

// maxAge bounds the age of a history, so that no time overflows.
const maxAge = 100 * 365 * 24 * time.Hour

// history is a jobusage.History on the wire. It has an age instead of a time, because clocks differ.
type history struct {
	Age     time.Duration `cbor:"1,keyasint"` // of its end
	Span    time.Duration `cbor:"2,keyasint"`
	Step    time.Duration `cbor:"3,keyasint"`
	Points  []point       `cbor:"4,keyasint,omitempty"`
	GPUs    bool          `cbor:"5,keyasint,omitempty"`
	Running bool          `cbor:"6,keyasint,omitempty"`
}

// point is an api.UsagePoint on the wire.
type point struct {
	MilliCPU  uint64 `cbor:"1,keyasint,omitempty"`
	Memory    uint64 `cbor:"2,keyasint,omitempty"`
	MilliGPU  uint64 `cbor:"3,keyasint,omitempty"`
	GPUMemory uint64 `cbor:"4,keyasint,omitempty"`
}

func (h *history) valid() bool {
	if len(h.Points) == 0 {
		return true
	}
	validStep := 0 < h.Step && h.Step <= jobusage.MaxStep
	validAge := 0 <= h.Age && h.Age <= maxAge
	if len(h.Points) > jobusage.MaxPoints || !validStep || !validAge {
		return false
	}
	whole := time.Duration(len(h.Points)) * h.Step
	return whole-h.Step < h.Span && h.Span <= whole
}

func encodeHistory(h jobusage.History, now time.Time) *history {
	out := &history{GPUs: h.GPUs, Running: h.Running}
	if len(h.Points) == 0 {
		return out
	}
	out.Age = now.Sub(h.End)
	out.Span = h.End.Sub(h.Start)
	out.Step = h.Step
	for _, p := range h.Points {
		out.Points = append(out.Points, point{uint64(1000*p.CPU + 0.5), uint64(p.Memory), uint64(1000*p.GPU + 0.5), uint64(p.GPUMemory)})
	}
	return out
}

func (h *history) decode(now time.Time) jobusage.History {
	end := now.Add(-h.Age)
	series := api.UsageSeries{Start: end.Add(-h.Span), End: end, Step: h.Step}
	for _, p := range h.Points {
		series.Points = append(series.Points, api.UsagePoint{
			CPU: float64(p.MilliCPU) / 1000, Memory: float64(p.Memory), GPU: float64(p.MilliGPU) / 1000, GPUMemory: float64(p.GPUMemory),
		})
	}
	return jobusage.History{UsageSeries: series, GPUs: h.GPUs, Running: h.Running}
}

// serveHistory answers a request about one job.
func (s *Service) serveHistory(job protocol.CID) *response {
	h, known := s.cfg.Recorder.History(job)
	if !known {
		return &response{}
	}
	return &response{History: encodeHistory(h, time.Now())}
}

// JobUsage asks all live members of the region what a job has used. A member of an earlier release ignores the
// job in the request, and so answers like one that has not run it.
func (s *Service) JobUsage(ctx context.Context, job protocol.CID) api.JobUsage {
	all := api.JobUsage{Nodes: []peer.ID{}}
	var histories []jobusage.History
	s.askAll(ctx, &request{Job: job}, func(from peer.ID, r *response) {
		if r.History == nil {
			return
		}
		histories = append(histories, r.History.decode(time.Now()))
		all.Nodes = append(all.Nodes, from)
		if r.History.GPUs {
			all.GPUs = true
		}
	})
	slices.Sort(all.Nodes)
	all.UsageSeries = jobusage.Sum(histories)
	return all
}
