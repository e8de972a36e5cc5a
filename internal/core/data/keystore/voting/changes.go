package voting

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// maxChanges is the fewest changes that a voter remembers.
const maxChanges = 1 << 13

// Mark is a position in the log of a voter's changes. The zero Mark precedes every log.
type Mark struct {
	Log      uint64 `cbor:"1,keyasint"` // random, for each run of each node
	Position uint64 `cbor:"2,keyasint"`
}

// changeLog holds the names whose rows have changed recently, for any reason. It serves watchers and newcomers.
type changeLog struct {
	end   Mark
	names []protocol.EntryName // oldest first
}

func (l *changeLog) add(name protocol.EntryName) {
	if len(l.names) == 2*maxChanges {
		l.names = slices.Clone(l.names[maxChanges:])
	}
	l.names = append(l.names, name)
	l.end.Position++
}

// since returns the names after a mark. If the log does not reach back that far, it returns all that it has.
func (l *changeLog) since(m Mark) (names []protocol.EntryName, isWhole bool) {
	count := l.end.Position - m.Position
	if m.Log != l.end.Log || count > uint64(len(l.names)) {
		return l.names, false
	}
	return l.names[len(l.names)-int(count):], true
}

// serveChanges answers OpChanges.
func (v *Voter) serveChanges(q *Request) (*Response, error) {
	names, isWhole := v.log.since(q.Mark)
	if !isWhole {
		return &Response{Mark: v.log.end, Gap: true}, nil
	}

	var p page
	r := &Response{Mark: q.Mark, Written: v.standing.Written}
	added := map[protocol.EntryName]bool{}
	for _, name := range names {
		if p.isFull() {
			r.More = true
			break
		}
		r.Mark.Position++
		if added[name] || !q.Range.has(name) {
			continue
		}
		row, err := v.disk.Get(name)
		if err != nil {
			return nil, err
		}
		added[name] = true
		p.add(row)
	}
	r.Rows = p.rows
	return r, nil
}
