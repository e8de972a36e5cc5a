package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/figures"
	"github.com/meshnode/meshnode/bench/fleet"
	"github.com/meshnode/meshnode/bench/harness"
	"github.com/meshnode/meshnode/node"
)

// result is what was measured of a case, in seconds, by trial.
type result struct {
	Case         string    `json:"case"`
	Bytes        int64     `json:"bytes"`
	Whole        []float64 `json:"whole"`
	Stored       []float64 `json:"stored"`
	ByHand       []float64 `json:"by_hand"`
	Ratio        []float64 `json:"ratio"`
	StoredRatio  []float64 `json:"stored_ratio"`
	Held         []float64 `json:"held"`
	HeldRatio    []float64 `json:"held_ratio"`
	Processor    []float64 `json:"processor"`         // seconds of it for held
	HandUsed     []float64 `json:"processor_by_hand"` // and for the work by hand around it
	PeakResident int64     `json:"peak_resident"`     // of the process that had most, in bytes

	Rivals      map[string][]float64 `json:"rivals,omitempty"`
	RivalRatios map[string][]float64 `json:"rival_ratios,omitempty"` // of whole
	RivalStored map[string][]float64 `json:"rival_stored_ratios,omitempty"`
	RivalHeld   map[string][]float64 `json:"rival_held_ratios,omitempty"`
}

// measure runs all cases.
func measure(ctx context.Context, o *options, stderr io.Writer) (results []*result, err error) {
	dir := o.dir
	if dir == "" {
		var done func()
		if dir, done, err = harness.Folder("flow", o.keep, stderr); err != nil {
			return nil, err
		}
		defer done()
	}
	if o.bin == "" {
		if o.bin, err = fleet.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	for _, w := range o.list {
		at := filepath.Join(dir, w.name)
		if err := os.MkdirAll(at, 0o700); err != nil {
			return nil, err
		}
		r, err := runCase(ctx, o, w, at, stderr)
		if err != nil {
			return results, fmt.Errorf("%s: %w", w.name, err)
		}
		results = append(results, r)
		if !o.keep {
			_ = os.RemoveAll(at) // the next case needs the room
		}
	}
	return results, nil
}

// runCase measures one case: in each trial the mesh works between two works by
// hand, once on an input that it holds and once on one that it has not seen. Rivals
// work just before each job, since a machine's speed changes within a minute.
func runCase(ctx context.Context, o *options, w *workload, dir string, stderr io.Writer) (*result, error) {
	f, err := fleet.Start(ctx, fleet.Config{Nodes: o.nodes, Slots: o.slots, Bin: o.bin, Dir: filepath.Join(dir, "mesh"), Level: o.level})
	defer f.End()
	if err != nil {
		return nil, err
	}
	t := &trial{o: o, fleet: f, dir: dir}
	r := &result{Case: w.name, Rivals: map[string][]float64{}, RivalRatios: map[string][]float64{}, RivalStored: map[string][]float64{}, RivalHeld: map[string][]float64{}}
	if len(o.against) > 0 {
		input, err := w.input(ctx, o, dir, 0) // each turn's lies in the same place
		if err != nil {
			return nil, err
		}
		var end func()
		t.rivals, end, err = startRivals(ctx, o, w, input, dir)
		defer end()
		if err != nil {
			return nil, err
		}
	}
	for i := range o.warmup + o.repeats {
		// What a mesh has seen or made before it need not be sent, nor write: so
		// every job has an input of its own.
		stored, storedByHand, err := t.between(ctx, w, 2*i, t.stored)
		if err != nil {
			return nil, err
		}
		held, used, handUsed, counts := t.ran, t.used, t.handUsed/2, i >= o.warmup
		r.Bytes = t.work.bytes
		fmt.Fprintf(stderr, "%s %d: with the input stored %.2f s, held %.2f s, by hand %.2f s; processor %.2f s, by hand %.2f s\n", w.name, i+1, stored, held, storedByHand, used, handUsed)
		if counts {
			r.Stored, r.StoredRatio = append(r.Stored, stored), append(r.StoredRatio, stored/storedByHand)
			r.Held, r.HeldRatio = append(r.Held, held), append(r.HeldRatio, held/storedByHand)
			r.ByHand, r.Processor, r.HandUsed = append(r.ByHand, storedByHand), append(r.Processor, used), append(r.HandUsed, handUsed)
		}
		for name, took := range t.rivalTook {
			fmt.Fprintf(stderr, "%s %d: %.2f s by %s\n", w.name, i+1, took, name)
			if counts {
				r.Rivals[name] = append(r.Rivals[name], took)
				r.RivalStored[name] = append(r.RivalStored[name], stored/took)
				r.RivalHeld[name] = append(r.RivalHeld[name], held/took)
			}
		}
		if o.held {
			continue
		}
		whole, byHand, err := t.between(ctx, w, 2*i+1, t.whole)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(stderr, "%s %d: whole %.2f s, by hand %.2f s\n", w.name, i+1, whole, byHand)
		if counts {
			r.Whole, r.Ratio = append(r.Whole, whole), append(r.Ratio, whole/byHand)
			r.ByHand = append(r.ByHand, byHand)
			for name, took := range t.rivalTook {
				r.RivalRatios[name] = append(r.RivalRatios[name], whole/took)
			}
		}
	}
	for _, m := range f.Members {
		r.PeakResident = max(r.PeakResident, figures.PeakOf(m.Pid()))
	}
	for _, list := range [][]float64{r.Whole, r.Stored, r.ByHand, r.Ratio, r.StoredRatio, r.Held, r.HeldRatio, r.Processor, r.HandUsed} {
		slices.Sort(list)
	}
	for _, rival := range t.rivals {
		for _, by := range []map[string][]float64{r.Rivals, r.RivalRatios, r.RivalStored, r.RivalHeld} {
			slices.Sort(by[rival.name])
		}
	}
	return r, nil
}

// trial does the work of a case.
type trial struct {
	o     *options
	work  *work
	fleet *fleet.Fleet
	dir   string
	want  []byte // the hash of the result, once it is known
	turn  int

	rivals    []*rival
	rivalTook map[string]float64 // before the last job

	// Of the last job, from its commit until its result was known.
	ran  float64 // how long that took
	used float64 // seconds of a processor
	// handUsed is that of the two works by hand around it.
	handUsed float64
}

// byHand does the work without a mesh and says how long it took.
func (t *trial) byHand(ctx context.Context) (float64, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", t.work.byHand)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := os.Create(filepath.Join(t.dir, "by-hand"))
	if err != nil {
		return 0, err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	syscall.Sync()
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("by hand: %w", err)
	}
	took := time.Since(began).Seconds()
	t.handUsed += (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	if t.want == nil {
		t.want, err = hashOf(out.Name())
	}
	return took, err
}

// between makes an input and has f work on it between two works by hand, whose mean
// it returns too.
func (t *trial) between(ctx context.Context, w *workload, turn int, f func(context.Context) (float64, error)) (took, byHand float64, err error) {
	if t.work, err = w.input(ctx, t.o, t.dir, turn); err != nil {
		return 0, 0, err
	}
	t.want, t.handUsed = nil, 0
	before, err := t.byHand(ctx)
	if err != nil {
		return 0, 0, err
	}
	if took, err = f(ctx); err != nil {
		return 0, 0, err
	}
	after, err := t.byHand(ctx)
	return took, (before + after) / 2, err
}

// whole does it on the mesh with the input in files.
func (t *trial) whole(ctx context.Context) (float64, error) { return t.job(ctx, t.work.inputs) }

// stored does it with the input in the mesh.
func (t *trial) stored(ctx context.Context) (float64, error) {
	var cids []string
	for _, path := range t.work.inputs {
		added, err := t.fleet.Members[0].Client.Add(ctx, path, nil)
		if err != nil {
			return 0, fmt.Errorf("adding %s: %w", path, err)
		}
		cids = append(cids, added.CID.String())
	}
	return t.job(ctx, cids)
}

// job submits a job to the first node and writes its result to a file.
func (t *trial) job(ctx context.Context, inputs []string) (float64, error) {
	t.rivalTook = map[string]float64{}
	for _, rival := range t.rivals {
		took, err := rival.work(t.want)
		if err != nil {
			return 0, err
		}
		t.rivalTook[rival.name] = took
	}
	c := t.fleet.Members[0].Client
	syscall.Sync() // what was written before is not this trial's
	began := time.Now()
	job, err := c.Submit(ctx, t.work.spec(inputs), nil)
	if err != nil {
		return 0, fmt.Errorf("submitting: %w", err)
	}
	committed, before := time.Now(), t.processor()
	t.ran = 0
	var victim *fleet.Member
	watch := func(st node.JobStatus) {
		if t.ran == 0 && st.Root.Defined() { // it is provisional, or final by now
			t.ran, t.used = time.Since(committed).Seconds(), t.processor()-before
		}
		if t.o.kill && victim == nil && st.Total > 0 && !st.State.Ended() && 10*st.Done >= 4*st.Total {
			t.turn++
			victim = t.fleet.Members[1+t.turn%(t.o.nodes-1)]
			victim.Kill()
		}
	}
	if st, err := c.Wait(ctx, job, watch); err != nil {
		return 0, fmt.Errorf("job %s is %s: %w %s", job, st.State, err, st.Error)
	}
	path := filepath.Join(t.dir, "result")
	out, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	_, err = c.Result(ctx, job, out)
	if err := errors.Join(err, out.Close()); err != nil {
		return 0, fmt.Errorf("fetching the result: %w", err)
	}
	took := time.Since(began).Seconds()
	got, err := hashOf(path)
	if err != nil {
		return 0, err
	}
	if string(got) != string(t.want) {
		return 0, fmt.Errorf("the result of job %s is wrong: %s is not what stands in %s", job, path, filepath.Join(t.dir, "by-hand"))
	}
	if victim != nil {
		victim.Disconnect()
		if err := t.fleet.Launch(victim, ""); err != nil {
			return 0, err
		}
		if err := victim.Connect(ctx); err != nil {
			return 0, err
		}
	} else if t.o.kill {
		return 0, errors.New("the job ended before a process was killed: it is too small")
	}
	return took, nil
}

// processor is how many seconds of it the mesh has used.
func (t *trial) processor() float64 {
	sum := 0.0
	for _, m := range t.fleet.Members {
		sum += figures.ProcessorOf(m.Pid())
	}
	return sum
}

func hashOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}

// show prints the results as a table, or as JSON.
func show(w io.Writer, o *options, results []*result) error {
	if o.json {
		return harness.PrintJSON(w, results)
	}
	kill := ""
	if o.kill {
		kill = ", one killed in every trial"
	}
	if _, err := fmt.Fprintf(w, "%d processes of %d slots on loopback%s; medians of %d trials (range), after %d that do not count\n\n", o.nodes, o.slots, kill, o.repeats, o.warmup); err != nil {
		return err
	}
	for _, r := range results {
		_, err := fmt.Fprintf(w, "%-7s %7.1f MB  whole %s s  stored %s s  held %s s  by hand %s s  ratio %s  stored %s  held %s  processor %s s, by hand %s s  peak %d MiB a process\n",
			r.Case, float64(r.Bytes)/1e6, figures.Spread(r.Whole, "%.2f"), figures.Spread(r.Stored, "%.2f"), figures.Spread(r.Held, "%.2f"), figures.Spread(r.ByHand, "%.2f"),
			figures.Spread(r.Ratio, "%.2f"), figures.Spread(r.StoredRatio, "%.2f"), figures.Spread(r.HeldRatio, "%.2f"),
			figures.Spread(r.Processor, "%.2f"), figures.Spread(r.HandUsed, "%.2f"), r.PeakResident>>20)
		for _, name := range slices.Sorted(maps.Keys(r.Rivals)) {
			_, more := fmt.Fprintf(w, "        %s %s s  ratio %s  stored %s  held %s\n", name, figures.Spread(r.Rivals[name], "%.2f"),
				figures.Spread(r.RivalRatios[name], "%.2f"), figures.Spread(r.RivalStored[name], "%.2f"), figures.Spread(r.RivalHeld[name], "%.2f"))
			err = errors.Join(err, more)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
