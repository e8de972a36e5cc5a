package trash

import (
	"math/bits"
	"path"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// latestVersions of a series stay, and of the earlier ones one in each versionGap.
	latestVersions = 3
	versionGap     = 24 * time.Hour
	// maxRemembered bounds what a Versions or a Renames remembers. Beyond it, it starts over.
	maxRemembered = 1 << 15
)

// Versions limits the items of the paths that one process changes often. The zero value is ready to use, and is safe
// for concurrent use.
type Versions struct {
	mu    sync.Mutex
	dirs  map[string]map[series][]version // by directory, the oldest first
	count int
}

// series holds the versions of a path that may displace each other. Overwritten versions never displace removed
// ones. Nor do versions displace one that lasted much longer: however often a script saves a file within seconds,
// the version that had been there for a minute stays.
type series struct {
	name     string
	replaced bool
	lifetime int // 0 for less than a second, and one more for each doubling
}

type version struct {
	entry   protocol.EntryName
	removed time.Time
}

// Add records a new item whose version has lasted for some time. It returns the entry of an earlier item that must go,
// if there is one. That is never a part of a directory's removal.
func (v *Versions) Add(item Item, lasted time.Duration) (surplus protocol.EntryName, found bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if item.Info.Kind == api.KindFolder {
		v.count -= len(v.dirs[item.Info.Path])
		delete(v.dirs, item.Info.Path)
	}
	if item.Info.Kind == api.KindFolder || item.Root != "" {
		return surplus, false
	}

	seconds := max(0, lasted/time.Second)
	key := series{path.Base(item.Info.Path), item.Replaced, bits.Len64(uint64(seconds))}
	dir := path.Dir(item.Info.Path)
	if v.dirs == nil || v.count >= maxRemembered {
		v.dirs, v.count = map[string]map[series][]version{}, 0
	}
	if v.dirs[dir] == nil {
		v.dirs[dir] = map[series][]version{}
	}
	list := v.dirs[dir][key]
	if len(list) == 0 {
		v.count++
	} else if list[len(list)-1].entry == item.Name() { // an operation has started over
		return surplus, false
	}

	// The list holds the last of the earlier versions that stays, and then the latest ones.
	list = append(list, version{item.Name(), item.Removed})
	if len(list) > latestVersions+1 {
		stays, next := list[0], list[1]
		if found = next.removed.Sub(stays.removed) < versionGap; found {
			surplus = next.entry
			list[1] = stays
		}
		list = list[1:]
	}
	v.dirs[dir][key] = list
	return surplus, found
}
