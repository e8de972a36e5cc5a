package calls

import "time"

// SetFirstCall sets a call that each worker must answer before it gets any other. The replies are
// dropped. A worker that takes long to prepare itself then delays no call that another could run.
// It must precede Call, and does not apply to a process, whose only worker starts at once.
func (s *Session) SetFirstCall(body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.o.Now {
		s.firstCall = body
	}
}

// preparing reports whether a worker has yet to answer the first call. The caller must hold s.mu.
func (s *Session) preparing(w *worker) bool { return s.firstCall != nil && !w.prepared }

// assignFirstCall gives the first call to a worker that has become ready, unless it has answered that
// call before. The caller must hold s.mu.
func (s *Session) assignFirstCall(w *worker) {
	if w.ready && s.preparing(w) && len(w.assigned) == 0 {
		// A call that is done is never reported, queued or repeated elsewhere.
		s.assign(time.Now(), w, &call{body: s.firstCall, done: true})
	}
}
