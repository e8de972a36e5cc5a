package subprocess

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestLastProcessWithAnOwnersFilesStaysLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := idleList[string]{timeout: time.Minute, extension: time.Hour, stop: func(string) {}}
		l.keeps = func(process string) string { return process[1:] }
		for _, process := range []string{"1ann", "2bob", "3ann", "4"} {
			l.put(process)
			time.Sleep(time.Second)
		}
		for _, want := range []string{"[2bob 3ann]", "[]"} {
			time.Sleep(40 * time.Minute)
			var left []string
			l.mu.Lock()
			for _, e := range l.entries {
				left = append(left, e.process)
			}
			l.mu.Unlock()
			if got := fmt.Sprint(left); got != want {
				t.Errorf("%s are left, want %s", got, want)
			}
		}
	})
}
