package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Sides that stay apart can each finish a job. If their outputs differ, neither replaces the other: the job is in
// conflict, and has no result until its owner chooses one (rule R32).

// MaxSuccesses limits the different successes that a state lists, and that a choice settles.
const MaxSuccesses = 64

// MaxBasis limits JobState.Basis.
const MaxBasis = 2 * MaxAfter

// Fingerprint is a hash of what a run or a job has produced: its values, standard output and returned files. Unlike a
// root, it does not depend on timings. It tells honest results apart, and proves nothing. Zero means unknown.
type Fingerprint uint64

// NoSuccess stands for the output of a dependency that has failed or was canceled.
const NoSuccess Fingerprint = 1

// FingerprintOf returns the fingerprint of content that has no timings.
func FingerprintOf(content CID) Fingerprint { return Fingerprint(xxhash.Sum64String(string(content))) }

// Success is one of the different outputs with which a job has ended.
type Success struct {
	// Node is the worker of a job with one task, and otherwise the coordinator that has ended the job.
	Node   peer.ID     `cbor:"1,keyasint" json:"node"`
	Root   CID         `cbor:"2,keyasint" json:"root"`
	Output Fingerprint `cbor:"3,keyasint" json:"-"`
}

// Choice settles a conflict. The highest round is in effect.
type Choice struct {
	Round  int           `cbor:"1,keyasint"` // starts at 1
	Output Fingerprint   `cbor:"2,keyasint"` // of the success that counts
	Among  []Fingerprint `cbor:"3,keyasint"` // of all successes that the author knew; any other is a new conflict
}

func (c *Choice) bounded() bool {
	return inRange(c.Round, 1, maxEpoch) && len(c.Among) <= MaxSuccesses && slices.Contains(c.Among, c.Output)
}

// Basis is the outcome of a dependency that has let a job start.
type Basis struct {
	_      struct{} `cbor:",toarray"`
	Job    CID
	Output Fingerprint
}

// Contest holds the successes of a job that has several, and the choices between them. It is empty for any other job.
type Contest struct {
	Successes []Success `cbor:"1,keyasint,omitempty"` // with different outputs
	// Choices are those of the highest round. There are several if both sides of a partition have chosen.
	Choices []Choice `cbor:"2,keyasint,omitempty"`
}

// IsZero reports whether the job has at most one success, and no choice.
func (c Contest) IsZero() bool { return len(c.Successes) < 2 && len(c.Choices) == 0 }

// AddSuccess adds a success, unless one with the same output is known.
func (c *Contest) AddSuccess(s Success) {
	isSame := func(known Success) bool { return known.Output == s.Output || known.Root == s.Root }
	if len(c.Successes) < MaxSuccesses && !slices.ContainsFunc(c.Successes, isSame) {
		c.Successes = append(c.Successes, s)
	}
}

// AddChoice adds a choice, unless it is known or outdated.
func (c *Contest) AddChoice(choice Choice) {
	isSame := func(known Choice) bool {
		return known.Output == choice.Output && slices.Equal(known.Among, choice.Among)
	}
	switch order := cmp.Compare(choice.Round, c.Round()); {
	case order > 0:
		c.Choices = []Choice{choice}
	case order == 0 && len(c.Choices) < MaxSuccesses && !slices.ContainsFunc(c.Choices, isSame):
		c.Choices = append(c.Choices, choice)
	}
}

// Round returns the round of the choices, or 0.
func (c Contest) Round() int {
	if len(c.Choices) == 0 {
		return 0
	}
	return c.Choices[0].Round
}

// Winner returns the success that counts. It reports false during a conflict.
func (c Contest) Winner() (Success, bool) {
	if len(c.Choices) == 0 {
		return Success{}, false
	}
	chosen := c.Choices[0].Output
	var settled []Fingerprint
	for _, choice := range c.Choices {
		if choice.Output != chosen {
			return Success{}, false
		}
		settled = append(settled, choice.Among...)
	}

	isNew := func(s Success) bool { return !slices.Contains(settled, s.Output) }
	at := slices.IndexFunc(c.Successes, func(s Success) bool { return s.Output == chosen })
	if at < 0 || slices.ContainsFunc(c.Successes, isNew) {
		return Success{}, false
	}
	return c.Successes[at], true
}

// Choose returns the choice of a success that settles the contest.
func (c Contest) Choose(winner Success) Choice {
	choice := Choice{Round: c.Round() + 1, Output: winner.Output}
	for _, s := range c.Successes {
		choice.Among = append(choice.Among, s.Output)
	}
	slices.Sort(choice.Among)
	return choice
}

func (c Contest) bounded() bool {
	isNamed := func(s *Success) bool { return s.Node != "" && s.Root.Defined() }
	return max(len(c.Successes), len(c.Choices)) <= MaxSuccesses && all(c.Successes, isNamed) && all(c.Choices, (*Choice).bounded)
}

// SetContest makes a state show the outcome of a contest. A conflict appears as a failure, so that no reader of any
// release takes one of its results for the job's.
func (s *JobState) SetContest(c Contest) {
	if c.IsZero() {
		return
	}
	s.Contest = c
	s.Ambiguous = true
	s.Voidable = false
	s.Unwell = 0
	if winner, isSettled := c.Winner(); isSettled {
		s.State, s.Root, s.Output = StateFinal, winner.Root, winner.Output
		s.Cause, s.Error = "", ""
		return
	}

	var nodes []string
	for _, success := range c.Successes {
		nodes = append(nodes, success.Node.String())
	}
	slices.Sort(nodes)
	s.Withhold(CauseConflict, "it has succeeded with different results on nodes that were out of contact ("+
		strings.Join(nodes, ", ")+"), and none counts until one is chosen")
}

// Withhold makes the state of a job that has succeeded show a failure.
func (s *JobState) Withhold(cause Cause, why string) {
	s.State = StateFailed
	s.Root = ""
	s.Output = 0
	s.Cause = cause
	s.Error = Cut(why, MaxText)
}

// Outcome returns what a dependent records of a job that has ended; see Basis.
func (s *JobState) Outcome() Fingerprint {
	if s.State == StateFinal && s.Unwell == 0 {
		return s.Output
	}
	return NoSuccess
}

// Check compares a basis with the current state of its job. It returns CauseConflict or CauseStale, with the reason,
// if the dependent's result must be withheld.
func (b Basis) Check(st *JobState) (cause Cause, why string) {
	name := fmt.Sprintf("job %s (%q)", st.Job, st.Name)
	switch {
	case st.Cause == CauseConflict && st.Removal == nil:
		return CauseConflict, "it depends on " + name + ", which has different results, of which none is chosen yet"
	case st.Cause == CauseConflict:
		return CauseStale, "it depends on " + name + ", which had different results when it was removed"
	case st.Output == 0 || st.Unwell > 0 || st.Output == b.Output:
		return "", ""
	case b.Output == NoSuccess:
		return CauseStale, "it started after a failure of " + name + ", which has succeeded after all"
	}
	return CauseStale, "it started after a result of " + name + " that does not count"
}
