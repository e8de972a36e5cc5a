package checkpoint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// A checkpoint holds each rank's outputs apart. They are exact in two cases, and any others are among its doubts:
//   - The rank has written its own part, and they are those of that moment. Its Part knows that.
//   - The rank follows the others, and they have not changed around the others' save. Only the Gathering knows when
//     that began.

const (
	// aroundSave is how far a rank may lead or lag the one that saves. A Part waits as long for later changes.
	aroundSave = confirmAfter
	// These doubts cover all outputs of a rank.
	firstDoubt = "all of the first rank's"
	otherDoubt = "its standard output and files"
	// maxRanksNamed bounds the ranks that a warning names for one output.
	maxRanksNamed = 4
)

// preferOwn gives each rank that has written since an earlier cut the outputs of that moment. Its later changes belong to
// its next checkpoint, unless another rank's save has begun so much later that it is another step.
func (c *cut) preferOwn(earlier []Report) {
	_, last := c.savesBegan()
	for rank, r := range c.reports {
		hasWritten := r.Own.Defined() && r.Times.Began != earlier[rank].Times.Began
		if hasWritten && last.Sub(r.localTime(r.Times.Began)) < followWithin {
			c.parts[rank] = r.Own
			c.reports[rank].Stale = false
		}
	}
}

// takeOutputs removes the outputs from the parts of all ranks but the first, and returns those that can be restored.
// It adds the doubts that only the whole cut shows.
func (g *Gathering) takeOutputs(c *cut, parts []contents, exchanged bool) map[int]contents {
	all := map[int]contents{}
	for rank, r := range c.reports {
		state, outputs := parts[rank].split()
		isStale := r.Stale
		doubts := c.doubtsOfFollower(rank, outputs.common)
		if rank == 0 {
			if isStale {
				doubts = append(doubts, firstDoubt)
			}
			parts[0].doubts = slices.Concat(parts[0].doubts, doubts)
			continue
		}
		parts[rank] = state

		last := g.lastFrom(rank)
		exists := last.Outputs
		if isExcused := r.Kind == partAbsent; isExcused && !last.Silent {
			earlier, wasSaved := g.newest.outputs[rank]
			isFirstCheckpoint := len(g.newest.entries) == 0
			exists = exists && (wasSaved || isFirstCheckpoint)
			outputs = earlier
			isStale = true
		}
		if isStale {
			doubts = append(doubts, otherDoubt)
		}
		outputs.doubts = slices.Concat(outputs.doubts, doubts)

		switch {
		case !exists:
		case !exchanged:
			all[rank] = outputs
		case !isStale && outputs.areCopiesOf(parts[0]): // the next exchange brings them back
			all[rank] = contents{}
		}
	}
	return all
}

// split divides a part into the checkpoint itself and the outputs.
func (c contents) split() (state, outputs contents) {
	state = contents{common: c.common.state(c.ownDir), lists: c.lists}
	outputs = contents{common: maps.Clone(c.common), doubts: c.doubts, omitted: c.omitted}
	maps.DeleteFunc(outputs.common, func(name string, _ fileset.Entry) bool {
		_, isState := state.common[name]
		return isState
	})
	outputs.removed = slices.DeleteFunc(slices.Clone(c.removed), func(name string) bool {
		return shellcmd.InCheckpoint(name, c.ownDir)
	})
	return state, outputs
}

// areCopiesOf reports whether the first rank's part has all of another rank's outputs, or later versions of them.
func (c contents) areCopiesOf(first contents) bool {
	for name, e := range c.common {
		theirs, exists := first.common[name]
		isCopy := exists && (sameContent(e, theirs) || modTime(theirs.File).After(modTime(e.File)))
		if name == stdoutName {
			isCopy = e.Size == 0
		}
		if !isCopy && !e.Folder {
			return false
		}
	}
	return !slices.ContainsFunc(c.removed, func(name string) bool { return !slices.Contains(first.removed, name) })
}

// doubtsOfFollower names the outputs that a rank without a checkpoint of its own has changed around the others' save.
// If it has ended before or around that time, it may have been anywhere in its work, so all of them count.
func (c *cut) doubtsOfFollower(rank int, outputs tree) (names []string) {
	r := c.reports[rank]
	first, last := c.savesBegan()
	if !r.Follows || first.IsZero() {
		return nil
	}
	isCutShort := r.Times.Ended != 0 && r.localTime(r.Times.Ended).Before(last.Add(aroundSave))
	isInDoubt := func(changed int64) bool { return isCutShort || r.localTime(changed).After(first.Add(-aroundSave)) }
	for name, e := range outputs {
		switch {
		case name == stdoutName:
			if e.Size > 0 && isInDoubt(r.Times.Printed) {
				names = append(names, stdoutDoubt)
			}
		case e.IsRegular() && isInDoubt(modTime(e.File).UnixNano()):
			names = append(names, name)
		}
	}
	return names
}

// savesBegan returns when the first and the last rank began to write their parts, or zero if none has said so.
func (c *cut) savesBegan() (first, last time.Time) {
	var all []time.Time
	for _, r := range c.reports {
		switch {
		case r.Times.Began != 0:
			all = append(all, r.localTime(r.Times.Began))
		case r.Change > 0: // an earlier release does not say when
			all = append(all, r.heard.Add(-unknownSave), r.heard)
		}
	}
	if len(all) == 0 {
		return first, last
	}
	return slices.MinFunc(all, time.Time.Compare), slices.MaxFunc(all, time.Time.Compare)
}

// unknownSave is longer than any attempt.
const unknownSave = 10 * 365 * 24 * time.Hour

// localTime converts a time of the rank's clock. The result is late by the time that the report took to arrive.
func (r Report) localTime(unixNano int64) time.Time {
	return r.heard.Add(time.Unix(0, unixNano).Sub(time.Unix(0, r.Times.Sent)))
}

// addOutputs adds the other ranks' outputs. The checkpoint's version of a path beats a rank's output there, which
// happens if another rank links its checkpoint to a file of that name.
func (c *contents) addOutputs(all map[int]contents) {
	for rank, outputs := range all {
		for name, e := range c.view(rank) {
			if own, exists := outputs.common[name]; exists && !sameContent(own, e) {
				outputs.doubts = append(slices.Clip(outputs.doubts), name)
			}
		}
		all[rank] = outputs
	}
	c.outputs = all
}

// doubtsOfOthers returns the doubts about the other ranks' outputs, as in "log.txt (ranks 1, 2)".
func (c contents) doubtsOfOthers() (texts []string) {
	ranks := map[string][]string{}
	for _, rank := range slices.Sorted(maps.Keys(c.outputs)) {
		for _, name := range c.outputs[rank].doubts {
			ranks[name] = append(ranks[name], strconv.Itoa(rank))
		}
	}
	// Those that many ranks share come first, because the list is cut.
	names := slices.SortedFunc(maps.Keys(ranks), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(ranks[b]), len(ranks[a])), cmp.Compare(a, b))
	})
	for _, name := range names[:min(len(names), maxDoubts)] {
		noun := "ranks"
		if len(ranks[name]) == 1 {
			noun = "rank"
		}
		texts = append(texts, fmt.Sprintf("%s (%s %s)", name, noun, quantity.JoinUpTo(ranks[name], ", ", maxRanksNamed)))
	}
	if len(names) > maxDoubts {
		texts = append(texts, "and others")
	}
	return texts
}
