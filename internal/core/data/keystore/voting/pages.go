package voting

import (
	"crypto/sha256"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// A page ends after pageRows rows, or once it has PageBytes.
const (
	pageRows  = 1024
	PageBytes = 256 << 10
)

// Range selects rows. The zero value selects all.
type Range struct {
	// Prefix holds the space, and the beginning of the keys.
	Prefix protocol.EntryName `cbor:"1,keyasint"`
	// After is excluded, and Until is included.
	After protocol.EntryName `cbor:"2,keyasint"`
	Until protocol.EntryName `cbor:"3,keyasint"`
}

// noEnd is the Until of a range without an end.
var noEnd protocol.EntryName

func (r Range) has(name protocol.EntryName) bool {
	hasPrefix := r.Prefix.Space == "" || name.Space == r.Prefix.Space && strings.HasPrefix(name.Key, r.Prefix.Key)
	isBeforeEnd := r.Until == noEnd || name.Compare(r.Until) <= 0
	return hasPrefix && name.Compare(r.After) > 0 && isBeforeEnd
}

func (r Range) upTo(until protocol.EntryName) Range {
	r.Until = until
	return r
}

// isCoveredBy reports whether a page has sorted rows of a first part of the range, which is not empty.
func (r Range) isCoveredBy(p *Response) bool {
	if p.Until != r.Until && !r.has(p.Until) {
		return false
	}
	r.Until = p.Until
	for _, row := range p.Rows {
		if !r.has(row.Name) || row.IsAbsent() {
			return false
		}
		r.After = row.Name
	}
	return true
}

// Rows is a sorted set of rows.
type Rows interface {
	// Scan calls fn with the rows from a name on, in order, until fn returns false.
	Scan(from protocol.EntryName, fn func(protocol.Row) bool) error
}

// page collects rows up to the size of one response.
type page struct {
	rows  []protocol.Row
	bytes int
}

func (p *page) isFull() bool { return len(p.rows) == pageRows || p.bytes >= PageBytes }

func (p *page) add(row protocol.Row) {
	p.rows = append(p.rows, row)
	p.bytes += len(row.Name.Key) + len(row.Signed.Body)
}

// ReadPage returns the first rows in a range, and the end of the part that they cover.
func ReadPage(source Rows, r Range) (rows []protocol.Row, until protocol.EntryName, err error) {
	from := r.Prefix
	if r.After.Compare(from) > 0 {
		from = r.After
	}

	var p page
	until = r.Until
	err = source.Scan(from, func(row protocol.Row) bool {
		switch {
		case row.Name == r.After:
			return true
		case !r.has(row.Name):
			return false
		case p.isFull():
			until = p.rows[len(p.rows)-1].Name
			return false
		}
		p.add(row)
		return true
	})
	return p.rows, until, err
}

// EachPage calls fn with all rows, a page at a time. The function may change the source.
func EachPage(source Rows, fn func([]protocol.Row) error) error {
	for r := (Range{}); ; {
		rows, until, err := ReadPage(source, r)
		if err == nil && len(rows) > 0 {
			err = fn(rows)
		}
		if err != nil || until == noEnd {
			return err
		}
		r.After = until
	}
}

// servePage answers OpPage or OpLegacy.
func servePage(source Rows, q *Request) (*Response, error) {
	rows, until, err := ReadPage(source, q.Range)
	if q.Sum != nil && until == q.Range.Until && *digestOf(rows) == *q.Sum {
		return &Response{Until: until, IsSame: true}, err
	}
	return &Response{Rows: rows, Until: until}, err
}

// digestOf hashes the entries of rows. Each is a CBOR item, which shows where it ends.
func digestOf(rows []protocol.Row) *protocol.Digest {
	h := sha256.New()
	for _, row := range rows {
		h.Write(row.Signed.Body)
	}
	return new(protocol.Digest(h.Sum(nil)))
}

// difference is a name that two pages disagree on. One of the rows may be absent.
type difference struct{ ours, theirs protocol.Row }

// differences compares our rows with another node's page, as far as that reaches.
func differences(ours []protocol.Row, other *Response) (all []difference) {
	if other.IsSame {
		return nil
	}
	covered := Range{Until: other.Until}
	ours = filter(ours, func(row protocol.Row) bool { return covered.has(row.Name) })

	for theirs := other.Rows; len(ours) > 0 || len(theirs) > 0; {
		var d difference
		switch {
		case len(theirs) == 0 || len(ours) > 0 && ours[0].Name.Compare(theirs[0].Name) < 0:
			d = difference{ours[0], protocol.Row{Name: ours[0].Name}}
			ours = ours[1:]
		case len(ours) == 0 || ours[0].Name != theirs[0].Name:
			d = difference{protocol.Row{Name: theirs[0].Name}, theirs[0]}
			theirs = theirs[1:]
		default:
			d = difference{ours[0], theirs[0]}
			ours, theirs = ours[1:], theirs[1:]
		}
		if !d.ours.Equal(d.theirs) {
			all = append(all, d)
		}
	}
	return all
}
