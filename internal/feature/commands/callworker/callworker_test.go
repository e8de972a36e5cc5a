package callworker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// deafObserver drops a worker's log and messages.
type deafObserver struct{}

func (deafObserver) Logged([]byte)         {}
func (deafObserver) Messaged([]byte) error { return nil }

// TestCommandOutput runs commands that print one thing at their start and another after a call.
func TestCommandOutput(t *testing.T) {
	const hello, reply = "\x00\x00\x00\x01H", "\x00\x00\x00\x03Rok"
	exit := &subprocess.Error{Kind: protocol.FailExit, Code: 3, Text: "status 3"}
	for name, c := range map[string]struct {
		first, then string
		exit        error // if nil, the command runs until it is stopped
		reply, why  string
	}{
		"a reply":                {hello, reply, nil, "ok", ""},
		"a reply before an exit": {hello, reply, exit, "ok", ""},
		"an exit within a reply": {hello, reply[:6], exit, "", "status 3"},
		"text":                   {"Welcome\n", "", nil, "", `(it begins with "Welco")`},
		"a reply before hello":   {reply, "", nil, "", errUnexpectedOutput.Error()},
		"a second hello":         {hello, hello, nil, "", errUnexpectedOutput.Error()},
	} {
		run := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
			defer r.Ended()
			fmt.Fprint(r.Out, c.first)
			_, _, _ = calls.ReadFrame(bufio.NewReader(r.In))
			if fmt.Fprint(r.Out, c.then); c.exit == nil {
				_, _ = io.Copy(io.Discard, r.In)
			}
			return subprocess.Report{}, c.exit
		}
		var got []byte
		program, err := Start(t.Context(), run, subprocess.Run{}, deafObserver{})
		if err == nil {
			got, err = program.Call([]byte("call"))
			_ = program.Close()
		}
		_, ended := errors.AsType[*calls.EndedError](err)
		if string(got) != c.reply || ended != (c.why != "") || !strings.Contains(fmt.Sprint(err), c.why) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestCommandWithUnreadMessagesIsKilled(t *testing.T) {
	run := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		_, _ = r.Out.Write(frame.Append(nil, kindHello))
		<-ctx.Done()
		return subprocess.Report{}, ctx.Err()
	}
	program, err := Start(t.Context(), run, subprocess.Run{}, deafObserver{})
	if err != nil {
		t.Fatal(err)
	}
	body := make([]byte, 1<<20)
	for range maxUnread/len(body) + 1 {
		program.Message(body)
	}
	<-program.Ended()
	if ended, ok := errors.AsType[*calls.EndedError](program.Close()); !ok || ended.Text != errUnread.Error() || ended.Status != -9 {
		t.Errorf("got %+v", ended)
	}
}

func (deafObserver) Waits() {}
