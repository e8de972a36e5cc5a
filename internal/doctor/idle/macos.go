package idle

import (
	"bytes"
	"context"
	"fmt"
	"strings"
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
	var all []process
	percent := 0.0 // of one CPU, averaged over up to a minute
	for line := range strings.Lines(string(list)) {
		var p process
		if _, err := fmt.Sscan(line, &p.pid, &p.parent, &p.cpu); err != nil {
			return Sample{}, fmt.Errorf("unexpected output of ps: %.80q", line)
		}
		all, percent = append(all, p), percent+p.cpu
	}
	power, err := m.run(ctx, "/usr/bin/pmset", "-g", "batt")
	if err != nil {
		return Sample{}, fmt.Errorf("finding the power source with pmset: %w", err)
	}
	return Sample{
		Load: min(1, max(0, (percent-treeCPU(all, m.self))/100/float64(m.cpus))), HasLoad: true,
		OnBattery: bytes.Contains(power, []byte("'Battery Power'")) || bytes.Contains(power, []byte("'UPS Power'")),
	}, nil
}
