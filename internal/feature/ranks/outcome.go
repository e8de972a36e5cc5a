package ranks

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/task/redact"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// These limits keep an outcome within one part of a report.
const (
	maxNamed    = 4  // files or ranks in one message
	maxWarnings = 24 // from the ranks' own outcomes
	maxMissing  = 8
	maxText     = 2 << 10 // of each
)

// merge completes the report of an attempt whose members have all ended.
func (a *attempt) merge() (report subprocess.Report, err error) {
	var complete []*returned
	for _, m := range a.members {
		if m.outcome != nil {
			complete = append(complete, m.files)
		}
		if m.ending != nil {
			report.PeakMemory = max(report.PeakMemory, m.ending.Peak)
			report.CPUTime += m.ending.CPU
		}
		held := &m.output.held
		if _, err := io.Copy(a.out.report.Stdout(), held.section(0, held.size)); err != nil {
			return report, err
		}
	}
	if a.work.Manifest.Ranks.FirstOnly {
		dropLogCopies(complete, a.command.Stdout, a.command.Stderr)
	}
	if a.parts != nil {
		dropStaleCopies(complete, reportedAs(a.command, a.parts.Copies()))
	}
	if !a.isFirstAlone() { // otherwise the others have copies of what the first rank has appended
		joinAppends(complete, a.isCheckpoint)
	}
	files := mergeFiles(complete)
	end := a.outcome(files)
	if a.recordLost() != nil {
		_ = os.Remove(a.leftovers) // a fetch of only some must not pass for complete
		end.Kept = false
	}
	if culprit := a.culprit(); culprit != nil {
		err = culprit.output.repeatLast()
	}
	if err = cmp.Or(err, files.write(a.out.report)); err != nil {
		return report, err
	}
	a.out.transcript.End(end)
	report.Commands = 1
	if end.Failed() {
		report.FailedCommands = 1
		report.Reason = end.Reason
	}
	return report, a.out.report.End(end)
}

// outcome returns how the attempt has ended, as if it were one command.
func (a *attempt) outcome(files *mergedFiles) *shellcmd.Outcome {
	shown := shellcmd.Abbreviate(shellcmd.WithoutShims(a.command.Command))
	end := shellcmd.Outcome{Seq: a.command.Seq, Command: shown, Started: time.Now()}
	if first := a.members[0].outcome; first != nil {
		end = *first
	}
	for _, m := range a.members {
		if m.outcome != nil {
			end.Duration = max(end.Duration, m.outcome.Duration)
			end.Unreturned = max(end.Unreturned, m.outcome.Unreturned)
		}
	}
	end.Missing = a.missing(files)
	end.Warnings = slices.Concat(a.lossWarnings(), a.rankWarnings())
	end.Blame = shellcmd.BlameScript
	isUnfinished := func(m *member) bool { return m.isBroken() || wasStopped(m) }
	split := a.splitPattern(files)
	switch culprit := a.culprit(); {
	case culprit != nil:
		end.Exit = culprit.outcome.Exit
		end.Signal = culprit.outcome.Signal
		end.Reason, end.Blame = a.reason(culprit)
	case slices.ContainsFunc(a.members, isUnfinished):
		end.Exit = -1
		end.Signal = int(syscall.SIGTERM)
		end.Reason = "it was stopped before it had finished"
	case len(files.homeless) > 0:
		end.Reason = "ranks returned different files under one name, and " + a.listed(files.homeless) +
			" is taken too; give each rank's files their own names"
	case len(files.conflicts) > 0:
		end.Reason = "ranks returned different files under one name; the lowest rank's has that name, and the others are " +
			a.listed(files.conflicts) + "; put $NODE_RANK into the name, or write it on one rank"
	case len(files.revived) > 0:
		end.Reason = "one rank removed " + a.listed(files.revived) + ", and another changed that; the changed version is kept; " +
			"leave each file to one rank"
	case split != "" && !a.isFirstAlone(): // otherwise the ranks have exchanged their files
		end.Reason = "the script reads " + a.listed([]string{split}) + ", and each rank has seen only its own part of those files; " +
			"all parts are kept, so combine them in a job with --after, or write them to a --mount with :rw"
	}
	return &end
}

// reason describes the failure of the script that has failed first.
func (a *attempt) reason(culprit *member) (string, shellcmd.Blame) {
	if culprit.rank == 0 && a.isFirstAlone() {
		return culprit.outcome.Reason, shellcmd.BlameScript
	}
	own := *culprit.outcome
	own.Missing = nil
	var later []int
	for _, m := range a.members {
		if m == culprit || !m.hasFailed() {
			continue
		}
		if hitSameLimit := own.Reason != "" && m.outcome.Reason == own.Reason; !hitSameLimit {
			later = append(later, m.rank)
		}
	}
	text := a.describe(culprit.rank) + ": " + protocol.Cut(own.Text(), maxText)
	if len(later) > 0 {
		text += "; " + namedRanks(later) + " failed after it"
	}
	return text, shellcmd.BlameRank
}

// missing returns the requested files that no rank has made, and those that any rank could not read.
func (a *attempt) missing(files *mergedFiles) (missing []string) {
	requested := map[string]bool{}
	for i, name := range a.command.Returns {
		name = validText(a.command.FromWorkDir(name))
		requested[name] = true
		isOptional := a.command.Return(i).Glob == shellcmd.Everything
		if !isOptional && len(missing) < maxMissing && !files.has(a.command.ReportedAs(i)) {
			missing = append(missing, protocol.Cut(name, maxText))
		}
	}
	for _, m := range a.members {
		if m.outcome == nil {
			continue
		}
		for _, name := range m.outcome.Missing {
			if !requested[name] && len(missing) < maxMissing && !slices.Contains(missing, name) {
				missing = append(missing, protocol.Cut(name, maxText))
			}
		}
	}
	return missing
}

// splitPattern returns a pattern that the script reads, and that matches new files of several ranks, or "". No rank has
// seen all of those.
func (a *attempt) splitPattern(files *mergedFiles) string {
	for _, pattern := range a.command.Named.Gathers {
		glob := shellcmd.ParseReturn("", pattern)
		selects := func(name string) bool {
			_, matches := glob.Match(a.command.NameInTask(name))
			return matches && !a.isCheckpoint(name)
		}
		if files.isSplit(selects) {
			return a.command.FromWorkDir(pattern)
		}
	}
	return ""
}

// lossWarnings names the ranks whose files are lost.
func (a *attempt) lossWarnings() (warnings []string) {
	var cutOff []int
	for _, m := range a.members {
		if m.started && m.outcome == nil {
			cutOff = append(cutOff, m.rank)
		}
	}
	if len(cutOff) > 0 {
		warnings = append(warnings, "the files of "+namedRanks(cutOff)+" are lost")
	}
	return warnings
}

// rankWarnings returns the warnings of the ranks and of their nodes, each only once.
func (a *attempt) rankWarnings() (warnings []string) {
	seen := map[string]bool{}
	for _, m := range a.members {
		own := m.output.warnings
		if m.outcome != nil {
			own = slices.Concat(m.outcome.Warnings, own)
		}
		for _, text := range own {
			if seen[text] || len(warnings) == maxWarnings {
				continue
			}
			seen[text] = true
			if m.rank > 0 {
				text = fmt.Sprintf("on rank %d, %s", m.rank, text)
			}
			warnings = append(warnings, protocol.Cut(text, maxText))
		}
	}
	return warnings
}

// listed names files in a message.
func (a *attempt) listed(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	text := redact.String(quantity.JoinUpTo(names, ", ", maxNamed), a.out.secrets)
	return protocol.Cut(validText(text), maxText)
}

func namedRanks(ranks []int) string {
	if len(ranks) == 1 {
		return "rank " + strconv.Itoa(ranks[0])
	}
	numbers := make([]string, len(ranks))
	for i, rank := range ranks {
		numbers[i] = strconv.Itoa(rank)
	}
	return "ranks " + quantity.JoinUpTo(numbers, ", ", maxNamed)
}
