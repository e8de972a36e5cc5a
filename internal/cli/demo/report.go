package demo

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/examples/wordcount"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/node"
)

// faultCounter is a log handler that counts the faults that the nodes report. Every coordinator
// logs a lost claim, so it counts distinct tasks rather than log records.
type faultCounter struct {
	takeovers atomic.Int64

	mu      sync.Mutex
	claims  map[string]bool // by task
	results map[string]bool
}

func newFaultCounter() *faultCounter {
	return &faultCounter{claims: map[string]bool{}, results: map[string]bool{}}
}

func (f *faultCounter) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (f *faultCounter) Handle(_ context.Context, r slog.Record) error {
	switch r.Message {
	case "claim lost":
		f.count(f.claims, r)
	case "result lost, to be computed again":
		f.count(f.results, r)
	case "stewardship taken up":
		f.takeovers.Add(1)
	}
	return nil
}

// count adds the task of a log record to tasks.
func (f *faultCounter) count(tasks map[string]bool, r slog.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "task" {
			tasks[a.Value.String()] = true
		}
		return a.Key != "task"
	})
}

// lost returns the number of tasks lost with their workers and the number of lost results.
func (f *faultCounter) lost() (claims, results int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.claims), len(f.results)
}

func (f *faultCounter) WithAttrs([]slog.Attr) slog.Handler { return f }
func (f *faultCounter) WithGroup(string) slog.Handler      { return f }

func (d *demo) names(ids []peer.ID) string {
	return strings.Join(render.Map(ids, func(id peer.ID) string { return d.name(d.net.Index(id)) }), ", ")
}

// report prints the most frequent words, the tasks of each worker, and the recovery statistics.
func (d *demo) report(st node.JobStatus, result []byte) {
	fmt.Fprintf(d, "\nThe %d most frequent words of %d files:\n", topCount, len(d.in.files))
	for _, w := range topWords(result, topCount) {
		fmt.Fprintf(d, "%10d  %s\n", w.count, termtext.Printable(w.word))
	}
	name := func(id peer.ID) string { return d.name(d.net.Index(id)) }
	workers := slices.SortedFunc(maps.Keys(st.Workers), func(a, b peer.ID) int { return strings.Compare(name(a), name(b)) })
	fmt.Fprintf(d, "\nTasks done by each of %d workers:\n", len(workers))
	for i, id := range workers {
		end := "   "
		if i%6 == 5 || i == len(workers)-1 {
			end = "\n"
		}
		fmt.Fprintf(d, "  %s %2d%s", name(id), st.Workers[id], end)
	}
	claims, results := d.faults.lost()
	fmt.Fprintf(d, "\nKilled %d of %d nodes. %s rescheduled after a worker failed, "+
		"and %s had to be\nrecomputed. The %d tasks took %d runs. A new coordinator took over %s.\n",
		len(d.killed), d.net.Len(), quantity.CountAs(claims, "task was", "tasks were"), quantity.Count(results, "finished result"),
		st.Total, st.Executions, quantity.Count(int(d.faults.takeovers.Load())-1, "time"))
}

type wordCount struct {
	word  string
	count int
}

// topWords returns the n most frequent words in a sorted list of "word<TAB>count" lines.
func topWords(result []byte, n int) []wordCount {
	var all []wordCount
	for line := range strings.SplitSeq(string(result), "\n") {
		word, number, _ := strings.Cut(line, "\t")
		if c, err := strconv.Atoi(number); err == nil {
			all = append(all, wordCount{word, c})
		}
	}
	slices.SortStableFunc(all, func(a, b wordCount) int { return b.count - a.count })
	return all[:min(n, len(all))]
}

// compare counts the words sequentially and compares the mesh's result with that count.
func (d *demo) compare(result []byte) error {
	began := time.Now()
	fmt.Fprintln(d)
	var want bytes.Buffer
	defer d.whileIdle(func() string { return "counting the same files sequentially" })()
	if err := wordcount.Count(&want, wordcount.Files(d.in.files)); err != nil {
		return err
	}
	d.printf("the sequential count took %s; the nodes share this machine's cores, so the demo shows fault tolerance, not speed",
		render.Duration(time.Since(began)))
	if !bytes.Equal(result, want.Bytes()) {
		return fmt.Errorf("the mesh's count (%d bytes) differs from the sequential count (%d bytes)", len(result), want.Len())
	}
	d.printf("the two counts are equal, byte for byte: %s, %d words", quantity.FormatBytes(int64(want.Len())), bytes.Count(result, []byte("\n")))
	return nil
}
