package task

import "github.com/meshnode/meshnode/protocol"

// Observer follows what a task does before its program starts, and how far a function has come. It must
// be safe for concurrent use.
type Observer interface {
	// Preparing receives the calls of Work.Preparing.
	Preparing(what string, done, total int64)
	// Prepared is called when a command or module has its files, and is about to start.
	Prepared()
	// Report receives the progress of a function.
	Report(protocol.Progress)
}

// Preparing reports how many bytes of something the task has fetched and unpacked. What is shown to users, such as
// "the job's files". The preparation ends when done reaches total, or with the run. Preparing is cheap, and safe
// for concurrent use.
func (w *Work) Preparing(what string, done, total int64) {
	if w.Observer != nil {
		w.Observer.Preparing(what, done, total)
	}
}

// Prepared reports that the program has its files, and is about to start.
func (w *Work) Prepared() {
	if w.Observer != nil {
		w.Observer.Prepared()
	}
}
