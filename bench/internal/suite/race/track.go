package race

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/protocol"
)

// trial holds the figures of all entrants on one input. Its maps are by entrant.
type trial struct {
	Case       string             `json:"case"`
	InputBytes int64              `json:"input_bytes"` // 0 if the scripts make their own input
	Seconds    map[string]float64 `json:"seconds"`     // until the script exits
	Final      map[string]float64 `json:"final"`       // seconds until its jobs are final, if it has any
	Sent       map[string]float64 `json:"sent"`        // bytes that the submitter's node sent until then
	Written    map[string]float64 `json:"written"`     // bytes that this node and the script wrote to disk
	PeakRSS    int64              `json:"peak_rss"`    // of the largest node, since the case began
}

// track runs races in a directory.
type track struct {
	options
	dir string
}

// newTrack builds the programs that the races need.
func newTrack(ctx context.Context, o options, dir string) (t track, err error) {
	t = track{options: o, dir: dir}
	if t.bin == "" {
		t.bin, err = cluster.Build(ctx, dir)
	} else {
		t.bin, err = filepath.Abs(t.bin)
	}
	if err != nil {
		return t, err
	}
	for _, source := range []string{"examples/wordcount/map", "examples/wordcount/reduce", "bench/rivals/burn"} {
		name := filepath.Base(source)
		cmd := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(dir, name), source+".go")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return t, fmt.Errorf("building the %s program (run this from the repository root): %w\n%s", name, err, out)
		}
	}
	return t, nil
}

// run runs all trials of a race on new nodes.
func (t track) run(ctx context.Context, r race, progress io.Writer) (trials []trial, err error) {
	dir := filepath.Join(t.dir, "case-"+r.name)
	if !t.keep {
		defer os.RemoveAll(dir)
	}
	sizes := map[string]int{meshName: t.nodes}
	if !t.alone && (t.scaling || t.link > 0) {
		sizes[oneNodeName] = 1
	}
	meshes := map[string]*cluster.Cluster{}
	for name, nodes := range sizes {
		cfg := cluster.Config{Nodes: nodes, Bin: t.bin, Dir: filepath.Join(dir, strconv.Itoa(nodes)), Pinned: t.scaling}
		if t.link > 0 {
			cfg.Net, cfg.Link = cluster.InNamespaces, t.link
		}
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
func (t track) trial(ctx context.Context, r race, dir string, meshes map[string]*cluster.Cluster) (result trial, err error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return result, err
	}
	in, size, seed := filepath.Join(dir, "in"), max(1, int(float64(r.size)*t.scale)), rand.Uint64()
	type figures = map[string]float64
	result = trial{Case: r.name, Seconds: figures{}, Final: figures{}, Sent: figures{}, Written: figures{}}
	verify := func(string) error { return nil }
	if r.input != nil {
		if verify, err = r.input(in, size, seed); err != nil {
			return result, fmt.Errorf("writing the input: %w", err)
		}
		if result.InputBytes, err = treeSize(in); err != nil {
			return result, err
		}
	}
	for i, e := range t.entrants(r) {
		out := filepath.Join(dir, "out"+strconv.Itoa(i))
		env := []string{"IN=" + in, "OUT=" + out, "SIZE=" + strconv.Itoa(size), "SEED=" + strconv.FormatUint(seed, 10), "TMPDIR=" + t.dir}
		if c := meshes[e.name]; c != nil {
			err = t.runOnMesh(ctx, e, c, env, result)
		} else {
			err = t.runScript(ctx, e, env, t.nodes, result)
		}
		if err != nil {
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

// treeSize returns the bytes in a file, or in the files below a directory.
func treeSize(root string) (size int64, err error) {
	err = filepath.Walk(root, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return err
	})
	return size, err
}

// runOnMesh runs an entrant's script at the mesh's first node, waits for its jobs, and records its
// figures.
func (t track) runOnMesh(ctx context.Context, e entrant, c *cluster.Cluster, env []string, into trial) error {
	submitter, nodes := c.Members[0], len(c.Members)
	count := func(sign float64) error {
		st, err := submitter.Client.Status(ctx)
		var sent int64
		for _, traffic := range st.Traffic {
			sent += traffic.SentBytes
		}
		into.Sent[e.name] += sign * float64(sent)
		into.Written[e.name] += sign * float64(submitter.Written())
		return err
	}
	if err := count(-1); err != nil {
		return err
	}
	env = append(env, "MESHNODE="+t.bin, "MESHNODE_DIR="+submitter.Home, "OTHER_DIR="+c.Members[nodes-1].Home)
	if err := t.runScript(ctx, e, env, nodes, into); err != nil {
		return err
	}
	returned := time.Now()
	jobs, err := submitter.Client.Jobs(ctx)
	if err != nil {
		return err
	}
	for _, job := range jobs {
		if !job.State.Ended() {
			if job, err = submitter.Client.Wait(ctx, job.Job, nil); err != nil {
				return err
			}
		}
		if job.State == protocol.StateFailed {
			return fmt.Errorf("the script succeeded, but job %s failed: %s", job.Job, job.Error)
		}
		into.Final[e.name] = into.Seconds[e.name] + time.Since(returned).Seconds()
	}
	return count(+1)
}

// runScript runs an entrant's script, and records its time and its writes.
func (t track) runScript(ctx context.Context, e entrant, env []string, workers int, into trial) error {
	args := []string{"sh", "-c", e.script}
	if t.scaling { // the client must not gain a core that the nodes lack
		args = append([]string{"taskset", "-c", "0-" + strconv.Itoa(workers-1)}, args...)
	}
	source, err := filepath.Abs("python")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(append(os.Environ(), env...), "WORKERS="+strconv.Itoa(workers), "PYTHON="+t.python, "PYTHONPATH="+source, "BIN="+t.dir, "LC_ALL=C")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	syscall.Sync() // the previous entrant's writes must not slow this one
	began := time.Now()
	out, err := cmd.Output()
	into.Seconds[e.name] = time.Since(began).Seconds()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	const blockBytes = 512 // Linux reports the write_bytes of /proc/PID/io in this unit
	into.Written[e.name] += float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Oublock) * blockBytes
	if e.selfTimed {
		into.Seconds[e.name], err = strconv.ParseFloat(string(bytes.TrimSpace(out)), 64)
	}
	return err
}
