package demo

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// maxSilence is the longest time that the demo goes without printing.
const maxSilence = 4 * time.Second

// console prints timestamped lines. It is safe for concurrent use.
type console struct {
	began time.Time

	mu   sync.Mutex
	out  io.Writer
	last time.Time // time of the last output
}

func newConsole(out io.Writer) *console {
	now := time.Now()
	return &console{began: now, out: out, last: now}
}

// printf prints one timestamped line.
func (v *console) printf(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.line(fmt.Sprintf(format, args...))
}

// line prints one line. The caller must hold mu.
func (v *console) line(text string) {
	v.last = time.Now()
	fmt.Fprintf(v.out, "%6.1fs  %s\n", v.last.Sub(v.began).Seconds(), text)
}

// Write prints text without a timestamp.
func (v *console) Write(b []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.last = time.Now()
	return v.out.Write(b)
}

// whileIdle prints the result of how whenever the output has been idle for a while, until the
// caller calls end.
func (v *console) whileIdle(how func() string) (end func()) {
	return lifetime.Start(context.Background(), func(ctx context.Context) {
		for lifetime.Sleep(ctx, maxSilence/4) {
			text := how()
			v.mu.Lock()
			if time.Since(v.last) >= maxSilence-maxSilence/4 {
				v.line(text)
			}
			v.mu.Unlock()
		}
	})
}
