package checkpoint

import (
	"io"
	"os"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

const (
	// quietFile is how long a single file must be unchanged before it is copied. It exceeds the
	// resolution of modification times, so a later write cannot go unnoticed.
	quietFile = 25 * time.Millisecond
	// quietFiles is the same for several files, which a script often writes one after another.
	quietFiles = 250 * time.Millisecond
	// quietUnknown applies where the system cannot tell whether a file is open for writing.
	quietUnknown = 5 * time.Second
	// tailSize is how much of an output's end is remembered, and maxTails of how many outputs.
	tailSize = 4 << 10
	maxTails = 1024
)

// capture is a script's directory at the moment when a new checkpoint was found in it. It holds little
// content, and so is taken before the script gets far beyond that checkpoint. The rest is read later,
// provided that the checkpoint is unchanged, and that the script has only appended to its outputs.
type capture struct {
	state      listing
	outputs    []output
	removed    []string // inputs
	at         time.Time
	stateBegan time.Time // when the script began to write the checkpoint
	settled    time.Time // when the checkpoint was found to be complete; zero until then

	// requested means that a Part has taken it because another rank has written. Inherited are then its doubts so far.
	requested bool
	inherited []string

	// The script's pipe is flushed for the capture. Unless its output is direct, some may still arrive later, because it
	// passes through another process, such as tee.
	direct       bool
	stdoutBefore int64 // its length after the flush
	stdout       int64 // the length that is saved: the same if direct, or else as of settled
	stdoutAfter  int64 // a while later; see watchStdout
	stdoutFinal  bool  // stdoutAfter no longer changes
	stdoutAhead  bool  // some of it arrived well after the checkpoint was written
	stdoutLacks  bool  // the flush has withheld some
}

// watchStdout notes the length of the standard output while growth casts doubt on the capture. Direct output that
// follows a pause belongs to the script's next step. Without a pause, that step may have begun before the capture.
func (c *capture) watchStdout(size int64, now time.Time) {
	isConfirmed := !c.settled.IsZero() && now.Sub(c.settled) >= confirmAfter
	if c.stdoutFinal || isConfirmed {
		return
	}
	c.stdoutAfter = size
	c.stdoutFinal = c.direct && now.Sub(c.at) >= quietFile
}

// output is a file that the script returns.
type output struct {
	entry
	tail  []byte // its last bytes, which show whether a later version begins with this one
	open  bool   // for writing, so the script may hold more of it in a buffer
	ahead bool   // it may hold work that is newer than the checkpoint
}

// capture notes the outputs that belong to a checkpoint. It need not examine those that are stored.
func (d *scriptDir) capture(state listing, temporary bool, stored storedFiles) (*capture, error) {
	removed := d.listInputs() // first, so that the outputs include whatever was made of them
	files, err := d.outputs()
	if err != nil {
		return nil, err
	}
	if len(state)+len(files) > MaxEntries || state.size()+files.size() > MaxSize {
		return nil, errTooLarge
	}
	written, c, tails := state.changed(), &capture{state: state, removed: removed, at: time.Now()}, 0
	for _, e := range files {
		o := output{entry: e}
		if _, known := stored.find(e); e.IsRegular() && !known {
			o.ahead = temporary || e.Attrs.ModTime().After(written)
			if tails < maxTails {
				tails++
				if err := d.examine(&o); err != nil {
					return nil, err
				}
			}
		} else if e.IsRegular() {
			o.open = stored[e.Name].open
		}
		c.outputs = append(c.outputs, o)
	}
	return c, nil
}

// changed returns when the last of the files was written or renamed.
func (l listing) changed() (last time.Time) {
	for _, e := range l {
		t := time.Unix(0, e.stamp.Changed)
		if e.version != nil {
			t = e.version.written
		}
		if t.After(last) {
			last = t
		}
	}
	return last
}

// examine reads an output's tail, and finds whether it is open.
func (d *scriptDir) examine(o *output) error {
	f, err := d.open(o.entry)
	if err != nil {
		return err
	}
	defer f.Close()
	o.open, _ = filetree.OpenForWriting(f)
	o.tail, err = readTail(f, o.Size)
	return err
}

// readTail returns the bytes before an offset. It fails with errBusy if the file is shorter.
func readTail(f *os.File, end int64) ([]byte, error) {
	tail := make([]byte, min(end, tailSize))
	if _, err := f.ReadAt(tail, end-int64(len(tail))); err != nil && len(tail) > 0 {
		if err == io.EOF { // ReadAt does not wrap it
			err = errBusy
		}
		return nil, err
	}
	return tail, nil
}

// settle marks a capture as settled if no write in progress can belong to its checkpoint, which the
// caller has just found unchanged. It fails with errBusy if the checkpoint is open for writing.
func (d *scriptDir) settle(c *capture) error {
	quiet, regular := quietFile, 0
	if d.OwnDir != "" { // its program does not know that a first file would be saved alone
		quiet = quietFiles
	}
	for _, e := range c.state {
		if !e.IsRegular() {
			continue
		}
		if regular++; regular > 1 {
			quiet = max(quiet, quietFiles)
		}
		if time.Since(c.at) < quiet {
			return nil
		}
		f, err := d.open(e)
		if err != nil {
			return err
		}
		writing, known := filetree.OpenForWriting(f)
		f.Close()
		if name, inOwnDir := shellcmd.Below(e.Name, d.OwnDir); writing && inOwnDir {
			return openError(name)
		} else if writing {
			return errBusy
		}
		if !known {
			quiet = quietUnknown
		}
	}
	if time.Since(c.at) >= quiet {
		c.settled = time.Now()
	}
	return nil
}

// size returns the bytes of the checkpoint with its outputs.
func (c *capture) size() int64 {
	n := c.state.size() + c.stdout
	for _, o := range c.outputs {
		n += o.Size
	}
	return n
}

// stdoutDoubt names the standard output among doubts.
const stdoutDoubt = "its standard output"

// doubts names the outputs that may lack work from before the checkpoint, or hold some from after it.
func (c *capture) doubts() []string {
	names := slices.Clone(c.inherited)
	wasChanging := c.stdoutAhead || c.stdoutBefore != max(c.stdout, c.stdoutAfter)
	if c.stdoutLacks || wasChanging {
		names = append(names, stdoutDoubt)
	}
	for _, o := range c.outputs {
		if o.open || o.ahead {
			names = append(names, o.Name)
		}
	}
	return names
}

// isAhead reports whether the script may have moved on before the capture was taken.
func (c *capture) isAhead() bool {
	return c.stdoutAhead || slices.ContainsFunc(c.outputs, func(o output) bool { return o.ahead })
}
