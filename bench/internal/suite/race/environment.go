package race

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/inputs"
)

// In these races, $IN is all that the user has: the environment in venv, the task in project, and a home
// directory without caches. The user has run the task once, so the modules that it imports have bytecode.
const (
	// ownHome keeps an entrant from finding the caches of an earlier one.
	ownHome = `export HOME="$IN/home/${OUT##*/}" && mkdir -p "$HOME" && `

	copyEnvironment = `mkdir -p "$IN/venv" "$IN/project" "$IN/home" && cp bench/rivals/first_task.py "$IN/project" &&
		tar -C "$1" --exclude __pycache__ -cf - . | tar -C "$IN/venv" -xf -`
	asUser = `cd "$IN/project" && ` + ownHome + `export VIRTUAL_ENV="$IN/venv" PATH="$IN/venv/bin:$PATH" &&
		unset XDG_CACHE_HOME PYTHONDONTWRITEBYTECODE PYTHONPYCACHEPREFIX && `
	byEach = `"$MESHNODE" each --python-env active --basefile first_task.py python first_task.py ::: "$SEED"`

	// Both ends of tar use records of 256 KiB, which is faster than the default.
	tarSender   = `tar -b 512 -cf - venv project`
	tarReceiver = `tar -b 512 -B -xf - && exec venv/bin/python project/first_task.py `
	tarPort     = ":7000"
)

var environmentRaces = []race{
	environmentRace("", "with each --python-env", byEach),
	inSandbox(environmentRace("-sandbox", "only in a sandbox", byEach)),
	environmentRace("-project", "with submit --project",
		`"$MESHNODE" submit --wait --project -- python first_task.py "$SEED"`),
	environmentRace("-pool", "as a call of a pool", `python first_task.py "$SEED" pool`),
}

func environmentRace(suffix, how, command string) race {
	return race{
		name: "environment" + suffix, workload: "%d task on a bare machine, " + how + "; needs --venv", size: 1,
		generate: writeEnvironment, needsVenv: true,
		ours:   entrant{name: meshName, on: bareNode, run: script(asUser + command + ` >"$OUT"`)},
		rivals: []entrant{{name: "tar", on: bareHost, run: byTar, target: 1.3}},
	}
}

func inSandbox(r race) race {
	r.modes = modeList{sandbox}
	return r
}

// checkVenv returns why the environment races cannot run.
func (o *options) checkVenv() error {
	if _, err := os.Stat(filepath.Join(o.venv, "pyvenv.cfg")); o.venv == "" || err != nil {
		return errors.New("needs --venv, a virtual environment with numpy, pandas, scikit-learn and cloudpickle")
	}
	return nil
}

// writeEnvironment copies --venv. The right answer is that of the task on this machine.
func writeEnvironment(l *lap) inputs.Check {
	l.Must(cluster.CheckNamespaces())
	l.shell(copyEnvironment, l.venv)
	l.shell(asUser + `python first_task.py "$SEED" >"$OUT"`)
	same := inputs.SameAsFirst()
	l.Must(same(l.out))
	return same
}

// startBare starts two new hosts with a link between them, and with the given number of nodes.
func (l *lap) startBare(nodes int) *cluster.Cluster {
	private := []string{l.in}
	if l.race.needsVenv {
		venv, err := filepath.Abs(l.venv)
		l.Must(err)
		private = append(private, venv)
	}
	c, _ := l.Start(cluster.Config{
		Nodes: nodes, Hosts: 2, Slots: l.slots, Dir: l.out + ".hosts", Private: private,
		Net: cluster.InNamespaces, Link: cluster.Gbit, Bin: l.binary(), Sandbox: l.entrant.mode == sandbox,
	})
	return c
}

// byTar pipes the environment to the bare host, which is already listening, and runs the task there.
func byTar(l *lap) float64 {
	address := l.mesh.Network.Address(1) + tarPort
	receiver := l.listen(address, tarReceiver+strconv.FormatUint(l.seed, 10))
	defer receiver.stop()
	sender := l.mesh.Command(0, l.socket(), "call", address, tarSender)
	_, seconds := l.shell(`cd "$IN" && exec "$@" >"$OUT"`, sender.Args...)
	receiver.wait()
	return seconds
}

func (l *lap) socket() string { return l.Build("socket", "bench/rivals/socket.go") }

// listener is a script on the bare host that serves one connection.
type listener struct {
	lap *lap
	cmd *exec.Cmd
}

// listen returns once the script is listening. The caller must stop it.
func (l *lap) listen(address, script string) listener {
	cmd := l.mesh.Command(1, l.socket(), "serve", address, script)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	listening, err := cmd.StdoutPipe()
	l.Must(err)
	l.Must(cmd.Start())
	s := listener{l, cmd}
	if _, err := bufio.NewReader(listening).ReadString('\n'); err != nil {
		s.stop()
		l.Must(err)
	}
	return s
}

// wait waits for the script to end, and adds its costs to the lap's.
func (s listener) wait() {
	s.lap.Must(s.cmd.Wait())
	cpu, written := costsOf(s.cmd.ProcessState)
	s.lap.cpu += cpu
	s.lap.writtenElsewhere += written
}

// stop kills the script if the trial has failed before its end.
func (s listener) stop() {
	if s.cmd.ProcessState == nil {
		_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL)
		_ = s.cmd.Wait()
	}
}
