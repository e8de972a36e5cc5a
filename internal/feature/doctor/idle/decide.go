// Package idle decides whether a machine's owner needs it, from the CPU load of other programs and
// from the battery. A [Detector] makes the decision from samples, and [Watch] feeds it from the
// operating system.
//
// A Detector and a [Sampler] are not safe for concurrent use.
package idle

import (
	"context"
	"log/slog"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// A pause restarts tasks elsewhere, so a short spike must not cause one, and the gap between the two
// thresholds keeps a steady load from switching the node on and off.
const (
	busyLoad  = 0.25
	busyAfter = 15 * time.Second
	idleLoad  = 0.15
	idleAfter = time.Minute

	sampleInterval = 5 * time.Second
)

// The reasons that a machine is busy.
const (
	OnBattery = "the machine is on battery power"
	InUse     = "other programs need the CPU"
)

// Sample is one measurement of a machine.
type Sample struct {
	// Load is the share of all CPUs, from 0 to 1, that was used since the previous sample by programs
	// other than this process and its descendants. It is valid only if HasLoad is true.
	Load      float64
	HasLoad   bool
	OnBattery bool
}

// Detector turns samples into a decision. The zero value assumes an idle machine.
type Detector struct {
	busy  string
	since time.Time // of the first in an unbroken series of samples that contradict the decision
}

// Observe adds a sample, and returns why the machine is busy, or "" if it is idle.
func (d *Detector) Observe(now time.Time, s Sample) string {
	switch {
	case s.OnBattery:
		*d = Detector{busy: OnBattery}
	case !s.HasLoad:
	case d.busy == "":
		if d.lasted(now, s.Load > busyLoad, busyAfter) {
			*d = Detector{busy: InUse}
		}
	case d.lasted(now, s.Load < idleLoad, idleAfter):
		*d = Detector{}
	case d.since.IsZero():
		d.busy = InUse // it may have been on battery
	}
	return d.busy
}

// lasted reports whether a condition has held in all samples of a period.
func (d *Detector) lasted(now time.Time, holds bool, period time.Duration) bool {
	if !holds {
		d.since = time.Time{}
		return false
	}
	if d.since.IsZero() {
		d.since = now
	}
	return now.Sub(d.since) >= period
}

// Sampler measures a machine.
type Sampler interface {
	Sample(ctx context.Context) (Sample, error)
}

// Watch takes a first sample, and returns why the machine is busy now and a function that reports each
// later change until ctx is done. It fails if the machine cannot be measured.
func Watch(sampler Sampler, log *slog.Logger) (busy string, run func(ctx context.Context, report func(busy string)), err error) {
	first, err := sampler.Sample(context.Background())
	if err != nil {
		return "", nil, err
	}
	var d Detector
	busy = d.Observe(time.Now(), first)
	return busy, func(ctx context.Context, report func(string)) {
		for last, warned := busy, false; lifetime.Sleep(ctx, sampleInterval); {
			s, err := sampler.Sample(ctx)
			if err != nil && !warned && ctx.Err() == nil {
				log.Warn("cannot tell whether the machine is idle", "err", err)
			}
			if warned = err != nil; warned {
				continue
			}
			if why := d.Observe(time.Now(), s); why != last {
				last = why
				report(why)
			}
		}
	}, nil
}
