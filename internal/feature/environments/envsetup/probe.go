package envsetup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// probeTimeout and maxAnswer limit a probe, which is code of the job.
	probeTimeout = 2 * time.Minute
	maxAnswer    = 256 << 10
	// answerLife is how long the tasks of a job share an answer. The node's owner may install another Python.
	answerLife = time.Minute
	maxAnswers = 64
)

// probeScript runs its standard input on the first of some interpreters that has a version, and otherwise answers
// itself. Images often have Debian's python3-minimal, which lacks much of the library, such as the tiny colorsys.
const probeScript = `problem="it has no Python $version"
for p; do
    "$p" -I -S -c "import sys; '%d.%d' % sys.version_info[:2] == '$version' or sys.exit(2)
try: import colorsys
except ImportError: sys.exit(3)" >/dev/null 2>&1 </dev/null
    case $? in
    0) exec "$p" -I - "$origin" ;;
    3) problem="its Python $version lacks part of the standard library" ;;
    esac
done
cat >/dev/null 2>&1
remedy="install uv on the submitting machine, which can then send one, or install python$version there"
[ -z "$MESHNODE_IMAGE" ] || remedy="install python$version there, in the image"
printf '{"problem": "%s"}\n' "$problem: $remedy"
`

// answers remembers what probes have found. The zero value is empty, and it is safe for concurrent use.
type answers struct {
	mu    sync.Mutex
	known map[question]datedAnswer
}

type question struct {
	job    protocol.CID
	script string
}

type datedAnswer struct {
	envspec.Answer
	at time.Time
}

func (a *answers) get(q question) (_ envspec.Answer, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	found, known := a.known[q]
	return found.Answer, known && time.Since(found.at) < answerLife
}

func (a *answers) put(q question, answer envspec.Answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known == nil || len(a.known) >= maxAnswers {
		a.known = map[question]datedAnswer{}
	}
	a.known[q] = datedAnswer{answer, time.Now()}
}

// ask runs a probe on the first of some interpreters that has its version. If none has, the answer names no
// executable. Origin is the probe's argument.
func (e *Environments) ask(ctx context.Context, probe envspec.Probe, origin string, interpreters []string) (envspec.Answer, error) {
	script := fmt.Sprintf("version=%s origin=%s\nset --", probe.Version, origin)
	for _, name := range interpreters {
		script += " '" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	q := question{e.task.Job, script + "\n" + probeScript}
	answer, known := e.provider.answers.get(q)
	if known {
		return answer, nil
	}

	answer, err := e.runProbe(ctx, q.script, probe.Program)
	if err == nil {
		e.provider.answers.put(q, answer)
	}
	return answer, err
}

// runProbe runs a script where the job's commands will run: in their sandbox and their image.
func (e *Environments) runProbe(ctx context.Context, script, input string) (answer envspec.Answer, err error) {
	var out bytes.Buffer
	run := e.task.Base
	run.Program = command.Single{Setup: command.Setup{Image: e.task.Image}, Text: script, Aside: true}
	run.In = strings.NewReader(input)
	run.Out = &out
	run.Err, run.RawErr = io.Discard, io.Discard
	run.Limits.Timeout = probeTimeout
	run.Limits.Output = maxAnswer
	run.Limits.Idle = 0

	report, err := e.task.Start(ctx, run)
	if failed, is := errors.AsType[*subprocess.Error](err); is && failed.Kind != protocol.FailLoad && failed.Kind != protocol.FailHost {
		return answer, unavailable("its Python has failed: %v: %s", err, finalLine(report.Log))
	}
	if err != nil {
		return answer, err
	}

	if err := json.Unmarshal(finalLine(out.Bytes()), &answer); err != nil { // a sitecustomize may print too
		return answer, unavailable("its Python has given an unreadable answer: %v", err)
	}
	return answer, nil
}

func finalLine(text []byte) []byte {
	text = bytes.TrimSpace(text)
	return text[bytes.LastIndexByte(text, '\n')+1:]
}
