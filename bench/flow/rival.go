package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// rival is another system that does a case's work, on a cluster of its own
// which stays, as the mesh does. It belongs to one goroutine.
type rival struct {
	name  string
	cmd   *exec.Cmd
	out   string // where it writes its result
	say   *os.File
	lines *bufio.Scanner
}

// rivalNames are those that there are scripts for.
var rivalNames = []string{"dask", "spark", "parallel"}

// startRivals starts those that were asked for and do this workload. end ends
// them; it is to be called also after an error.
func startRivals(ctx context.Context, o *options, w *workload, work *work, dir string) (list []*rival, end func(), err error) {
	end = func() {
		for _, r := range list {
			r.end()
		}
	}
	for _, name := range o.against {
		if !slices.Contains(w.rivals, name) {
			continue
		}
		r, err := startRival(ctx, o, name, w.name, work.inputs[0], dir)
		if r != nil {
			list = append(list, r)
		}
		if err != nil {
			return list, end, fmt.Errorf("%s: %w (what it needs is in bench/flow/rivals/requirements.txt, see --python)", name, err)
		}
	}
	return list, end, nil
}

func startRival(ctx context.Context, o *options, name, work, input, dir string) (*rival, error) {
	r := &rival{name: name, out: filepath.Join(dir, name)}
	script := filepath.Join("bench", "flow", "rivals", name+"_rival.py")
	r.cmd = exec.CommandContext(ctx, o.python, script, work, input, r.out, strconv.Itoa(o.nodes*o.slots))
	r.cmd.Cancel = func() error { return r.cmd.Process.Signal(syscall.SIGINT) } // it ends its cluster
	r.cmd.WaitDelay = 20 * time.Second
	r.cmd.Env = append(os.Environ(), "TMPDIR="+dir)
	log, err := os.Create(r.out + ".log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	r.cmd.Stderr = log
	stdout, err := r.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	read, say, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer read.Close()
	r.cmd.Stdin, r.say, r.lines = read, say, bufio.NewScanner(stdout)
	if err := r.cmd.Start(); err != nil {
		return nil, errors.Join(err, say.Close())
	}
	if line, err := r.read(); err != nil || line != "ready" {
		return r, fmt.Errorf("it did not start: %q %w", line, err)
	}
	return r, nil
}

// read returns its next line.
func (r *rival) read() (string, error) {
	if r.lines.Scan() {
		return r.lines.Text(), nil
	}
	log, _ := os.ReadFile(r.out + ".log")
	return "", errors.Join(errors.New("it ended: "+lastLine(string(log))), r.lines.Err())
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}

// work lets it do the work and says how many seconds that took.
func (r *rival) work(want []byte) (float64, error) {
	syscall.Sync()
	if _, err := fmt.Fprintln(r.say, "go"); err != nil {
		return 0, fmt.Errorf("%s: %w", r.name, err)
	}
	line, err := r.read()
	if err != nil {
		return 0, fmt.Errorf("%s: %w", r.name, err)
	}
	took, err := strconv.ParseFloat(line, 64)
	if err != nil {
		return 0, fmt.Errorf("%s says %q", r.name, line)
	}
	got, err := hashOf(r.out)
	if err == nil && string(got) != string(want) {
		err = fmt.Errorf("the result of %s in %s is not the one by hand", r.name, r.out)
	}
	return took, err
}

// end lets it end by itself.
func (r *rival) end() {
	_ = r.say.Close()
	_ = r.cmd.Wait()
}
