//go:build e2e

package testnet_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var (
	labSeed     = flag.Uint64("lab-seed", 1, "the seed of the laptops' movements in the tests of a lab")
	labPortable = flag.Bool("lab-portable", true, "mark the laptops of a lab as portable; its tests must fail without that")
)

const (
	labLaptops = 5
	// labFileSize exceeds all the manifests and results that a night adds.
	labFileSize = 512 << 10
	// settleTime is how long a laptop stays at least, after it has returned with files or results.
	settleTime = 30 * time.Second
	// meetingTime is the end of the working hours that is kept for a meeting, and for the return from it.
	meetingTime = 3 * time.Minute
	// maxLateness is how long after its time a scheduled run may start.
	maxLateness = 15 * time.Second
)

// labTimes is the length of a lab's life. Each day has working hours, in which the laptops come and go, and a night
// without them.
type labTimes struct {
	days        int
	work, night time.Duration
	trips       int           // of each laptop in a day
	script      time.Duration // the run time of a long script
	period      time.Duration // of the schedule
}

// TestDayOfALab has the events of TestThreeDaysOfALab, in minutes instead of hours. Every absence still outlasts
// the grace period.
func TestDayOfALab(t *testing.T) {
	t.Parallel()
	runLabs(t, labTimes{days: 1, work: 14 * time.Minute, night: 16 * time.Minute, trips: 1, script: 4 * time.Minute, period: 8 * time.Minute})
}

// TestThreeDaysOfALab has short working hours, because one of those costs as much CPU time as eight of a night.
func TestThreeDaysOfALab(t *testing.T) {
	needs.Time(t, "it simulates seven nodes for 72 hours")
	t.Parallel()
	runLabs(t, labTimes{days: 3, work: 4 * time.Hour, night: 20 * time.Hour, trips: 2, script: 15 * time.Minute, period: 2 * time.Hour})
}

// runLabs lets five laptops sleep, travel separately and start offline, beside one server and beside two.
func runLabs(t *testing.T, times labTimes) {
	for _, servers := range []int{1, 2} {
		t.Run(fmt.Sprint("servers=", servers), func(t *testing.T) {
			t.Parallel()
			l := &lab{labTimes: times, seed: *labSeed, files: map[string][]byte{}, away: map[int]bool{}}
			l.rand = rand.New(rand.NewPCG(l.seed, uint64(servers)))
			for i := range servers {
				l.servers = append(l.servers, i)
			}

			var cfg testnet.Config
			cfg, l.laptops = labConfig(servers, labLaptops)
			cfg.Seed = l.seed
			cfg.Slots = 2 * labLaptops // so that a server always has room
			if !*labPortable {
				cfg.Portable = nil
			}
			simulate(t, l.shell.install(withFixedIDs(t, cfg)), func(t *testing.T, net *testnet.Net) {
				l.t = t
				l.net = net
				l.live()
			})
		})
	}
}

// lab is a mesh of servers and laptops, and what their users have done. One goroutine uses it.
type lab struct {
	labTimes
	t                *testing.T
	net              *testnet.Net
	seed             uint64
	rand             *rand.Rand
	shell            virtualShell
	servers, laptops []int

	agenda   []labEvent   // sorted by time
	away     map[int]bool // the laptops that have no network, or will have none when they wake
	files    map[string][]byte
	scripts  []labScript
	received int64 // the bytes of blocks that nodes had received when they were powered off
}

type labEvent struct {
	at time.Time
	do func()
}

type labScript struct {
	name string
	job  protocol.CID
	on   []int // the nodes that may run it
}

func (l *lab) live() {
	l.t.Logf("the seed is %d", l.seed)
	within(l.t, time.Minute, "all nodes know the portable ones", func() bool {
		return !*labPortable || l.net.Node(0).Exposure(l.t.Context()).Portable == labLaptops
	})

	begin := time.Now()
	day := l.work + l.night
	schedule, starts := l.submitSchedule(begin, begin.Add(time.Duration(l.days)*day))
	for d := range l.days {
		morning := begin.Add(time.Duration(d) * day)
		l.planWork(morning)
		l.at(morning.Add(l.work-meetingTime), l.holdMeeting)
		l.planNight(morning.Add(l.work))
	}
	for len(l.agenda) > 0 {
		next := l.agenda[0]
		l.agenda = l.agenda[1:]
		time.Sleep(time.Until(next.at))
		next.do()
	}

	closeLids(l.t, l.net, l.laptops)
	l.checkFiles()
	l.checkScripts()
	l.checkSchedule(schedule, starts)
	l.t.Logf("%d files, %d scripts and %d scheduled runs in %s", len(l.files), len(l.scripts), len(starts), time.Since(begin).Round(time.Minute))
}

// at adds an event to the agenda, after the others of that time.
func (l *lab) at(when time.Time, do func()) {
	l.agenda = append(l.agenda, labEvent{when, do})
	slices.SortStableFunc(l.agenda, func(a, b labEvent) int { return a.at.Compare(b.at) })
}

// between returns a random duration in [least, most).
func (l *lab) between(least, most time.Duration) time.Duration {
	return least + time.Duration(l.rand.Int64N(int64(most-least)))
}

// absence is a way for a laptop to leave the lab.
type absence int

const (
	asleep     absence = iota // it wakes in the lab
	traveling                 // it stays awake
	wakesAway                 // it sleeps, and wakes without a network
	startsAway                // it is powered off, and starts without a network
	absences                  // their number
)

// planWork sends each laptop on its trips. It writes a file and submits a script the moment before it leaves, and
// does both again without a network.
func (l *lab) planWork(morning time.Time) {
	slot := l.work / time.Duration(l.trips)
	for trip := range l.trips {
		first := l.rand.IntN(int(absences))
		for _, i := range l.laptops {
			how := absence(first+i) % absences
			leaves := morning.Add(time.Duration(trip)*slot + l.between(0, slot/6))
			opens := leaves.Add(l.between(l.script/3, l.script*3/4)) // while its script runs
			returns := opens.Add(l.between(slot/4, slot/3))

			l.at(leaves, func() {
				l.submitScript(i, l.script, l.servers)
				l.writeFile(i)
				l.leave(i, how)
			})
			if how != asleep {
				l.at(opens, func() {
					l.open(i, how)
					l.writeFile(i)
					l.submitScript(i, settleTime, []int{i})
				})
			}
			l.at(returns, func() { l.comeBack(i) })
		}
	}
}

// holdMeeting closes all laptops the moment that their last files are acknowledged.
func (l *lab) holdMeeting() {
	for _, i := range l.laptops {
		l.writeFile(i)
	}
	for _, i := range l.laptops {
		l.leave(i, asleep)
	}
	time.Sleep(protocol.Grace)
	l.checkFiles()
	for _, i := range l.laptops {
		l.comeBack(i)
	}
}

// planNight lets all laptops leave while a script runs. Most open again before they are back, and then know nothing
// of that script's end or of the night's scheduled runs.
func (l *lab) planNight(evening time.Time) {
	var before int64
	l.at(evening, func() {
		before = l.moved()
		l.submitScript(pick(l.rand, l.laptops), l.script, l.servers)
	})

	ways := [labLaptops]absence{asleep, wakesAway, startsAway, startsAway, startsAway}
	first := l.rand.IntN(len(ways))
	morning := evening.Add(l.night)
	for _, i := range l.laptops {
		how := ways[(first+i)%len(ways)]
		returns := morning.Add(-2*settleTime - l.between(0, l.script/2))
		l.at(evening.Add(l.between(settleTime, l.script)), func() { l.leave(i, how) })
		l.at(returns.Add(-l.between(2*protocol.Grace, 2*protocol.Grace+l.script)), func() { l.open(i, how) })
		l.at(returns, func() { l.comeBack(i) })
	}

	l.at(evening.Add(l.night/2), l.checkFiles)
	l.at(morning.Add(-time.Second), func() {
		moved := l.moved() - before
		l.t.Logf("the night has moved %d bytes", moved)
		if moved >= labFileSize {
			l.t.Errorf("the night has moved %d bytes, and a file has %d", moved, labFileSize)
		}
	})
}

func (l *lab) leave(i int, how absence) {
	l.away[i] = true
	l.partition()
	switch how {
	case asleep, wakesAway:
		l.net.Suspend(i)
	case startsAway:
		l.received += l.receivedBy(i)
		l.net.PowerOff(i)
	}
}

// open opens a laptop that is away.
func (l *lab) open(i int, how absence) {
	switch how {
	case wakesAway:
		l.net.Resume(i)
	case startsAway:
		noError(l.t, l.net.Restart(l.t.Context(), i, testnet.KeepDisk))
	}
}

func (l *lab) comeBack(i int) {
	delete(l.away, i)
	l.partition()
	l.net.Resume(i)
}

// partition cuts off each laptop that is away.
func (l *lab) partition() {
	groups := [][]int{l.servers}
	for i := range l.away {
		groups = append(groups, []int{i})
	}
	l.net.Partition(groups...)
}

// moved returns the bytes of blocks that all nodes have received so far.
func (l *lab) moved() int64 {
	sum := l.received
	for _, i := range l.net.Alive() {
		sum += l.receivedBy(i)
	}
	return sum
}

func (l *lab) receivedBy(i int) int64 {
	return l.net.Node(i).Status().Traffic[protocol.BlockProtocol].ReceivedBytes
}

// writeFile puts a new file, which cannot be compressed, into the shared tree.
func (l *lab) writeFile(i int) {
	name := fmt.Sprintf("/file-%d-of-node-%d", len(l.files), i)
	content := make([]byte, labFileSize)
	for k := range content {
		content[k] = byte(l.rand.Uint32())
	}
	if _, err := l.net.Node(i).Tree().Put(l.t.Context(), tempFile(l.t, content), name, node.PutOptions{}, nil); err != nil {
		l.t.Fatalf("writing %s, while the laptops %v are away: %v", name, l.away, err)
	}
	l.files[name] = content
}

// checkFiles reads all files on each server. No laptop must be within reach.
func (l *lab) checkFiles() {
	for _, i := range l.servers {
		for name, want := range l.files {
			var got []byte
			f, _, err := l.net.Node(i).Tree().Open(l.t.Context(), name)
			if err == nil {
				got, err = io.ReadAll(f)
			}
			if err != nil || !bytes.Equal(got, want) {
				l.t.Errorf("at %s, server %d reads %d bytes of %s: %v", time.Now().UTC().Format(time.Stamp), i, len(got), name, err)
			}
		}
	}
}

// submitScript submits a script on laptop i that must run on one of some nodes.
func (l *lab) submitScript(i int, takes time.Duration, on []int) {
	name := fmt.Sprintf("script-%d-of-node-%d", len(l.scripts), i)
	job := mustSubmit(l.t, l.t.Context(), l.net.Node(i), scriptJob(l.t, shellCommand(name, takes)))
	l.scripts = append(l.scripts, labScript{name, job, on})
}

// checkScripts checks that each script has run once and to its end, and that the servers have its result.
func (l *lab) checkScripts() {
	for _, s := range l.scripts {
		runs := l.shell.runs(s.name)
		if len(runs) != 1 || runs[0].stopped || !slices.Contains(s.on, runs[0].node) {
			l.t.Errorf("%s has the runs %v, want one on a node of %v", s.name, runs, s.on)
			continue
		}
		for _, i := range l.servers {
			wantSuccess(l.t, l.net.Node(i), s.job, runs[0])
		}
	}
}

const scheduledName = "scheduled"

// submitSchedule submits a schedule on a laptop, and returns its start times.
func (l *lab) submitSchedule(begin, end time.Time) (job protocol.CID, starts []int64) {
	for at := begin.Add(l.period / 2); at.Before(end); at = at.Add(l.period) {
		starts = append(starts, at.Unix())
	}
	spec := scriptJob(l.t, shellCommand(scheduledName, settleTime))
	spec.Schedule = protocol.NewSchedule("@every "+l.period.String(), starts, len(starts))
	return mustSubmit(l.t, l.t.Context(), l.net.Node(l.laptops[0]), spec), starts
}

// checkSchedule checks that each run has started once, in time and on a server, and that the servers know that.
func (l *lab) checkSchedule(job protocol.CID, starts []int64) {
	runs := l.shell.runs(scheduledName)
	if len(runs) != len(starts) {
		l.t.Fatalf("the schedule has started %d times, want %d: %v", len(runs), len(starts), runs)
	}
	for k, r := range runs {
		late := r.began.Sub(time.Unix(starts[k], 0))
		if late < 0 || late > maxLateness || r.stopped || !slices.Contains(l.servers, r.node) {
			l.t.Errorf("run %d is %v, which is %s after its time", k, r, late)
		}
	}

	for _, i := range l.servers {
		st := wantSuccess(l.t, l.net.Node(i), job, runs[len(runs)-1])
		if st.Kind() != protocol.KindSchedule || st.CommandsDone != len(starts) || st.Schedule.Skipped > 0 {
			l.t.Errorf("server %d counts %d of %d runs: %+v", i, st.CommandsDone, len(starts), st.Schedule)
		}
	}
}
