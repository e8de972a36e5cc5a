package protocol

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// naming returns one of each message that lists tasks.
func naming(t testing.TB, tasks []Key) []Message {
	_, id := testKey(t, 1)
	var awarded []Awarded
	for _, k := range tasks {
		awarded = append(awarded, Awarded{Task: k})
	}
	job := link("job")
	return []Message{
		&Award{Job: job, Tasks: awarded}, &Loot{Job: job, Tasks: awarded}, &Ping{Claims: []Claim{{Job: job, Tasks: tasks, Running: 1}}},
		&Stolen{Job: job, From: id, Tasks: tasks}, &Release{Job: job, Tasks: tasks}, &Return{Job: job, Tasks: tasks},
	}
}

func TestTasksArriveInTheirOrderInBothForms(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var tasks []Key
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 7), 1, 30).Draw(r, "tasks") {
			tasks = append(tasks, Key{Stage: n / 4, Index: n % 4})
		}
		for _, m := range naming(t, tasks) {
			for _, frame := range [][]byte{EncodeMessage(m), encodeAsIs(m)} {
				if got, err := DecodeMessage(frame); err != nil || !reflect.DeepEqual(got, m) {
					r.Fatalf("%+v decodes as %+v, %v", m, got, err)
				}
			}
		}
	})
}

func TestSpanEncodesCompactly(t *testing.T) {
	one := naming(t, []Key{{}})
	for i, m := range naming(t, KeysOf([]Span{{Count: MaxOfferBatch}})) {
		if many, one := len(EncodeMessage(m)), len(EncodeMessage(one[i])); many > one+2 {
			t.Errorf("a %T of %d tasks has %d bytes, of one task %d", m, MaxOfferBatch, many, one)
		}
	}
}

func TestSpansAreBounded(t *testing.T) {
	for _, spans := range [][]Span{
		{{Count: 0}}, {{Count: -1}}, {{Count: math.MaxInt}}, {{Count: MaxClaims}, {Count: 1}},
		{{From: MaxTasks - 1, Count: 2}}, {{From: math.MaxInt, Count: 2}}, {{From: -1, Count: 2}}, {{Stage: MaxStages, Count: 1}},
	} {
		if _, err := DecodeMessage(encodeAsIs(&Release{Job: link("job"), Folded: Folded{spans}})); !errors.Is(err, ErrBounds) {
			t.Errorf("%v: %v", spans, err)
		}
	}
}
