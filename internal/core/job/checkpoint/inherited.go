package checkpoint

import (
	"context"

	"github.com/meshnode/meshnode/protocol"
)

// A job keeps the files that its dependencies returned as the checkpoint of its last task, which is a
// concat task and has no other. They thus have the job's own lifetime and copies.

func inheritedKey(m *protocol.Manifest) protocol.Key { return protocol.Key{Stage: len(m.Stages) - 1} }

// isInherited reports whether the record of a task holds inherited files. Only the first stage has scripts.
func isInherited(k protocol.Key) bool { return k.Stage > 0 }

// KeepInherited replicates a local DAG with the files that a job inherits, and keeps it until the job is over.
// It replaces one with a lower version, which must be positive.
func (s *Service) KeepInherited(ctx context.Context, job protocol.CID, m *protocol.Manifest, version int, root protocol.CID) error {
	r := record{Job: job, Task: inheritedKey(m), Version: int64(version), Root: root}
	if err := s.storeRecord(r, m); err != nil {
		return err
	}
	return s.sendRecord(ctx, r, m)
}

// FetchInherited is like Fetch for the DAG of KeepInherited.
func (s *Service) FetchInherited(ctx context.Context, job protocol.CID, m *protocol.Manifest) (root protocol.CID, release func(), err error) {
	return s.Fetch(ctx, job, m, inheritedKey(m))
}
