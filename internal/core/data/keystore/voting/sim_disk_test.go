package voting

import (
	"maps"
	"slices"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// rowMap implements Rows.
type rowMap map[protocol.EntryName]protocol.Row

func (m rowMap) Scan(from protocol.EntryName, fn func(protocol.Row) bool) error {
	for _, name := range slices.SortedFunc(maps.Keys(m), protocol.EntryName.Compare) {
		if name.Compare(from) >= 0 && !fn(m[name]) {
			break
		}
	}
	return nil
}

// image is the content of a disk.
type image struct {
	rowMap
	state []byte
}

func (i image) clone() image { return image{maps.Clone(i.rowMap), i.state} }

func (i *image) apply(w diskWrite) {
	i.state = w.state
	for _, row := range w.rows {
		if row.IsAbsent() {
			delete(i.rowMap, row.Name)
		} else {
			i.rowMap[row.Name] = row
		}
	}
}

type diskWrite struct {
	state []byte
	rows  []protocol.Row
}

// simDisk implements Disk. A power failure keeps any first part of the unflushed writes.
type simDisk struct {
	image
	flushed   image
	unflushed []diskWrite
	seat      uint64
	isFull    bool
}

func newDisk(from image, seat uint64) *simDisk {
	return &simDisk{image: from.clone(), flushed: from.clone(), seat: seat}
}

func (d *simDisk) Seat() (uint64, error)  { return d.seat, nil }
func (d *simDisk) State() ([]byte, error) { return d.state, nil }
func (d *simDisk) IsFull() bool           { return d.isFull }

func (d *simDisk) Get(name protocol.EntryName) (protocol.Row, error) {
	return protocol.Row{Name: name, Signed: d.rowMap[name].Signed}, nil
}

func (d *simDisk) Write(state []byte, rows []protocol.Row) error {
	if d.isFull && len(rows) > 0 {
		return disk.ErrFull
	}
	d.apply(diskWrite{state, rows})
	d.unflushed = append(d.unflushed, diskWrite{state, rows})
	return nil
}

func (d *simDisk) Sync() error {
	d.persist(len(d.unflushed))
	return nil
}

func (d *simDisk) persist(writes int) {
	for _, w := range d.unflushed[:writes] {
		d.flushed.apply(w)
	}
	d.unflushed = nil
}

func (d *simDisk) losePower(kept int) {
	d.persist(kept)
	d.image = d.flushed.clone()
}

// standing decodes the state in an image.
func (d *simDisk) standing(i image) (s Standing) {
	if i.state != nil {
		if err := protocol.Decode(i.state, &s.State); err != nil {
			panic(err)
		}
	}
	return s
}
