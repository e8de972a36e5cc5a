package idle

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// linuxSampler reads /proc and /sys.
type linuxSampler struct {
	self      int
	processes func() []proc.Process
	proc, sys fs.FS
	last      *cpuTimes
}

// cpuTimes are counters in clock ticks.
type cpuTimes struct {
	total    float64
	programs float64 // the part of total that processes used
	own      float64 // the part of programs that this process and its descendants used
}

func (l *linuxSampler) Sample(context.Context) (Sample, error) {
	now, err := l.cpuTimes()
	if err != nil {
		return Sample{}, fmt.Errorf("measuring the CPU load: %w", err)
	}
	s, last := Sample{OnBattery: l.onBattery()}, l.last
	l.last = &now
	// The own time shrinks if a descendant exits without being waited for, which voids the sample.
	if last != nil && now.total > last.total && now.own >= last.own {
		others := now.programs - last.programs - (now.own - last.own)
		s.Load = min(1, max(0, others/(now.total-last.total)))
		s.HasLoad = true
	}
	return s, nil
}

func (l *linuxSampler) cpuTimes() (cpuTimes, error) {
	stat, err := fs.ReadFile(l.proc, "stat")
	if err != nil {
		return cpuTimes{}, err
	}
	// The first line has user, nice and system time, and then idle, iowait, irq, softirq and steal.
	fields := strings.Fields(string(stat))
	if len(fields) < 9 || fields[0] != "cpu" {
		return cpuTimes{}, fmt.Errorf("unexpected start of /proc/stat: %.80q", stat)
	}
	return cpuTimes{total: sum(fields[1:9]), programs: sum(fields[1:4]), own: l.ownTicks()}, nil
}

// ownTicks returns the CPU time of this process and its descendants. It includes the children that
// they have waited for, so a finished task still counts.
func (l *linuxSampler) ownTicks() (ticks float64) {
	all := l.processes()
	own := proc.Below(all, l.self)
	if i := slices.IndexFunc(all, func(p proc.Process) bool { return p.PID == l.self }); i >= 0 {
		own = append(own, all[i])
	}
	for _, p := range own {
		ticks += float64((p.CPU + p.Reaped) / proc.Tick)
	}
	return ticks
}

func sum(numbers []string) (total float64) {
	for _, text := range numbers {
		n, _ := strconv.ParseFloat(text, 64) // the kernel writes numbers
		total += n
	}
	return total
}
