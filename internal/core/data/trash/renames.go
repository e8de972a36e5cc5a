package trash

import (
	"maps"
	"path"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
)

// Renames recognizes a save by way of another name. Vim, for example, renames plan to plan~, writes a new plan, and
// removes plan~. The old version must then be in the trash as an overwritten version of plan, and plan~ is not a file
// that the directory has lost. Both names must be in one directory, and each step must follow within maxPause.
//
// The zero value is ready to use, and is safe for concurrent use.
type Renames struct {
	mu      sync.Mutex
	vacated map[string]rename // by old name, until that is written again
	backups map[string]rename // by new name, from then on
	swept   time.Time
}

type rename struct {
	old namespace.Entry
	to  string
	at  time.Time // of the latest step
}

func (r rename) isOver(now time.Time) bool { return now.Sub(r.at) > maxPause }

// Add records that an entry was renamed.
func (r *Renames) Add(old namespace.Entry, to string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweep(now)
	delete(r.backups, to)
	if old.Info.Kind == api.KindFile && path.Dir(old.Info.Path) == path.Dir(to) {
		r.vacated[old.Info.Path] = rename{old, to, now}
	}
}

// sweep bounds the memory.
func (r *Renames) sweep(now time.Time) {
	if r.vacated == nil || len(r.vacated)+len(r.backups) >= maxRemembered {
		r.vacated = map[string]rename{}
		r.backups = map[string]rename{}
	}
	if now.Sub(r.swept) > maxPause {
		isOver := func(_ string, one rename) bool { return one.isOver(now) }
		maps.DeleteFunc(r.vacated, isOver)
		maps.DeleteFunc(r.backups, isOver)
		r.swept = now
	}
}

// Rewritten records that a file was created. If that is a save, it returns the old file, and its present name.
func (r *Renames) Rewritten(name string, now time.Time) (old namespace.Entry, backup string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one, found := r.vacated[name]
	delete(r.vacated, name)
	if !found || one.isOver(now) {
		return namespace.Entry{}, "", false
	}

	one.at = now
	r.backups[one.to] = one
	return one.old, one.to, true
}

// OriginalOf returns the name whose save has left a file as its backup. It answers once for each save.
func (r *Renames) OriginalOf(file api.FileInfo, now time.Time) (name string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one, found := r.backups[file.Path]
	delete(r.backups, file.Path)
	return one.old.Info.Path, found && !one.isOver(now) && one.old.Info.CID == file.CID
}
