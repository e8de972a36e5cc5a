package storage

import (
	"errors"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/storage/internal/wallog"
)

// damagedDir holds copies of damaged logs and databases for inspection.
const damagedDir = "damaged"

// Mended describes a write-ahead log that was truncated at a damaged record, as a power failure may
// leave one. The records before the damage are in the store.
type Mended struct {
	Aside string // path of a copy of the log as it was found
	Bytes int64  // bytes discarded
}

// Mended returns the logs that Open had to repair. If there are any, the last metadata and small
// blocks written before the power failure may be missing. Scrubbing and repair fetch them again
// from other nodes.
func (s *Store) Mended() []Mended { return s.repairedLogs }

// openRepairing opens the database. If Pebble rejects a log that has a hole, the log is truncated
// at the hole. No synced write is lost, because only the tail of a log can be unsynced and each log
// is synced before the next begins.
func (s *Store) openRepairing(volatile bool) error {
	dir := filepath.Join(s.dir, metaDir)
	err := finishRebuild(s.dir)
	if err != nil {
		return err
	}
	if err := checkDatabaseFormat(s.disk, dir); err != nil {
		return err
	}
	s.meta, err = openDatabase(s.disk, s.ballast, dir, volatile)
	if err == nil || !pebble.IsCorruptionError(err) {
		return wrapDamaged(err)
	}
	repaired, failed := wallog.Repair(s.disk, dir, filepath.Join(s.dir, damagedDir))
	if failed != nil || len(repaired) == 0 { // the corruption is elsewhere
		return wrapDamaged(errors.Join(err, failed))
	}
	for _, cut := range repaired {
		s.repairedLogs = append(s.repairedLogs, Mended(cut))
	}
	s.meta, err = openDatabase(s.disk, s.ballast, dir, volatile)
	return wrapDamaged(err)
}
