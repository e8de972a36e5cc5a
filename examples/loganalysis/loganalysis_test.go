//go:build e2e

package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/examples/nodes/nodestest"
	ds "github.com/meshnode/meshnode/node/dataset"
	"github.com/meshnode/meshnode/testnet"
)

// sequential computes the pipeline's report in one goroutine, with an exact count of visitors.
func sequential(in io.Reader, top int) (report []string, visitors, bad int) {
	urls, statuses, hosts := map[string]int64{}, map[int]int64{}, map[string]bool{}
	for lines := bufio.NewScanner(in); lines.Scan(); {
		r, ok := parse(lines.Text())
		if !ok {
			bad++
			continue
		}
		urls[r.URL]++
		statuses[r.Status] += r.Bytes
		hosts[r.Host] = true
	}
	var all []ds.Pair[string, int64]
	for url, n := range urls {
		all = append(all, ds.PairOf(url, n))
	}
	slices.SortFunc(all, func(a, b ds.Pair[string, int64]) int { return cmp.Compare(b.Value, a.Value) })
	for _, p := range all[:min(top, len(all))] {
		report = append(report, fmt.Sprintf("url %s %d", p.Key, p.Value))
	}
	for _, status := range []int{200, 304, 404, 500} {
		report = append(report, fmt.Sprintf("status %d %d", status, statuses[status]))
	}
	return report, len(hosts), bad
}

// writeLog writes n pseudorandom requests. About one line in a hundred is truncated.
func writeLog(w io.Writer, n int, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 4))
	urls, hosts := rand.NewZipf(rng, 1.3, 1, 10_000), rand.NewZipf(rng, 1.1, 5, 5000)
	for range n {
		line := fmt.Sprintf(`10.0.%d.%d - - [01/Jan/2026:00:00:00 +0000] "GET /page/%d HTTP/1.1" %d %d`,
			hosts.Uint64()/250, hosts.Uint64()%250, urls.Uint64(), []int{200, 200, 200, 304, 404, 500}[rng.IntN(6)], rng.IntN(5000))
		if rng.IntN(100) == 0 {
			line = line[:30]
		}
		fmt.Fprintln(w, line)
	}
}

func prepare(t testing.TB, nodes, lines int) (net *testnet.Net, path string, content []byte) {
	t.Helper()
	var b bytes.Buffer
	writeLog(&b, lines, 5)
	return nodestest.Start(t, nodes), nodestest.Write(t, "access.log", b.Bytes()), b.Bytes()
}

func check(t testing.TB, net *testnet.Net, a Args, want []string, visitors, bad int) {
	t.Helper()
	result, err := analysis.Run(t.Context(), net.Node(0), a)
	if err != nil {
		t.Fatal(err)
	}
	got, err := result.Collect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	last := len(got) - 1
	n, err := strconv.Atoi(strings.TrimPrefix(got[last], "visitors "))
	if err != nil || math.Abs(float64(n-visitors)) > 0.03*float64(visitors) {
		t.Errorf("got %q, want about %d", got[last], visitors)
	}
	// URLs with equal counts may appear in any order.
	counts := func(lines []string) (out []string) {
		for _, line := range lines {
			if fields := strings.Fields(line); fields[0] == "url" {
				line = fields[2]
			}
			out = append(out, line)
		}
		return out
	}
	if !slices.Equal(counts(got[:last]), counts(want)) {
		t.Errorf("the report is\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	counters, err := result.Counters(t.Context())
	if err != nil || counters["bad lines"] != int64(bad) {
		t.Errorf("%d bad lines, want %d, %v", counters["bad lines"], bad, err)
	}
}

func TestLogAnalysis(t *testing.T) {
	net, path, content := prepare(t, 3, 5000)
	want, visitors, bad := sequential(bytes.NewReader(content), 10)
	check(t, net, Args{Logs: path, Top: 10, Split: 32 << 10}, want, visitors, bad)
}

// BenchmarkLogAnalysis alternates between two nodes and the sequential program. The cost metric is
// the ratio of their times.
func BenchmarkLogAnalysis(b *testing.B) {
	net, path, content := prepare(b, 2, 500_000)
	var mesh, sequentialTime float64
	for b.Loop() {
		began := b.Elapsed()
		want, visitors, bad := sequential(bytes.NewReader(content), 10)
		middle := b.Elapsed()
		check(b, net, Args{Logs: path, Top: 10, Split: 8 << 20}, want, visitors, bad)
		sequentialTime, mesh = sequentialTime+(middle-began).Seconds(), mesh+(b.Elapsed()-middle).Seconds()
	}
	b.ReportMetric(mesh/sequentialTime, "cost")
	b.ReportMetric(sequentialTime/float64(b.N), "sequential-s/op")
}
