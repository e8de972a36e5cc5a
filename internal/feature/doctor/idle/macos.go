package idle

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// macSampler runs ps and pmset, because the same data is otherwise available only through cgo.
type macSampler struct {
	self, cpus int
	run        func(ctx context.Context, program string, args ...string) ([]byte, error)
}

func (m *macSampler) Sample(ctx context.Context) (Sample, error) {
	list, err := m.run(ctx, "/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "%cpu=")
	if err != nil {
		return Sample{}, fmt.Errorf("measuring the CPU load with ps: %w", err)
	}
	var all []proc.Process
	percents := map[int]float64{} // of one CPU, averaged over up to a minute
	others := 0.0
	for line := range strings.Lines(string(list)) {
		var p proc.Process
		var percent float64
		if _, err := fmt.Sscan(line, &p.PID, &p.Parent, &percent); err != nil {
			return Sample{}, fmt.Errorf("unexpected output of ps: %.80q", line)
		}
		all, percents[p.PID], others = append(all, p), percent, others+percent
	}
	others -= percents[m.self]
	for _, p := range proc.Below(all, m.self) {
		others -= percents[p.PID]
	}
	power, err := m.run(ctx, "/usr/bin/pmset", "-g", "batt")
	if err != nil {
		return Sample{}, fmt.Errorf("finding the power source with pmset: %w", err)
	}
	return Sample{
		Load: min(1, max(0, others/100/float64(m.cpus))), HasLoad: true,
		OnBattery: bytes.Contains(power, []byte("'Battery Power'")) || bytes.Contains(power, []byte("'UPS Power'")),
	}, nil
}
