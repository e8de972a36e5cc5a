package cause

// HintError is an error with advice on what to do next. The advice is not part of its text.
type HintError struct {
	error
	Hint   string
	Remote bool // the hint's commands are meant for another node
}

func (e *HintError) Unwrap() error { return e.error }

// WithHint attaches advice to err. It returns nil if err is nil.
func WithHint(err error, hint string) error {
	if err == nil {
		return nil
	}
	return &HintError{error: err, Hint: hint}
}

// WithRemoteHint is like WithHint, for advice whose commands are meant for another node.
func WithRemoteHint(err error, hint string) error {
	return &HintError{error: err, Hint: hint, Remote: true}
}
