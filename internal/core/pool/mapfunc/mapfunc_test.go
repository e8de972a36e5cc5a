package mapfunc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

func TestItemsDone(t *testing.T) {
	s := itemSplits{items: 10, first: []int{0, 4, 8}}
	run := func(stage, index int, counts bool) protocol.TaskRun {
		return protocol.TaskRun{Task: protocol.Key{Stage: stage, Index: index}, Counts: counts}
	}
	if got := s.done([]protocol.TaskRun{run(0, 1, true), run(0, 1, false), run(0, 2, true), run(1, 0, true)}); got != 6 {
		t.Errorf("%d items are done, want 4 and 2 from the two map tasks", got)
	}
}

func TestSplitsCoverAllItemsInOrder(t *testing.T) {
	items, want := make([]string, 1000), make([]int, 1000)
	for i := range items {
		items[i], want[i] = strings.Repeat("\n", i%17), i%17
	}
	var input, output bytes.Buffer
	m := mapping[string, int]{items: items, ended: make([]bool, len(items))}
	_, lengths, err := m.writeRemaining(&input)
	splits := divide(lengths)
	if err != nil || len(splits.pieces) < targetTasks/2 || len(splits.pieces) > targetTasks+1 {
		t.Fatalf("got %d splits, %v", len(splits.pieces), err)
	}
	length := Adapt(func(_ context.Context, s string) (int, error) { return len(s), nil })
	for i, pieces := range splits.pieces {
		if done := bytes.Count(output.Bytes(), []byte("\n")); done != splits.first[i] {
			t.Fatalf("split %d starts at item %d, not %d", i, done, splits.first[i])
		}
		if err := length(t.Context(), io.NewSectionReader(bytes.NewReader(input.Bytes()), pieces[0][0], pieces[0][1]), &output, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	if got, _, err := readValues[int](&output, value.OfMap, false); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestPartialResultRecordsFailures(t *testing.T) {
	f := func(_ context.Context, n int) (int, error) {
		if n == 0 {
			return 0, errors.New("zero")
		}
		return []int{0, 10}[n], nil
	}
	var result bytes.Buffer
	args := jobArgs{First: []int{0}, Partial: true}
	if err := (adapter[int, int]{f: f}).mapLines(t.Context(), args, 0, strings.NewReader("1\n0\n2\n"), &result, io.Discard); err != nil {
		t.Fatal(err)
	}
	values, failed, err := readValues[int](&result, value.OfMap, true)
	if err != nil || !slices.Equal(values, []int{10, 0, 0}) || len(failed) != 2 {
		t.Fatalf("got %v with %d failures, %v", values, len(failed), err)
	}
	if failed[0].Index != 1 || failed[0].Text != "zero" || failed[1].Index != 2 || !strings.HasPrefix(failed[1].Text, "panicked: ") {
		t.Errorf("got the failures %+v and %+v", failed[0], failed[1])
	}
	if _, _, err := readValues[int](strings.NewReader("10\n"), value.OfMap, true); err == nil {
		t.Error("a plain value was accepted as a partial result")
	}
}

func TestFailedItemOfEveryRelease(t *testing.T) {
	typed := &protocol.FailedItem{Index: 4, Text: "typed"}
	for _, tt := range []struct {
		run  protocol.TaskRun
		want *protocol.FailedItem
	}{
		{protocol.TaskRun{Failed: "map task 0/1: returned an error: item 7: x", Item: typed}, typed},
		{protocol.TaskRun{Failed: "map task 0/1: returned an error: item 7: x"}, &protocol.FailedItem{Index: 7, Text: "x"}},
		{protocol.TaskRun{Failed: "map task 0/1: panicked: item 7: x"}, &protocol.FailedItem{Index: 7, Text: "panicked: x"}},
		{protocol.TaskRun{Failed: "map task 0/1: returned an error: no item 7: x"}, nil},
		{protocol.TaskRun{}, nil},
	} {
		if got := itemOf(tt.run); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%q: got %+v, want %+v", tt.run.Failed, got, tt.want)
		}
	}
}
