package executor

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task/crash"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// RecordCrash adds a failed run to the ledger of each task that a node was running when it crashed. It must precede
// the start of the engine, which then announces those ledgers. Dir holds the crash's report. The facts do not quote
// that, because it may show the secrets of any job or of the host program.
func RecordCrash(e *crash.Evidence, dir string, c *cluster.Cluster, ledgers *ledger.Store) error {
	company := "only this task"
	if e.Crash != protocol.CrashAlone {
		company = "this task and other work"
	}
	text := fmt.Sprintf("node %s crashed while it ran %s; see %s on that node", c.Name(), company, filepath.Join(dir, crash.ReportFile))
	if e.Crash == protocol.CrashUnexplained {
		text = fmt.Sprintf("the process of node %s ended while it ran this task; it was killed, or a function called os.Exit or log.Fatal", c.Name())
	}

	for _, r := range e.Runs {
		run := scheduler.CrashOf(r.Task, r.Inputs, e.Crash, text)
		fact, err := ledger.SignFact(&c.Seen, protocol.Fact{Job: r.Job, Kind: protocol.FailedRun, At: time.Now(), Run: run}, c.Key())
		if err != nil {
			return fmt.Errorf("recording a crash of job %s: %w", r.Job, err)
		}
		ledgers.Write(r.Job, ledger.FactRecord(r.Job, fact.Signed)) // it logs a failure
	}
	return nil
}
