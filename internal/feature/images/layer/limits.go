package layer

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

// Limits on all layers of an image together, including what a later layer removes.
const (
	// MaxBytes limits the content of the files. The largest images for GPUs have about half as much.
	MaxBytes = 64 << 30
	// MaxEntries limits the entries, and MaxNames the bytes of their paths and link targets. The node has
	// them in memory while it builds the tree.
	MaxEntries = 1 << 20
	MaxNames   = 256 << 20
)

// Limits on one entry, which are those of Linux.
const (
	MaxPath = 4095
	MaxName = 255
)

// ErrInvalid marks the error for a layer that no node would accept.
var ErrInvalid = errors.New("invalid layer")

// Invalid returns an error that matches ErrInvalid.
func Invalid(format string, args ...any) error {
	return cause.Mark(fmt.Errorf(format, args...), ErrInvalid)
}

// Limits are the limits on one image. Zero values select MaxBytes and MaxEntries.
type Limits struct {
	Bytes   int64
	Entries int
}

// WithDefaults replaces the zero values.
func (l Limits) WithDefaults() Limits {
	return Limits{Bytes: cmp.Or(l.Bytes, MaxBytes), Entries: cmp.Or(l.Entries, MaxEntries)}
}

// Budget counts the entries of an image against its limits.
type Budget struct {
	limits Limits

	mu      sync.Mutex
	bytes   int64
	entries int
	names   int
}

// NewBudget returns a Budget of which nothing is spent.
func NewBudget(limits Limits) *Budget { return &Budget{limits: limits.WithDefaults()} }

// Spend counts an entry. It fails with ErrInvalid if the entry exceeds a limit.
func (b *Budget) Spend(e *Entry) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	names := len(e.Path) + len(e.Target)
	switch {
	case e.Size > b.limits.Bytes-b.bytes:
		return Invalid("the image's files exceed the limit of %s", quantity.FormatBytes(b.limits.Bytes))
	case b.entries >= b.limits.Entries:
		return Invalid("the image exceeds the limit of %d files", b.limits.Entries)
	case names > MaxNames-b.names:
		return Invalid("the names of the image's files exceed the limit of %s", quantity.FormatBytes(MaxNames))
	}
	b.bytes += e.Size
	b.entries++
	b.names += names
	return nil
}

// maxArchive limits an uncompressed archive, whose headers and padding Spend does not see.
func (b *Budget) maxArchive() int64 {
	const perEntry = 16 << 10 // a header with two long names and some attributes
	return b.limits.Bytes + int64(b.limits.Entries+1)*perEntry
}
