//go:build e2e

package localapi

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

func TestRequestsAreBounded(t *testing.T) {
	_, c := pair(t)
	spec := api.JobSpec{Inputs: []string{"/" + strings.Repeat("x", route.MaxRequest)}}
	if _, err := c.Submit(t.Context(), spec, nil); !errors.Is(err, api.ErrInput) {
		t.Errorf("got %v", err)
	}
}
