package node

import (
	"path/filepath"

	"github.com/meshnode/meshnode/internal/exec/crash"
	"github.com/meshnode/meshnode/internal/job/executor"
)

// crashDir holds the evidence of crashes, in a node's directory.
const crashDir = "crash"

// watchCrashes reports the tasks with which the node's last process has crashed, and starts to record the evidence
// of the next crash. It returns nil if there will be none. The node also works without.
func (n *Node) watchCrashes() *crash.Watch {
	dir, log := n.cfg.path(crashDir), n.cfg.Logger
	evidence, err := crash.Collect(dir, n.ID())
	if evidence != nil {
		log.Warn("this node has crashed", "tasks", len(evidence.Runs), "report", filepath.Join(dir, crash.ReportFile))
		err = executor.RecordCrash(evidence, dir, n.cluster, n.ledgers)
	}
	if err != nil {
		log.Warn("failed to report the tasks of a crash", "error", err)
	}
	if n.cfg.NoCrashOutput || n.cfg.Testing {
		return nil
	}

	watch, err := crash.Open(dir)
	if err != nil {
		log.Warn("a task that crashes this node will not be given up", "error", err)
	}
	return watch
}
