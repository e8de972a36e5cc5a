package result

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
)

// service presents a job with replicas. It has no result, so its check always fails.
type service struct{ batch }

func (service) check(_ Output, st api.JobStatus) error {
	return cause.WithHint(fmt.Errorf("job %s is a service, which has no result", st.Job), "read its output with: meshnode job logs "+st.Job.String())
}
