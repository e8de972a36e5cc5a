package cause

import "errors"

// WithDetail returns an error that wraps kind, and whose text is "KIND: DETAIL".
func WithDetail(kind error, detail string) error { return &detailed{kind, detail} }

// Detail returns the detail that WithDetail gave to err, or else the whole text of err.
func Detail(err error) string {
	if d, ok := errors.AsType[*detailed](err); ok {
		return d.detail
	}
	return err.Error()
}

type detailed struct {
	kind   error
	detail string
}

func (e *detailed) Error() string { return e.kind.Error() + ": " + e.detail }
func (e *detailed) Unwrap() error { return e.kind }
