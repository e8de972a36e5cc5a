package main

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/errand"
	"github.com/meshnode/meshnode/internal/frontend/parallel"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/storage"
)

// maxTravel bounds the files of one command: a task reads its file in at most 256
// pieces.
const maxTravel = 250

// baggage is the one file from which all commands read: what each is, the files
// that travel, each once, and blocks of standard input.
type baggage struct {
	f      *os.File
	w      *bufio.Writer
	at     int64
	known  map[string]stored // by path
	pieces map[*eachJob][]node.Piece
	sizes  map[*eachJob]int64

	basics  []stored // that every command finds beside it, from the file
	context string   // what else all commands depend on
}

// stored is a file in the baggage.
type stored struct {
	file  errand.File
	sum   [32]byte
	piece node.Piece
}

func newBaggage() (*baggage, error) {
	f, err := os.CreateTemp("", "meshnode-each-")
	if err != nil {
		return nil, err
	}
	return &baggage{f: f, w: bufio.NewWriterSize(f, 1<<20), known: map[string]stored{}, pieces: map[*eachJob][]node.Piece{}, sizes: map[*eachJob]int64{}}, nil
}

// remove removes the file; the mesh has what it needs of it.
func (b *baggage) remove() { _ = errors.Join(b.f.Close(), os.Remove(b.f.Name())) }

func (b *baggage) write(p []byte) (node.Piece, error) {
	piece := node.Piece{b.at, int64(len(p))}
	_, err := b.w.Write(p)
	b.at += int64(len(p))
	return piece, err
}

// file stores a file that travels, once.
func (b *baggage) file(name, here string) (stored, error) {
	s, known := b.known[here]
	if !known {
		if err := mayTravel(here); err != nil {
			return s, err
		}
		f, err := os.Open(here)
		if err != nil {
			return s, err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return s, err
		}
		sum := sha256.New()
		n, err := io.Copy(io.MultiWriter(b.w, sum), f)
		if err != nil {
			return s, fmt.Errorf("reading %s: %w", here, err)
		}
		s = stored{file: errand.File{Size: n, Exec: info.Mode()&0o111 != 0}, sum: [32]byte(sum.Sum(nil)), piece: node.Piece{b.at, n}}
		b.at += n
		b.known[here] = s
	}
	s.file.Name = name
	return s, nil
}

// settle notes what all commands have in common. Base files that lie in no folder
// travel with the program and come to each node once; the others are returned.
func (b *baggage) settle(p *eachPlan) (withProgram []string, err error) {
	var parts []string
	for _, text := range p.o.basics {
		name, here, err := travelName(text)
		if err != nil {
			return nil, fmt.Errorf("--basefile: %w", err)
		}
		if err := mustBeFile(here); err != nil {
			return nil, err
		}
		if err := mayTravel(here); err != nil { // to open a named pipe takes until somebody writes to it
			return nil, err
		}
		if name == here && !strings.Contains(name, "/") {
			sum, err := sumOf(here)
			if err != nil {
				return nil, err
			}
			withProgram = append(withProgram, here)
			parts = append(parts, fmt.Sprintf("%q %x", name, sum))
			continue
		}
		s, err := b.file(name, here)
		if err != nil {
			return nil, err
		}
		b.basics = append(b.basics, s)
	}
	slices.Sort(parts)
	env := slices.Sorted(slices.Values(p.env))
	b.context = strings.Join(slices.Concat(parts, env), "\x00")
	return withProgram, nil
}

// mayTravel fails for what has no content of its own.
func mayTravel(here string) error {
	info, err := os.Stat(here)
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is %s, and only files travel", printable(here), storage.KindOf(info.Mode()))
	}
	return err
}

func sumOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return sum.Sum(nil), err
}

// pack stores what a command takes along, and finds its identity. Its own head is
// stored by seal.
func (b *baggage) pack(p *eachPlan, j *eachJob, stdin []byte) error {
	files, err := b.along(p, j)
	if err != nil {
		return err
	}
	var sums [][32]byte
	pieces := []node.Piece{{}} // the head's, for now
	for _, s := range files {
		j.errand.Files = append(j.errand.Files, s.file)
		sums = append(sums, s.sum)
		switch last := &pieces[len(pieces)-1]; {
		case s.piece[1] == 0:
		case len(pieces) > 1 && last[0]+last[1] == s.piece[0]: // as those of a folder
			last[1] += s.piece[1]
		default:
			pieces = append(pieces, s.piece)
		}
		b.sizes[j] += s.piece[1]
	}
	if len(pieces) > maxTravel {
		return fmt.Errorf("command %d takes %d files along, at most %d; put them into a folder or an archive", j.Seq, len(files), maxTravel)
	}
	j.errand.Input = int64(len(stdin))
	j.identity = errand.Identity(&j.errand, sums, sha256.Sum256(stdin), b.context)
	if len(stdin) > 0 {
		piece, err := b.write(stdin)
		if err != nil {
			return err
		}
		pieces = append(pieces, piece)
		b.sizes[j] += piece[1]
	}
	b.pieces[j] = pieces
	return j.errand.Check()
}

// along are the files that a command takes along, by name.
func (b *baggage) along(p *eachPlan, j *eachJob) ([]stored, error) {
	files := slices.Clone(b.basics)
	add := func(name, here string) error {
		if slices.ContainsFunc(files, func(o stored) bool { return o.file.Name == name }) {
			return nil
		}
		if info, err := os.Stat(here); err == nil && info.IsDir() {
			all, err := b.folder(name, here)
			files = append(files, all...)
			return err
		}
		s, err := b.file(name, here)
		files = append(files, s)
		return err
	}
	for _, it := range j.items {
		if err := add(it.name, it.here); err != nil {
			return nil, err
		}
	}
	for _, t := range p.transfer {
		text := t.Render(&j.Job, false)
		if slices.ContainsFunc(j.items, func(it *item) bool { return it.here == text }) {
			continue
		}
		name, here, err := travelName(text)
		if err == nil {
			err = add(name, here)
		}
		if err != nil {
			return nil, fmt.Errorf("--transferfile: %w", err)
		}
	}
	slices.SortFunc(files, func(a, b stored) int { return cmp.Compare(a.file.Name, b.file.Name) })
	return slices.CompactFunc(files, func(a, b stored) bool { return a.file.Name == b.file.Name }), nil
}

// seal stores the heads of the commands that are to run.
func (b *baggage) seal(jobs []*eachJob) error {
	var head []byte
	for _, j := range jobs {
		head = errand.Append(head[:0], &j.errand)
		piece, err := b.write(head)
		if err != nil {
			return err
		}
		b.pieces[j][0] = piece
		b.sizes[j] += piece[1]
	}
	return b.w.Flush()
}

// blocks makes a command of each block of standard input.
func (p *eachPlan) blocks(b *baggage) ([]*eachJob, error) {
	in := p.stdin
	if name := p.sources[0].File; name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	how := parallel.Blocks{Size: int(p.o.block), Start: unescape(p.o.recStart), End: unescape(p.o.recEnd)}
	if how.Size == 0 {
		how.Size = 1 << 20
	}
	if p.o.recStart != "" && p.o.recEnd == "\n" { // then the start alone says where a record begins
		how.End = ""
	}
	if p.o.maxReplace > 1 || p.o.records {
		how.Records = p.o.maxReplace
	}
	var out []*eachJob
	for cutter := parallel.NewCutter(in, how); ; {
		block, err := cutter.Next()
		if err == io.EOF { // as Next promises
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		j, err := p.job(parallel.Job{Seq: len(out) + 1})
		if err == nil {
			err = b.pack(p, j, block)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, j)
	}
}

var escapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\0`, "\x00")

func unescape(s string) string { return escapes.Replace(s) }
