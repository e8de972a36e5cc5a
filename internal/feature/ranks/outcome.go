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
	files := mergeFiles(complete)
	end := a.outcome(files)
	if a.recordLost() != nil {
		_ = os.Remove(a.leftovers) // the warnings still name the files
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
		}
	}
	end.Missing = a.missing(files)
	end.Warnings = slices.Concat(a.fileWarnings(files), a.effectWarnings(&end), a.rankWarnings())
	end.Blame = shellcmd.BlameScript
	isUnfinished := func(m *member) bool { return m.isBroken() || wasStopped(m) }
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

// fileWarnings says where the merged output may differ from what the user expects.
func (a *attempt) fileWarnings(files *mergedFiles) (warnings []string) {
	if len(files.conflicts) > 0 {
		warnings = append(warnings, "ranks returned different files under one name; the lowest rank's has that name, "+
			"and the others are "+a.listed(files.conflicts))
	}
	if len(files.revived) > 0 {
		warnings = append(warnings, "these files stay, because one rank removed them and another changed them: "+a.listed(files.revived))
	}
	if dirs := files.splitDirs(a.isCheckpoint); len(dirs) > 0 && !a.isFirstAlone() {
		warnings = append(warnings, "several ranks wrote to "+a.listed(dirs)+", and none saw the others' files; "+
			"if the script combines them, write them to a --mount with :rw")
	}
	// What the ranks have returned now does not show what they had made before the checkpoint.
	mayHaveOutput := !a.work.Manifest.Ranks.FirstOnly || len(a.command.Returns) > 0
	var resumed, cutOff []int
	for _, m := range a.members {
		lacksOutputs := m.rank > 0 && !m.hasOutputs()
		if a.checkpoint.Defined() && mayHaveOutput && lacksOutputs {
			resumed = append(resumed, m.rank)
		}
		if m.started && m.outcome == nil {
			cutOff = append(cutOff, m.rank)
		}
	}
	if len(resumed) > 0 {
		warnings = append(warnings, "the script resumed from a checkpoint, but the standard output and the files of "+
			namedRanks(resumed)+" from before it are missing, except for the checkpoint; "+a.keepingHint())
	}
	if len(cutOff) > 0 {
		warnings = append(warnings, "the files of "+namedRanks(cutOff)+" are lost")
	}
	return warnings
}

// keepingHint says how ranks can keep their outputs across a restart.
func (a *attempt) keepingHint() string {
	if a.work.Manifest.Ranks.FirstOnly {
		return "save checkpoints between steps, or write the results to a --mount with :rw"
	}
	return "upgrade all nodes, or write the results to a --mount with :rw"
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

// effectWarnings names the changes that stayed on the other ranks' nodes. A removal that the first rank's outcome
// has is no news, whereas a file of the same name is another file.
func (a *attempt) effectWarnings(first *shellcmd.Outcome) (warnings []string) {
	warn := func(format string, known []string, changes func(*shellcmd.Outcome) []string) {
		var names []string
		var ranks []int
		for _, m := range a.members[1:] {
			if m.outcome == nil {
				continue
			}
			own := slices.DeleteFunc(slices.Clone(changes(m.outcome)), func(name string) bool { return slices.Contains(known, name) })
			if len(own) > 0 {
				names = append(names, own...)
				ranks = append(ranks, m.rank)
			}
		}
		if len(ranks) > 0 {
			warnings = append(warnings, fmt.Sprintf(format, namedRanks(ranks), a.listed(names)))
		}
	}
	warn("%s wrote %s, which --return does not select; the first rank has not seen such files, and --leftovers has only its own",
		nil, func(o *shellcmd.Outcome) []string { return o.Left })
	warn("%s removed %s, which --return does not select", first.Removed, func(o *shellcmd.Outcome) []string { return o.Removed })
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
