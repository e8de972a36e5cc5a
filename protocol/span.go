package protocol

import (
	"slices"
)

// Span is a run of tasks of one stage. Tasks are dealt out in spans, so a list of hundreds
// travels as a few of them.
type Span struct {
	_                  struct{} `cbor:",toarray"`
	Stage, From, Count int
}

// SpansOf returns the fewest spans that have the tasks in their order.
func SpansOf(tasks []Key) []Span {
	var out []Span
	for _, k := range tasks {
		if last := len(out) - 1; last >= 0 && out[last].Stage == k.Stage && out[last].From+out[last].Count == k.Index {
			out[last].Count++
		} else {
			out = append(out, Span{Stage: k.Stage, From: k.Index, Count: 1})
		}
	}
	return out
}

// KeysOf returns the tasks of spans, in order.
func KeysOf(spans []Span) []Key {
	var out []Key
	for _, s := range spans {
		out = slices.Grow(out, s.Count)
		for i := range s.Count {
			out = append(out, Key{Stage: s.Stage, Index: s.From + i})
		}
	}
	return out
}

// Folded holds the tasks of a message while it travels. It is empty in a message that is
// given to EncodeMessage or comes from DecodeMessage: both have the tasks one by one.
type Folded struct {
	Spans []Span `cbor:"15,keyasint,omitempty"`
}

// fold returns a copy of m that names its tasks by spans, or m if it names none.
func fold(m Message) Message {
	switch m := m.(type) {
	case *Award:
		c := *m
		c.Tasks, c.Spans = foldAwarded(c.Tasks)
		return &c
	case *Loot:
		c := *m
		c.Tasks, c.Spans = foldAwarded(c.Tasks)
		return &c
	case *Ping:
		c := *m
		c.Claims = slices.Clone(c.Claims)
		for i, claim := range c.Claims {
			c.Claims[i].Tasks, c.Claims[i].Spans = nil, SpansOf(claim.Tasks)
		}
		return &c
	case *Stolen:
		return &Stolen{Job: m.Job, From: m.From, Folded: Folded{SpansOf(m.Tasks)}}
	case *Release:
		return &Release{Job: m.Job, Folded: Folded{SpansOf(m.Tasks)}}
	case *Return:
		return &Return{Job: m.Job, Folded: Folded{SpansOf(m.Tasks)}}
	}
	return m
}

// foldAwarded leaves tasks as they are if any has inputs of its own.
func foldAwarded(tasks []Awarded) ([]Awarded, []Span) {
	if slices.ContainsFunc(tasks, func(t Awarded) bool { return len(t.Inputs) > 0 }) {
		return tasks, nil
	}
	return nil, SpansOf(AwardedKeys(tasks))
}

// AwardedKeys names tasks that are awarded.
func AwardedKeys(tasks []Awarded) []Key {
	keys := make([]Key, len(tasks))
	for i, t := range tasks {
		keys[i] = t.Task
	}
	return keys
}

// unfold reverses fold in place. It fails with ErrBounds before it makes more than
// MaxClaims tasks of a few bytes.
func unfold(m Message) error {
	u := unfolding{room: MaxClaims}
	switch m := m.(type) {
	case *Award:
		m.Tasks = u.awarded(m.Tasks, &m.Folded)
	case *Loot:
		m.Tasks = u.awarded(m.Tasks, &m.Folded)
	case *Ping:
		for i := range m.Claims {
			c := &m.Claims[i]
			c.Tasks = u.keys(c.Tasks, &c.Folded)
		}
	case *Stolen:
		m.Tasks = u.keys(m.Tasks, &m.Folded)
	case *Release:
		m.Tasks = u.keys(m.Tasks, &m.Folded)
	case *Return:
		m.Tasks = u.keys(m.Tasks, &m.Folded)
	}
	return u.err
}

// unfolding counts what the spans of one message may still name.
type unfolding struct {
	room int
	err  error
}

func (u *unfolding) keys(tasks []Key, f *Folded) []Key {
	spans := f.Spans
	f.Spans = nil
	for _, s := range spans {
		if s.Count < 1 || s.Count > u.room {
			u.err = ErrBounds
			return tasks
		}
		u.room -= s.Count
	}
	return append(tasks, KeysOf(spans)...)
}

func (u *unfolding) awarded(tasks []Awarded, f *Folded) []Awarded {
	for _, k := range u.keys(nil, f) {
		tasks = append(tasks, Awarded{Task: k})
	}
	return tasks
}
