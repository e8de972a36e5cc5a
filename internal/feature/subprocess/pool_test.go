package subprocess_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

func TestCallersErrors(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	broken := errors.New("broken")
	program := command.Single{Text: "cat; sleep 1000"}
	if _, err := p.Run(t.Context(), subprocess.Run{Program: program, In: failing{broken}}); !errors.Is(err, broken) {
		t.Errorf("input fails: got %v", err)
	}
	program.Text = "echo x; sleep 1000"
	if _, err := p.Run(t.Context(), subprocess.Run{Program: program, Out: failing{broken}}); !errors.Is(err, broken) {
		t.Errorf("output fails: got %v", err)
	}
	program.Text = "cat"
	r := runWith(t, p, subprocess.Run{Program: program}, "fine")
	wantKind(t, r, "")
	if r.Out != "fine" {
		t.Errorf("printed %q", r.Out)
	}
}

// TestInputIsNotReadAhead checks that input is not drained for a program that does not read it.
func TestInputIsNotReadAhead(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	in := &endless{}
	if _, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: "head -c 10 >/dev/null"}, In: in}); err != nil {
		t.Fatal(err)
	}
	if most := int64(2*subprocess.Window*subprocess.ChunkSize + subprocess.PipeSize); in.taken > most {
		t.Errorf("%d bytes were read for a program that wanted 10, want at most %d", in.taken, most)
	}
}

// TestEachCommandGetsItsOwnInput checks that no pipe stays queued, however early a command exits,
// and that standard input is a pipe that can be reopened.
func TestEachCommandGetsItsOwnInput(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	for _, text := range []string{"true", "exec <&-", "head -c 1", "exit 3"} {
		for _, in := range []io.Reader{nil, &endless{}} {
			_, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: text}, In: in})
			if (err != nil) != (text == "exit 3") {
				t.Errorf("%s: %v", text, err)
			}
			want := strings.Repeat(text, subprocess.PipeSize)
			if r := runShell(t, p, "test -p /dev/stdin && cat /dev/stdin", want); r.Err != nil || r.Out != want {
				t.Fatalf("after %s: %d of %d bytes, %v", text, len(r.Out), len(want), r.Err)
			}
		}
	}
}

func TestCancelKillsCommand(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := writerFunc(func(b []byte) (int, error) { cancel(); return len(b), nil })
	_, err := p.Run(ctx, subprocess.Run{Program: command.Single{Text: "echo started; setsid sleep 1000 & sleep 1000"}, Out: started})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a cancellation", err)
	}
	wantEmpty(t, p)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// TestCloseEndsRuns closes a pool with one running and one waiting run.
func TestCloseEndsRuns(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	started := make(chan struct{})
	results := make(chan error, 2)
	sleep := command.Single{Text: "echo; sleep 1000"}
	go func() {
		_, err := p.Run(t.Context(), subprocess.Run{Program: sleep, Out: writerFunc(func(b []byte) (int, error) { close(started); return len(b), nil })})
		results <- err
	}()
	<-started
	go func() {
		_, err := p.Run(t.Context(), subprocess.Run{Program: sleep})
		results <- err
	}()
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := <-results; !errors.Is(err, subprocess.ErrClosed) {
			t.Errorf("a run ended with %v, want ErrClosed", err)
		}
	}
	if _, err := p.Run(t.Context(), subprocess.Run{Program: sleep}); !errors.Is(err, subprocess.ErrClosed) {
		t.Errorf("a run after Close ended with %v", err)
	}
}

// TestManyAtOnce runs more programs than there are children.
func TestManyAtOnce(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 2})
	var most, now atomic.Int64
	done := make(chan error)
	const runs = 40
	for i := range runs {
		go func() {
			var out bytes.Buffer
			in := io.MultiReader(readerFunc(func([]byte) (int, error) {
				n := now.Add(1)
				for m := most.Load(); n > m && !most.CompareAndSwap(m, n); m = most.Load() {
				}
				return 0, io.EOF
			}), strings.NewReader(fmt.Sprint(i)))
			_, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: "cat"}, In: in, Out: &out})
			now.Add(-1)
			if err == nil && out.String() != fmt.Sprint(i) {
				err = fmt.Errorf("run %d printed %q", i, out.String())
			}
			done <- err
		}()
	}
	for range runs {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if n := len(p.IdleChildren()); most.Load() > runs || n > 2 {
		t.Errorf("%d children, want at most 2", n)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// TestWaitingRunGivesUp cancels a run that waits for a child.
func TestWaitingRunGivesUp(t *testing.T) {
	p := newTestPool(t, subprocess.Config{Size: 1})
	holdIn, release := io.Pipe()
	first := make(chan error, 1)
	started := make(chan struct{})
	go func() {
		_, err := p.Run(t.Context(), subprocess.Run{Program: command.Single{Text: "echo; cat"}, In: holdIn,
			Out: writerFunc(func(b []byte) (int, error) { close(started); return len(b), nil })})
		first <- err
	}()
	<-started
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := p.Run(ctx, subprocess.Run{Program: command.Single{Text: "true"}}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the waiting run ended with %v", err)
	}
	release.Close()
	if err := <-first; err != nil {
		t.Errorf("the running one ended with %v", err)
	}
	wantKind(t, runShell(t, p, "true", ""), "")
}

func BenchmarkStartChild(b *testing.B) {
	p := newTestPool(b, subprocess.Config{Size: 1})
	for b.Loop() {
		p.StopIdleChildren()
		if _, err := p.Run(b.Context(), subprocess.Run{Program: command.Single{Text: "true"}}); err != nil {
			b.Fatal(err)
		}
	}
}

// TestBadConfiguration checks that an unusable configuration gives an error instead of hanging.
func TestBadConfiguration(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, cfg := range map[string]subprocess.Config{
		"no directory":  {Dir: filepath.Join(file, "x")},
		"no executable": {Executable: filepath.Join(t.TempDir(), "none")},
		"not our child": {Executable: "/bin/sh"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newTestPool(t, cfg)
			for range 2 {
				wantKind(t, runShell(t, p, "true", ""), protocol.FailHost)
			}
		})
	}
	p := newTestPool(t, subprocess.Config{})
	wantKind(t, runWith(t, p, subprocess.Run{}, ""), protocol.FailHost)
}
