package advice

import "github.com/meshnode/meshnode/protocol"

// leftOutError is the error of a job that was not given everything.
type leftOutError struct {
	error
	left protocol.LeftOut
}

func (e *leftOutError) Unwrap() error { return e.error }

// WithLeftOut makes PrintError begin with notice.PrintLeftOut. It returns nil if err is nil.
func WithLeftOut(err error, left protocol.LeftOut) error {
	if err == nil || len(left) == 0 {
		return err
	}
	return &leftOutError{err, left}
}
