package stream

import "sync"

// Progress counts the bytes that several goroutines write to it, toward a total that may grow.
type Progress struct {
	Report func(done, total int64) // called after each change, by one goroutine at a time

	mu          sync.Mutex
	done, total int64
}

// Expect adds to the total.
func (p *Progress) Expect(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total += bytes
	p.Report(p.done, p.total)
}

func (p *Progress) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += int64(len(data))
	p.Report(p.done, p.total)
	return len(data), nil
}

// End reports the total as done.
func (p *Progress) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Report(p.total, p.total)
}
