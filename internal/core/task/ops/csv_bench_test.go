package ops

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
)

// BenchmarkSelectColumns reads two of five columns, as the sum race does.
func BenchmarkSelectColumns(b *testing.B) {
	for _, c := range []struct{ name, row string }{
		{"plain", "%d,2024-%02d-%02d,city%d,product%d,%d.%02d\n"},
		{"one quoted", "%d,2024-%02d-%02d,city%d,\"product, %d\",%d.%02d\n"},
		{"all quoted", `"%d","2024-%02d-%02d","city%d","product%d","%d.%02d"` + "\n"},
	} {
		b.Run(c.name, func(b *testing.B) {
			rng, data := rand.New(rand.NewPCG(1, 3)), []byte("id,day,city,product,amount\n")
			for row := range 200_000 {
				data = fmt.Appendf(data, c.row,
					1_000_000+row, 1+rng.IntN(12), 1+rng.IntN(28), rng.IntN(10_000), rng.IntN(500), rng.IntN(1000), rng.IntN(100))
			}
			args := []byte(`{"header": true, "columns": ["city", "amount"], "to": "tsv"}`)
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			for b.Loop() {
				task := Task{Tasks: 1, Streams: []io.Reader{bytes.NewReader(data)}}
				if err := Run(context.Background(), "csv", args, task, io.Discard, io.Discard); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
