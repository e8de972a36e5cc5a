package calls

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPreparingWorkerDelaysNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(2, taking(time.Millisecond))
		m.hosts[0].program = taking(time.Hour)
		s, h := open(t, m, Options{Once: true})
		s.SetFirstCall([]byte("prepare"))
		began := time.Now()
		callAll(t, s, 20)
		<-s.Ended()
		h.wantAll(t, 20)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the calls took %v", took)
		}
	})
}

func TestWorkersThatCrashWhilePreparingFailTheCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(2, func(_ *fakeProgram, call string) (string, error) {
			if call != "prepare" {
				t.Errorf("a worker that was not prepared got the call %q", call)
			}
			return "", &EndedError{Text: "killed", Status: -9}
		})
		s, h := open(t, m, Options{Once: true})
		s.SetFirstCall([]byte("prepare"))
		callAll(t, s, 2)
		<-s.Ended()
		h.wantAll(t, 2, 0, 1)
	})
}

func TestCallThatEndsPreparedWorkersFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(1, func(_ *fakeProgram, call string) (string, error) {
			if call == "prepare" {
				return "", nil
			}
			return "", &EndedError{Text: "it exited with status 0"}
		})
		s, h := open(t, m, Options{Once: true})
		s.SetFirstCall([]byte("prepare"))
		callAll(t, s, 1)
		<-s.Ended()
		h.wantAll(t, 1, 0)
	})
}
