package assign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/runner"
)

// measure runs all cases in turn, first for warm-up and then --repeats times.
func measure(ctx context.Context, o options, stderr io.Writer) (results []result, err error) {
	dir, cleanup, err := runner.TempDir("", "assign", false, stderr)
	if err != nil {
		return nil, err
	}
	defer cleanup()
	if o.profile != "" {
		f, err := os.Create(o.profile)
		if err != nil {
			return nil, fmt.Errorf("creating the CPU profile: %w", err)
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return nil, fmt.Errorf("starting the CPU profile: %w", err)
		}
		defer pprof.StopCPUProfile()
	}
	meshes := map[shape]*cluster.Cluster{}
	defer func() {
		for _, m := range meshes {
			err = errors.Join(err, m.Close())
		}
	}()
	for run := 1 - o.warmup; run <= o.repeats; run++ {
		for _, e := range o.list {
			if meshes[e.mesh] == nil {
				m, err := startMesh(ctx, o, e.mesh, dir)
				if err != nil {
					return results, err
				}
				meshes[e.mesh] = m
			}
			r, err := runCase(ctx, o, meshes[e.mesh], e, dir, run)
			if err != nil {
				return results, err
			}
			fmt.Fprintln(stderr, r.line())
			if run > 0 {
				results = append(results, r)
			}
		}
	}
	return results, nil
}

// runCase writes the inputs of a case and runs one trial of it within --limit.
func runCase(ctx context.Context, o options, m *cluster.Cluster, e experiment, dir string, run int) (result, error) {
	var jobs []job
	for _, b := range e.jobs {
		j, err := newJob(dir, b, run, o.bin != "")
		if err != nil {
			return result{}, err
		}
		jobs = append(jobs, j)
	}
	limited, cancel := context.WithTimeoutCause(ctx, o.limit, fmt.Errorf("the trial took longer than %s", o.limit))
	defer cancel()
	r := runTrial(limited, m, e, jobs, run)
	if ctx.Err() != nil {
		return r, errors.New("interrupted")
	}
	return r, nil
}
