package race

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

// trial holds the times of all entrants on one input.
type trial struct {
	Case    string             `json:"case"`
	Seconds map[string]float64 `json:"seconds"`  // by entrant
	PeakRSS int64              `json:"peak_rss"` // of the largest node, since the case began
}

// track runs races in a directory.
type track struct {
	options
	dir string
}

// newTrack builds the programs that the races need.
func newTrack(ctx context.Context, o options, dir string) (t *track, err error) {
	t = &track{options: o, dir: dir}
	if t.bin == "" {
		t.bin, err = cluster.Build(ctx, dir)
	} else {
		t.bin, err = filepath.Abs(t.bin)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"map", "reduce"} {
		cmd := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(dir, name), filepath.Join("examples", "wordcount", name+".go"))
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("building the %s program (run this from the repository root): %w\n%s", name, err, out)
		}
	}
	return t, nil
}

// run runs all trials of a race on new nodes.
func (t *track) run(ctx context.Context, r race, progress io.Writer) (trials []trial, err error) {
	dir := filepath.Join(t.dir, "case-"+r.name)
	if !t.keep {
		defer os.RemoveAll(dir)
	}
	sizes := map[string]int{meshName: t.nodes}
	if t.scaling {
		sizes[oneNodeName] = 1
	}
	meshes := map[string]*cluster.Cluster{}
	for name, nodes := range sizes {
		cfg := cluster.Config{Nodes: nodes, Bin: t.bin, Dir: filepath.Join(dir, strconv.Itoa(nodes)), Pinned: t.scaling}
		if t.memory != "" {
			cfg.Flags = []string{"--task-memory", t.memory}
		}
		if meshes[name], err = cluster.Start(ctx, cfg); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, meshes[name].Close()) }()
	}
	for turn := -t.warmup; turn < t.repeats; turn++ {
		result, err := t.trial(ctx, r, filepath.Join(dir, "data"), meshes)
		if err != nil {
			return trials, err
		}
		fmt.Fprintf(progress, "%s: %.3g\n", r.name, result.Seconds[meshName])
		if turn >= 0 {
			trials = append(trials, result)
		}
	}
	return trials, nil
}

// trial writes a new input, and runs each entrant on it.
func (t *track) trial(ctx context.Context, r race, dir string, meshes map[string]*cluster.Cluster) (result trial, err error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return result, err
	}
	in, size, seed := filepath.Join(dir, "in"), max(1, int(float64(r.size)*t.scale)), rand.Uint64()
	verify := func(string) error { return nil }
	if r.input != nil {
		if verify, err = r.input(in, size, seed); err != nil {
			return result, fmt.Errorf("writing the input: %w", err)
		}
	}
	result = trial{Case: r.name, Seconds: map[string]float64{}}
	for i, e := range append([]entrant{r.mesh}, t.rivals(r)...) {
		out := filepath.Join(dir, "out"+strconv.Itoa(i))
		env := []string{"IN=" + in, "OUT=" + out, "SIZE=" + strconv.Itoa(size), "SEED=" + strconv.FormatUint(seed, 10), "TMPDIR=" + t.dir}
		if result.Seconds[e.name], err = t.time(ctx, e, meshes[e.name], env); err != nil {
			return result, fmt.Errorf("%s: %w", e.name, err)
		}
		if err := verify(out); err != nil {
			return result, fmt.Errorf("the answer of %s is wrong: %w", e.name, err)
		}
		if err := os.RemoveAll(out); err != nil {
			return result, err
		}
	}
	for _, m := range meshes[meshName].Members {
		result.PeakRSS = max(result.PeakRSS, cluster.PeakRSS(m.Pid()))
	}
	return result, nil
}

// time runs an entrant's script, and returns its time in seconds. A rival has no mesh.
func (t *track) time(ctx context.Context, e entrant, c *cluster.Cluster, env []string) (float64, error) {
	args, workers := []string{"sh", "-c", e.script}, t.nodes
	if c != nil {
		workers = len(c.Members)
		env = append(env, "MESHNODE="+t.bin, "MESHNODE_DIR="+c.Members[0].Home, "OTHER_DIR="+c.Members[workers-1].Home)
		if t.scaling { // the client must not gain a core that the nodes lack
			args = append([]string{"taskset", "-c", "0-" + strconv.Itoa(workers-1)}, args...)
		}
	}
	source, err := filepath.Abs("python")
	if err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(append(os.Environ(), env...), "WORKERS="+strconv.Itoa(workers), "PYTHON="+t.python, "PYTHONPATH="+source, "BIN="+t.dir, "LC_ALL=C")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	syscall.Sync() // the previous entrant's writes must not slow this one
	began := time.Now()
	out, err := cmd.Output()
	took := time.Since(began).Seconds()
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	case e.selfTimed:
		return strconv.ParseFloat(string(bytes.TrimSpace(out)), 64)
	}
	return took, nil
}
