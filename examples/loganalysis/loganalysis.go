// Command loganalysis summarizes web server logs in one job. It reports the most requested URLs,
// the bytes sent by status code and the approximate number of visitors.
//
//	go run ./examples/loganalysis [-mesh | -join TOKEN] [FILE OR DIRECTORY]
//
// The logs must be in the Common Log Format.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/examples/nodes"
	ds "github.com/meshnode/meshnode/node/dataset"
)

// Args are the arguments of the pipeline.
type Args struct {
	Logs  string // a file or a directory
	Top   int    // number of URLs to report
	Split int64  // input bytes per task; 0 means the default
}

// request is one parsed log line.
type request struct {
	Host, URL string
	Status    int
	Bytes     int64
}

var analysis = ds.Define("loganalysis", func(f *ds.Flow, a Args) ds.Set[string] {
	bad := f.Counter("bad lines")
	requests := ds.Cache(ds.Expand(ds.Text(f, a.Logs, ds.Split(a.Split)), func(line string, emit func(request)) {
		r, ok := parse(line)
		if !ok {
			bad.Add(1)
			return
		}
		emit(r)
	}, ds.Named("parse")))
	plus := func(a, b int64) int64 { return a + b }

	urls := ds.ReduceByKey(ds.Map(requests, func(r request) ds.Pair[string, int64] { return ds.PairOf(r.URL, int64(1)) }), plus, ds.Named("hits"))
	top := ds.TopK(urls, a.Top, func(p ds.Pair[string, int64]) int64 { return p.Value })
	statuses := ds.ReduceByKey(ds.Map(requests, func(r request) ds.Pair[int, int64] { return ds.PairOf(r.Status, r.Bytes) }), plus, ds.Named("bytes"))
	visitors := ds.CountDistinctSet(ds.Map(requests, func(r request) string { return r.Host }), ds.Named("visitors"))

	return ds.Union(
		ds.Map(top, func(p ds.Pair[string, int64]) string { return fmt.Sprintf("url %s %d", p.Key, p.Value) }),
		ds.Map(ds.SortBy(statuses, func(p ds.Pair[int, int64]) int { return p.Key }, ds.Partitions(1)), func(p ds.Pair[int, int64]) string {
			return fmt.Sprintf("status %d %d", p.Key, p.Value)
		}),
		ds.Map(visitors, func(n int64) string { return fmt.Sprintf("visitors %d", n) }))
})

// parse parses a line of the form: host ident user [time] "method URL protocol" status bytes.
func parse(line string) (r request, ok bool) {
	before, rest, ok := strings.Cut(line, `"`)
	requestLine, after, closed := strings.Cut(rest, `"`)
	if !ok || !closed {
		return r, false
	}
	host, _, _ := strings.Cut(before, " ")
	words, numbers := strings.Fields(requestLine), strings.Fields(after)
	if len(words) < 2 || len(numbers) < 2 {
		return r, false
	}
	status, err := strconv.Atoi(numbers[0])
	if err != nil {
		return r, false
	}
	bytes, err := strconv.ParseInt(numbers[1], 10, 64)
	if err != nil && numbers[1] != "-" {
		return r, false
	}
	return request{host, words[1], status, bytes}, true
}

func main() {
	ds.Init()
	where := nodes.Flags()
	top := flag.Int("top", 10, "number of URLs to report")
	flag.Parse()
	path := cmp.Or(flag.Arg(0), "examples/loganalysis/access.log")
	if err := run(context.Background(), where, Args{Logs: path, Top: *top}); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, where *nodes.Choice, a Args) error {
	return where.Run(ctx, func(mesh *ds.Mesh) error {
		result, err := analysis.RunOn(ctx, mesh, a)
		if err != nil {
			return err
		}
		for line, err := range result.All(ctx) {
			if err != nil {
				return err
			}
			fmt.Println(line)
		}
		counters, err := result.Counters(ctx)
		fmt.Println("bad lines", counters["bad lines"])
		return err
	})
}
