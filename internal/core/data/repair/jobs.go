package repair

import (
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// readJobs calls f with each item of the small jobs, which may be millions, and returns the other jobs; see Jobs.Each.
func readJobs(jobs Jobs, f func(job protocol.CID, item scheduler.Item)) (others []protocol.CID, err error) {
	err = jobs.Each(func(job protocol.CID, listed []scheduler.Item) {
		if listed == nil {
			others = append(others, job)
		}
		for _, item := range listed {
			f(job, item)
		}
	})
	return others, err
}

// keepSmallJobs adds what the small jobs need to kept, and returns the other jobs.
func keepSmallJobs(jobs Jobs, kept *storage.Kept) (others []protocol.CID, err error) {
	return readJobs(jobs, func(_ protocol.CID, item scheduler.Item) {
		switch item.Kind {
		case scheduler.ItemBlock:
			kept.Alone = append(kept.Alone, item.Root)
		case scheduler.ItemDAG:
			kept.Roots = append(kept.Roots, item.Root)
		}
	})
}
