package scale

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

const (
	// The clock starts after a second in which the average node used less than quietShare of a core, or after
	// maxSettle such attempts. Idle workers exit if the wait is long.
	quietShare = 0.02
	maxSettle  = 8
	// maxLogTail is the number of bytes from a script's log in an error.
	maxLogTail = 2000
)

// storeScript spreads the files of the inputs. The first node then drops the copies that it has only because it
// wrote them.
const storeScript = `
	cd "$IN/.."
	"$MESHNODE" fs mkdir /in
	"$MESHNODE" fs mkdir /warm
	for file in in/* warm/*; do
		if [ -f "$file" ]; then "$MESHNODE" put --spread "$file" "/$file"; fi
	done
	"$MESHNODE" gc --all`

// timed returns the lines of a script that measure a command. The script prints "ready" before it and "done"
// after it. Each time it waits for a line, so its processes still exist while their costs are read.
func timed(command string) string {
	return "\necho ready; read -r _\n{ " + command + "; } </dev/null\necho done; read -r _\n"
}

// lap is one run of one system on new machines. The last machine is the client's.
type lap struct {
	*trial
	row
	cluster *cluster.Cluster
	dir     string
	log     *os.File // of all scripts
	env     []string // of the scripts, beyond trial.environ
}

func (t *trial) runMesh(nodes int) result {
	l := t.startLap(row{t.workload.name, meshName, nodes})
	l.env = []string{"MESHNODE_DIR=" + l.cluster.Members[0].Home}
	if t.workload.stored {
		l.shell(nodes, storeScript)
	}
	return l.run(t.workload.script)
}

func (t *trial) runRival(nodes int) result {
	scratch, err := os.MkdirTemp("", "rival") // the trial's directory is too long for Ray's sockets
	t.Must(err)
	t.Cleanup(func() error { return os.RemoveAll(scratch) })

	r := t.workload.rival
	l := t.startLap(row{t.workload.name, r.name, nodes})
	l.env = []string{"HEAD=" + l.cluster.Network.Address(nodes), "TMPDIR=" + scratch}
	l.env = append(l.env, "RAY_USAGE_STATS_ENABLED=0", "RAY_AUTH_TOKEN="+rand.Text()) // a cluster of Ray needs one
	l.shell(nodes, r.head)
	for host := range nodes {
		l.shell(host, r.worker)
	}
	return l.run(r.script)
}

// startLap creates the machines, and starts the nodes if the system is meshnode.
func (t *trial) startLap(of row) *lap {
	dir := filepath.Join(t.Dir, fmt.Sprint(of.System, of.Nodes))
	t.Must(os.Mkdir(dir, 0o700))
	log, err := os.Create(dir + ".log")
	t.Must(err)
	t.Cleanup(log.Close)

	cfg := cluster.Config{Dir: dir, Net: cluster.InNamespaces, Hosts: of.Nodes + 1, Emulated: true}
	cfg.Env = t.environ(dir, of.Nodes)
	if of.System == meshName {
		cfg.Nodes = of.Nodes
	}
	c, _ := t.Start(cfg)
	return &lap{trial: t, row: of, cluster: c, dir: dir, log: log}
}

// run measures the client's script, checks its answer, and removes the machines.
func (l *lap) run(script string) result {
	client := l.start(l.Nodes, script)
	client.await("ready")
	r := result{row: l.row, Share: l.share, Size: l.workload.size, InputBytes: l.bytes}
	r.Idle = l.settle()

	l.limit(l.share)
	before := l.costs()
	began := time.Now()
	client.resume()
	client.await("done")
	r.Seconds = time.Since(began).Seconds()
	after := l.costs()
	l.limit(0)

	r.addCosts(before, after)
	l.awaitJobs()
	r.LaterCPU = nodeCPU(l.costs()) - nodeCPU(after)
	client.resume()
	client.wait()

	out := filepath.Join(l.dir, "out")
	l.Must(l.cluster.Close())
	if err := l.check(out); err != nil {
		l.Fatalf("the answer of %s is wrong: %w", l.label(), err)
	}
	l.Discard(l.dir) // the next lap needs the disk space
	return r
}

// settle waits for the end of background work, and returns the part of a core that the average node still uses.
func (l *lap) settle() (idle float64) {
	l.awaitJobs()
	syscall.Sync()
	for range maxSettle {
		before := nodeCPU(l.costs())
		l.Sleep(time.Second)
		idle = (nodeCPU(l.costs()) - before) / float64(l.Nodes)
		if idle < quietShare {
			break
		}
	}
	return idle
}

func (l *lap) awaitJobs() {
	if l.System == meshName {
		_, err := cluster.AwaitJobs(l.Context(), l.cluster.Members[0].Client)
		l.Must(err)
	}
}

func (l *lap) limit(share float64) {
	for _, m := range l.cluster.Machines {
		l.Must(m.Limit(share))
	}
}

func (l *lap) costs() (all []cluster.Costs) {
	for _, m := range l.cluster.Machines {
		costs, err := m.Costs()
		l.Must(err)
		all = append(all, costs)
	}
	return all
}

// nodeCPU returns the CPU seconds of all machines but the client's.
func nodeCPU(all []cluster.Costs) (seconds float64) {
	for _, c := range all[:len(all)-1] {
		seconds += c.CPU.Seconds()
	}
	return seconds
}

// process is a running script. Its methods end the trial if the script fails.
type process struct {
	lap    *lap
	cmd    *exec.Cmd
	stdin  io.Writer
	stdout *bufio.Scanner
}

// shell runs a script on a machine, with its output in the log.
func (l *lap) shell(host int, script string) { l.start(host, "exec >&2\n"+script).wait() }

// start starts a script on a machine. The end of the trial kills it.
func (l *lap) start(host int, script string) *process {
	cmd := l.cluster.Command(host, "sh", "-ec", script)
	cmd.Env = append(cmd.Env, l.env...)
	cmd.Env = append(cmd.Env, "ADDRESS="+l.cluster.Network.Address(host))
	cmd.Stderr = l.log
	stdin, err := cmd.StdinPipe()
	l.Must(err)
	stdout, err := cmd.StdoutPipe()
	l.Must(err)

	l.Must(cmd.Start())
	context.AfterFunc(l.Context(), func() {
		_ = cmd.Process.Kill() // it has usually exited
		_ = stdout.Close()     // its children keep the pipe open
	})
	return &process{lap: l, cmd: cmd, stdin: stdin, stdout: bufio.NewScanner(stdout)}
}

// await reads the script's output up to the given line.
func (p *process) await(line string) {
	for p.stdout.Scan() {
		if p.stdout.Text() == line {
			return
		}
	}
	p.wait()
	p.lap.Fatalf("%s: the client exited before it was %s", p.lap.label(), line)
}

// resume lets the script continue after a line of await.
func (p *process) resume() {
	_, err := io.WriteString(p.stdin, "\n")
	p.lap.Must(err)
}

func (p *process) wait() {
	err := p.cmd.Wait()
	if err == nil {
		return
	}
	log, _ := os.ReadFile(p.lap.log.Name()) // the error is of use without it
	tail := log[max(0, len(log)-maxLogTail):]
	p.lap.Fatalf("%s: %w\n%s", p.lap.label(), cmp.Or(context.Cause(p.lap.Context()), err), tail)
}
