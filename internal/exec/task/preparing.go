package task

import "sync"

// Observer follows what a task does before its program starts. It must be safe for concurrent use.
type Observer interface {
	// Preparing receives the calls of Work.Preparing.
	Preparing(what string, done, total int64)
}

// Preparing reports how many bytes of something the task has fetched and unpacked. What is shown to users, such as
// "the job's files". The preparation ends when done reaches total, or with the run. Preparing is cheap, and safe
// for concurrent use.
func (w *Work) Preparing(what string, done, total int64) {
	if w.Observer != nil {
		w.Observer.Preparing(what, done, total)
	}
}

// preparation counts the bytes that several goroutines write to it, for Work.Preparing.
type preparation struct {
	w    *Work
	what string

	mu          sync.Mutex
	done, total int64
}

// expect adds to the total.
func (p *preparation) expect(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total += bytes
	p.w.Preparing(p.what, p.done, p.total)
}

func (p *preparation) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += int64(len(data))
	p.w.Preparing(p.what, p.done, p.total)
	return len(data), nil
}

func (p *preparation) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.w.Preparing(p.what, p.total, p.total)
}
