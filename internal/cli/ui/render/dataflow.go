package render

import (
	"cmp"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// dataflow presents a graph of tasks, or the items of a Python job. All other presenters build on it.
type dataflow struct{ st api.JobStatus }

func (p dataflow) summary() Summary {
	st := p.st
	s := Summary{
		HasBar:     true,
		State:      p.state(),
		ShortState: p.shortState(),
		Troubled:   st.State == protocol.StateFailed || overview.HasFailures(st),
		HeldUp:     st.Running == 0 || st.Cause == protocol.CauseAway,
	}
	if st.Items > 0 {
		s.count(st.ItemsDone, st.Items, "item")
	} else {
		s.count(st.Done, st.Total, "task")
	}
	return s
}

// count sets the progress and its fraction.
func (s *Summary) count(done, total int, unit string) {
	s.Progress = Progress{Done: done, Total: total, Unit: unit}
	s.Fraction = fmt.Sprintf("%d/%d", done, total)
}

func (p dataflow) state() string {
	st := p.st
	word := StateWord(st)
	var remarks []string
	switch failed, total := st.CommandsFailed, cmp.Or(st.Items, st.Parts); {
	case failed == 0:
	case word != jobquery.Failed:
		remarks = append(remarks, quantity.Count(failed, FailureUnit(st))+" failed")
	case total > 1:
		remarks = append(remarks, fmt.Sprintf("%d of %s", failed, quantity.Count(total, FailureUnit(st))))
	}
	if nodes := len(SilentByNode(st)); nodes > 0 && word != jobquery.Silent {
		remarks = append(remarks, quantity.Count(nodes, "node")+" silent")
	}
	return withRemarks(word, remarks...)
}

func (p dataflow) shortState() string {
	st := p.st
	word := StateWord(st)
	switch failed, total := st.CommandsFailed, cmp.Or(st.Items, st.Parts); {
	case failed == 0:
	case word != jobquery.Failed:
		return fmt.Sprintf("%s, %d failed", word, failed)
	case total > 1:
		return fmt.Sprintf("%s (%d of %d)", word, failed, total)
	}
	return word
}

func (p dataflow) description(names Names) Description {
	st := p.st
	return Description{
		Progress: Facts{p.workRow(), inputRow(st)},
		Result:   Facts{{"result", OrDash(st.Root.String())}},
		Order:    fmt.Sprintf("strategy %s, queue %s", st.Policy.Strategy, st.Policy.Queue),
		Retries:  retriesText(st.Policy),
		Repeated: repeatedFacts(st, names),
		Trouble:  termtext.Escape(names.Replace(st.Error)),
	}
}

func retriesText(p protocol.Policy) string {
	text := fmt.Sprintf("fails after %d node failures of one task", p.Retries)
	if p.Tries > 1 {
		return fmt.Sprintf("up to %d attempts, %s", p.Tries, text)
	}
	return text
}

func (p dataflow) workRow() []string {
	st := p.st
	if st.Items > 0 {
		return []string{"items", fmt.Sprintf("%d of %d done, %d failed; %s running, %d queued",
			st.ItemsDone, st.Items, st.CommandsFailed, quantity.Count(st.Running, "task"), st.Queued)}
	}
	return []string{"tasks", fmt.Sprintf("%d of %d done, %d running, %d queued; %s",
		st.Done, st.Total, st.Running, st.Queued, quantity.Count(st.Executions, "run"))}
}

func inputRow(st api.JobStatus) []string {
	return []string{"input", quantity.FormatBytes(st.InputBytes) + ", " + quantity.FormatBytes(st.BytesDone) + " done"}
}
