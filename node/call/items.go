package call

import (
	"cmp"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/durable"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
)

// itemsDecoder decodes the result of a job of SubmitAll. A function value would keep a Job from being comparable.
type itemsDecoder[All any] interface {
	decode(st api.JobStatus, result []byte) (All, error)
}

// recordsOf is the itemsDecoder for values of type Out.
type recordsOf[Out any] struct{}

func (recordsOf[Out]) decode(st api.JobStatus, result []byte) ([]Out, error) {
	values := make([]Out, st.Items)
	var failed Errors
	var undecoded error
	err := durable.ParseRecords(result, st.Items, func(r mapfunc.Record, _ []byte) {
		if r.Error != "" {
			failed = append(failed, &Error{Index: r.Item, Node: r.Node, Text: r.Error, Log: r.Traceback})
			return
		}
		var err error
		values[r.Item], err = decodeValue[Out](st, r.Value())
		undecoded = cmp.Or(undecoded, err)
	})

	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", api.ErrJobFailed, err)
	case undecoded != nil:
		return nil, undecoded
	case len(failed) > 0:
		return values, failed
	}
	return values, nil
}
