package ops

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// BenchmarkRun measures operations on 64,000 records per stream.
func BenchmarkRun(b *testing.B) {
	var lines, rows, objects strings.Builder
	var records []record.Record
	for i := range 64_000 {
		fmt.Fprintf(&lines, "key-%07d\t%d\n", i/2, i)
		fmt.Fprintf(&rows, "%d,some name,\"a, b\"\n", i)
		fmt.Fprintf(&objects, "{\"id\": %d, \"name\": \"some name\", \"in\": {\"x\": 1.5}}\n", i)
		records = append(records, pair(fmt.Sprintf("key-%07d", i/2), "value"))
	}
	asPairs := framed(record.Pairs, records...)
	for _, c := range []struct{ name, args, in string }{
		{"cat", "", lines.String()}, {"count", "", lines.String()}, {"keys", `{"options": ["-k2,2n"]}`, lines.String()},
		{"keys", `{"bare": true}`, lines.String()},
		{"values", "", asPairs}, {"pick", `{"max": 1000}`, lines.String()}, {"sum", "", lines.String()}, {"group", "", lines.String()},
		{"join", "", lines.String()}, {"csv", "", rows.String()}, {"json", `{"fields": ["id", "in.x"]}`, objects.String()},
		{"sketch", `{"kind": "hll"}`, lines.String()},
	} {
		b.Run(c.name+" "+c.args, func(b *testing.B) {
			b.SetBytes(int64(len(c.in)))
			b.ReportAllocs()
			for b.Loop() {
				t := task(c.in)
				if c.name == "join" {
					t = task(c.in, c.in)
				}
				if err := Run(context.Background(), c.name, []byte(c.args), t, io.Discard, io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
